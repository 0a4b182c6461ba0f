package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/graph"
)

func TestStatementSet(t *testing.T) {
	const inserts = "INSERT INTO evens SELECT n FROM source WHERE n % 2 = 0; INSERT INTO total SELECT sum(n) FROM source; END;"
	for _, begin := range []string{"EXECUTE STATEMENT SET BEGIN ", "BEGIN STATEMENT SET; "} {
		script := fmt.Sprintf(`CREATE TABLE source (n bigint)
				WITH (connector = 'datagen', 'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '5');
			CREATE TABLE evens (n bigint) WITH (connector = 'file', path = '%[1]s/evens', format = 'json');
			CREATE TABLE total (n bigint) WITH (connector = 'file', path = '%[1]s/total', format = 'json');`, t.TempDir()) + begin + inserts
		s := &Session{Options: Options{State: t.TempDir()}}
		got, err := runScript(t.Context(), t, script+"SELECT n FROM evens UNION ALL SELECT n FROM total ORDER BY n", s)
		if err != nil || !slices.Equal(got, []string{"2", "4", "15"}) {
			t.Errorf("%s: got %q, %v", begin, got, err)
		}
		_, err = runScript(t.Context(), t, script, &Session{Options: Options{State: s.State}})
		if err == nil || strings.Count(err.Error(), `job "insert-into-evens" already finished`) != 1 || strings.Contains(err.Error(), "total") {
			t.Errorf("the set is not one job: %v", err)
		}
	}
}

func TestStatementSetSharesSources(t *testing.T) {
	job, _, _ := ship(t, unboundedTables+`EXECUTE STATEMENT SET BEGIN
		INSERT INTO sink SELECT n FROM ticks WHERE n > 0; INSERT INTO sink SELECT count(*) FROM ticks GROUP BY n % 2; END`, func() {})
	kinds := map[string]int{}
	for _, o := range job.Plan.Graph.Operators {
		kinds[o.Kind]++
	}
	if kinds[graph.KindSource] != 1 || kinds[graph.KindSink] != 2 {
		t.Errorf("the job has the operators %v", kinds)
	}
}
