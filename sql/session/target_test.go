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
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
)

// run runs statements, whose last result is nobody's.
func run(ctx context.Context, t *testing.T, text string, s *Session) error {
	t.Helper()
	all, err := parse.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, one := range all {
		if err := s.Run(ctx, one, nil); err != nil {
			return err
		}
	}
	return nil
}

// lineOf are the rows of a query as JSON.
func linesOf(t *testing.T, text string, s Session) (rows []string) {
	t.Helper()
	all, err := parse.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	for _, one := range all {
		if err := s.Run(t.Context(), one, Print(&b, "json")); err != nil {
			t.Fatal(err)
		}
	}
	for line := range strings.Lines(b.String()) {
		rows = append(rows, strings.TrimSuffix(line, "\n"))
	}
	return rows
}

// TestHistory reads files, and then what a stream has behind them: the windows are those of all together.
func TestHistory(t *testing.T) {
	lines := linesOf(t, "SELECT kind, happened, price FROM 'testdata/events.parquet' ORDER BY happened", Session{})
	dir := t.TempDir()
	half := len(lines) / 2
	for i := range 3 {
		part := lines[i*half/3 : (i+1)*half/3]
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.jsonl", i)), []byte(strings.Join(part, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var live []connector.Message
	for _, line := range lines[half:] {
		live = append(live, connector.Message{Value: []byte(line), Time: flow.MinTime})
	}
	d := connector.Driver{Name: "live", Read: func(*connector.Definition) (operator.Source[connector.Message], error) { return slice.Of(live...), nil }}
	query := "SELECT kind, window_end, count(*) AS n, max(price) AS price FROM TABLE(TUMBLE(TABLE %s, DESCRIPTOR(happened), INTERVAL '10' SECOND)) GROUP BY kind, window_start, window_end"
	want, err := ask(t, fmt.Sprintf(query, "(SELECT * FROM 'testdata/events.parquet')"), Session{})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(want)
	for _, parallelism := range []int{1, 2} {
		got, err := added(t, `CREATE TABLE events (kind int, happened timestamp, price bigint, WATERMARK FOR happened AS happened - INTERVAL '4' SECOND) WITH (connector = 'live', history = '`+dir+`/*.jsonl');`+
			fmt.Sprintf(query, "events"), Session{Options: Options{Parallelism: parallelism, Drivers: []connector.Driver{d}}})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with parallelism %d: %v %s", parallelism, err, difference(got, want))
		}
	}
}

// TestKeyedTarget writes the changes of a query to a table with a key, and has in the end the newest row of each.
func TestKeyedTarget(t *testing.T) {
	definition, d := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl' ORDER BY id", "", 3)
	written := collect.New[connector.Message]()
	sink := connector.Driver{Name: "kept", Takes: flow.AllChanges, Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
	s := &Session{Options: Options{Parallelism: 3, Drivers: []connector.Driver{d, sink}}}
	s.testing.live = true
	s.testing.node.BatchSize = 4
	slow.Store(true)
	defer slow.Store(false)
	// The second count is of groups that come and go.
	const query = "SELECT n, count(*) AS groups FROM (SELECT person, count(*) AS n FROM %s GROUP BY person) t GROUP BY n"
	if err := run(t.Context(), t, definition+"CREATE TABLE out (n bigint, groups bigint, PRIMARY KEY (n) NOT ENFORCED) WITH (connector = 'kept'); INSERT INTO out "+fmt.Sprintf(query, "orders"), s); err != nil {
		t.Fatal(err)
	}
	newest, gone := map[string]string{}, 0
	for _, m := range written.Results() {
		if m.Value == nil {
			delete(newest, string(m.Key))
			gone++
		} else {
			newest[string(m.Key)] = string(m.Value)
		}
	}
	var got []string
	for _, row := range newest {
		got = append(got, row)
	}
	want := linesOf(t, fmt.Sprintf(query, "'testdata/orders.jsonl'"), Session{})
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Error(difference(got, want))
	}
	if gone == 0 {
		t.Error("no row was taken back")
	}
}

// TestRefusedStreams has texts that can't be answered over a stream, with what is said.
func TestRefusedStreams(t *testing.T) {
	definition, d := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl'", "", 1)
	for text, want := range map[string]string{
		"CREATE TABLE out (n bigint) WITH (connector = 'file', path = 'x', format = 'json'); INSERT INTO out SELECT count(*) FROM orders GROUP BY person": `GroupAggregate keys=[person#0] aggregates=[count(*)] emits retractions, but table out is append-only`,
		"SELECT * FROM orders ORDER BY id":                                                                  "cannot be sorted",
		"SELECT count(*) FROM orders LIMIT 1":                                                               "may be retracted by GroupAggregate aggregates=[count(*)]",
		"CREATE TABLE t (a int) WITH (connector = 'nothing')":                                               "is not a known connector; the connectors are file, rows of orders",
		"CREATE TABLE t (a int) WITH (connector = 'rows of orders', much = 'x'); SELECT * FROM t":           "is not an option of this table",
		"CREATE TABLE t (a int, WATERMARK FOR a AS a) WITH (connector = 'rows of orders'); SELECT * FROM t": "has the type integer, but event time must be a timestamp",
	} {
		s := Session{Options: Options{Drivers: []connector.Driver{d}}}
		s.testing.live = true
		all, err := parse.Parse(definition + text)
		if err != nil {
			t.Fatal(err)
		}
		for _, one := range all {
			if err = s.Run(t.Context(), one, &rows{}); err != nil {
				break
			}
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n%v\nwant %s", text, err, want)
		}
	}
}

