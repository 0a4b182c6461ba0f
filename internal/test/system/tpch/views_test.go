//go:build integration && linux

package tpch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// The table partsupp has none, so that a table without a key is tested too.
var primaryKeys = map[string]string{"customer": "c_custkey", "lineitem": "l_orderkey, l_linenumber", "nation": "n_nationkey",
	"orders": "o_orderkey", "part": "p_partkey", "region": "r_regionkey", "supplier": "s_suppkey"}

// warehouse applies the same transactions to Weir and to DuckDB.
type warehouse struct {
	*suite
	t      *testing.T
	agent  *devAgent
	conn   *pgconn.PgConn
	duckDB func(string) [][]string
	random *rand.Rand
	names  []string
	// committed counts the transactions, each of which adds its number to the table applied.
	committed int
	// restart is called when the connection is lost. It is nil if no process is being killed.
	restart func()
	// results has the distinct results of each view, except for those without a value.
	results map[string]map[string]bool
}

func setting(t *testing.T, name, standard string) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), standard))
	must(t, err)
	return n
}

// TestViews maintains all queries as materialized views, while their tables change and processes are killed. WEIR_TPCH_SCALE,
// WEIR_TPCH_ROUNDS and WEIR_TPCH_SEED make it larger or different.
func TestViews(t *testing.T) {
	seed := setting(t, "WEIR_TPCH_SEED", "1")
	w := &warehouse{suite: load(t, "0.01"), t: t, agent: startAgent(t), duckDB: startDuckDB(t), random: rand.New(rand.NewPCG(uint64(seed), 0)),
		results: map[string]map[string]bool{}}
	w.conn, w.names = w.agent.connect(), slices.Sorted(maps.Keys(w.queries))
	var creates [2]string
	for i, name := range w.names {
		creates[(i+seed)%2] += fmt.Sprintf("CREATE MATERIALIZED VIEW %q AS %s;\n", name, w.text(name))
	}
	w.createTables()
	w.query(creates[0])
	w.copyTables()
	w.backfill(creates[1])
	w.compare("the backfill")
	for round := range setting(t, "WEIR_TPCH_ROUNDS", "4") {
		switch round % 4 {
		case 1:
			w.roundWithKill(w.agent.serverPID(), func() {})
		case 2:
			w.roundWithKill(w.agent.cmd.Process.Pid, w.agent.restart)
		default:
			w.round()
		}
		w.compare(fmt.Sprintf("round %d of seed %d", round+1, seed))
	}
	for _, name := range w.names {
		if n := len(w.results[name]); n < 2 {
			t.Errorf("%s had %d distinct results with a value, which shows too little of its maintenance", name, n)
		}
	}
}

func (w *warehouse) query(statement string) [][]string {
	w.t.Helper()
	rows, err := run(w.t.Context(), w.conn, statement)
	must(w.t, err)
	return rows
}

func (w *warehouse) createTables() {
	w.query("CREATE TABLE applied (n integer PRIMARY KEY)")
	for _, name := range tables {
		w.duckDB(fmt.Sprintf("CREATE TABLE %s AS FROM '%s/%[1]s.parquet'", name, w.dir))
		var elements []string
		for _, column := range w.duckDB("DESCRIBE " + name) {
			elements = append(elements, column[0]+" "+column[1])
		}
		if key := primaryKeys[name]; key != "" {
			elements = append(elements, "PRIMARY KEY ("+key+")")
		}
		w.query(fmt.Sprintf("CREATE TABLE %s (%s)", name, strings.Join(elements, ", ")))
	}
}

func (w *warehouse) copyTables() {
	path := filepath.Join(w.t.TempDir(), "rows.csv")
	for _, name := range tables {
		want := w.duckDB(fmt.Sprintf("COPY %s TO '%s' (HEADER false)", name, path))[0][0]
		f, err := os.Open(path)
		must(w.t, err)
		tag, err := w.conn.CopyFrom(w.t.Context(), f, "COPY "+name+" FROM STDIN (FORMAT csv)")
		f.Close()
		if err != nil || tag.String() != "COPY "+want {
			w.t.Fatalf("%s: got %q and %v, want %s rows", name, tag, err, want)
		}
	}
	for _, statement := range []string{"CREATE TABLE all_nation AS SELECT * FROM nation", "CREATE TABLE all_region AS SELECT * FROM region"} {
		w.query(statement)
		w.duckDB(statement)
	}
}

