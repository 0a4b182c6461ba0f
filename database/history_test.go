package database

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog/service"
)

// eventStream is a stream with two partitions.
type eventStream struct {
	*streamtest.Server
	t    *testing.T
	ends [2]int64
}

func newEventStream(t *testing.T) *eventStream {
	e := &eventStream{Server: streamtest.Start(t), t: t}
	e.create()
	return e
}

func (e *eventStream) create() {
	if _, err := e.service().Create(e.t.Context(), "events", streams.Spec{Partitions: 2}); err != nil {
		e.t.Fatal(err)
	}
}

func (e *eventStream) service() *service.Service { return &service.Service{Log: e.Log()} }

func (e *eventStream) produce(partition int32, values ...string) {
	var request streams.Produce
	for _, value := range values {
		request.Records = append(request.Records, streams.Record{Partition: &partition, Value: &value})
	}
	if _, err := e.service().Produce(e.t.Context(), "events", request); err != nil {
		e.t.Fatal(err)
	}
	e.ends[partition] += int64(len(values))
}

func (e *eventStream) truncate(partition int32, before int64) {
	if _, err := e.service().Truncate(e.t.Context(), "events", streams.Positions{Items: []streams.Position{{Partition: partition, Offset: before}}}); err != nil {
		e.t.Fatal(err)
	}
}

// expireUntil deletes what a retention of an hour deletes an hour after some time.
func (c *testConn) expireUntil(t time.Time) {
	if err := errors.Join(c.d.expireRows(t.Add(time.Hour)), c.d.expire(t.Add(time.Hour))); err != nil {
		c.t.Fatal(err)
	}
}

// expireAll waits until all rows of a source have expired. A view holds rows until its next checkpoint, and the replaced version of a
// view holds them until its worker has stopped.
func (c *testConn) expireAll(source string) {
	c.t.Helper()
	c.await("the expiry of "+source, func() bool {
		c.expireUntil(time.Now())
		return c.exec("SELECT rows FROM weir_catalog.objects WHERE name = $1", source)[0] == "0"
	})
}

func TestExpiredRowsAreReadFromTheStream(t *testing.T) {
	events := newEventStream(t)
	s := newTestServer(t, inMemory(t), withStreamServer(events.Server))
	c := s.connect()
	event := func(n int) string { return fmt.Sprintf(`{"n": %d, "at": "2020-01-01 10:%02[1]d:00"}`, n) }
	events.produce(0, event(50)) // The source starts after it.
	c.exec(`CREATE SOURCE events (n int, at timestamp, o bigint METADATA FROM 'offset', twice AS n * 2, WATERMARK FOR at AS at)
		WITH (connector = 'stream', retention = '1 h', 'bad-records' = 'skip', 'scan.startup.mode' = 'latest-offset')`)
	c.eventually("SELECT backlog_records FROM weir_catalog.objects WHERE name = 'events'", "0")
	events.produce(0, event(1), "oops", `{"n": 2}`, `{"n": 2, "at": "2962-01-01 10:00:00"}`, event(4))
	events.produce(1, event(2), event(8))
	c.eventually("SELECT rows, bad_records, watermark > '2020-01-01 10:03' FROM weir_catalog.objects WHERE name = 'events'", "4|3|true")
	c.expireAll("events")
	c = s.restart()
	c.exec("CREATE MATERIALIZED VIEW minutes AS SELECT window_start, sum(n) FROM TUMBLE(events, at, INTERVAL '1 minute') GROUP BY 1")
	c.want("SELECT sum FROM minutes", "1", "2")
	events.produce(0, event(16))
	c.eventually("SELECT rows FROM weir_catalog.objects WHERE name = 'events'", "1")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM events")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(n), count(*) FROM events")
	c.exec("REFRESH MATERIALIZED VIEW total FULL")
	c.want("TABLE total", "31|5")
	c.want("PREVIEW CREATE OR REPLACE MATERIALIZED VIEW total AS SELECT sum(n), count(*) FROM events")
	c.want("SELECT n FROM events", "16")
	c.noticed("SET read_history = on")
	c.exec("SET read_history = on")
	c.want("SELECT twice, o FROM events WHERE n > 2 ORDER BY n", "8|5", "16|1", "32|6")

	events.truncate(1, 1)
	c.want("SELECT n FROM events WHERE at > '2020-01-01 10:10'", "16")
	if len(c.notices) > 0 {
		t.Fatalf("no result has lacked a row: %q", c.notices)
	}
	c.want("SELECT sum(n) FROM events", "29")
	c.noticed("only 3 of the 4")
	c.exec("CREATE MATERIALIZED VIEW later AS SELECT sum(n) FROM events")
	c.noticed("only 3 of the 4")
	c.fails("REFRESH MATERIALIZED VIEW total FULL", "55000", "allow_history_loss")
	c.want("TABLE total", "31|5")
	c.exec("SET allow_history_loss = on; REFRESH MATERIALIZED VIEW total FULL")
	c.want("TABLE total", "29|4")
}

func TestStreamWithSchemaKeepsItsRows(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	c.exec("CREATE TABLE producer (n int) WITH (connector = 'stream', stream = 'orders', format = 'avro-confluent')")
	c.exec("INSERT INTO producer SELECT i FROM generate_series(1, 5000) s (i)")
	c.exec("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM orders")
	c.eventually("TABLE total", "5000")
	c.exec("ALTER TABLE orders SET (retention = '1 h'); REFRESH MATERIALIZED VIEW total FULL")
	c.expireAll("orders")
	c.want("SELECT count(*) FROM orders a JOIN orders b USING (n)", "5000")
	c.want("VERIFY MATERIALIZED VIEW total")
	c.want("SET read_history = off; SELECT count(*) FROM orders", "0")
}

func TestRowsThatCannotBeComputedAgainAreGone(t *testing.T) {
	events := newEventStream(t)
	c := newTestServer(t, inMemory(t), withStreamServer(events.Server)).connect()
	events.produce(0, `{"n": 1}`)
	c.exec("CREATE SOURCE events (n int, lot AS random()) WITH (connector = 'stream', retention = '1 h')")
	c.eventually("SELECT n FROM events", "1")
	c.exec("CREATE MATERIALIZED VIEW v AS SELECT max(lot) FROM events")
	c.expireAll("events")
	c.fails("REFRESH MATERIALIZED VIEW v FULL", "55000", "not deterministic")
}

func TestOtherRecordsAtTheSameOffsetsAreRefused(t *testing.T) {
	for _, others := range [][]string{{`{"n": 2}`}, {`{"n": 2}`, `{"n": 3}`}} {
		events := newEventStream(t)
		c := newTestServer(t, inMemory(t), withStreamServer(events.Server)).connect()
		events.produce(0, `{"n": 1}`, `{"n": 3}`)
		c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream', retention = '1 h')")
		c.eventually("SELECT n FROM events", "1", "3")
		c.expireAll("events")
		w := c.d.workerOf(&c.lookup(c.d.catalog(), []string{"events"}).Version)
		w.cancel(nil) // The source has not noticed the new stream yet.
		<-w.done
		events.Restore(nil)
		events.create()
		events.produce(0, others...)
		c.fails("SET read_history = on; SELECT sum(n) FROM events", "55000", "SET read_history = off")
		c.fails("CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM events", "55000", "not those that it has ingested")
	}
}
