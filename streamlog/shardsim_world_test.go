package streamlog

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/internal/memshards"
	"github.com/weirflow/weir/streamlog/journal"
)

// dice is a sequence of random numbers. Each client, disk and kind of request has its own, so that the order in which Go
// runs the goroutines of one instant rarely changes a schedule.
type dice struct {
	mu     sync.Mutex
	random *rand.Rand
}

func (d *dice) n(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.random.IntN(n)
}

func (d *dice) chance(oneIn int) bool { return d.n(oneIn) == 0 }

// upTo makes every order of magnitude, from a hundredth of the limit, equally likely.
func (d *dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(1 + d.n(int(limit)>>d.n(7)))
}

const simShards = 3

// simWorld is a cluster of real logs in a synctest bubble, with simulated stores, network and clocks.
type simWorld struct {
	*simHistory
	t       *testing.T
	seed    uint64
	ctx     context.Context
	cancel  context.CancelFunc
	options Options
	shards  [simShards]*simShard
	// faulty enables lost, late and repeated messages, slow disks, and failovers. One message in lossy has a fault.
	faulty atomic.Bool
	lossy  int
	// trap is the fault that this schedule injects at a step of a protocol.
	trap       simTrap
	sprung     atomic.Int32
	covered    *simCoverage
	named      sync.Map
	background sync.WaitGroup
}

type simTrap struct {
	step  string
	after bool
	// victim is added to the number of the shard at which the step happens.
	victim Shard
}

type simShard struct {
	world  *simWorld
	number Shard
	disk   *simDisk
	dice   *dice
	skew   time.Duration
	// maintaining has an element while a client runs maintenance.
	maintaining chan struct{}
	// failed receives the time for which the shard stays without an owner.
	failed chan time.Duration
	// owner has the current epoch. Peers reach the latest log and sometimes the deposed one, and clients the serving one.
	owner, latest, deposed, serving atomic.Pointer[Log]
}

func newSimWorld(t *testing.T, seed uint64, history *simHistory, covered *simCoverage) *simWorld {
	w := &simWorld{simHistory: history, t: t, seed: seed, covered: covered}
	w.ctx, w.cancel = context.WithTimeout(t.Context(), 10*time.Minute)
	d := w.diceOf("options")
	w.lossy = 8 << d.n(5)
	w.options = withBucket(Options{Dir: "/", ExtentSize: 2000 << d.n(4), IndexCache: 2000, BucketCache: 20_000, MaintenanceInterval: 1000 * time.Hour})
	w.options.testing.manualPacking = true
	if d.chance(3) {
		w.options = withPacks(w.options, d.random)
	}
	if d.chance(3) {
		w.options.testing.maxInline = 100
	}
	if d.chance(4) {
		w.options.testing.maxQueue = 500
	}
	for i := range w.shards {
		w.shards[i] = &simShard{
			world: w, number: Shard(i), dice: w.diceOf(fmt.Sprint("disk ", i)), skew: d.upTo(40 * time.Millisecond), failed: make(chan time.Duration, 1),
			maintaining: make(chan struct{}, 1),
			disk:        &simDisk{files: map[string]*simFile{}, bucket: &memBucket{objects: map[string][]byte{}}},
		}
	}
	return w
}

func (w *simWorld) diceOf(name string) *dice {
	d, known := w.named.Load(name)
	if !known {
		d, _ = w.named.LoadOrStore(name, &dice{random: rand.New(rand.NewPCG(w.seed, uint64(crc32.ChecksumIEEE([]byte(name)))))})
	}
	return d.(*dice)
}

func (w *simWorld) stop() {
	w.cancel()
	w.background.Wait()
	synctest.Wait()
}

// violation reports the first one, and ends the schedule.
func (w *simWorld) violation(format string, args ...any) {
	w.t.Helper()
	if !w.t.Failed() {
		w.t.Errorf("VIOLATION: "+format, args...)
	}
	w.cancel()
}

// pause returns false if the schedule has ended.
func (w *simWorld) pause(d *dice, limit time.Duration) bool {
	return retry.Sleep(w.ctx, d.upTo(limit)) == nil
}

func (w *simWorld) latency(d *dice) time.Duration {
	if w.faulty.Load() && d.chance(w.lossy) {
		return d.upTo(100 * time.Millisecond)
	}
	return d.upTo(3 * time.Millisecond)
}

// reach springs the trap, at most twice.
func (w *simWorld) reach(step string, after bool, at Shard) {
	if step == w.trap.step && after == w.trap.after && w.faulty.Load() && w.diceOf("trap").n(3) > 0 && w.sprung.Add(1) <= 2 {
		w.covered.add("fault at " + step)
		w.shards[(at+w.trap.victim)%simShards].fail(w.diceOf("trap").upTo(200 * time.Millisecond))
	}
}

// fail deposes the owner at once.
func (s *simShard) fail(down time.Duration) {
	if s.owner.Swap(nil) != nil {
		s.disk.fence()
		s.failed <- down
	}
}

