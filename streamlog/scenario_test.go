package streamlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/internal/memstores"
	"github.com/weirflow/weir/streamlog/replica"
)

// eager makes every run of compaction include the latest records, and remove the tombstones of the run before.
func eager() Config {
	return Config{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.bytes": "1", "delete.retention.ms": "0"}
}

// pairs parses records of the form KEY=VALUE. An empty value is a tombstone.
func pairs(all ...string) (records []batch.Record) {
	for _, pair := range all {
		key, value, _ := strings.Cut(pair, "=")
		r := batch.Record{Key: []byte(key)}
		if value != "" {
			r.Value = []byte(value)
		}
		records = append(records, r)
	}
	return records
}

func (r *rig) put(to Partition, records ...string) {
	r.t.Helper()
	_, err := r.store(to, batch.Build(batch.NoProducer, pairs(records...)...))
	r.must(err)
}

func (r *rig) initProducer() TxnProducer {
	epoch, err := r.InitProducer(r.t.Context(), TxnProducer{Name: "p", ProducerEpoch: NoEpoch}, time.Minute)
	r.must(err)
	return TxnProducer{"p", epoch, true}
}

// putInTxn writes the first batch of a transaction to a partition.
func (r *rig) putInTxn(by TxnProducer, to Partition, records ...string) error {
	b := batch.Build(batch.Producer{ID: by.ID, Epoch: by.Epoch}, pairs(records...)...).InTransaction()
	a, err := r.AppendInTxn(r.t.Context(), by, to, b)
	if err != nil {
		return err
	}
	return a.Wait(r.t.Context())
}

func (r *rig) endTxn(by TxnProducer, outcome TxnState) TxnProducer {
	r.t.Helper()
	next, err := r.EndTxn(r.t.Context(), by, outcome)
	r.must(err)
	return TxnProducer{by.Name, next, true}
}

// expectCommitted compares what both a Kafka consumer and a job read with records of the form OFFSET:KEY=VALUE.
func (r *rig) expectCommitted(p Partition, want ...string) {
	r.t.Helper()
	for _, asJob := range []bool{false, true} {
		records, err := r.consume(p, asJob, 1<<20)
		var got []string
		for _, record := range records {
			got = append(got, fmt.Sprintf("%d:%s=%s", record.offset, record.key, record.value))
		}
		if err != nil || !slices.Equal(got, want) {
			r.t.Fatalf("%s has %q (%v), want %q", p, got, err, want)
		}
	}
}

// compactFully also removes the tombstones, and deletes the files that have become empty.
func (r *rig) compactFully() {
	r.t.Helper()
	for range 2 {
		time.Sleep(5 * time.Millisecond) // a tombstone expires in the millisecond after its compaction
		r.must(r.Compact(r.t.Context()))
	}
	r.must(r.Maintain(r.t.Context()))
}

// Requests of one transaction that arrive during the next must not affect it (Jepsen's analysis of Bufstream 0.1.0).
func TestDelayedEndOfTransaction(t *testing.T) {
	for _, outcomes := range [][2]TxnState{{TxnCommitted, TxnAborted}, {TxnAborted, TxnCommitted}} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(outcomes, restart), func(t *testing.T) {
				r := newRig(t, Options{})
				p, other, first := r.create("s", 2, nil), Partition{"s", 1}, r.initProducer()
				r.must(r.putInTxn(first, p, "a=first"))
				second := r.endTxn(first, outcomes[0])
				if repeated := r.endTxn(first, outcomes[0]); repeated != second {
					t.Errorf("a retry got %+v, want %+v", repeated, second)
				}
				r.must(r.putInTxn(second, p, "b=second"))
				if restart {
					r.cutPower()
				}

				_, err := r.EndTxn(t.Context(), first, outcomes[0])
				r.fails(err, ErrProducerFenced)
				r.fails(r.putInTxn(first, other, "c=late"), ErrProducerFenced)
				r.fails(r.CommitOffsetsInTxn(t.Context(), first, "g", map[Partition]Offset{p: {Offset: 1}}, nil), ErrProducerFenced)
				if stable, err := r.StableRange(p); stable.End != 2 || err != nil {
					t.Fatalf("the second transaction is no longer open: %+v (%v)", stable, err)
				}

				r.endTxn(second, outcomes[1])
				r.expectCommitted(p, map[TxnState]string{TxnCommitted: "0:a=first", TxnAborted: "2:b=second"}[outcomes[0]])
				r.expectCommitted(other)
				if len(r.Offsets("g")) > 0 {
					t.Errorf("the delayed offsets were committed: %v", r.Offsets("g"))
				}
			})
		}
	}
}

// replicaSet has three disks, which can be stopped and started again.
type replicaSet struct {
	t       *testing.T
	catalog memstores.Catalog
	disks   [3]*replica.Disk
	stops   [3]func()
	mu      struct {
		sync.Mutex
		nodes [3]replica.Node
	}
}

func (s *replicaSet) start(i int, files vfs.FS) {
	disk, openErr := replica.OpenDisk(files, "/replicas", fmt.Sprint(i))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(openErr, err); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = disk.Serve(ctx, l, slog.New(slog.DiscardHandler)) })
	s.t.Cleanup(serving.Wait)
	s.disks[i], s.stops[i] = disk, func() {
		cancel()
		serving.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.nodes[i].Down = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.nodes[i] = replica.Node{ID: fmt.Sprint(i), Address: l.Addr().String()}
}

