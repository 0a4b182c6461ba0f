package warehouse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

var errWrongView = errors.New("a view differs from its query")

// compareViews compares each view of the workload with its query, at one checkpoint.
func compareViews(ctx context.Context, conn *pgx.Conn) error {
	for _, v := range workloadViews {
		results, err := conn.PgConn().Exec(ctx, "BEGIN READ ONLY; TABLE "+v.name+"; "+v.query+"; COMMIT").ReadAll()
		if err != nil {
			return err
		}
		var sides [2][]string
		for i := range sides {
			for _, row := range results[1+i].Rows {
				sides[i] = append(sides[i], fmt.Sprintf("%s", row))
			}
			slices.Sort(sides[i])
		}
		if !slices.Equal(sides[0], sides[1]) {
			return fmt.Errorf("%w: %s has %v instead of %v", errWrongView, v.name, sides[0], sides[1])
		}
	}
	return nil
}

// withSession calls use with a new connection.
func (c *cluster) withSession(n *localcluster.Node, role token.Role, use func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(c.ctx, n.DatabaseURL(role))
	if err != nil {
		return err
	}
	return errors.Join(use(conn), conn.Close(c.ctx))
}

func (c *cluster) integers(n *localcluster.Node, role token.Role, query string) (all []int64, err error) {
	err = c.withSession(n, role, func(conn *pgx.Conn) error {
		rows, _ := conn.Query(c.ctx, query) // rows has the error.
		all, err = pgx.CollectRows(rows, pgx.RowTo[int64])
		return err
	})
	return all, err
}

// stored returns the numbers of a table or source, as a read-only session on an agent sees them.
func (c *cluster) stored(n *localcluster.Node, relation string) (all []int64) {
	c.t.Helper()
	c.eventually(func() (err error) {
		all, err = c.integers(n, token.Data, "SELECT n FROM "+relation)
		return err
	})
	return all
}

// consumed returns the committed numbers of a stream, whose records are rows or Debezium's inserts.
func (c *cluster) consumed(stream string) (all []int64) {
	c.t.Helper()
	var text string
	c.eventually(func() (err error) {
		text, err = c.Run(c.ctx, "stream", "consume", stream)
		return err
	})
	for line := range strings.Lines(text) {
		var record struct {
			N     int64
			After *struct{ N int64 }
		}
		c.must(json.Unmarshal([]byte(line), &record))
		if record.After != nil {
			record.N = record.After.N
		}
		all = append(all, record.N)
	}
	return all
}

// awaitJob waits until the job has committed as many numbers as its input has now.
func (c *cluster) awaitJob() {
	c.t.Helper()
	want := len(c.consumed("numbers"))
	c.eventually(func() error {
		if got := len(c.consumed("from_job")); got < want {
			return fmt.Errorf("the job has written %d of %d numbers", got, want)
		}
		return nil
	})
}

func (c *cluster) awaitOnce(what string, input []int64, output func() []int64) {
	c.t.Helper()
	c.eventually(func() error {
		err := checkOnce(input, output())
		if errors.Is(err, errBehind) {
			return fmt.Errorf("%s: %w", what, err)
		}
		if err != nil {
			c.t.Errorf("%s: %v", what, err)
		}
		return nil
	})
}

// checkContents returns what was appended to a cluster whose clients have stopped. Every sink must have each record
// once, every agent must have the same rows, and every view must equal its query.
func (c *cluster) checkContents() (found []item) {
	c.t.Helper()
	numbers := c.consumed("numbers")
	entries := c.stored(c.leader(), "entries")
	for stream, input := range map[string][]int64{"from_source": numbers, "from_job": numbers, "from_table": entries} {
		c.awaitOnce(stream, input, func() []int64 { return c.consumed(stream) })
	}
	for _, n := range c.Nodes() {
		// The sink of the source has all numbers, so no agent may be behind.
		if err := errors.Join(checkOnce(numbers, c.stored(n, "ingested")), checkOnce(entries, c.stored(n, "entries"))); err != nil {
			c.t.Errorf("the source or the table on %s: %v", n.Name, err)
		}
		c.eventually(func() error {
			err := c.withSession(n, token.Data, func(conn *pgx.Conn) error { return compareViews(c.ctx, conn) })
			if errors.Is(err, errWrongView) {
				c.t.Fatalf("%s: %v", n.Name, err)
			}
			return err
		})
	}
	for relation, all := range map[string][]int64{"numbers": numbers, "entries": entries} {
		for _, n := range all {
			found = append(found, item{relation, n})
		}
	}
	return found
}

// finish stops the clients, and checks that the cluster has everything that it has acknowledged.
func (w *workload) finish() {
	w.t.Helper()
	w.stop()
	end := w.now()
	w.must(checkCut(w.appends, w.checkContents(), interval{end, end}))
	w.logf("the history has %d accesses to registers and %d appends", len(w.accesses), len(w.appends))
}