// run gives a shard one owner after another. A deposed one may go on for a while, as if its machine had been paused.
func (s *simShard) run() {
	w := s.world
	d := w.diceOf(fmt.Sprint("owner ", s.number))
	for w.ctx.Err() == nil {
		l, err := s.open()
		if err != nil {
			w.violation("shard %d cannot be opened: %v", s.number, err)
			return
		}
		s.owner.Store(l)
		s.deposed.Store(s.latest.Swap(l))
		w.background.Go(func() {
			if l.RaiseEpoch(w.ctx, 0) == nil && l.AwaitReady(w.ctx) == nil && s.owner.Load() == l {
				s.serving.Store(l)
			}
		})
		var down time.Duration
		select {
		case down = <-s.failed:
		case <-w.ctx.Done():
		}
		lingering := time.Duration(d.n(2)) * d.upTo(500*time.Millisecond)
		w.background.Go(func() {
			_ = retry.Sleep(w.ctx, lingering)
			s.serving.CompareAndSwap(l, nil)
			closeInBubble(l)
		})
		_ = retry.Sleep(w.ctx, down)
	}
}

// closeInBubble keeps Close from waiting for a mutex, which would stop the clock under a commit that is writing segments.
func closeInBubble(l *Log) {
	l.stop()
	for !l.transactions.TryLock() {
		time.Sleep(time.Millisecond)
	}
	l.transactions.Unlock()
	_ = l.Close()
}

func (s *simShard) open() (*Log, error) {
	store := &simStore{s, s.disk.fence()}
	o := s.world.options
	o.Shard = s.number
	o.Owner = fmt.Sprintf("owner %d of shard %d", store.epoch, s.number)
	o.Store = store
	o.FS = vfs.NewMem()
	o.Bucket = s.disk.bucket
	o.Peers = memshards.Peers(s.call)
	o.Now = func() time.Time { return time.Now().Add(s.skew) }
	o.Log = slog.New(slog.NewTextHandler(store, &slog.HandlerOptions{Level: slog.LevelError}))
	return Open(o)
}

// Write receives the errors that an owner logs. No fault of the simulation justifies one.
func (s *simStore) Write(line []byte) (int, error) {
	if s.world.ctx.Err() == nil && s.owning(func() {}) == nil {
		s.world.violation("shard %d has logged %s", s.number, line)
	}
	return len(line), nil
}

var errSimLost = errors.New("the connection is broken")

// call may lose a request or its reply, and may execute it again much later.
func (s *simShard) call(ctx context.Context, to Shard, method string, request []byte) ([]byte, error) {
	w := s.world
	d := w.diceOf(string([]byte{byte(s.number), byte(to)}) + method)
	fault := func() bool { return w.faulty.Load() && d.chance(w.lossy) }
	there := w.latency(d)
	back := w.latency(d)
	lost := fault()
	if fault() || lost && d.chance(2) {
		late := d.upTo(time.Second)
		w.background.Go(func() { w.shards[to].receive(d, late, method, request) })
	}
	replies := make(chan []byte, 1)
	if lost {
		replies <- nil
	} else {
		w.background.Go(func() {
			reply := w.shards[to].receive(d, there, method, request)
			time.Sleep(back)
			replies <- reply
		})
	}
	select {
	case reply := <-replies:
		if reply == nil || fault() {
			return nil, errSimLost
		}
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *simShard) receive(d *dice, delay time.Duration, method string, request []byte) []byte {
	w := s.world
	time.Sleep(delay)
	w.reach(method, false, s.number)
	l := s.latest.Load()
	if old := s.deposed.Load(); old != nil && old.ctx.Err() == nil && w.faulty.Load() && d.chance(3) {
		w.covered.add("request to a deposed owner")
		l = old
	}
	if l == nil {
		return nil
	}
	defer w.reach(method, true, s.number)
	return l.Handle(w.ctx, method, request)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

func isTemporary(err error) bool {
	return isAny(err, ErrUnavailable, ErrUnreachable, ErrNotLeader, ErrClosed, ErrTxnEnding, journal.ErrFenced, context.Canceled)
}

// simClient repeats its requests as a real one does.
type simClient struct {
	*simWorld
	*dice
	name string
}

func (w *simWorld) client(name string) *simClient { return &simClient{w, w.diceOf(name), name} }

func (c *simClient) think() bool { return c.pause(c.dice, 60*time.Millisecond) }

func (c *simClient) anyShard() Shard { return Shard(c.n(simShards)) }

func theRoot() Shard { return Root }

// leaderOf asks any shard, whose copy may be outdated.
func (c *simClient) leaderOf(p Partition) func() Shard {
	return func() Shard {
		l := c.shards[c.anyShard()].serving.Load()
		if l == nil {
			return Root
		}
		leader, err := l.Leader(p)
		if err == nil && p.Stream != recreatedStream {
			c.checkEpoch(p, leader)
		}
		return leader.Shard
	}
}

// request repeats f after temporary errors. Any other error is a violation, unless it is expected.
func (c *simClient) request(to func() Shard, f func(*Log) error, expected ...error) error {
	backoff := retry.Backoff{Min: 4 * time.Millisecond, Max: 2 * time.Second}
	err := ErrClosed
	for failures := 1; c.pause(c.dice, backoff.Limit(failures)); failures++ {
		l := c.shards[to()].serving.Load()
		if l == nil {
			continue
		}
		err = f(l)
		if err == nil || isAny(err, expected...) {
			return err
		}
		if !isTemporary(err) {
			break
		}
	}
	c.violation("a request of the client %q has failed for good: %v", c.name, err)
	return err
}

// elapse waits for simulated time, even if the schedule has ended.
func elapse(d time.Duration) { time.Sleep(d) }
