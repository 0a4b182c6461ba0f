//go:build integration

package mysql_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/mysql"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// pair is a row whose columns have any type that parses its strings.
type pair struct{ ID, V string }

// changesOf parses changes such as "1=20 -2", which sets key 1 and deletes key 2. An underscore is a space.
func changesOf(text string) (all []flow.Change[pair]) {
	for _, change := range strings.Fields(text) {
		change = strings.ReplaceAll(change, "_", " ")
		if id, ok := strings.CutPrefix(change, "-"); ok {
			all = append(all, flow.Change[pair]{Row: pair{ID: id}, Kind: flow.Deleted})
		} else {
			id, v, _ := strings.Cut(change, "=")
			all = append(all, flow.Change[pair]{Row: pair{id, v}, Kind: flow.UpdatedTo})
		}
	}
	return all
}

func (d database) rowsOf(t *testing.T, table string) string {
	t.Helper()
	return strings.ReplaceAll(d.ask(t, "SELECT * FROM "+table+" ORDER BY 1"), "\n", ", ")
}

// A checkpoint whose result satisfies the table's constraints is applied, and rows that refer to the table remain.
func TestChangesRespectConstraints(t *testing.T) {
	const (
		unique = "(id varchar(9) PRIMARY KEY, v int NOT NULL UNIQUE, note char(1) DEFAULT 'x', twice int AS (2 * v))"
		rows   = "(id, v, note) VALUES (1, 10, 'a'), (2, 20, 'b'), (3, 30, 'c')"
		named  = "VALUES ('Ann', 1), ('Bob', 2), ('Cy', 3)"
	)
	over(t, func(t *testing.T, d database) {
		for name, c := range map[string]struct{ columns, rows, more, changes, want, err string }{
			"handover":  {columns: unique, rows: rows, changes: "1=20 4=30 2=99 -3", want: "1 20 a 40, 2 99 b 198, 4 30 x 60"},
			"swap":      {columns: unique, rows: rows, changes: "1=20 2=10", want: "1 20 a 40, 2 10 b 20, 3 30 c 60"},
			"duplicate": {columns: unique, rows: rows, changes: "1=30", err: "Duplicate entry"},
			"trigger": {columns: unique, rows: rows, more: "CREATE TRIGGER $c AFTER DELETE ON $c FOR EACH ROW DELETE FROM $child",
				changes: "1=20 2=10", err: "drop the unique index or the trigger"},
			"new parent": {columns: "(id varchar(9) PRIMARY KEY, v varchar(9))", rows: "VALUES (3, NULL), (1, 3), (2, 1)",
				more:    "ALTER TABLE $c ADD CONSTRAINT $c FOREIGN KEY (v) REFERENCES $c (id) ON DELETE CASCADE",
				changes: "-3 1=4 4=4", want: "1 4, 2 1, 4 4"},
			"case": {columns: "(id varchar(9) PRIMARY KEY, v int)", rows: named, changes: "ann=4 -Ann -Bob bob=5 -CY", want: "ann 4, bob 5"},
			"padded": {columns: "(id varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY, v int)", rows: named,
				changes: "Ann_=4 -Ann -Cy_", want: "Ann  4, Bob 2"},
		} {
			t.Run(name, func(t *testing.T) {
				table := d.table(t, c.columns)
				d.do(t, "INSERT INTO "+table+" "+c.rows)
				child := d.table(t, "SELECT id FROM "+table+" ORDER BY id LIMIT 2")
				d.do(t, "ALTER TABLE "+child+" ADD CONSTRAINT "+child+" FOREIGN KEY (id) REFERENCES "+table+" (id) ON DELETE CASCADE ON UPDATE CASCADE")
				if c.more != "" {
					d.do(t, strings.NewReplacer("$child", child, "$c", table).Replace(c.more))
				}
				before := d.rowsOf(t, table)
				j := &sinktest.Job[flow.Change[pair]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}, Subtasks: 2}
				must(t, j.Start(t.Context(), mysql.ChangeSink[pair](d.url, table, mysql.Key("id"))))
				defer j.Stop()
				must(t, j.Write(changesOf(c.changes)...))
				if _, err := j.End(t.Context()); c.err == "" {
					must(t, err)
				} else {
					c.want = before
					if err == nil || !strings.Contains(err.Error(), c.err) {
						t.Errorf("got %v, want %q", err, c.err)
					}
				}
				if got, children := d.rowsOf(t, table), d.ask(t, "SELECT COUNT(*) FROM "+child); got != c.want || children != "2" {
					t.Errorf("got %q and %s children, want %q", got, children, c.want)
				}
			})
		}
	})
}

