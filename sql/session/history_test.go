package session

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// topicOf returns the connector "topic", whose partitions hold the given messages and end.
func topicOf(partitions ...[]string) connector.Driver {
	splits := make([][]connector.Message, len(partitions))
	for i, lines := range partitions {
		for _, line := range lines {
			splits[i] = append(splits[i], connector.Message{Value: []byte(line), Time: flow.MinTime})
		}
	}
	return connector.Driver{Name: "topic", Read: func(*connector.Definition) (operator.Source[connector.Message], error) {
		return slice.Splits(splits...), nil
	}}
}

func writeLines(t *testing.T, name string, lines []string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// timedEvents returns one event for each of the seconds from, from+step and so on before to.
func timedEvents(from, to, step int) (lines []string) {
	for i := from; i < to; i += step {
		at := time.Date(2026, 1, 1, 0, 0, i, 0, time.UTC)
		lines = append(lines, fmt.Sprintf(`{"id":%d,"price":%d.5,"ts":%q,"ms":%d}`, i, i%7, at.Format(time.RFC3339), at.UnixMilli()))
	}
	return lines
}

const (
	eventColumns   = "id int, price numeric(8,2), ts timestamp"
	watermarked    = eventColumns + ", WATERMARK FOR ts AS ts - INTERVAL '5' SECOND"
	countInWindows = `SELECT sum(n) FROM (SELECT count(*) AS n FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' HOUR))
		GROUP BY window_start, window_end) AS w`
)

func overHistory(t *testing.T, columns, options, query string, o Options) (string, error) {
	t.Helper()
	got, err := addedLive(t, "CREATE TABLE e ("+columns+") WITH (connector = 'topic', "+options+"); "+query, Session{Options: o})
	return strings.Join(got, "\n"), err
}

func TestUnsortedHistoryLosesNoRows(t *testing.T) {
	const n = 60_000
	sorted := timedEvents(0, n, 1)
	lines := make([]string, n)
	for i := range lines {
		lines[i] = sorted[i*7919%n]
	}
	path := writeLines(t, "past.jsonl", lines)
	for _, parallelism := range []int{1, 2, 3} {
		o := Options{Parallelism: parallelism, Drivers: []connector.Driver{topicOf(timedEvents(n, n+10, 1))}}
		if got, err := overHistory(t, watermarked, "history = '"+path+"'", countInWindows, o); err != nil || got != "60010" {
			t.Errorf("with parallelism %d, the windows count %s of 60010 rows: %v", parallelism, got, err)
		}
	}
}

// TestHistoryOverlap archives a part of a topic with INSERT. One partition lags, so the greatest time is no boundary.
func TestHistoryOverlap(t *testing.T) {
	archived := topicOf(timedEvents(0, 94, 2), timedEvents(1, 66, 2))
	topic := topicOf(timedEvents(0, 100, 2), timedEvents(1, 100, 2))
	for _, format := range []string{"parquet", "csv", "json"} {
		dir := t.TempDir()
		archive := fmt.Sprintf(`CREATE TABLE e (%s, ms bigint) WITH (connector = 'topic');
			CREATE TABLE a (%[1]s, ms bigint) WITH (connector = 'file', path = '%s/', format = '%s'); INSERT INTO a SELECT * FROM e`,
			eventColumns, dir, format)
		if err := run(t.Context(), t, archive, &Session{Options: Options{Drivers: []connector.Driver{archived}}}); err != nil {
			t.Fatal(err)
		}
		const computed = "id int, ms bigint, ts AS to_timestamp(ms / 1000.0), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND"
		for i, c := range []struct{ columns, options, query, want string }{
			{watermarked, "", "SELECT count(*) FROM e", "100"},
			{watermarked, "", countInWindows, "100"},
			{watermarked, "", "SELECT count(*) FROM e a JOIN e b USING (id)", "100"},
			{eventColumns, "", "SELECT sum(id) FROM e WHERE price > 0", "4950"},
			{computed, "", countInWindows, "100"},
			{watermarked, ", 'history.until' = '2026-01-01 00:01:00'", "SELECT sum(id) FROM e", "4950"},
			{computed, ", 'history.until' = '2026-01-01 00:01:00'", "SELECT count(*) FROM e", "100"},
			{watermarked, ", 'history.overlap' = 'none'", "SELECT count(*) FROM e", "180"},
		} {
			o := Options{Parallelism: 1 + i%2, Drivers: []connector.Driver{topic}}
			if got, err := overHistory(t, c.columns, "history = '"+dir+"'"+c.options, c.query, o); err != nil || got != c.want {
				t.Errorf("%s, (%s)%s: %s returns %s, want %s: %v", format, c.columns, c.options, c.query, got, c.want, err)
			}
		}
	}
}

// TestHistoryComparesJSON has rows that differ only in a JSON column, which the archive spells differently.
func TestHistoryComparesJSON(t *testing.T) {
	row := func(payload string) string { return `{"ts":"2026-01-01 00:00:00","payload":` + payload + `}` }
	history := writeLines(t, "past.jsonl", []string{row(`{"b": [1.0, "\u0078"], "a": 1, "c": null}`)})
	var notices []string
	o := Options{Parallelism: 1, Say: func(s string) { notices = append(notices, s) },
		Drivers: []connector.Driver{topicOf([]string{row(`{"a":1,"b":[1,"x"]}`)}, []string{row(`{"a":2,"b":[1,"x"]}`)})}}
	got, err := overHistory(t, "ts timestamp, payload jsonb", "history = '"+history+"'", "SELECT sum((payload ->> 'a')::int) FROM e", o)
	if err != nil || got != "3" || !strings.Contains(strings.Join(notices, "\n"), "skipped=1") {
		t.Errorf("the sum is %s, %v; the notices are %q", got, err, notices)
	}
}

func TestHistoryErrors(t *testing.T) {
	history := "history = '" + writeLines(t, "past.jsonl", timedEvents(0, 8, 1)) + "'"
	o := Options{Drivers: []connector.Driver{topicOf(timedEvents(4, 10, 1))}}
	for _, c := range []struct{ columns, options, want string }{
		{"id int", history, "begins with a row that is also in the archive"},
		{"id int", history, "'history.overlap' = 'none'"},
		{"id int", history + ", 'history.until' = '2026-01-01'", "requires an event time"},
		{watermarked, history + ", 'history.until' = 'noon'", "must be a timestamp"},
		{watermarked, history + ", 'history.overlap' = 'yes'", "must be 'skip' or 'none'"},
		{watermarked, history + ", 'history.overlap' = 'skip', 'history.until' = '2026-01-01'", "mutually exclusive"},
		{watermarked, "'history.overlap' = 'none'", "add history ="},
	} {
		if got, err := overHistory(t, c.columns, c.options, "SELECT count(*) FROM e", o); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("(%s) %s returns %s, %v; want the error %s", c.columns, c.options, got, err, c.want)
		}
	}
}