// backfill creates views, kills the SQL server while it builds them, and changes the tables while its successor does.
func (w *warehouse) backfill(creates string) {
	c, created := w.agent.connect(), make(chan error, 1)
	go func() {
		_, err := run(w.t.Context(), c, creates)
		created <- err
	}()
	pid := w.agent.serverPID()
	eventually(w.t, func() error {
		if len(created) == 0 && w.query("SELECT name FROM weir_catalog.objects WHERE state = 'backfilling' AND backfill_rows > 0") == nil {
			return errors.New("no backfill has begun")
		}
		return nil
	})
	kill(w.t, pid)
	if err := <-created; err == nil || !c.IsClosed() {
		w.t.Fatalf("the kill did not interrupt the backfill: %v", err)
	}
	w.conn = w.agent.connect()
	w.round()
}

// round runs each kind of transaction once.
func (w *warehouse) round() {
	for _, i := range w.random.Perm(len(transactions)) {
		w.commit(instantiate(transactions[i], w.committed+1, w.random))
	}
}

// roundWithKill runs rounds until one has been interrupted.
func (w *warehouse) roundWithKill(pid int, restart func()) {
	w.restart = restart
	timer := time.AfterFunc(time.Duration(100+w.random.IntN(900))*time.Millisecond, func() { kill(w.t, pid) })
	defer timer.Stop()
	for w.restart != nil {
		w.round()
	}
}

// commit applies a transaction exactly once, even if the server is killed.
func (w *warehouse) commit(statements []string) {
	text := fmt.Sprintf("BEGIN; %s; INSERT INTO applied VALUES (%d); COMMIT", strings.Join(statements, "; "), w.committed+1)
	results, err := w.conn.Exec(w.t.Context(), text).ReadAll()
	if err != nil {
		if w.restart == nil || !w.conn.IsClosed() {
			w.t.Fatalf("%s: %v", text, err)
		}
		w.restart()
		w.conn, w.restart, results = w.agent.connect(), nil, nil
		switch stored := w.query("SELECT count(*) FROM applied")[0][0]; stored {
		case strconv.Itoa(w.committed):
			w.compare("a kill before a commit")
			w.commit(statements)
			return
		case strconv.Itoa(w.committed + 1):
		default:
			w.t.Fatalf("%s transactions are stored, and %d were acknowledged", stored, w.committed)
		}
	}
	w.committed++
	for i, statement := range statements {
		if want := w.duckDB(statement)[0][0]; results != nil && strconv.FormatInt(results[i+1].CommandTag.RowsAffected(), 10) != want {
			w.t.Fatalf("%s: got %s, want %s rows", statement, results[i+1].CommandTag, want)
		}
	}
}

// compare checks the stored rows of all views. A view that is not ready would be answered by running its query.
func (w *warehouse) compare(after string) {
	eventually(w.t, func() error {
		views := w.query("SELECT name, state, error FROM weir_catalog.objects WHERE kind = 'materialized view'")
		if len(views) != len(w.names) || slices.ContainsFunc(views, func(v []string) bool { return v[1] == "failed" }) {
			w.t.Fatalf("after %s, the views are %q", after, views)
		} else if slices.ContainsFunc(views, func(v []string) bool { return v[1] != "ready" }) {
			return fmt.Errorf("after %s, the views are %q", after, views)
		}
		return nil
	})
	for _, name := range w.names {
		got, want := w.query(fmt.Sprintf("SELECT * FROM %q", name)), w.duckDB(w.text(name))
		if !sameRows(got, want) {
			w.t.Errorf("after %s, %s has %d rows, want %d:\n%.1000s\n%.1000s", after, name, len(got), len(want), fmt.Sprint(got), fmt.Sprint(want))
		}
		if w.results[name] == nil {
			w.results[name] = map[string]bool{}
		}
		if len(want) > 0 && want[0][0] != "NULL" {
			w.results[name][fmt.Sprint(normalised(want))] = true
		}
	}
	w.t.Logf("compared after %s and %d transactions", after, w.committed)
	if w.t.Failed() {
		w.t.FailNow()
	}
}

// sameRows sorts and compares rows. Numbers must agree in 13 digits, because DuckDB divides in floating point.
func sameRows(a, b [][]string) bool {
	compare := func(a, b []string) int {
		return slices.CompareFunc(a, b, func(a, b string) int {
			x, xErr := strconv.ParseFloat(a, 64)
			y, yErr := strconv.ParseFloat(b, 64)
			switch {
			case xErr != nil || yErr != nil:
				return strings.Compare(a, b)
			case math.Abs(x-y) <= 1e-13*math.Abs(x):
				return 0
			}
			return cmp.Compare(x, y)
		})
	}
	slices.SortFunc(a, compare)
	slices.SortFunc(b, compare)
	return slices.CompareFunc(a, b, compare) == 0
}
