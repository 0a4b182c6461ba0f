package session

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
)

// nested are the events as bench/peers/flink/sql/events.sql defines them.
const nested = `SELECT kind,
	CASE kind WHEN 0 THEN jsonb_build_object('id', id, 'name', name, 'email', name || '@example.com', 'creditCard', '1234', 'city', city, 'state', state, 'happened', happened, 'extra', extra) END AS person,
	CASE kind WHEN 1 THEN jsonb_build_object('id', id, 'item', item, 'description', 'about ' || item, 'initialBid', 1, 'reserve', reserve, 'happened', happened, 'expires', expires,
		'seller', seller, 'category', category, 'extra', extra) END AS auction,
	CASE kind WHEN 2 THEN jsonb_build_object('auction', auction, 'bidder', bidder, 'price', price, 'channel', channel, 'url', url, 'happened', happened, 'extra', extra) END AS bid
	FROM 'testdata/events.parquet' ORDER BY happened`

// others say the same as the texts that DuckDB can't run. Of the windows of the clock on the wall nobody knows which they will be: these are summed up.
var others = map[string][2]string{
	"q11": {"%s", `SELECT bidder, count(*), min(happened), max(happened) + INTERVAL '10' SECOND
		FROM (SELECT bidder, happened, sum(begins) OVER (PARTITION BY bidder ORDER BY happened) AS session
			FROM (SELECT bidder, happened, CASE WHEN happened - lag(happened) OVER (PARTITION BY bidder ORDER BY happened) < INTERVAL '10' SECOND THEN 0 ELSE 1 END AS begins FROM bid) b) s
		GROUP BY bidder, session`},
	"q12": {"SELECT bidder, sum(bids) FROM (%s) t WHERE window_end - window_start = INTERVAL '10' SECOND GROUP BY bidder", "SELECT bidder, count(*) FROM bid GROUP BY bidder"},
	"q13": {"%s", "SELECT auction, bidder, price, happened, 'text ' || auction FROM bid WHERE auction % 3 = 0"},
	"q14": {"%s", `SELECT auction, bidder, 0.908 * price, CASE WHEN extract(hour FROM happened) = 23 OR extract(hour FROM happened) < 7 THEN 'nightTime' END, happened, extra,
		length(extra) - length(replace(extra, 'c', '')) FROM bid WHERE price BETWEEN 1101322 AND 55066079`},
}

// TestNexmarkUnchanged runs the tables, views and queries that Flink runs in the benchmarks, each as it is, up to the end of the events and as a stream.
func TestNexmarkUnchanged(t *testing.T) {
	for _, name := range []string{"events", "rate", "start", "parallelism"} {
		t.Setenv(name, "1")
	}
	const folder = "../../bench/peers/flink/sql/"
	events, err := os.ReadFile(folder + "events.sql")
	if err != nil {
		t.Fatal(err)
	}
	views, err := os.ReadFile("testdata/nexmark.sql")
	if err != nil {
		t.Fatal(err)
	}
	files := strings.ReplaceAll(string(views), "'events.parquet'", "'testdata/events.parquet'")
	wanted := map[string][]string{}
	blocks(t, "testdata/nexmark.txt", func(_ *testing.T, name string, want []string) { wanted[name] = want })
	for name, texts := range others {
		want, err := ask(t, files+texts[1], Session{})
		if err != nil || len(want) == 0 {
			t.Fatalf("%s: %d rows, %v", name, len(want), err)
		}
		wanted[name] = digest(want)
	}
	_, side := streamed(t, "side", "SELECT a AS key, 'text ' || a AS text FROM generate_series(0, 9999, 3) g (a)", "", 2)
	side.Name = "side-input"
	_, d := streamed(t, "events", nested, "", 3)
	read := d.Read
	d.Name = "nexmark"
	d.Read = func(of *connector.Definition) (operator.Source[connector.Message], error) {
		of.Options("")
		s, err := read(of)
		return endless{s}, err
	}
	clocked, err := os.ReadFile(folder + "q12.sql")
	if err != nil {
		t.Fatal(err)
	}
	steps, err := ask(t, string(events)+"EXPLAIN "+string(clocked), Session{Options: Options{Drivers: []connector.Driver{d, side}}})
	if text := strings.Join(steps, "\n"); err != nil || strings.Contains(text, "note:") || !strings.Contains(text, "event_time=[proctime()]") {
		t.Errorf("windows of the clock on the wall do not end: %v\n%s", err, text)
	}
	ran, err := filepath.Glob(folder + "q*.sql")
	if err != nil || len(ran) != 22 {
		t.Fatalf("%d texts, %v", len(ran), err)
	}
	for _, path := range ran {
		name := strings.TrimSuffix(filepath.Base(path), ".sql")
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			query := string(text)
			if o, ok := others[name]; ok {
				query = strings.Replace(o[0], "%s", query, 1)
			}
			all, err := parse.Parse(string(events) + query)
			if err != nil {
				t.Fatal(err)
			}
			for _, lasts := range []bool{false, true} {
				d.Read = func(of *connector.Definition) (operator.Source[connector.Message], error) {
					of.Options("")
					s, err := read(of)
					if lasts {
						s = endless{s}
					}
					return s, err
				}
				for _, parallelism := range []int{1, 2} {
					s, r := Session{Options: Options{Parallelism: parallelism, Drivers: []connector.Driver{d, side}}}, &total{}
					for _, one := range all {
						if err := s.Run(t.Context(), one, r); err != nil {
							t.Fatalf("as a stream: %t: %v", lasts, err)
						}
					}
					if got := digest(r.left()); !slices.Equal(got, wanted[name]) {
						t.Errorf("as a stream: %t, with parallelism %d: %s", lasts, parallelism, difference(got, wanted[name]))
					}
				}
			}
		})
	}
}