// TestChangedText edits a job while it has read only a part of its input. The aggregate keeps its groups unless it changes.
func TestChangedText(t *testing.T) {
	definition, d := streamed(t, "orders", "SELECT * FROM 'testdata/orders.jsonl' ORDER BY id", "", 3)
	written := collect.New[connector.Message]()
	sink := connector.Driver{Name: "kept", Takes: flow.AllChanges, Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
	dir := t.TempDir()
	const groups = "SELECT person, count(*) AS n, max(amount) AS most FROM orders GROUP BY person"
	for i, text := range []string{groups, "SELECT person, n, most FROM (" + groups + ") t WHERE n + 1 > 0", "SELECT person, n, most FROM (" + groups + ") t"} {
		ctx, cancel := context.WithCancel(t.Context())
		var said []string
		s := &Session{Options: Options{Parallelism: 1 + i, State: dir, Drivers: []connector.Driver{d, sink}, Say: func(text string) { said = append(said, text) }}}
		s.testing.live, s.testing.node.Interval, s.testing.node.BatchSize = true, time.Millisecond, 2
		resting.Store(i < 2)
		s.testing.node.Listener.Committed = func(flow.Barrier) {
			if i < 2 {
				cancel()
			}
		}
		err := run(ctx, t, definition+"CREATE TABLE out (person bigint, n bigint, most numeric, PRIMARY KEY (person) NOT ENFORCED) WITH (connector = 'kept'); INSERT INTO out "+text, s)
		if err != nil && (i == 2 || !errors.Is(err, context.Canceled)) {
			t.Fatal(err)
		}
		if slices.ContainsFunc(said, func(s string) bool { return strings.Contains(s, "starts empty") }) {
			t.Errorf("text %d: %q", i, said)
		}
		cancel()
	}
	times := map[string]int{}
	latest := map[string][]byte{}
	for _, m := range written.Results() {
		latest[string(m.Key)] = m.Value
	}
	for _, row := range latest {
		times[string(row)]++
	}
	for _, row := range linesOf(t, "SELECT person, count(*) AS n, max(amount)::numeric AS most FROM 'testdata/orders.jsonl' GROUP BY person", Session{}) {
		times[row]--
	}
	for row, n := range times {
		if n != 0 {
			t.Errorf("%s is there %+d times", row, n)
		}
	}
	// A different aggregate cannot continue from this state.
	resting.Store(true)
	defer resting.Store(false)
	dir = t.TempDir()
	for i, text := range []string{groups, "SELECT person, count(*) AS n, min(amount) AS most FROM orders GROUP BY person"} {
		ctx, cancel := context.WithCancel(t.Context())
		s := &Session{Options: Options{State: dir, Drivers: []connector.Driver{d, sink}}}
		s.testing.live, s.testing.node.Interval, s.testing.node.BatchSize = true, time.Millisecond, 2
		s.testing.node.Listener.Committed = func(flow.Barrier) { cancel() }
		err := run(ctx, t, definition+"CREATE TABLE out (person bigint, n bigint, most numeric) WITH (connector = 'kept'); INSERT INTO out "+text, s)
		if i == 0 && !errors.Is(err, context.Canceled) || i == 1 && !strings.Contains(fmt.Sprint(err), "min(amount#1)] (line 1) starts empty") {
			t.Errorf("version %d: %v", i+1, err)
		}
		cancel()
	}
}

// TestKafka writes rows to a topic and reads them back, once up to its end and once as a stream with windows.
func TestKafka(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, "events"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s := Session{Options: Options{Parallelism: 2, Drivers: []connector.Driver{kafka.Driver()}}}
	table := fmt.Sprintf("CREATE TABLE events (kind int, happened timestamp, price bigint, WATERMARK FOR happened AS happened - INTERVAL '1' DAY) WITH ('connector' = 'kafka', 'topic' = 'events', 'properties.bootstrap.servers' = '%s', 'format' = 'json', 'scan.bounded.mode' = 'latest-offset');", c.ListenAddrs()[0])
	if err := run(t.Context(), t, table+"INSERT INTO events SELECT kind, happened, price FROM 'testdata/events.parquet'", &s); err != nil {
		t.Fatal(err)
	}
	query := "SELECT kind, window_end, count(*) AS n, max(price) AS price FROM TABLE(TUMBLE(TABLE %s, DESCRIPTOR(happened), INTERVAL '10' SECOND)) GROUP BY kind, window_start, window_end"
	want, err := ask(t, fmt.Sprintf(query, "(SELECT * FROM 'testdata/events.parquet')"), Session{})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(want)
	s = Session{Options: s.Options}
	got, err := ask(t, table+fmt.Sprintf(query, "events"), s)
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("up to the end: %v %s", err, difference(got, want))
	}
	got, err = added(t, table+fmt.Sprintf(query, "events"), Session{Options: s.Options})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("as a stream: %v %s", err, difference(got, want))
	}
}