// Rows that refer to each other are applied in any order, and no deletion cascades to a row that has left its parent.
func TestSelfReferences(t *testing.T) {
	const chain, unchain = "a=b b=c c=d d=e e=f f=g g=h h=i i=j j=k k=l l=r", "-l -k -j -i -h -g -f -e -d -c -b -a"
	over(t, func(t *testing.T, d database) {
		for name, c := range map[string]struct{ null, action, checkpoints, want string }{
			"chain":                {"NULL", "RESTRICT", "r=r, " + chain + ", " + unchain, "r r"},
			"chain without NULL":   {"NOT NULL", "RESTRICT", "r=r, " + chain + ", " + unchain, "r r"},
			"cycles":               {"NULL", "RESTRICT", "a=b b=a c=d d=c, -a -b", "c d, d c"},
			"late parent":          {"NULL", "CASCADE", "r=r a=r b=a, -r a=s s=s", "a s, b a, s s"},
			"emptied by a cascade": {"NULL", "CASCADE", "a=a b=a c=b, -a -b -c, d=d", "d d"},
		} {
			t.Run(name, func(t *testing.T) {
				table := d.table(t, "(id varchar(9) PRIMARY KEY, v varchar(9) "+c.null+")")
				d.do(t, fmt.Sprintf("ALTER TABLE %s ADD CONSTRAINT %[1]s FOREIGN KEY (v) REFERENCES %[1]s (id) ON DELETE %s", table, c.action))
				j := &sinktest.Job[flow.Change[pair]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}, Subtasks: 1}
				must(t, j.Start(t.Context(), mysql.ChangeSink[pair](d.url, table, mysql.Key("id"))))
				defer j.Stop()
				for changes := range strings.SplitSeq(c.checkpoints, ",") {
					must(t, j.Write(changesOf(changes)...))
					_, err := j.End(t.Context())
					must(t, err)
				}
				if got := d.rowsOf(t, table); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
				record := d.ask(t, "SELECT mark FROM weir_epochs WHERE name = '"+table+"/out "+table+"'")
				if !strings.HasPrefix(record, fmt.Sprintf("rows %d ", strings.Count(c.want, ",")+1)) {
					t.Errorf("the record is %q", record)
				}
			})
		}
	})
}

// recorded is a committer that collects checkpoints instead of committing them.
type recorded struct {
	operator.Committer
	all *[]operator.Committable
}

func (r recorded) Commit(_ context.Context, epoch flow.Epoch, data [][]byte) error {
	*r.all = append(*r.all, operator.Committable{Epoch: epoch, Prepared: data})
	return nil
}

// Random valid changes of a table with a collated key and a unique column are committed several checkpoints at a time,
// so that a key is staged more than once. The sink's count of the rows stays exact.
func TestRandomChangesReachTheirResult(t *testing.T) {
	mysql.FewKeys(t)
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id varchar(9) PRIMARY KEY, v int NOT NULL UNIQUE)")
		j := &sinktest.Job[flow.Change[pair]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}}
		must(t, j.Start(t.Context(), mysql.ChangeSink[pair](d.url, table, mysql.Key("id"))))
		defer j.Stop()
		var all []operator.Committable
		committer := j.Committer.(operator.AtomicCommitter)
		j.Committer = recorded{j.Committer, &all}
		r, rows := rand.New(rand.NewPCG(1, 2)), make([]pair, 12) // by the letter of the key
		for commit := range 25 {
			for range 1 + r.IntN(3) {
				for range 15 {
					letter, v := r.IntN(len(rows)), fmt.Sprint(r.IntN(16))
					if old := rows[letter]; old.ID != "" {
						must(t, j.Write(flow.Change[pair]{Row: old, Kind: flow.Deleted}))
					}
					rows[letter] = (pair{})
					if !slices.ContainsFunc(rows, func(p pair) bool { return p.V == v }) {
						rows[letter] = pair{string(rune("aA"[r.IntN(2)]) + rune(letter)), v}
						must(t, j.Write(flow.Change[pair]{Row: rows[letter]}))
					}
				}
				_, err := j.End(t.Context())
				must(t, err)
			}
			must(t, committer.CommitAll(t.Context(), all))
			all = nil
			var want []string
			for _, p := range rows {
				if p.ID != "" {
					want = append(want, p.ID+" "+p.V)
				}
			}
			if got := d.rowsOf(t, table); got != strings.Join(want, ", ") {
				t.Fatalf("commit %d: got %q, want %q", commit, got, want)
			}
			record := d.ask(t, "SELECT mark FROM weir_epochs WHERE name = '"+table+"/out "+table+"'")
			if !strings.HasPrefix(record, fmt.Sprintf("rows %d ", len(want))) {
				t.Fatalf("commit %d: the record is %q, but the table has %d rows", commit, record, len(want))
			}
		}
	})
}

// A deletion by a composite key uses the index. A scan would wait for the row that another transaction has locked.
func TestCompositeKeyUsesIndex(t *testing.T) {
	over(t, func(t *testing.T, d database) {
		table := d.table(t, "(id int, v varchar(9), own int, PRIMARY KEY (id, v))")
		j := &sinktest.Job[flow.Change[pair]]{Name: flow.JobID(table), Staging: &sinktest.Staging{}, Subtasks: 1}
		must(t, j.Start(t.Context(), mysql.ChangeSink[pair](d.url, table, mysql.Key("id", "v"))))
		defer j.Stop()
		commit := func(kind flow.ChangeKind, rows int) {
			for i := range rows {
				must(t, j.Write(flow.Change[pair]{Row: pair{fmt.Sprint(i), "a"}, Kind: kind}))
			}
			_, err := j.End(t.Context())
			must(t, err)
		}
		commit(flow.UpdatedTo, 5000)
		d.do(t, "ANALYZE TABLE "+table, "BEGIN", "UPDATE "+table+" SET own = 1 WHERE id = 4000 AND v = 'a'")
		defer d.do(t, "ROLLBACK")
		commit(flow.Deleted, 300)
		if got := d.ask(t, "SELECT COUNT(*), MIN(id) FROM "+table); got != "4700 300" {
			t.Errorf("the number of rows and the lowest key are %s", got)
		}
	})
}
