package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// total adds up what a query gives: rows that are taken back count no more.
type total struct {
	rows
	changes bool
	times   map[string]int
	sent    int
}

func (s *total) Begin(columns []table.Column) error {
	s.changes, s.times = columns[0].Name == "change", map[string]int{}
	return s.rows.Begin(columns)
}

func (s *total) Rows(c *table.Chunk) error {
	s.got = nil
	if err := s.rows.Rows(c); err != nil {
		return err
	}
	s.sent += len(s.got)
	for _, row := range s.got {
		by := 1
		if s.changes {
			if row[0] == '-' {
				by = -1
			}
			row = row[2:]
		}
		s.times[row] += by
	}
	return nil
}

func (s *total) left() (all []string) {
	for row, n := range s.times {
		if n < 0 {
			all = append(all, fmt.Sprintf("%s is taken back %d times too often", row, -n))
		}
		for range n {
			all = append(all, row)
		}
	}
	slices.Sort(all)
	return all
}

// added runs statements as over streams, and adds up the last result. An order means nothing there, but for the first rows.
func added(t *testing.T, text string, s Session) ([]string, error) {
	t.Helper()
	s.testing.endless = true
	return addedLive(t, text, s)
}

// addedLive has only tables of connectors as streams: files are read to their end.
func addedLive(t *testing.T, text string, s Session) ([]string, error) {
	t.Helper()
	all, err := parse.Parse(text)
	if err != nil {
		return nil, err
	}
	s.testing.live = true
	r := &total{}
	for _, one := range all {
		if q, ok := one.(*parse.Query); ok && q.Limit == nil && q.Offset == nil {
			q.OrderBy = nil
		}
		if err := s.Run(t.Context(), one, r); err != nil {
			return nil, err
		}
	}
	return r.left(), nil
}

// TestEndless answers the queries of TestRows as if there might always be more rows, and wants the same in the end.
func TestEndless(t *testing.T) {
	t.Chdir("testdata")
	ran := 0
	blocks(t, "queries.sql", func(t *testing.T, query string, want []string) {
		slices.Sort(want)
		for _, parallelism := range []int{1, 3} {
			got, err := added(t, query, Session{Options: Options{Parallelism: parallelism}})
			if _, ours := errors.AsType[*parse.Error](err); ours {
				t.Logf("%s\n%v", query, err)
				return
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s\nwith parallelism %d: %v %s", query, parallelism, err, difference(got, want))
				return
			}
		}
		ran++
	})
	if ran < 60 {
		t.Errorf("only %d queries were answered", ran)
	}
}

// streamed makes a table of a query's rows: a stream of some splits, which ends so that a test does.
func streamed(t *testing.T, name, query, more string, splits int) (definition string, d connector.Driver) {
	t.Helper()
	all, err := parse.Parse(query)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	to := &describedOutput{Output: Print(&b, "json")}
	if err := new(Session).Run(t.Context(), all[0], to); err != nil {
		t.Fatal(err)
	}
	messages := make([][]connector.Message, splits)
	i := 0
	for line := range bytes.Lines(b.Bytes()) {
		messages[i%splits] = append(messages[i%splits], connector.Message{Value: slices.Clone(line), Time: flow.MinTime})
		i++
	}
	var columns []string
	for _, c := range to.columns {
		columns = append(columns, fmt.Sprintf("%q %s", c.Name, c.Type))
	}
	return fmt.Sprintf("CREATE TABLE %s (%s%s) WITH (connector = 'rows of %[1]s');", name, strings.Join(columns, ", "), more),
		connector.Driver{Name: "rows of " + name, Read: func(*connector.Definition) (operator.Source[connector.Message], error) {
			return paced{slice.Splits(messages...)}, nil
		}}
}

// resting is set while sources give no more than their first records, so that a job can be ended in its middle.
var resting atomic.Bool

// slow is set while they let tasks run out of work between their reads, which has these send what they have so far.
var slow atomic.Bool

// paced is a source that rests while it is told to.
type paced struct {
	operator.Source[connector.Message]
}

func (p paced) Reader(ctx *operator.ReaderContext) (operator.Reader[connector.Message], error) {
	r, err := p.Source.Reader(ctx)
	return &pacedReader{Reader: r, now: ctx.Now}, err
}

type pacedReader struct {
	operator.Reader[connector.Message]
	now   func() flow.Time
	reads int
}

