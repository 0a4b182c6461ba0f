package database

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/node/sqljob/local"
)

// faultyStorage is the storage of one server, whose writes fail as a test says.
type faultyStorage struct {
	store.Storage
	mu sync.Mutex
	// left is the number of writes until the fault, or negative.
	left  int
	fault fault
	// dead makes all writes fail, and crash is called when that begins.
	dead, full bool
	crash      func()
}

type fault int

const (
	crashBefore  fault = iota // the process ends before the write
	crashAfter                // the process ends before it learns of the write
	lostRequest               // the write fails, and the process goes on
	lostResponse              // the write succeeds, but the process is told otherwise
	faults
)

func (f *faultyStorage) arm(left int, kind fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.left, f.fault = left, kind
}

func (f *faultyStorage) setFull(full bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.full = full
}

func (f *faultyStorage) write(do func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.full {
		return syscall.ENOSPC
	} else if f.dead {
		return errors.New("the process has ended")
	} else {
		f.left--
		if f.left != -1 {
			return do()
		}
	}
	if f.fault == crashAfter || f.fault == lostResponse {
		if err := do(); err != nil {
			return err
		}
	}
	if f.dead = f.fault <= crashAfter; f.dead {
		f.crash()
	}
	return store.ErrTemporary
}

func (f *faultyStorage) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	return f.write(func() error { return f.Storage.PutIfAbsent(ctx, key, data) })
}

func (f *faultyStorage) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	return f.write(func() error { return f.Storage.Put(ctx, key, r, size) })
}

func (f *faultyStorage) PutFile(ctx context.Context, key, path string) error {
	return f.write(func() error { return f.Storage.PutFile(ctx, key, path) })
}

func (f *faultyStorage) Delete(ctx context.Context, key string) error {
	return f.write(func() error { return f.Storage.Delete(ctx, key) })
}

// withFaults makes the storage of each start of a server faulty.
func withFaults(latest **faultyStorage) func(*Options) {
	return func(o *Options) {
		o.testing.storage = func(s store.Storage) store.Storage {
			*latest = &faultyStorage{Storage: s, left: -1}
			return *latest
		}
	}
}

// simulation has clients that transfer money, change views and read, while the server crashes and is replaced.
type simulation struct {
	*testServer
	random  *rand.Rand
	storage *faultyStorage
	mu      sync.Mutex
	// acknowledged has the transfers that have committed, and refused those that have certainly not.
	acknowledged, refused []int
	next                  int
	// seen is the greatest number of transfers that a finished read has seen.
	seen  int
	reads *atomic.Int64
}

// Each of these definitions gives the rows of the table accounts.
var balanceQueries = []string{"SELECT id, balance FROM accounts", "SELECT id, sum(balance)::int AS balance FROM accounts GROUP BY id",
	"SELECT id, (balance + 0) AS balance FROM accounts WHERE id > 0 UNION ALL SELECT id, balance FROM accounts WHERE id <= 0"}

var simulatedSchema = `CREATE TABLE accounts (id int PRIMARY KEY, balance int); CREATE TABLE transfers (id int, account int, amount int);
	INSERT INTO accounts VALUES (0, 0), (1, 0), (2, 0);
	CREATE MATERIALIZED VIEW balances AS ` + balanceQueries[0] + `; CREATE INDEX ON balances (balance);
	CREATE MATERIALIZED VIEW totals AS SELECT sum(balance) AS balance, max(balance) FILTER (WHERE place = 1) AS richest
		FROM (SELECT balance, row_number() OVER (ORDER BY balance DESC, repeat(balance::text, 20)) AS place FROM balances) b WHERE place <= 9;
	CREATE MATERIALIZED VIEW ledger AS SELECT count(*) / 2 AS n, coalesce(sum(amount) FILTER (WHERE account = 1), 0) AS first FROM transfers`

