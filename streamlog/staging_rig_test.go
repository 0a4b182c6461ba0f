package streamlog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/internal/memshards"
)

// commitHop is how long each request and each reply takes in a commitRig. Nothing else takes time, so the multiples of it
// are the steps of a protocol.
const commitHop = time.Millisecond

// commitRig has three shards in a synctest bubble, and the stream "s", whose partition i starts in shard i. The clock of
// shard 1 is two seconds ahead, and that of shard 2 is behind.
type commitRig struct {
	*testShards
	t  *testing.T
	st Stream
	// The network drops replies while losing is set, and delivers requests again, at once and late, while repeating is.
	losing, repeating atomic.Bool
	late              sync.WaitGroup
}

func withCommitRig(t *testing.T, config Config, adjust func(*Options), test func(*commitRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &commitRig{t: t}
		t.Cleanup(r.late.Wait)
		r.testShards = newTestShards(t, 3, func(o *Options) {
			skew := []time.Duration{0, 2 * time.Second, -2 * time.Second}[o.Shard]
			o.Now = func() time.Time { return time.Now().Add(skew) }
			o.MaintenanceInterval = 1000 * time.Hour
			o.Peers = r.network(o.Peers)
			if adjust != nil {
				adjust(o)
			}
		})
		var err error
		r.st, err = r.Root().Create(t.Context(), Stream{Name: "s", Partitions: 3, Config: config}, false)
		r.must(err)
		r.Settle()
		test(r)
		r.checkClean()
	})
}

func (r *commitRig) network(peers Peers) memshards.Peers {
	return func(ctx context.Context, to Shard, method string, request []byte) ([]byte, error) {
		time.Sleep(commitHop)
		if r.repeating.Load() {
			_, _ = peers.Call(ctx, to, method, request)
			r.late.Go(func() {
				time.Sleep(20 * commitHop)
				_, _ = peers.Call(r.t.Context(), to, method, request)
			})
		}
		reply, err := peers.Call(ctx, to, method, request)
		time.Sleep(commitHop)
		if r.losing.Load() {
			return nil, errors.New("the reply is lost")
		}
		return reply, err
	}
}

func (r *commitRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *commitRig) fails(err, want error) {
	r.t.Helper()
	if !errors.Is(err, want) {
		r.t.Fatalf("got error %v, want %v", err, want)
	}
}

// advance moves the clock of the bubble.
func (r *commitRig) advance(d time.Duration) { time.Sleep(d) }

// root waits until the root is running.
func (r *commitRig) root() *Log {
	for {
		if l := r.Root(); l != nil {
			return l
		}
		time.Sleep(commitHop)
	}
}

// leader waits until a shard leads a partition.
func (r *commitRig) leader(index int32) *Log {
	for {
		for shard := range Shard(3) {
			if l := r.Log(shard); l != nil && l.Leaders("s")[index].Local {
				return l
			}
		}
		time.Sleep(commitHop)
	}
}

// persist repeats a request as a client would.
func (r *commitRig) persist(request func() error) (err error) {
	for range 100 {
		err = request()
		if !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrClosed) && !errors.Is(err, ErrNotLeader) {
			break
		}
		time.Sleep(commitHop)
	}
	return err
}

func (r *commitRig) produce(by TxnProducer, index int32, b batch.Batch) error {
	a, err := r.leader(index).AppendInTxn(r.t.Context(), by, Partition{"s", index}, b)
	if err != nil {
		return err
	}
	return a.Wait(r.t.Context())
}

func (r *commitRig) write(index int32, value string) {
	r.t.Helper()
	r.must(r.persist(func() error { return r.produce(TxnProducer{}, index, build(batch.NoProducer, value)) }))
}

// commit writes the next checkpoint of a sink.
func (r *commitRig) commit(sink string, checkpoint uint64, add func(*Transaction) error) error {
	w := Write{Stream: r.st, Sink: sink, Next: Marker{Checkpoint: checkpoint, Run: "run"}}
	if checkpoint > 1 {
		w.Expected = Marker{Checkpoint: checkpoint - 1, Run: "run"}
	}
	t, err := r.root().Begin([]Write{w}, 1000)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := add(t); err != nil {
		return err
	}
	return t.Commit(r.t.Context())
}

// addEverywhere adds each value to each partition.
func addEverywhere(values ...string) func(*Transaction) error {
	return func(t *Transaction) (err error) {
		for i := range 3 * len(values) {
			err = errors.Join(err, t.Add(0, int32(i%3), build(batch.NoProducer, values[i/3])))
		}
		return err
	}
}

// upload sends a value to the leader of each partition.
func (r *commitRig) upload(id string, sequence int64, value string) {
	for i := range int32(3) {
		r.must(r.leader(i).Upload("", r.st, id, sequence, []Frame{{i, build(batch.NoProducer, value)}}))
	}
}

