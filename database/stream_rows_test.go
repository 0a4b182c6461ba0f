package database

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/streamlog"
)

func (e *eventStream) must(_ any, err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *eventStream) holds() []streams.Hold { return e.service().Holds(e.t.Context(), "").Items }

func (e *eventStream) releaseHolds(prefix string) {
	for _, h := range e.holds() {
		if strings.HasPrefix(h.Name, prefix) {
			e.must(e.service().Hold(e.t.Context(), h.Stream, streams.HoldRequest{Name: h.Name, Release: true}))
		}
	}
}

func (e *eventStream) alter(spec streams.Spec) {
	e.must(e.service().Alter(e.t.Context(), "events", spec))
}

// referenced returns the number of rows that a source has only in its stream.
func (c *testConn) referenced(source string) (rows int64) {
	s := c.d.acquire()
	defer s.release()
	id := c.lookup(s.catalog, []string{source}).ID
	err := s.eachReference(keyRange{keyOf(logKeys, id), keyOf(logKeys, id+1)}, func(r keyedRecord) bool {
		rows += r.part.Rows
		return true
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return rows
}

func (c *testConn) wantReferenced(source string, want int64) {
	c.t.Helper()
	if got := c.referenced(source); got != want {
		c.t.Fatalf("%s refers to %d records, want %d", source, got, want)
	}
}

// startNumbers returns a server whose source events has the rows 1, 2 and 4 in its stream.
func startNumbers(t *testing.T) (*eventStream, *testServer, *testConn) {
	events := newEventStream(t)
	s := newTestServer(t, inMemory(t), withStreamServer(events.Server))
	c := s.connect()
	events.produce(0, `{"n": 1}`, "oops", `{"n": 2}`)
	events.produce(1, `{"n": 4}`)
	c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream', 'bad-records' = 'skip')")
	c.wantReferenced("events", 3)
	return events, s, c
}

func TestReferencesGiveTheRowsOfACopy(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	const columns = "i bigint, s text, f float8, b boolean, d numeric(10, 2), at timestamptz, list int[]"
	const computed = `, o bigint METADATA FROM 'offset', h map<text, text> METADATA FROM 'headers', ts timestamptz METADATA FROM 'timestamp',
		day AS at::date, one AS 1, WATERMARK FOR at AS at`
	for i, format := range []string{"json", "avro", "avro-confluent", "protobuf-confluent", "json-confluent"} {
		with := fmt.Sprintf(") WITH (connector = 'stream', stream = 's%d', format = '%s'", i, format)
		c.exec("SET timezone = 'Asia/Tokyo'; SET parallelism = 2; CREATE TABLE producer (" + columns + with + ", partitions = '3')")
		c.exec(`INSERT INTO producer SELECT i, nullif(repeat('x', (i % 200)::int), ''), i / 7.0, i % 2 = 0, i / 4.0,
			CASE WHEN i % 100 > 0 THEN to_timestamp(i * 1000) END, ARRAY[i::int] FROM generate_series(1, 5000) g(i)`)
		definition := " (" + columns + computed + with + ", 'bad-records' = 'skip'"
		c.exec("CREATE SOURCE referring" + definition + "); CREATE SOURCE copying" + definition + ", 'copy-rows' = 'true'); SET timezone = 'UTC'")
		c.wantReferenced("referring", 4950)
		c.wantReferenced("copying", 0)
		for _, list := range []string{"*", "day, s", "one", "count(*)"} {
			if !slices.Equal(inDefinedOrder("", c.exec("SELECT "+list+" FROM referring")), inDefinedOrder("", c.exec("SELECT "+list+" FROM copying"))) {
				t.Errorf("%s: the sources differ in %s", format, list)
			}
		}
		c.exec("DROP SOURCE referring; DROP SOURCE copying; DROP TABLE producer")
	}
}

func TestReadersOfReferences(t *testing.T) {
	events, s, c := startNumbers(t)
	c.exec(`CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM events; CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM events;
		CREATE SINK passed FROM events WITH (connector = 'stream', format = 'json', 'commit-interval' = '10 ms')`)
	c.exec("CREATE SOURCE again (n int, lot AS random()) WITH (connector = 'stream', stream = 'passed')")
	c.exec("BEGIN; DECLARE changes CURSOR FOR SUBSCRIBE events")
	events.produce(1, `{"n": 8}`)
	var seen []string
	for range 4 {
		seen = append(seen, strings.Split(c.exec("FETCH 1 FROM changes")[0], "|")[2])
	}
	if got := fmt.Sprint(inDefinedOrder("", seen)); got != "[1 2 4 8]" {
		t.Errorf("the subscription has returned %s", got)
	}
	c = s.restart()
	events.produce(1, `{"n": 16}`)
	c.eventually("SELECT total.*, counted.*, (SELECT sum(n) FROM again) FROM total, counted", "31|5|31")
	c.wantReferenced("events", 5)
	c.wantReferenced("again", 0)
}

func TestSourceCopiesWhatItsStreamDeletes(t *testing.T) {
	for name, remove := range map[string]func(*eventStream, *testConn){
		"truncation": func(e *eventStream, _ *testConn) {
			e.truncate(0, 3)
			e.truncate(1, 1)
		},
		"deletion": func(e *eventStream, _ *testConn) {
			e.must(e.service().Delete(e.t.Context(), "events", ""))
			e.create()
			e.produce(0, `{"n": 100}`)
		},
		"retention": func(e *eventStream, c *testConn) {
			e.alter(streams.Spec{Config: map[string]string{"retention.bytes": "0"}})
			e.must(nil, e.Log().Maintain(e.t.Context()))
			c.await("the hold to advance", func() bool { return slices.Equal(e.holds()[0].Starts, e.ends[:]) })
		},
		"compaction": func(e *eventStream, c *testConn) {
			e.alter(streams.Spec{Config: map[string]string{"cleanup.policy": "compact"}})
			c.await("the release", func() bool { return len(e.holds()) == 0 })
		},
		"option": func(e *eventStream, c *testConn) {
			c.exec("ALTER SOURCE events SET ('copy-rows' = 'true')")
			c.await("the release", func() bool { return len(e.holds()) == 0 })
			e.Restore(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			events, s, c := startNumbers(t)
			earlier := s.connect()
			earlier.want("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM events", "3")
			remove(events, c)
			c.wantReferenced("events", 0)
			earlier.want("TABLE events", "1", "2", "4")
			s.restart().want("TABLE events", "1", "2", "4")
		})
	}
}

func TestLostRecordsAreAnError(t *testing.T) {
	events, s, c := startNumbers(t)
	var backup bytes.Buffer
	events.must(nil, events.Log().Backup(t.Context(), &backup))
	events.produce(1, `{"n": 8}`)
	c.eventually("SELECT sum(n) FROM events", "15")
	s.stop()
	events.Restore(&backup)
	s.start()
	c = s.connect()
	c.fails("SELECT sum(n) FROM events", "XX001", "no committed record at offset 1")
	events.produce(1, `{"n": 9}`)
	c.fails("TABLE events", "XX001", "other rows")
	c.fails("CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM events", "XX001", "older backup")
	events.must(events.service().Delete(t.Context(), "events", ""))
	c.wantReferenced("events", 1)
	c.fails("TABLE events", "XX001", "has lost rows")
	c.exec("ALTER SOURCE events SET (retention = '1 h')")
	c.expireAll("events")
}

func TestReferencesOutlastSchemasAndOptions(t *testing.T) {
	events := newEventStream(t)
	s := newTestServer(t, inMemory(t), withStreamServer(events.Server))
	c := s.connect()
	const avro = " WITH (connector = 'stream', stream = 'events', format = 'avro-confluent')"
	c.exec("CREATE TABLE narrow (n int)" + avro + "; CREATE TABLE wide (n int, note text)" + avro)
	c.exec("INSERT INTO narrow VALUES (1)")
	c.exec("CREATE SOURCE s (n int, note text)" + avro + "; CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM events")
	c.exec("INSERT INTO wide VALUES (2, 'b')")
	c.eventually("SELECT n, note, sum FROM s, total", "1|null|3", "2|b|3")
	c.wantReferenced("events", 2)
	c.exec("DROP MATERIALIZED VIEW total")
	for _, query := range []string{"", "?permanent=true"} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodDelete, events.URL+streams.SchemaRegistryPath+"/subjects/events-value"+query, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("deleting the schemas: %v, %v", response, err)
		}
	}
	c.exec("ALTER SOURCE s SET (format = 'json')")
	c = s.restart()
	events.produce(0, `{"n": 3}`)
	c.eventually("TABLE s", "1|null", "2|b", "3|null")
	c.wantReferenced("s", 3)
}