// TestSimulatedSchedules runs seeded schedules of concurrent statements and faults. The seed decides the statements, the faults and the
// write at which each strikes; the scheduler of goroutines adds the interleaving within a round.
func TestSimulatedSchedules(t *testing.T) {
	var reads atomic.Int64
	from, end := seeds("WEIR_SCHEDULES", 60)
	const perDatabase = 10
	for seed := from; seed < end; seed += perDatabase {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := &simulation{random: rand.New(rand.NewPCG(seed, 38)), reads: &reads}
			location := inMemory(t)
			if seed/perDatabase%6 == 2 { // Only a directory has tails.
				location = func(*Options) {}
			}
			m.testServer = newTestServer(t, location, withFaults(&m.storage), func(o *Options) {
				o.testing.checkpointInterval = []time.Duration{time.Millisecond, time.Hour}[m.random.IntN(2)]
				o.testing.baseEntries, o.testing.partBytes, o.testing.sliceBytes = 5+m.random.Uint64N(40), 200<<m.random.IntN(6), 50
				o.testing.fileBytes = []int{0, 16}[seed/perDatabase%2]
			})
			if seed/perDatabase%3 == 1 {
				m.stateMemory = 2 << 10 // After a restart, the views evict their state instead of logging it.
			}
			if seed/perDatabase%4 != 0 { // Restarts use the local copy.
				m.work = m.options.Work
			}
			m.connect().exec(simulatedSchema)
			for i := 0; i < perDatabase && !t.Failed(); i++ {
				m.schedule()
			}
			m.checkDurable()
		})
	}
	if reads.Load() < int64(end-from) {
		t.Errorf("only %d reads have succeeded", reads.Load())
	}
}

// schedule runs some clients at once, with one fault.
func (m *simulation) schedule() {
	server := m.Server
	m.storage.crash = func() { server.fail(errClosed) }
	takeover := m.random.IntN(6) == 0
	conns := []*testConn{m.connect(), m.connect(), m.connect(), m.connect(), m.connect()} // A fault may end the server at once.
	if !takeover {
		m.storage.arm(m.random.IntN(12), fault(m.random.IntN(int(faults))))
	}
	var clients sync.WaitGroup
	for i, client := range []func(*testConn, *rand.Rand){m.transfer, m.transfer, m.read, m.read, m.define} {
		c, random := conns[i], rand.New(rand.NewPCG(m.random.Uint64(), 0))
		clients.Go(func() {
			for range 1 + random.IntN(4) {
				client(c, random)
			}
		})
	}
	if takeover { // The old server goes on until it finds out.
		host, _ := local.NewHost(64 << 20)
		o := m.options
		o.Host, o.Work, o.testing.storage = host, m.t.TempDir(), nil
		successor, err := Open(m.t.Context(), o)
		clients.Wait()
		if err == nil {
			err = errors.Join(successor.Close(), host.Close())
		}
		if err != nil {
			m.t.Error(err)
		}
	}
	clients.Wait()
	m.storage.arm(-1, 0)
	if takeover || server.Err() != nil {
		m.restart()
	}
}

// tolerated reports whether an error is one that the end of a server causes.
func (m *simulation) tolerated(err error) bool {
	if e, ok := errors.AsType[*Error](err); err != nil && (!ok || e.Severity != "FATAL") {
		m.t.Errorf("%#v", err)
	}
	return err != nil
}

func (m *simulation) transfer(c *testConn, random *rand.Rand) {
	m.mu.Lock()
	m.next++
	id := m.next
	m.mu.Unlock()
	from, to, amount := random.IntN(3), random.IntN(3), 1+random.IntN(9)
	_, err := c.try(m.t.Context(), fmt.Sprintf(`UPDATE accounts SET balance = balance - %[4]d WHERE id = %[2]d;
		INSERT INTO transfers VALUES (%[1]d, %[2]d, -%[4]d), (%[1]d, %[3]d, %[4]d); UPDATE accounts SET balance = balance + %[4]d WHERE id = %[3]d`, id, from, to, amount))
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.tolerated(err) {
		m.acknowledged = append(m.acknowledged, id)
	} else if !strings.Contains(err.Error(), "unknown") {
		m.refused = append(m.refused, id)
	}
}

