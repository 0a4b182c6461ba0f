package streamlog

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/streamlog/batch"
)

// TestModel compares the log with a model under random appends, transactions, deletions, maintenance, packing, offloading, I/O errors and power
// failures. The power fails at a random operation on the disk or the bucket,
// and keeps a random part of what was not synced. A seed fixes the script,
// but not how appends are grouped into commits. WEIR_STREAM_SEEDS is the number of seeds.
func TestModel(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("WEIR_STREAM_SEEDS"))
	covered := map[string]int{}
	for seed := range uint64(cmp.Or(seeds, 120)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				m := &model{random: random, covered: covered, partitions: map[Partition]*modelPartition{}}
				o := Options{ExtentSize: 2000 << random.IntN(6), IndexCache: 2000, BucketCache: 20_000, LocalBytes: 5000 * random.Int64N(2)}
				o.testing.maxInline = 2000
				if seed%3 > 0 {
					o = withPacks(o, random)
				}
				m.rig = newRig(t, withBucket(o))
				m.offloads = seed%2 == 1
				m.recreate("a")
				m.recreate("b")
				for range 40 {
					m.step()
					m.check()
				}
				m.checkBackup()
			})
		})
	}
	t.Log(covered)
	if covered["steps"] > 40 && len(covered) != 9+packSituations {
		t.Errorf("some situations never arose: %v", covered)
	}
}

type modelPartition struct {
	start   int64
	records []batch.Record
	// offsets has the offset of each sequence number of the partition's producer.
	offsets []int64
	// unacknowledged are the batches that the partition's producer will retry after a crash.
	unacknowledged []batch.Batch
	committed      *Offset
}

type model struct {
	*rig
	random     *rand.Rand
	partitions map[Partition]*modelPartition
	covered    map[string]int
	offloads   bool
	// rebuilt means that a pack has been repaired.
	rebuilt bool

	faults        sync.Mutex
	crashed       *vfs.MemFS
	crashedBucket *memBucket
}

func (m *model) pick() (Partition, *modelPartition) {
	name := Partition{[]string{"a", "b"}[m.random.IntN(2)], m.random.Int32N(2)}
	return name, m.partitions[name]
}

func (m *model) recreate(name string) {
	if st, err := m.Stream(name); err == nil {
		m.must(m.Delete(m.t.Context(), st))
	}
	m.create(name, 2, nil)
	m.partitions[Partition{name, 0}], m.partitions[Partition{name, 1}] = new(modelPartition), new(modelPartition)
}

func (m *model) step() {
	m.covered["steps"]++
	if m.offloads && m.random.IntN(3) == 0 {
		m.withFault(func() { m.tolerate(m.offload(m.t.Context())) })
		if m.Stats().BucketBytes > 0 {
			m.covered["offload"]++
		}
	}
	m.stepPacks()
	name, p := m.pick()
	switch n := m.random.IntN(20); {
	case n < 2:
		m.commitJob()
	case n < 9:
		m.withFault(m.produce)
	case n < 14:
		m.withFault(func() {
			before := m.Stats().RewrittenBytes
			m.tolerate(m.Maintain(m.t.Context()))
			if m.Stats().RewrittenBytes > before {
				m.covered["rewrite"]++
			}
		})
	case n < 17:
		p.start = max(p.start, m.random.Int64N(int64(len(p.records))+1))
		err := m.DeleteRecords(m.t.Context(), map[Partition]int64{name: p.start})
		m.must(err)
	case n < 19:
		p.committed = &Offset{Offset: m.random.Int64N(3)}
		m.must(m.CommitOffsets(m.t.Context(), "g", map[Partition]Offset{name: *p.committed}, nil))
	default:
		m.recreate(name.Stream)
	}
}

// tolerate accepts only the injected error.
func (m *model) tolerate(err error) {
	if err != nil && !strings.Contains(err.Error(), syscall.EIO.Error()) {
		m.t.Fatal(err)
	}
}

// checkBackup checks that no object outlives the streams, and that a backup brings them back.
func (m *model) checkBackup() {
	ctx := m.t.Context()
	var backup bytes.Buffer
	m.must(m.Backup(ctx, &backup))
	for _, st := range m.Streams() {
		m.must(m.Delete(ctx, st))
	}
	m.must(m.Maintain(ctx))
	m.collectGarbage(m.rebuilt)
	m.must(m.offload(ctx))
	if left := m.bucket().clone().objects; len(left) > 0 {
		m.t.Fatalf("%d objects remain", len(left))
	}
	m.must(m.restore(backup.Bytes()))
	m.check()
}

