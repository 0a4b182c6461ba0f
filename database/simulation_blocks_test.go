package database

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
)

// blockSimulation feeds a source and the views that are stored as blocks, while the server is killed at its writes.
type blockSimulation struct {
	*testServer
	c       *testConn
	random  *rand.Rand
	storage *faultyStorage
	input   string
	// written is the number of rows in the input, whose ids count from 1.
	written int
}

// The first two are stored as blocks. The last has a key.
var copyQueries = []string{"SELECT id, note FROM events", "SELECT id, upper(note) AS note FROM events",
	"SELECT id, max(note) AS note FROM events GROUP BY id"}

// TestSimulatedBlocks checks that no kill, expiry, replacement or garbage collection loses or repeats a row, or leaves a file behind.
func TestSimulatedBlocks(t *testing.T) {
	from, end := seeds("WEIR_BLOCK_SCHEDULES", 40)
	const perDatabase = 10
	for seed := from; seed < end && !t.Failed(); seed += perDatabase {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &blockSimulation{random: rand.New(rand.NewPCG(seed, 60)), input: t.TempDir()}
			m.testServer = newTestServer(t, inMemory(t), withFaults(&m.storage), func(o *Options) {
				o.testing.checkpointInterval = []time.Duration{time.Hour, 30 * time.Millisecond}[seed/perDatabase%2]
				o.testing.baseEntries = 10 + m.random.Uint64N(40)
				o.testing.fileBytes = 100
				o.testing.sliceBytes = 50
			})
			if seed/perDatabase%4 >= 2 { // Restarts use the local copy.
				m.work = m.options.Work
			}
			m.c = m.connect()
			m.write()
			m.c.exec("CREATE SOURCE events (id int, note text)" + monitored(m.input, "json"))
			m.c.exec(`CREATE MATERIALIZED VIEW copied AS ` + copyQueries[0] + `; CREATE INDEX ON copied (id);
				CREATE MATERIALIZED VIEW drawn AS SELECT id, (random() * 1e6)::int AS lot FROM events;
				CREATE MATERIALIZED VIEW lots AS SELECT sum(lot) AS total FROM drawn;
				CREATE MATERIALIZED VIEW notes AS SELECT note, count(*) FROM copied GROUP BY note`)
			for range perDatabase {
				m.schedule()
				m.check()
			}
			m.c.exec("DROP SOURCE events CASCADE")
			m.c.exec("PURGE SOURCE events")
			m.restart().awaitBlockFiles(0)
		})
	}
}

func (m *blockSimulation) write() {
	var lines strings.Builder
	for range []int{1, 30, 200}[m.random.IntN(3)] {
		m.written++
		fmt.Fprintf(&lines, `{"id": %d, "note": "note %d"}`+"\n", m.written, m.written%7)
	}
	writeFile(m.t.(*testing.T), m.input, fmt.Sprintf("%06d.json", m.written), lines.String())
}

// schedule adds input, with one fault.
func (m *blockSimulation) schedule() {
	server := m.Server
	d := m.c.d
	m.storage.crash = func() { server.fail(errClosed) }
	m.storage.arm(m.random.IntN(7), fault(m.random.IntN(int(faults))))
	m.write()
	var err error
	switch m.random.IntN(6) {
	case 2:
		_, err = m.c.try(m.t.Context(), "DROP MATERIALIZED VIEW copied, drawn CASCADE")
	case 0:
		_, err = m.c.try(m.t.Context(), "CREATE OR REPLACE MATERIALIZED VIEW copied AS "+copyQueries[m.random.IntN(len(copyQueries))])
	case 1:
		_, err = m.c.try(m.t.Context(), "REFRESH MATERIALIZED VIEW drawn FULL")
	}
	if err := errors.Join(err, m.awaitInput(), d.expire(time.Now().Add(2*time.Hour))); err != nil && server.Err() == nil {
		m.t.Fatal(err)
	}
	_ = d.collectFiles() // The fault may strike it.
	m.storage.arm(-1, 0)
	if server.Err() != nil {
		m.c = m.restart()
	}
	if err := m.c.d.collectFiles(); err != nil { // The source may not have repeated its commit yet.
		m.t.Fatal(err)
	}
}

func (m *blockSimulation) awaitInput() error {
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	s, err := m.c.d.await(ctx, func(s *snapshot) (bool, error) {
		stored := func(o *metadata.Object) bool {
			return o.Name == "events" && s.stats.of(o.Storage).Rows >= int64(m.written)
		}
		return slices.ContainsFunc(s.catalog.Objects(), stored), nil
	})
	s.release()
	return err
}

func (m *blockSimulation) check() {
	if m.c.exec("SHOW DROPPED") != nil {
		m.c.exec("UNDROP MATERIALIZED VIEW copied; UNDROP MATERIALIZED VIEW drawn")
	}
	if err := m.awaitInput(); err != nil {
		m.t.Fatal(err)
	}
	n := m.written
	for _, rows := range []string{"events", "copied", "copied WHERE id > 0", "drawn"} {
		m.c.want("SELECT count(*), count(DISTINCT id), max(id) FROM "+rows, fmt.Sprintf("%d|%d|%d", n, n, n))
	}
	m.c.eventually("SELECT name FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')")
	for _, view := range []string{"copied", "lots", "notes"} {
		m.c.want("VERIFY MATERIALIZED VIEW " + view)
	}
}
