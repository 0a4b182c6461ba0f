package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
)

// TestInsertGoesOn ends a job in its middle, some times, and has it go on with another parallelism. What it has written is in the end what a query gives.
func TestInsertGoesOn(t *testing.T) {
	dir := t.TempDir()
	for i := range 8 {
		var b strings.Builder
		for j := range 10_000 {
			n := i*10_000 + j
			fmt.Fprintf(&b, "{\"id\":%d,\"g\":%d,\"v\":%d.25,\"s\":\"text %d\"}\n", n, n*7919%1013, n%100, n%31)
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("in-%d.jsonl", i)), []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	query := fmt.Sprintf(`SELECT g, count(*) AS n, sum(v)::numeric(20,2) AS v, count(DISTINCT s) AS texts, max(place) AS place
		FROM (SELECT a.g, a.v, a.s, row_number() OVER (PARTITION BY a.g ORDER BY a.id) AS place FROM '%[1]s/in-*.jsonl' a JOIN '%[1]s/in-3.jsonl' b ON a.id = b.id + 5000) t GROUP BY g`, dir)
	want, err := ask(t, query, Session{})
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintf(`CREATE TABLE out (g int, n bigint, v numeric(20,2), texts int, place int) WITH (connector = 'file', path = '%s/out', format = 'json'); INSERT INTO out `, dir) + query
	all, err := parse.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	ended := 0
	for run, done := 0, false; !done; run++ {
		ctx, cancel := context.WithCancel(t.Context())
		s := Session{Options: Options{Parallelism: 1 + run%3, State: filepath.Join(dir, "state")}}
		s.testing.node.Interval = time.Millisecond
		epochs := 0
		s.testing.node.Listener.Committed = func(flow.Barrier) {
			epochs++
			if epochs == 2 && run < 5 {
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
		if done && ended == 0 && run < 4 { // The job finished before its second checkpoint, so it runs again.
			done = false
			if err := errors.Join(os.RemoveAll(s.State), os.RemoveAll(filepath.Join(dir, "out"))); err != nil {
				t.Fatal(err)
			}
		}
	}
	if ended == 0 {
		t.Error("the job was never interrupted")
	}
	got, err := ask(t, fmt.Sprintf("SELECT g, n, v::numeric(20,2), texts, place FROM '%s/out'", dir), Session{})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("after %d ends: %s", ended, difference(got, want))
	}
}

// TestTotalOnce ends a job when its groups were written, and another part of it still runs. The row of all groups is there once.
func TestTotalOnce(t *testing.T) {
	definition, d := streamed(t, "slow", "SELECT n AS k, n FROM generate_series(1, 100) g (n)", "", 1)
	written := collect.New[connector.Message]()
	sink := connector.Driver{Name: "kept", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
	text := definition + `CREATE TABLE out (k bigint, n bigint) WITH (connector = 'kept');
		INSERT INTO out SELECT id % 3, count(*) FROM 'testdata/people.csv' GROUP BY ROLLUP (id % 3) UNION ALL SELECT k, n FROM slow`
	totals := func() (n int) {
		for _, m := range written.Results() {
			if strings.HasPrefix(string(m.Value), `{"k":null`) {
				n++
			}
		}
		return n
	}
	dir := t.TempDir()
	defer resting.Store(false)
	for i, rests := range []bool{true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		resting.Store(rests)
		s := &Session{Options: Options{Parallelism: 2 - i, State: dir, Drivers: []connector.Driver{d, sink}}}
		s.testing.node.Interval, s.testing.node.BatchSize = time.Millisecond, 4
		s.testing.node.Listener.Committed = func(flow.Barrier) {
			if rests && totals() > 0 {
				cancel()
			}
		}
		if err := run(ctx, t, text, s); (err != nil) != rests || rests && !errors.Is(err, context.Canceled) {
			t.Fatal(i, err)
		}
		cancel()
	}
	if n := totals(); n != 1 {
		t.Errorf("the row of all groups was written %d times", n)
	}
}

// TestWrittenNames has tables whose columns have capital letters: so have the keys of their objects, and SQL finds them however they are written.
func TestWrittenNames(t *testing.T) {
	d := connector.Driver{Name: "given", Read: func(*connector.Definition) (operator.Source[connector.Message], error) {
		return slice.Of(connector.Message{Value: []byte(`{"userId":7,"at":{"City":"Reno","zip":"00501"}}`)}, connector.Message{Value: []byte(`{"userid":8,"at":null}`)}), nil
	}}
	written := collect.New[connector.Message]()
	sink := connector.Driver{Name: "kept", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) { return written, nil }}
	err := run(t.Context(), t, `CREATE TABLE visits (userId bigint, at ROW<City text, zip text>) WITH (connector = 'given');
		CREATE TABLE out (userId bigint, CityOf text) WITH (connector = 'kept'); INSERT INTO out (USERID, cityof) SELECT UserID, v.at.city || at.zip FROM visits v`,
		&Session{Options: Options{Parallelism: 1, Drivers: []connector.Driver{d, sink}}})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range written.Results() {
		got = append(got, string(m.Value))
	}
	if want := []string{`{"userId":7,"CityOf":"Reno00501"}`, `{"userId":8,"CityOf":null}`}; !slices.Equal(got, want) {
		t.Errorf("%s, want %s", got, want)
	}
}

const allTypes = `(id int, yes boolean, small smallint, big bigint, f real, d double precision, n numeric(12,2), wide numeric(30,4), s text, b bytea, u uuid, day date, clock time,
	ts timestamp, at timestamptz, span interval, j jsonb, list int[])`

// someValues are rows of allTypes.
const someValues = `VALUES (1, true, -3, 9007199254740993, 0.5, 1e-300, -12.5, -12345678901234567890123.4567, E'a, "ü"\nb', '\x00ff', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '1969-07-20', '20:17:40.5',
		'1969-07-20 20:17:40.000001', '2026-05-06 07:00+02', '1 day 2 hours', '[1]', '{1,NULL}'),
	(2, false, 0, 0, 0, 0, 3, 1, '', '', NULL, NULL, NULL, NULL, NULL, NULL, NULL, '{}'),
	(NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`

// writtenAs writes someValues to a table that is named as its format.
func writtenAs(format, dir string) string {
	return fmt.Sprintf("CREATE TABLE %s %s WITH (connector = 'file', path = '%s', format = '%[1]s'); INSERT INTO %[1]s %[4]s; ", format, allTypes, dir, someValues)
}

// TestFormatsHoldAll reads from files what a table in memory has.
func TestFormatsHoldAll(t *testing.T) {
	want, err := ask(t, "CREATE TABLE t "+allTypes+"; INSERT INTO t "+someValues+"; SELECT * FROM t ORDER BY id", Session{})
	if err != nil || len(want) != 3 {
		t.Fatal(want, err)
	}
	for _, format := range []string{"parquet", "csv"} {
		got, err := ask(t, writtenAs(format, t.TempDir())+"SELECT * FROM "+format+" ORDER BY id", Session{})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v\n%s", format, err, difference(got, want))
		}
	}
	for with, want := range map[string]string{", format = 'parquet'": "use a type such as numeric(18,2)", "": "must be 'parquet', 'csv'"} {
		_, err := ask(t, "CREATE TABLE t (n numeric) WITH (connector = 'file', path = '"+t.TempDir()+"'"+with+"); INSERT INTO t VALUES (1)", Session{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