func TestDroppedSourcesReleaseTheirHolds(t *testing.T) {
	events, s, c := startNumbers(t)
	holders := func(want ...string) {
		t.Helper()
		c.await(fmt.Sprint("the holders ", want), func() bool {
			return slices.EqualFunc(events.holds(), want, func(h streams.Hold, holder string) bool { return h.Holder == holder })
		})
	}
	c.exec("CREATE DATABASE other")
	other := s.connectWith(ConnOptions{Database: "other"})
	other.exec("CREATE SOURCE raw (v text) WITH (connector = 'stream', stream = 'events', format = 'raw')")
	holders("source events in database weir", "source raw in database other")
	dropped := events.holds()[0].Name
	c.exec("DROP SOURCE events")
	holders("dropped source events in database weir", "source raw in database other")
	c.exec("PURGE DROPPED")
	holders("source raw in database other")
	c = s.restart()
	c.exec("DROP DATABASE other")
	c = s.restart()
	holders("source raw in database other")
	c.exec("PURGE DATABASE other")
	holders()
	s.stop() // A server may end before it has released a hold.
	st, _ := events.Log().Stream("events")
	for _, name := range []string{dropped, "another server"} {
		events.must(nil, events.Log().SetHold(t.Context(), st, streamlog.Hold{Name: name, Holder: name}))
	}
	s.start()
	holders("another server")
	events.alter(streams.Spec{ReleaseHolds: true})
	holders()
}