// TestHistoryReportsUnverifiedRows has so many partitions that each is compared with few rows of the history.
func TestHistoryReportsUnverifiedRows(t *testing.T) {
	partitions := make([][]string, 1024)
	partitions[0] = slices.Concat(timedEvents(0, 3, 1), timedEvents(5000, 5001, 1))
	var notices []string
	o := Options{Parallelism: 1, Drivers: []connector.Driver{topicOf(partitions...)}, Say: func(s string) { notices = append(notices, s) }}
	got, err := overHistory(t, watermarked, "history = '"+writeLines(t, "past.jsonl", timedEvents(0, 200, 1))+"'", "SELECT count(*) FROM e", o)
	if err != nil || got != "201" || !strings.Contains(strings.Join(notices, "\n"), "the history of e: \"rows of the stream were skipped") {
		t.Errorf("the count is %s, %v; the notices are %q", got, err, notices)
	}
}

// summing adds up the first column of an unbounded result, and cancels the query when the sum reaches a goal.
type summing struct {
	sum, goal int64
	cancel    context.CancelFunc
}

func (*summing) Begin([]table.Column) error { return nil }
func (*summing) End() error                 { return nil }

func (s *summing) Rows(c *table.Chunk) error {
	for row := range selectedRows(c) {
		s.sum += c.Columns[0].Integers[row]
	}
	if s.sum >= s.goal {
		s.cancel()
	}
	return nil
}

// TestHistoryOfQuietTopic archives a whole topic, which then gets no new rows. The windows fire, and count each row
// once.
func TestHistoryOfQuietTopic(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(4, "e"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const n = 40 * 3600 // more rows than the source remembers
	o, dir := Options{Parallelism: 2, Drivers: []connector.Driver{kafka.Driver()}}, t.TempDir()
	topic := func(more string) string {
		return fmt.Sprintf(`CREATE TABLE e (id int, ts timestamp, PRIMARY KEY (id) NOT ENFORCED, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND)
			WITH (connector = 'kafka', topic = 'e', brokers = '%s'%s);`, c.ListenAddrs()[0], more)
	}
	fill := topic(", 'scan.bounded.mode' = 'latest-offset'") + fmt.Sprintf(`
		INSERT INTO e SELECT i, TIMESTAMP '2026-01-01' + i * INTERVAL '1' SECOND FROM generate_series(0, %d) AS s (i);
		CREATE TABLE a (id int, ts timestamp) WITH (connector = 'file', path = '%s/', format = 'parquet');
		INSERT INTO a SELECT * FROM e`, n+100, dir)
	if err := run(t.Context(), t, fill, &Session{Options: o}); err != nil {
		t.Fatal(err)
	}
	for _, o.Parallelism = range []int{1, 2} {
		s := &Session{Options: o}
		if err := run(t.Context(), t, topic(", history = '"+dir+"'"), s); err != nil {
			t.Fatal(err)
		}
		q, err := parse.ParseQuery(`SELECT count(*) FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' HOUR))
			GROUP BY window_start, window_end`)
		if err != nil {
			t.Fatal(err)
		}
		// The query has no time limit of its own: under the race detector it needs 9 s of CPU, which a busy machine stretches
		// to minutes. If it stalls, the timeout of go test shows where.
		ctx, cancel := context.WithCancel(t.Context())
		counted := &summing{goal: n, cancel: cancel}
		err = s.Run(ctx, q, counted)
		cancel()
		if counted.sum != n {
			t.Errorf("with parallelism %d, the windows count %d of %d rows: %v", o.Parallelism, counted.sum, n, err)
		}
	}
}
