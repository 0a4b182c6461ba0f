//go:build integration

package session

import (
	"fmt"
	"slices"
	"testing"
)

// A row that one table rejects holds back the other table of a statement set, until the job can write both.
func TestStatementSetCommitsTogether(t *testing.T) {
	databases(t, func(t *testing.T, d database) {
		j := newKeyedJob(t, d, idAndValue, idAndValueInSQL)
		other, options := d.table(t, "id int PRIMARY KEY, v int, CONSTRAINT small_"+j.target+" CHECK (v < 100)")
		script := fmt.Sprintf(j.from, "") + fmt.Sprintf(j.to, "") +
			fmt.Sprintf("CREATE TABLE d (id int, v int, PRIMARY KEY (id) NOT ENFORCED) WITH (connector = '%s', %s); ", d.connector, options) +
			"EXECUTE STATEMENT SET BEGIN INSERT INTO c SELECT * FROM t; INSERT INTO d SELECT * FROM t; END"
		j.do(threeRows)
		j.start(script, Options{})
		j.catchesUp()
		j.do("UPDATE $t SET v = 200 WHERE id = 2")
		j.fails(other, "small_")
		if got := j.rows("TABLE c"); !slices.Equal(got, []string{"1|10", "2|20", "3|30"}) {
			t.Errorf("the first table has the rows %s", got)
		}
		d.do("ALTER TABLE " + other + " DROP CONSTRAINT small_" + j.target)
		j.start(script, Options{})
		j.catchesUp()
		j.stop()
	})
}