func TestNoReferencesBeforeTheUpgrade(t *testing.T) {
	events := newEventStream(t)
	s := newTestServer(t, inMemory(t), withStreamServer(events.Server), func(o *Options) { o.MaxFormat = func() int { return firstFormat } })
	events.produce(0, `{"n": 1}`)
	s.connect().exec("CREATE SOURCE events (n int) WITH (connector = 'stream')")
	if holds := events.holds(); len(holds) > 0 {
		t.Errorf("a broker of the previous release would ignore %v", holds)
	}
	s.options.MaxFormat = nil
	c := s.restart()
	events.produce(0, `{"n": 2}`)
	c.eventually("TABLE events", "1", "2")
	c.wantReferenced("events", 1)
}

func TestHoldAwaitsUncommittedReferences(t *testing.T) {
	events := newEventStream(t)
	var storage outage
	s := newTestServer(t, storage.configure(t), withStreamServer(events.Server))
	c := s.connect()
	events.produce(0, `{"n": 1}`)
	c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream')")
	c = s.restart() // The next commit is that of the next record.
	events.produce(0, `{"n": 2}`)
	c.eventually("TABLE events", "1", "2")
	storage.keys.Store(new("databases/"))
	events.produce(1, `{"n": 3}`)
	c.await("the commit to stall", func() bool { return c.d.stall.Load() != nil })
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if events.Log().DeleteRecords(ctx, map[streamlog.Partition]int64{{Stream: "events", Index: 1}: 1}) == nil {
		t.Fatal("the stream has deleted a record to which the job's checkpoint refers")
	}
	s.stop()
	storage.keys.Store(nil)
	s.start()
	events.truncate(1, 1)
	s.connect().want("TABLE events", "1", "2", "3")
}