// lead opens the log of a rig on one of the nodes. The function that it returns ends the epoch.
func (s *replicaSet) lead(r *rig, i int) func() {
	ctx, resign := context.WithCancelCause(s.t.Context())
	store, err := replica.Open(ctx, resign, replica.Options{
		Self: fmt.Sprint(i), Disk: s.disks[i], Catalog: &s.catalog, RepairDelay: time.Hour, Log: slog.New(slog.DiscardHandler),
		Nodes: func() []replica.Node {
			s.mu.Lock()
			defer s.mu.Unlock()
			return slices.Clone(s.mu.nodes[:])
		},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	})
	r.must(err)
	r.options.Store = store
	r.must(r.open())
	return func() {
		r.close()
		resign(nil)
		store.Wait()
	}
}

// A replica misses a tombstone and two transaction markers, and returns as the leader after compaction has removed them.
// If replicas compacted on their own, it would keep the deleted key and never learn the outcomes (Redpanda's report on Kafka).
func TestReplicaReturnsAfterCompaction(t *testing.T) {
	r, s, stale := newRig(t, Options{}), &replicaSet{t: t}, vfs.NewCrashableMem()
	r.close()
	for i, files := range []vfs.FS{vfs.NewMem(), vfs.NewMem(), stale} {
		s.start(i, files)
	}
	resign := s.lead(r, 2) // a leader's own disk has every entry
	p, committed, by := r.create("s", 2, eager()), Partition{"s", 1}, r.initProducer()
	r.put(p, "deleted=old", "kept=old")
	r.must(r.putInTxn(by, p, "kept=aborted", "aborted=aborted"))
	resign()

	s.stops[2]()
	resign = s.lead(r, 0)
	by = r.endTxn(by, TxnAborted)
	r.must(r.putInTxn(by, committed, "k=committed"))
	r.endTxn(by, TxnCommitted)
	r.put(p, "deleted=", "last=1")
	r.compactFully()
	r.expectCommitted(p, "1:kept=old", "6:last=1")
	resign()

	names, err := stale.List("/replicas")
	r.must(err)
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".fragment") }) {
		t.Fatalf("the stopped replica has only %v", names)
	}
	s.start(2, stale.CrashClone(vfs.CrashCloneCfg{}))
	s.stops[0]()
	defer s.lead(r, 2)()
	r.expectCommitted(p, "1:kept=old", "6:last=1")
	r.expectCommitted(committed, "0:k=committed")
	data, _, err := r.NewReader().Read(nil, p, 0, 1<<20)
	r.must(err)
	if strings.Contains(string(data), "deleted") || strings.Contains(string(data), "aborted") || r.Stats().OpenTxns > 0 {
		t.Errorf("%d transactions are open, and an uncommitted read returns %q", r.Stats().OpenTxns, data)
	}
}

// A file stays for another partition after its records have been compacted. It must not replace a lost segment.
func TestLostSegmentDoesNotRestoreDeletedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p, plain := r.create("s", 1, eager()), r.create("plain", 1, nil)
		r.put(p, "deleted=old", "kept=old")
		r.write(plain, numbered(10, 1000)...)
		r.must(r.sealActive(t.Context()))
		r.put(p, "deleted=", "last=1")
		r.compactFully()
		r.expectCommitted(p, "1:kept=old", "3:last=1")
		r.close()
		files := r.files()
		if !strings.Contains(string(files[fileName(1, extentSuffix)]), "deleted") {
			t.Fatal("the first extent no longer has the deleted key")
		}
		maps.DeleteFunc(files, func(name string, _ []byte) bool { return strings.HasSuffix(name, segmentSuffix) })
		r.must(r.openFiles(files))
		_, err := r.consume(p, false, 1<<20)
		r.fails(err, ErrCorrupt)
	})
}

// A batch and a location count offsets in 32 bits, so compaction must not merge wider gaps (AutoMQ's issue 3339).
func TestCompactionOfBillionsOfOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ctx, config := newRig(t, withBucket(Options{ExtentSize: 1000})), t.Context(), eager()
		config[MirrorSource] = "source" // only a mirror can leave gaps
		p := r.create("s", 1, config)
		var batches []byte
		var offset int64
		for _, next := range []struct {
			gap     int64
			records []string
		}{
			{0, []string{"first=1", "updated=1", "deleted=1"}}, {math.MaxInt32 - 3, []string{"updated=2"}}, {math.MaxInt32 / 2, []string{"updated=3"}},
			{math.MaxInt32 / 2, []string{"updated=4"}}, {math.MaxInt32, []string{"middle=1", "deleted="}}, {1 << 33, []string{"updated=5", "last=1"}},
		} {
			b := batch.Build(batch.NoProducer, pairs(next.records...)...)
			b.Assign(offset+next.gap, 0)
			batches, offset = append(batches, b...), b.End()
		}
		r.must(r.AppendCopies(ctx, r.stream("s"), map[int32]Copy{0: {Batches: batches}}))
		r.must(r.Alter(ctx, "s", false, func(st *Stream) error { st.Config = eager(); return nil }))
		want := []string{"0:first=1", "6442450943:middle=1", "15032385537:updated=5", "15032385538:last=1"}
		r.compactFully()
		r.expectCommitted(p, want...)

		r.put(p, "middle=2") // joins two gaps
		r.compactFully()
		r.must(r.offload(ctx))
		r.cutPower()
		r.expectCommitted(p, want[0], want[2], want[3], "15032385539:middle=2")
	})
}