func (m *simulation) define(c *testConn, random *rand.Rand) {
	_, err := c.try(m.t.Context(), []string{"CREATE OR REPLACE MATERIALIZED VIEW balances AS " + balanceQueries[random.IntN(len(balanceQueries))],
		"CREATE MATERIALIZED VIEW IF NOT EXISTS extra AS SELECT account, sum(amount) FROM transfers GROUP BY account",
		"DROP MATERIALIZED VIEW IF EXISTS extra", "FLUSH"}[random.IntN(4)])
	m.tolerated(err)
}

// read checks that views at different depths agree with the tables, and have all that was acknowledged or seen before.
func (m *simulation) read(c *testConn, _ *rand.Rand) {
	m.mu.Lock()
	least := max(m.seen, len(m.acknowledged))
	m.mu.Unlock()
	var got []string
	var err error
	for _, text := range []string{"BEGIN READ ONLY; TABLE ledger", "TABLE totals", "SELECT balance FROM balances ORDER BY balance DESC LIMIT 1",
		"SELECT balance FROM accounts WHERE id = 1", "SELECT sum(amount) FROM transfers WHERE account = 1"} {
		if err == nil {
			var rows []string
			rows, err = c.try(m.t.Context(), text)
			got = append(got, strings.Split(strings.Replace(strings.Join(rows, "|"), "null", "0", 1), "|")...)
		}
	}
	c.rollback()
	if err != nil && c.options.Replica && c.d.server.Err() == nil {
		m.t.Errorf("a read of a replica has failed: %v", err)
	}
	if m.tolerated(err) {
		return
	}
	m.reads.Add(1)
	n, _ := strconv.Atoi(got[0])
	if len(got) != 7 || got[2] != "0" || got[3] != got[4] || got[1] != got[5] || got[1] != got[6] {
		m.t.Errorf("a read is torn: %q", got)
	} else if n < least {
		m.t.Errorf("a read has %d transfers after %d were acknowledged or read", n, least)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen = max(m.seen, n)
}

func (m *simulation) checkDurable() {
	c := m.restart()
	stored := c.exec("SELECT DISTINCT id FROM transfers")
	for _, id := range slices.Concat(m.acknowledged, m.refused) {
		if slices.Contains(stored, fmt.Sprint(id)) != slices.Contains(m.acknowledged, id) {
			m.t.Errorf("transfer %d was lost, or refused and stored", id)
		}
	}
	c.eventually("SELECT name FROM weir_catalog.objects WHERE state NOT IN ('', 'ready')")
	m.transfer(c, m.random)
	for _, view := range c.exec("SHOW MATERIALIZED VIEWS") {
		c.want("VERIFY MATERIALIZED VIEW " + view)
	}
}

func TestFullDisk(t *testing.T) {
	var storage *faultyStorage
	s := newTestServer(t, inMemory(t), withFaults(&storage), func(o *Options) { o.testing.stallPatience = 20 * time.Millisecond })
	c := s.connect()
	c.exec("CREATE TABLE t (x int); CREATE MATERIALIZED VIEW v AS SELECT sum(x) AS x FROM t; INSERT INTO t VALUES (1)")
	storage.setFull(true)
	c.fails("UPDATE t SET x = 2", "40003", "no space left")
	c.fails("INSERT INTO t VALUES (100)", "53100", "nothing was written")
	c.fails("CREATE DATABASE other", "53100", "nothing was written")
	c.want("SELECT v.x, error LIKE '%no space%' FROM v, weir_catalog.status", "1|true")
	storage.setFull(false)
	c.eventually("TABLE v", "2")
	c.exec("UPDATE t SET x = x + 1")
	s.restart().want("TABLE v", "3")
}