// read returns the committed values of a partition, and their timestamps.
func (r *commitRig) read(index int32) (all []string, times []int64) {
	r.t.Helper()
	reader := r.leader(index).NewReader()
	defer reader.Close()
	_, err := reader.Records(Partition{"s", index}, 0, func(record batch.Record) bool {
		all = append(all, string(record.Value))
		times = append(times, record.Timestamp)
		return true
	})
	r.must(err)
	return all, times
}

func (r *commitRig) expectEverywhere(want ...string) {
	r.t.Helper()
	for i := range int32(3) {
		if got, _ := r.read(i); !slices.Equal(got, want) {
			r.t.Fatalf("partition %d has %q, want %q", i, got, want)
		}
	}
}

// checkStable returns an error unless the leaders show the records before an offset right now.
func (r *commitRig) checkStable(end int64) (err error) {
	for i := range int32(3) {
		r.leader(i).inspect(func(s *state) {
			if stable := s.byName["s"].partitions[i].stable(); stable < end {
				err = fmt.Errorf("after the answer, partition %d is stable up to offset %d instead of %d", i, stable, end)
			}
		})
	}
	return err
}

func (r *commitRig) expectVersion(at AsOf, want string) Version {
	r.t.Helper()
	v, err := r.Root().Version(r.t.Context(), r.st, at)
	if got := fmt.Sprint(v.Splits); err != nil || got != want {
		r.t.Fatalf("as of %+v: got %s (%v), want %s", at, got, err, want)
	}
	return v
}

// checkClean verifies that nothing stays open or staged.
func (r *commitRig) checkClean() {
	r.repeating.Store(false)
	time.Sleep(50 * commitHop)
	r.Settle()
	for shard := range Shard(3) {
		r.Log(shard).inspect(func(s *state) {
			if len(s.staging.staged)+len(s.staging.undecided) > 0 {
				r.t.Errorf("shard %d still has commits: %+v", shard, s.staging)
			}
			for p := range s.streamPartitions() {
				if p.staging.clock(math.MaxInt64) < math.MaxInt64 || p.leads() && len(p.staging.admitted)+len(p.txns.Open) > 0 {
					r.t.Errorf("shard %d still has %+v and %+v in partition %d", shard, p.staging, p.txns.Open, p.id.Index)
				}
			}
		})
	}
}

// stall runs a commit until shard 1 has staged its part, and shard 2 has not. It returns a function that lets it finish.
func (r *commitRig) stall(commit func() error) (finish func() error) {
	release := make(chan struct{})
	r.Intercept(func(_, to Shard, method string) error {
		if to == 2 && method == string(stageMethod) {
			select {
			case <-release:
			case <-r.t.Context().Done():
			}
		}
		return nil
	})
	result := make(chan error, 1)
	go func() { result <- commit() }()
	time.Sleep(20 * commitHop)
	r.Intercept(nil)
	return func() error {
		close(release)
		return <-result
	}
}

func (r *commitRig) restartFromSnapshot(shard Shard) {
	r.must(r.Log(shard).sealActive(r.t.Context()))
	r.Restart(shard)
}

// move gives each partition its shard.
func (r *commitRig) move(shards ...Shard) {
	to := map[Partition]Shard{}
	for i, shard := range shards {
		to[commitPartitions[i]] = shard
	}
	r.must(errors.Join(r.Root().Move(r.t.Context(), to), r.Root().AwaitMoves(r.t.Context(), nil)))
}

var commitFaults = map[string]func(*commitRig){
	"root fails":            func(r *commitRig) { r.Restart(Root) },
	"shard fails":           func(r *commitRig) { r.Restart(1) },
	"root rolls and fails":  func(r *commitRig) { r.restartFromSnapshot(Root) },
	"shard rolls and fails": func(r *commitRig) { r.restartFromSnapshot(2) },
	"requests repeat":       func(r *commitRig) { r.repeating.Store(true) },
	"one partition moves":   func(r *commitRig) { r.move(0, 2, 2) },
	"all partitions move":   func(r *commitRig) { r.move(1, 2, 0) },
	"replies are lost": func(r *commitRig) {
		r.losing.Store(true)
		time.Sleep(2 * commitHop)
		r.losing.Store(false)
	},
}

// atEachStep runs a test with each fault at each step of the client that the test passes to disturb.
func atEachStep(t *testing.T, config Config, adjust func(*Options), test func(r *commitRig, disturb func(client func() error))) {
	for _, name := range slices.Sorted(maps.Keys(commitFaults)) {
		for step, more := 0, true; more; step++ {
			more = false
			t.Run(fmt.Sprint(name, "/", step), func(t *testing.T) {
				withCommitRig(t, config, adjust, func(r *commitRig) {
					test(r, func(client func() error) {
						result := make(chan error, 1)
						go func() { result <- client() }()
						time.Sleep(time.Duration(step)*commitHop + commitHop/2)
						more = len(result) == 0
						commitFaults[name](r)
						r.must(<-result)
					})
				})
			})
		}
	}
}