func (r *pacedReader) Read(into *operator.Records[connector.Message], limit int) (operator.Status, error) {
	r.reads++
	if r.reads > 5 && resting.Load() {
		return operator.WaitUntil(r.now() + 500), nil
	}
	if r.reads%2 == 0 && slow.Load() {
		return operator.WaitUntil(r.now() + 100), nil
	}
	return r.Reader.Read(into, limit)
}

type describedOutput struct {
	Output
	columns []table.Column
}

func (d *describedOutput) Begin(columns []table.Column) error {
	d.columns = columns
	return d.Output.Begin(columns)
}

// nexmark are the views that the texts in bench/peers/flink/sql read, over a stream of the same events.
func nexmark(t *testing.T) (views string, d connector.Driver) {
	b, err := os.ReadFile("testdata/nexmark.sql")
	if err != nil {
		t.Fatal(err)
	}
	definition, d := streamed(t, "events", "SELECT * FROM 'testdata/events.parquet' ORDER BY happened", ", WATERMARK FOR happened AS happened - INTERVAL '4' SECOND", 3)
	return definition + strings.ReplaceAll(string(b), "'events.parquet'", "events"), d
}

// TestStreamGoesOn ends jobs over a stream in their middle, some times, and has them go on with another parallelism. What they have written is in the end what the
// query gives over files.
func TestStreamGoesOn(t *testing.T) {
	views, d := nexmark(t)
	files, err := os.ReadFile("testdata/nexmark.sql")
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{
		"near":     "SELECT a.id, a.reserve, b.price FROM auction a FULL JOIN bid b ON a.id = b.auction AND b.happened BETWEEN a.happened AND a.happened + INTERVAL '10' SECOND",
		"soon":     "SELECT a.id FROM auction a WHERE NOT EXISTS (SELECT 1 FROM bid b WHERE a.id = b.auction AND b.happened > a.happened AND b.happened < a.happened + INTERVAL '5' SECOND)",
		"residual": "SELECT a.id, b.price FROM auction a FULL JOIN bid b ON a.id = b.auction AND b.price > a.reserve",
		"over": `SELECT auction, max(price) OVER (PARTITION BY bidder ORDER BY happened RANGE INTERVAL '20' SECOND PRECEDING) AS top,
			lead(price) OVER (PARTITION BY auction ORDER BY happened, price, bidder) AS next FROM bid`,
		"match": `SELECT * FROM bid MATCH_RECOGNIZE (PARTITION BY auction ORDER BY happened, price MEASURES a.price AS low, sum(b.price) AS total
			PATTERN (a b+) WITHIN INTERVAL '30' SECOND DEFINE b AS price > PREV(price))`,
		"sort": "SELECT auction, price FROM bid ORDER BY happened",
	}
	for _, name := range []string{"q4", "q5", "q9", "q19"} {
		b, err := os.ReadFile("../../bench/peers/flink/sql/" + name + ".sql")
		if err != nil {
			t.Fatal(err)
		}
		texts[name] = string(b)
	}
	for name, text := range texts {
		t.Run(name, func(t *testing.T) {
			t.Chdir("testdata")
			want := &rows{}
			bounded, err := parse.Parse(string(files) + text)
			if err != nil {
				t.Fatal(err)
			}
			s := Session{}
			for _, one := range bounded {
				if err := s.Run(t.Context(), one, want); err != nil {
					t.Fatal(err)
				}
			}
			var columns []string
			for _, c := range want.columns {
				columns = append(columns, fmt.Sprintf("%q %s", c.Name, c.Type))
			}
			written := collect.New[connector.Message]()
			sink := connector.Driver{Name: "kept", Takes: flow.AllChanges, Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
			all, err := parse.Parse(views + "CREATE TABLE out (" + strings.Join(columns, ", ") + ") WITH (connector = 'kept'); INSERT INTO out " + text)
			if err != nil {
				t.Fatal(err)
			}
			dir, ended := t.TempDir(), 0
			for run, done := 0, false; !done; run++ {
				ctx, cancel := context.WithCancel(t.Context())
				s := Session{Options: Options{Parallelism: 1 + run%3, State: filepath.Join(dir, "state"), Drivers: []connector.Driver{d, sink}}}
				s.testing.live = true
				s.testing.node.Interval, s.testing.node.BatchSize = time.Millisecond, 16
				epochs := 0
				resting.Store(run < 3)
				s.testing.node.Listener.Committed = func(flow.Barrier) {
					epochs++
					if epochs == 1+run%2 && run < 3 {
						cancel()
					}
				}
				for _, one := range all {
					err = s.Run(ctx, one, nil)
				}
				if done = err == nil; !done {
					ended++
					if !errors.Is(err, context.Canceled) {
						t.Fatal(err)
					}
				}
				cancel()
			}
			if ended == 0 {
				t.Error("the job has never been in its middle")
			}
			times := map[string]int{}
			for _, m := range written.Results() {
				if m.Change.There() {
					times[string(m.Value)]++
				} else {
					times[string(m.Value)]--
				}
			}
			var b bytes.Buffer
			if err := s.Run(t.Context(), bounded[len(bounded)-1], Print(&b, "json")); err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(b.String()) {
				times[strings.TrimSuffix(line, "\n")]--
			}
			for row, n := range times {
				if n != 0 {
					t.Errorf("after %d ends %s is there %+d times", ended, row, n)
					return
				}
			}
		})
	}
}

// TestStreamForms has queries over a stream that are seldom, beside files that are read to their end, and wants what the same text gives over files alone.
func TestStreamForms(t *testing.T) {
	definition, d := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl' ORDER BY made", ", WATERMARK FOR made AS made", 3)
	for _, query := range []string{
		"SELECT o.id, p.name FROM orders o LEFT JOIN 'testdata/people.csv' p ON o.person = p.id AND o.amount > p.score",
		"SELECT o.id, p.name FROM orders o JOIN 'testdata/people.csv' p ON o.person = p.id AND o.amount > p.score",
		"SELECT o.id FROM orders o WHERE NOT EXISTS (SELECT 1 FROM 'testdata/people.csv' p WHERE o.person = p.id AND p.age > 30)",
		"SELECT o.id FROM orders o WHERE o.person IN (SELECT id FROM 'testdata/people.csv' WHERE age > 30)",
		"SELECT p.name, count(o.id) FROM 'testdata/people.csv' p LEFT JOIN orders o ON o.person = p.id GROUP BY p.name",
		"SELECT o.id FROM orders o WHERE o.amount > (SELECT avg(score) / 1000 FROM 'testdata/people.csv')",
		"SELECT person, extract(day FROM made) AS d, count(*), max(amount) FROM orders GROUP BY GROUPING SETS ((person), (extract(day FROM made)), ())",
		"SELECT id, window_end, sum(amount) OVER (PARTITION BY window_end ORDER BY id) FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(made), INTERVAL '1' HOUR)) WHERE id IS NOT NULL",
		"SELECT window_end, id, place FROM (SELECT *, row_number() OVER (PARTITION BY window_end ORDER BY id DESC) AS place FROM TABLE(HOP(TABLE orders, DESCRIPTOR(made), INTERVAL '1' HOUR, INTERVAL '2' HOUR))) t WHERE place <= 2",
		"SELECT person, count(*), SESSION_START(made, INTERVAL '5' HOUR) AS s, SESSION_END(made, INTERVAL '5' HOUR) AS e FROM orders GROUP BY person, SESSION(made, INTERVAL '5' HOUR)",
		"SELECT id, m FROM orders, generate_series(1, 2) AS m",
		"SELECT sum(100 / (n - 1)) FILTER (WHERE n <> 1) FROM (SELECT person, count(*) AS n FROM orders GROUP BY person) t",
		"SELECT n % 2 = 0 AS even, min(n), max(n), count(*) FROM (SELECT count(*) AS n FROM orders UNION ALL SELECT id FROM orders WHERE id % 3 = 0) t GROUP BY n % 2 = 0",
		"SELECT person, string_agg(id::text, ',' ORDER BY id) FROM (SELECT person, max(id) AS id FROM orders GROUP BY person, amount > 200) t GROUP BY person",
		"SELECT a.person, a.n, b.n FROM (SELECT person, window_end AS e, count(*) AS n FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(made), INTERVAL '1' DAY)) GROUP BY person, window_end) a " +
			"LEFT JOIN (SELECT person, window_end AS e, count(*) AS n FROM TABLE(TUMBLE(TABLE (SELECT * FROM orders WHERE amount > 300), DESCRIPTOR(made), INTERVAL '1' DAY)) GROUP BY person, window_end) b ON a.person = b.person AND a.e = b.e",
	} {
		want, err := ask(t, "CREATE VIEW orders AS SELECT * FROM 'testdata/orders.jsonl';"+query, Session{})
		if err != nil {
			t.Errorf("%s\nover files: %v", query, err)
			continue
		}
		slices.Sort(want)
		for _, parallelism := range []int{1, 2} {
			got, err := addedLive(t, definition+query, Session{Options: Options{Parallelism: parallelism, Drivers: []connector.Driver{d}}})
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%s\nwith parallelism %d: %v %s", query, parallelism, err, difference(got, want))
				break
			}
		}
	}
}
