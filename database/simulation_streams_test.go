package database

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// streamSimulation has views over a source that refers to its stream, while the stream is truncated and the server is killed.
type streamSimulation struct {
	*testServer
	c       *testConn
	random  *rand.Rand
	storage *outage
	events  *eventStream
	// rows is the number of good records, which have the numbers from 1 on.
	rows int64
}

const totalsQuery = "SELECT count(*) AS n, sum(i) AS total, sum(length(v)) AS letters FROM events"

// TestSimulatedStreams runs seeded schedules, after each of which the source and its views must have every good record once.
func TestSimulatedStreams(t *testing.T) {
	var mixed atomic.Int64
	from, end := seeds("WEIR_SCHEDULES", 45)
	t.Cleanup(func() {
		if end-from >= 45 && mixed.Load() == 0 {
			t.Error("no source has had both references and copies")
		}
	})
	const perDatabase = 15
	for seed := from; seed < end; seed += perDatabase {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			m := &streamSimulation{random: rand.New(rand.NewPCG(seed, 60)), storage: &outage{}, events: newEventStream(t)}
			m.testServer = newTestServer(t, m.storage.configure(t), withStreamServer(m.events.Server), func(o *Options) {
				o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[seed/perDatabase%2]
				o.testing.fileBytes = 1 << m.random.IntN(8)
				o.testing.stallPatience = time.Hour
			})
			m.c = m.connect()
			m.c.exec(`CREATE SOURCE events (i int, v text) WITH (connector = 'stream', 'bad-records' = 'skip');
				CREATE MATERIALIZED VIEW totals AS ` + totalsQuery)
			for range perDatabase {
				m.schedule()
				if n := m.c.referenced("events"); n > 0 && n < m.rows {
					mixed.Add(1)
				}
			}
		})
	}
}

func (m *streamSimulation) schedule() {
	read := m.events.ends
	planned := &plannedOutage{prefix: []string{"", "databases/"}[m.random.IntN(2)], length: time.Millisecond << m.random.IntN(7), err: store.ErrTemporary}
	planned.left.Store(m.random.Int64N(4))
	m.storage.planned.Store(planned)
	p := m.random.Int32N(2)
	truncated := make(chan error, 1)
	truncate := func(before int64) {
		err := streamlog.ErrHeld
		for errors.Is(err, streamlog.ErrHeld) && m.t.Context().Err() == nil {
			err = m.events.Log().DeleteRecords(m.t.Context(), map[streamlog.Partition]int64{{Stream: "events", Index: p}: before})
		}
		truncated <- err
	}
	m.produce(m.random.Int32N(2))
	m.produce(p)
	go truncate(read[p] - m.random.Int64N(read[p]/2+1))
	switch m.random.IntN(5) {
	case 0, 1:
		<-time.After(time.Duration(m.random.Int64N(int64(time.Millisecond) << m.random.IntN(7)))) // This varies the point of the kill.
		m.stop()
		m.c.await("a start", func() bool { return m.open() == nil })
		m.c = m.connect()
	case 2:
		m.c.exec("REFRESH MATERIALIZED VIEW totals FULL")
	}
	m.events.must(nil, <-truncated)
	want := fmt.Sprint(m.rows, "|", m.rows*(m.rows+1)/2, "|", 3*m.rows)
	m.c.await("all rows", func() bool {
		return m.c.exec("SELECT rows >= $1 FROM weir_catalog.objects WHERE name = 'events'", fmt.Sprint(m.rows))[0] == "true"
	})
	m.storage.planned.Store(nil)
	m.c.want("TABLE totals", want)
	m.c.want(totalsQuery, want)
}

// produce appends good records after bad and aborted ones.
func (m *streamSimulation) produce(partition int32) {
	if m.random.IntN(3) == 0 {
		m.events.must(m.events.Log().EndTxn(m.t.Context(), m.events.begin(partition, `{"i": 1000000}`), streamlog.TxnAborted))
	}
	var values []string
	for range 1 + m.random.IntN(8) {
		if m.random.IntN(4) == 0 {
			values = append(values, `{"i": "bad", "v": "good"}`)
		}
		m.rows++
		values = append(values, fmt.Sprintf(`{"i": %d, "v": "abc"}`, m.rows))
	}
	m.events.produce(partition, values...)
}

// begin appends a record in a new transaction.
func (e *eventStream) begin(partition int32, value string) streamlog.TxnProducer {
	ctx := e.t.Context()
	by := streamlog.TxnProducer{Name: fmt.Sprint(e.ends), ProducerEpoch: streamlog.NoEpoch, Version2: true}
	epoch, err := e.Log().InitProducer(ctx, by, time.Minute)
	e.must(nil, err)
	by.ProducerEpoch = epoch
	records := batch.Build(batch.Producer{ID: epoch.ID, Epoch: epoch.Epoch}, batch.Record{Value: []byte(value)}).InTransaction()
	appended, err := e.Log().AppendInTxn(ctx, by, streamlog.Partition{Stream: "events", Index: partition}, records)
	e.must(nil, err)
	e.must(nil, appended.Wait(ctx))
	e.ends[partition] += 2 // A marker will end the transaction.
	return by
}
