package streamlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// simSteps are the commands and requests before or after which a schedule makes a shard fail, each with a client that causes it.
var simSteps = []struct{ name, client string }{
	{"queues/begin", "transactions 1"}, {"move/release", "producer 1"}, {"handover", "transactions 1"}, {"shards/publish", "producer 1"},
	{"move/adopt", "transactions 1"}, {"txn/name", "transactions 1"}, {"staging/admit", "transactions 1"}, {"cursor", "transactions 1"},
	{"staging/register", "job 1"}, {"staging/open", "job 1"}, {"staging/stop", "job 1"}, {"staging/decide", "job 1"}, {"staging/end", "job 1"},
	{"staging/pin", "versions"}, {"cut-prepare", "backup"}, {"cut", "backup"}, {"cut-resume", "backup"}, {"cut-copy", "backup"},
	{"swap/add", "table"}, {"trim", "queue"}, {"delete", "recreation"}, {"snapshot/id", "job 1"}, {"append", "HTTP"},
}

// simClients each take part in one of so many schedules. A schedule with few of them reaches states that the others would prevent.
var simClients = []struct {
	name  string
	oneIn int
	run   func(*simClient)
}{
	{"moves", 1, (*simClient).runMoves}, {"failures", 2, (*simClient).runFailures},
	{"producer 1", 2, (*simClient).runProducer}, {"producer 2", 4, (*simClient).runProducer},
	{"transactions 1", 3, (*simClient).runTransactions}, {"transactions 2", 5, (*simClient).runTransactions},
	{"job 1", 4, (*simClient).runJob}, {"job 2", 6, (*simClient).runJob}, {"HTTP", 6, (*simClient).runHTTP},
	{"consumer", 4, (*simClient).runConsumer}, {"versions", 5, (*simClient).runVersions}, {"backup", 12, (*simClient).runBackup},
	{"table", 6, (*simClient).runTable}, {"queue", 6, (*simClient).runQueue}, {"recreation", 8, (*simClient).runRecreation},
}

// simSituations must all arise in a long run, as must a fault at each step.
var simSituations = []string{
	"request to a deposed owner", "five batches repeated after a move", "transaction across a move", "late transactional write",
	"transaction timeout", "competing commit", "lost upload", "version", "restore", "restore during a move", "expired tombstone",
	"trim under a reader", "offloaded closed range", "stale shard", "spread under load",
}

type simCoverage struct {
	sync.Mutex
	counts map[string]int
}

func (c *simCoverage) add(situation string) {
	c.Lock()
	defer c.Unlock()
	c.counts[situation]++
}

// TestShardSimulation checks the invariants of docs/internals/stream-shards.md under the seeds from WEIR_STREAM_FIRST
// to WEIR_STREAM_SCHEDULES.
//
// A seed fixes the clients, the delays and the faults. Go's choices in select statements and over maps remain random, so
// use -count to repeat a seed that has failed.
func TestShardSimulation(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	seeds, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_SCHEDULES"), 10, 64)
	covered := &simCoverage{counts: map[string]int{}}
	first, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_FIRST"), 10, 64)
	for seed := first; seed < cmp.Or(seeds, 150) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				history := newSimHistory()
				newSimWorld(t, seed, history, covered).run()
				if history.backup != nil && !t.Failed() {
					newSimWorld(t, seed, history, covered).runRestored()
				}
				covered.add("schedule")
			})
		})
	}
	t.Log(covered.counts)
	var wanted []string
	for _, step := range simSteps {
		wanted = append(wanted, "fault at "+step.name)
	}
	for _, situation := range append(wanted, simSituations...) {
		if covered.counts["schedule"] >= 2000 && covered.counts[situation] == 0 {
			t.Errorf("no schedule had a %s", situation)
		}
	}
}

func (w *simWorld) run() {
	defer w.stop()
	steps := uint64(len(simSteps))
	step := simSteps[w.seed%steps]
	w.trap = simTrap{step.name, w.seed/steps%2 == 0, Shard(w.seed / steps / 2 % simShards)}
	c := w.client("operator")
	w.background.Go(w.shards[Root].run)
	var clients sync.WaitGroup
	if c.chance(5) {
		w.covered.add("spread under load")
		clients.Go(func() {
			time.Sleep(30 * time.Millisecond)
			w.client("spread").spread()
		})
	} else {
		c.spread()
	}
	c.create(eventStream, simPartitions, Config{"message.timestamp.type": "LogAppendTime"})
	c.create(outputStream, simPartitions, Config{"message.timestamp.type": "LogAppendTime"})
	w.faulty.Store(true)
	for _, client := range simClients {
		if c.chance(client.oneIn) || client.name == step.client {
			clients.Go(func() { client.run(w.client(client.name)) })
		}
	}
	if c.chance(3) {
		clients.Go(func() { w.client("maintenance").runMaintenance() })
	}
	clients.Wait()
	w.faulty.Store(false)
	if c.chance(4) {
		for _, s := range w.shards {
			s.fail(0)
		}
	}
	c.settle()
	c.checkHistory(c.readAll())
	for _, check := range w.finalChecks {
		check()
	}
	if c.chance(8) {
		c.checkDeletion()
	}
}

func (c *simClient) spread() {
	for _, s := range c.shards[1:] {
		c.background.Go(s.run)
		_ = c.request(theRoot, func(l *Log) error { return l.AddShard(c.ctx, s.number) })
	}
	c.catchUp()
}

func (c *simClient) catchUp() {
	for _, s := range c.shards[1:] {
		if s.latest.Load() != nil {
			_ = c.request(func() Shard { return s.number }, func(l *Log) error { return l.CatchUp(c.ctx) })
		}
	}
}

// create returns when all shards know the stream.
func (c *simClient) create(name string, partitions int32, config Config) {
	_ = c.request(theRoot, func(l *Log) error {
		_, err := l.Create(c.ctx, Stream{Name: name, Partitions: partitions, Config: config}, false)
		return err
	}, ErrExists)
	if c.faulty.Load() {
		c.catchUp()
	}
}

// runRestored starts a cluster from the backup, which must finish its moves and commits by itself.
func (w *simWorld) runRestored() {
	defer w.stop()
	files := vfs.NewMem()
	_, err := Restore(Options{FS: files, Dir: "/restored"}, bytes.NewReader(w.backup))
	for _, s := range w.shards {
		err = errors.Join(err, s.disk.load(files, ShardDir("/restored", s.number)))
	}
	if err != nil {
		w.violation("the backup cannot be restored: %v", err)
		return
	}
	w.covered.add("restore")
	c := w.client("operator")
	w.background.Go(w.shards[Root].run)
	_ = c.request(theRoot, func(l *Log) error {
		if len(l.Moves()) > 0 {
			w.covered.add("restore during a move")
		}
		return nil
	})
	c.spread()
	c.settle()
	c.checkRestored(c.readAll())
}

// load leaves the disk empty if the backup is older than its shard.
func (d *simDisk) load(files vfs.FS, dir string) error {
	names, _ := files.List(dir)
	for _, name := range names {
		if _, _, ours := parseFileName(name); !ours {
			continue
		}
		f, err := files.Open(files.PathJoin(dir, name))
		if err != nil {
			return err
		}
		data, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		d.files[name] = &simFile{d, data}
	}
	return nil
}
