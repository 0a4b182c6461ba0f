package database

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// historySimulation has views over a source with a retention and over a table with failing rows, while the storage has outages and is
// copied. The records of each partition have the numbers from 1 on, and every fifth fails in the view parsed.
type historySimulation struct {
	*testServer
	c       *testConn
	random  *rand.Rand
	storage *outage
	events  *eventStream
	// truncated indicates that the stream has deleted records, and value is that of the only row of the table.
	truncated bool
	value     string
	outcomes  *simulatedOutcomes

	checkpointInterval time.Duration
}

type simulatedOutcomes struct{ outages, rebuilds, refusedRebuilds, copies, refusedCopies atomic.Int64 }

const countsQuery = "SELECT p, count(*) AS n, max(i) AS last, sum(i) AS total FROM events GROUP BY p"

// TestSimulatedHistories runs seeded schedules, after each of which the views must have the result of all that they were given.
func TestSimulatedHistories(t *testing.T) {
	o := &simulatedOutcomes{}
	from, end := seeds("WEIR_SCHEDULES", 80)
	t.Cleanup(func() {
		t.Logf("%d outages; %d rebuilds from the stream and %d refusals; %d restored copies and %d refusals",
			o.outages.Load(), o.rebuilds.Load(), o.refusedRebuilds.Load(), o.copies.Load(), o.refusedCopies.Load())
		if end-from >= 80 && (o.outages.Load() == 0 || o.rebuilds.Load() == 0 || o.copies.Load()+o.refusedCopies.Load() == 0) {
			t.Error("a kind of schedule has never occurred")
		}
	})
	const perDatabase = 20
	for seed := from; seed < end; seed += perDatabase {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			m := &historySimulation{random: rand.New(rand.NewPCG(seed, 56)), storage: &outage{}, events: newEventStream(t), value: "1", outcomes: o}
			m.checkpointInterval = []time.Duration{time.Millisecond, time.Millisecond, time.Hour}[seed/perDatabase%3]
			m.testServer = newTestServer(t, m.storage.configure(t), withStreamServer(m.events.Server), func(o *Options) {
				o.testing.checkpointInterval = m.checkpointInterval
				o.testing.baseEntries = 5 + m.random.Uint64N(100)
				o.testing.stallPatience = time.Hour
			})
			m.c = m.connect()
			m.c.exec(`CREATE SOURCE events (p int, i int, v text) WITH (connector = 'stream', retention = '1 h'); CREATE TABLE t AS SELECT '1'::text AS v;
				CREATE MATERIALIZED VIEW counts AS ` + countsQuery + `;
				CREATE MATERIALIZED VIEW parsed WITH ('bad-records' = 'skip') AS SELECT p, sum(v::int) AS good FROM events GROUP BY p;
				CREATE MATERIALIZED VIEW scaled AS SELECT sum(n * v::int) FROM counts, t`)
			for i := range perDatabase {
				m.schedule(seed%1000 == 500 && i == perDatabase/2)
			}
		})
	}
}

// schedule runs one action with one outage. A long outage outlasts every time limit of the retries.
func (m *historySimulation) schedule(long bool) {
	planned := &plannedOutage{prefix: []string{"", "jobs/"}[m.random.IntN(2)], length: time.Millisecond << m.random.IntN(10),
		err: []error{store.ErrTemporary, syscall.EACCES}[m.random.IntN(2)]}
	planned.left.Store(m.random.Int64N(4 << m.random.IntN(6)))
	if long {
		planned.length = 35 * time.Second
	}
	m.storage.planned.Store(planned)
	m.produce()
	switch action := m.random.IntN(20); {
	case action < 3 || long:
		m.stop()
		m.c.await("a start", func() bool { return m.open() == nil })
		m.c = m.connect()
	case action < 7:
		m.rebuild()
	case action < 8:
		m.restoreCopy()
	case action < 13:
		m.value = []string{"1", "2", "x"}[m.random.IntN(3)]
		m.c.exec("UPDATE t SET v = $1", m.value)
	case action < 16 && m.checkpointInterval < time.Hour:
		m.awaitCurrent(m.c, false)
		m.c.expireAll("events")
	default: // This expiry races with the checkpoints, and may delete nothing.
		m.c.expireUntil(time.Now())
	}
	m.check()
	if planned.end.Load() != 0 {
		m.outcomes.outages.Add(1)
	}
	if m.random.IntN(30) == 0 {
		m.events.truncate(0, m.events.ends[0])
		m.truncated = true
	}
}

func (m *historySimulation) produce() {
	p := m.random.Int32N(2)
	var values []string
	for n := range 1 + m.random.Int64N(3) {
		i := m.events.ends[p] + n + 1
		values = append(values, fmt.Sprintf(`{"p": %d, "i": %d, "v": "%c"}`, p, i, "x1111"[i%5]))
	}
	m.events.produce(p, values...)
}