// withFault may fail one of the file operations of an action, and may cut the power at another.
func (m *model) withFault(action func()) {
	untilError, untilCrash := m.random.IntN(8<<m.random.IntN(6)), m.random.IntN(4<<m.random.IntN(6))
	loss := vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * m.random.IntN(3), RNG: rand.New(rand.NewPCG(m.random.Uint64(), 0))}
	synctest.Wait() // for read-ahead
	inject := func() error {
		m.faults.Lock()
		defer m.faults.Unlock()
		untilCrash--
		if untilCrash == -1 {
			m.crashed, m.crashedBucket = m.disk.CrashClone(loss), m.bucket().clone()
		}
		untilError--
		if untilError == -1 {
			return syscall.EIO
		}
		return nil
	}
	m.hook.Store(new(func(errorfs.Op) error { return inject() }))
	m.bucket().hook.Store(new(func(context.Context, string) error { return inject() }))
	action()
	time.Sleep(time.Second) // for a retry
	synctest.Wait()
	m.bucket().hook.Store(nil)
	m.hook.Store(nil)
	if untilError < 0 {
		m.covered["I/O error"]++
	}
	if m.crashed == nil {
		return
	}
	m.covered["power failure"]++
	m.close()
	m.disk, m.options.Bucket, m.crashed = m.crashed, m.crashedBucket, nil
	m.must(m.open())
	for name, p := range m.partitions {
		offsets, _ := m.Range(name)
		for _, b := range p.unacknowledged {
			m.covered[fmt.Sprint("retry of a stored batch: ", p.offsets[b.Producer().Sequence] < offsets.End)]++
			m.must(m.send(name, b).Wait(m.t.Context()))
		}
		p.unacknowledged = nil
	}
}

// send retries as a client does. Each partition has one producer.
func (m *model) send(to Partition, b batch.Batch) Appended {
	a, err := m.Append(m.t.Context(), to, b)
	if err != nil {
		m.fails(err, ErrUnavailable)
		time.Sleep(time.Second)
		a, err = m.Append(m.t.Context(), to, b)
	}
	if err != nil || a.Offset != m.partitions[to].offsets[b.Producer().Sequence] {
		m.t.Fatalf("%s: batch %d got offset %d, error %v", to, b.Producer().Sequence, a.Offset, err)
	}
	return a
}

func (m *model) addRecords(p *modelPartition) []batch.Record {
	first := len(p.records)
	for range 1 + m.random.IntN(4) {
		value := fmt.Appendf(nil, "%-*d", 1<<m.random.IntN(12), m.random.Uint64())
		p.records = append(p.records, batch.Record{Offset: int64(len(p.records)), Timestamp: m.random.Int64N(100), Value: value})
	}
	return p.records[first:]
}

// commitJob writes to both streams, and repeats that unless the marker of one stream shows that it has happened.
func (m *model) commitJob() {
	batches, checkpoint, acknowledged := map[Partition][]batch.Batch{}, uint64(m.covered["steps"]), false
	for _, name := range []Partition{{"a", m.random.Int32N(2)}, {"b", m.random.Int32N(2)}} {
		batches[name] = batch.Pack(m.addRecords(m.partitions[name]), 500)
	}
	m.withFault(func() {
		err := m.transact(checkpoint, batches)
		m.tolerate(err)
		m.faults.Lock()
		defer m.faults.Unlock()
		acknowledged = err == nil && m.crashed == nil
	})
	if stored := m.marker("a").Checkpoint == checkpoint; !acknowledged {
		m.covered[fmt.Sprint("interrupted transaction was stored: ", stored)]++
		if !stored {
			m.must(m.transact(checkpoint, batches))
		}
	}
}

func (m *model) produce() {
	var acknowledge []func()
	for range 1 + m.random.IntN(producerWindow) {
		name, p := m.pick()
		records := m.addRecords(p)
		b := batch.Build(batch.Producer{ID: 1, Sequence: int32(len(p.offsets))}, records...)
		for _, r := range records {
			p.offsets = append(p.offsets, r.Offset)
		}
		a := m.send(name, b)
		if m.random.IntN(4) == 0 {
			a = m.send(name, b) // a retry while the original may be in flight
		}
		acknowledge = append(acknowledge, func() {
			m.must(a.Wait(m.t.Context()))
			m.faults.Lock()
			defer m.faults.Unlock()
			if m.crashed != nil {
				p.unacknowledged = append(p.unacknowledged, b)
			}
		})
	}
	for _, f := range acknowledge {
		f()
	}
}

func (m *model) check() {
	reader := m.NewReader()
	defer reader.Close()
	committed, at := map[Partition]Offset{}, m.random.Int64N(100)
	for name, p := range m.partitions {
		live := p.records[p.start:]
		m.expect(name, p.start, values(live)...)
		first, latest := Timestamped{-1, -1}, Timestamped{-1, -1}
		for _, r := range slices.Backward(live) {
			if r.Timestamp >= at {
				first = Timestamped{r.Offset, r.Timestamp}
			}
			if r.Timestamp >= latest.Timestamp {
				latest = Timestamped{r.Offset, r.Timestamp}
			}
		}
		if got, err := reader.FirstAt(name, at); got != first || err != nil {
			m.t.Fatalf("%s: the first record at %d is %+v (%v), want %+v", name, at, got, err, first)
		}
		if got, err := reader.Latest(name); got != latest || err != nil {
			m.t.Fatalf("%s: the latest record is %+v (%v), want %+v", name, got, err, latest)
		}
		if p.committed != nil {
			committed[name] = *p.committed
		}
	}
	if got := m.Offsets("g"); !maps.Equal(got, committed) {
		m.t.Fatalf("the committed offsets are %v, want %v", got, committed)
	}
	m.inspect(func(s *state) {
		var spans, producers int
		for p := range s.allPartitions() {
			spans, producers = spans+countDirect(p.spans), producers+len(p.Producers)
		}
		if s.spans != spans || s.ledgers.producers.Size("1") != int64(producers)*producerCost || s.partitions != 4 || s.ledgers.offsets.Size("g") != int64(len(committed))*(storedOffset{}).cost() {
			m.t.Errorf("the totals have drifted: %+v", s)
		}
	})
}