func (m *historySimulation) rebuild() {
	s := m.c.d.acquire()
	s.release()
	_, err := m.c.try(m.t.Context(), []string{"REFRESH MATERIALIZED VIEW parsed FULL", "CREATE OR REPLACE MATERIALIZED VIEW counts AS " + countsQuery}[m.random.IntN(2)])
	switch e, _ := errors.AsType[*Error](err); {
	case e != nil && m.truncated && strings.Contains(e.Hint, historyLossParameter):
		m.outcomes.refusedRebuilds.Add(1)
	case err != nil:
		m.t.Fatal(err)
	case s.hasExpiredRows(m.c.lookup(s.catalog, []string{"events"})):
		m.outcomes.rebuilds.Add(1)
	}
}

// isCurrent reports whether the views have all records. At any time, they must have the result of a prefix of each partition.
func (m *historySimulation) isCurrent(c *testConn) (bool, error) {
	counts, err := c.try(m.t.Context(), "BEGIN READ ONLY; TABLE counts")
	defer c.rollback()
	if err != nil {
		return false, err
	}
	var ends [2]int64
	var want []string
	for _, row := range counts {
		var p, n, last, total int64
		if _, err := fmt.Sscanf(row, "%d|%d|%d|%d", &p, &n, &last, &total); err != nil || n != last || total != n*(n+1)/2 {
			m.t.Fatalf("counts has lost or repeated records: %q", counts)
		}
		ends[p] = n
		want = append(want, fmt.Sprint(p, "|", n-n/5))
	}
	parsed, err := c.try(m.t.Context(), "TABLE parsed")
	if err == nil && !slices.Equal(parsed, want) {
		m.t.Fatalf("parsed has %q, want %q", parsed, want)
	}
	return ends == m.events.ends, err
}

const troubledObjects = "SELECT name, state, error FROM weir_catalog.objects WHERE state IN ('failed', 'retrying') AND name <> 'scaled'"

// awaitCurrent returns false if the database refuses to go on, which only a copy may.
func (m *historySimulation) awaitCurrent(c *testConn, mayRefuse bool) bool {
	for deadline := time.Now().Add(2 * time.Minute); ; {
		s := c.d.acquire()
		s.release()
		switch current, err := m.isCurrent(c); {
		case current && err == nil:
			return true
		case mayRefuse && (err != nil || len(c.exec(troubledObjects)) > 0):
			return false
		case err != nil || time.Now().After(deadline):
			m.t.Fatalf("the views are not current: %v %q", err, c.exec(troubledObjects))
		}
		select {
		case <-s.superseded:
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (m *historySimulation) check() {
	m.awaitCurrent(m.c, false)
	if m.value == "x" {
		m.c.fails("TABLE scaled", "22P02", "failing_rows")
	} else {
		m.c.want("TABLE scaled", fmt.Sprint((m.events.ends[0]+m.events.ends[1])*int64(m.value[0]-'0')))
	}
}

// restoreCopy copies the storage file by file while the database goes on, and starts a second server on the copy.
func (m *historySimulation) restoreCopy() {
	restored := &testServer{t: m.t, dir: m.t.TempDir(), options: m.options}
	var to outage
	restored.options.Location = restored.dir
	restored.options.testing.holdPrefix = "copy of " // The original goes on with the same streams.
	defer m.events.releaseHolds("copy of ")
	to.configure(m.t)(&restored.options)
	var directories []string
	for _, key := range m.keys("") {
		directories = append(directories, path.Dir(key))
	}
	slices.Sort(directories)
	directories = slices.Compact(directories)
	// The number of files depends on timing, and must not change the later schedules.
	defer func(schedules *rand.Rand) { m.random = schedules }(m.random)
	m.random = rand.New(rand.NewPCG(m.random.Uint64(), 0))
	m.random.Shuffle(len(directories), func(i, j int) { directories[i], directories[j] = directories[j], directories[i] })
	for _, directory := range directories {
		for _, key := range slices.DeleteFunc(m.keys(directory+"/"), func(key string) bool { return path.Dir(key) != directory }) {
			if m.random.IntN(60) == 0 {
				m.produce()
				m.check()
			}
			m.copyFile(&to, key)
		}
	}
	if restored.open() != nil {
		m.outcomes.refusedCopies.Add(1)
		return
	}
	defer restored.stop()
	m.produce()
	if m.awaitCurrent(restored.connect(), true) {
		m.outcomes.copies.Add(1)
	} else {
		m.outcomes.refusedCopies.Add(1)
	}
}

func (m *historySimulation) keys(prefix string) (all []string) {
	for info, err := range m.storage.Storage.List(m.t.Context(), prefix) {
		if err != nil {
			m.t.Fatal(err)
		}
		all = append(all, info.Key)
	}
	return all
}

// copyFile skips a file that has been deleted since its directory was listed.
func (m *historySimulation) copyFile(to store.Storage, key string) {
	r, err := m.storage.Storage.Get(m.t.Context(), key)
	if errors.Is(err, store.ErrNotFound) {
		return
	} else if err != nil {
		m.t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close(), to.PutIfAbsent(m.t.Context(), key, data)); err != nil {
		m.t.Fatal(err)
	}
}
