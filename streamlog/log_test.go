package streamlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/goleak"

	"github.com/weirflow/weir/streamlog/batch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a log on a simulated disk, with a hook that sees every file operation.
type rig struct {
	*Log
	t       *testing.T
	disk    *vfs.MemFS
	options Options
	hook    atomic.Pointer[func(errorfs.Op) error]
}

func newRig(t *testing.T, o Options) *rig {
	o.Dir, o.MaintenanceInterval = "/streams", 1000*time.Hour
	r := &rig{t: t, disk: vfs.NewCrashableMem(), options: o}
	r.must(r.open())
	t.Cleanup(r.close)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) fails(err, want error) {
	r.t.Helper()
	if !errors.Is(err, want) {
		r.t.Fatalf("got error %v, want %v", err, want)
	}
}

func (r *rig) open() (err error) {
	r.options.FS = errorfs.Wrap(r.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if hook := r.hook.Load(); hook != nil {
			return (*hook)(op)
		}
		return nil
	}))
	r.Log, err = Open(r.options)
	return err
}

func (r *rig) close() {
	r.hook.Store(nil)
	if r.Log != nil {
		r.must(r.Close())
		r.Log = nil
	}
}

// cutPower restarts the log with only what was synced.
func (r *rig) cutPower() {
	crashed := r.disk.CrashClone(vfs.CrashCloneCfg{})
	r.close()
	r.disk = crashed
	r.must(r.open())
}

func (r *rig) on(kind errorfs.OpKind, f func(path string) error) {
	r.hook.Store(new(func(op errorfs.Op) error {
		if op.Kind == kind {
			return f(op.Path)
		}
		return nil
	}))
}

func (r *rig) create(name string, partitions int32, config Config) Partition {
	_, err := r.Create(r.t.Context(), Stream{Name: name, Partitions: partitions, Config: config}, false)
	r.must(err)
	return Partition{name, 0}
}

func build(p batch.Producer, values ...string) batch.Batch {
	var records []batch.Record
	for _, v := range values {
		records = append(records, batch.Record{Value: []byte(v)})
	}
	return batch.Build(p, records...)
}

func (r *rig) store(to Partition, b batch.Batch) (int64, error) {
	a, err := r.Append(r.t.Context(), to, b)
	if err != nil {
		return 0, err
	}
	return a.Offset, a.Wait(r.t.Context())
}

// write stores each value in a batch of its own.
func (r *rig) write(to Partition, values ...string) {
	r.t.Helper()
	for _, v := range values {
		_, err := r.store(to, build(batch.NoProducer, v))
		r.must(err)
	}
}

// read returns the records from an offset to the end, or to the first error.
func (r *rig) read(from Partition, offset int64) (records []batch.Record, err error) {
	reader := r.NewReader()
	defer reader.Close()
	var decoder batch.Decoder
	for {
		data, e, err := reader.Read(nil, from, offset, 20_000)
		if err != nil || offset == e.End {
			return records, err
		}
		before := offset
		for len(data) > 0 {
			var b batch.Batch
			b, data, err = batch.Cut(data)
			r.must(err)
			r.must(decoder.Records(b, func(record batch.Record) {
				if record.Offset == offset {
					records, offset = append(records, record), offset+1
				} else if record.Offset >= before {
					r.t.Fatalf("%s: read offset %d where %d is next", from, record.Offset, offset)
				}
			}))
		}
		if offset == before {
			r.t.Fatalf("%s: no progress at offset %d of %+v", from, offset, e)
		}
	}
}

func values(records []batch.Record) (all []string) {
	for _, r := range records {
		all = append(all, string(r.Value))
	}
	return all
}

func (r *rig) expect(p Partition, start int64, want ...string) {
	r.t.Helper()
	offsets, err := r.Range(p)
	r.must(err)
	got, err := r.read(p, offsets.Start)
	if err != nil || offsets.Start != start || !slices.Equal(values(got), want) {
		r.t.Fatalf("%s has %.8q from offset %d (%v), want %.8q from %d", p, values(got), offsets.Start, err, want, start)
	}
}

func (r *rig) files() map[string][]byte {
	names, err := r.disk.List("/streams")
	r.must(err)
	all := map[string][]byte{}
	for _, name := range names {
		if name != "LOCK" {
			f, err := r.disk.Open("/streams/" + name)
			r.must(err)
			all[name], err = io.ReadAll(f)
			r.must(errors.Join(err, f.Close()))
		}
	}
	return all
}

// openFiles opens the log on a new disk.
func (r *rig) openFiles(files map[string][]byte) error {
	r.close()
	r.disk = vfs.NewCrashableMem()
	r.must(r.disk.MkdirAll("/streams", 0o700))
	for name, data := range files {
		f, err := r.disk.Create("/streams/"+name, vfs.WriteCategoryUnspecified)
		r.must(err)
		_, err = f.Write(bytes.Clone(data))
		r.must(errors.Join(err, f.Sync(), f.Close()))
	}
	return r.open()
}

func numbered(n, size int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("%-*d", size, i))
	}
	return all
}

func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 100, nil)
		watcher := r.Watch([]Partition{p})
		defer watcher.Close()
		release := make(chan struct{})
		r.on(errorfs.OpFileSyncData, func(string) error { <-release; return nil })
		before := r.Stats().Commits
		var all []Appended
		for i := range int32(100) {
			a, err := r.Append(t.Context(), Partition{"s", i}, build(batch.NoProducer, "v"))
			r.must(err)
			all = append(all, a)
			synctest.Wait()
		}
		if offsets, _ := r.Range(p); all[0].Done() || offsets.End != 0 || len(watcher.Changed()) > 0 {
			t.Error("a record was acknowledged or visible before its sync")
		}
		close(release)
		r.must(all[99].Wait(t.Context()))
		<-watcher.Changed()
		if n := r.Stats().Commits - before; n != 2 {
			t.Errorf("100 partitions took %d commits, want 2", n)
		}
	})
}

func TestSlowDiskBlocksAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		release := make(chan struct{})
		r.on(errorfs.OpFileWriteAt, func(string) error { <-release; return syscall.EIO })
		var queued atomic.Int64
		go func(l *Log, b batch.Batch) {
			for range 100 {
				if _, err := l.Append(t.Context(), p, b); err == nil {
					queued.Add(int64(len(b)))
				}
			}
		}(r.Log, build(batch.NoProducer, strings.Repeat("x", 500_000)))
		synctest.Wait()
		if n := queued.Load(); n < maxEntry || n > 2*maxEntry+1<<20 {
			t.Errorf("%d bytes are queued", n)
		}
		close(release)
		synctest.Wait()
	})
}

func TestIdempotence(t *testing.T) {
	r := newRig(t, Options{})
	p := r.create("s", 1, nil)
	for i, c := range []struct {
		epoch    int16
		sequence int32
		offset   int64
		err      error
	}{
		{0, math.MaxInt32, 0, nil}, {0, 1, 2, nil}, // the sequence number wraps around
		{0, math.MaxInt32, 0, nil}, {0, 5, 0, ErrOutOfSequence}, {0, 2, 0, ErrOutOfSequence},
		{1, 3, 0, ErrOutOfSequence}, {1, 0, 4, nil}, {0, 3, 0, ErrProducerFenced},
		{1, 2, 6, nil}, {1, 4, 8, nil}, {1, 6, 10, nil}, {1, 8, 12, nil}, {1, 0, 4, nil}, // five batches are remembered
		{1, 10, 14, nil}, {1, 0, 0, ErrOutOfSequence},
	} {
		offset, err := r.store(p, build(batch.Producer{ID: 7, Epoch: c.epoch, Sequence: c.sequence}, "a", "b"))
		if offset != c.offset || !errors.Is(err, c.err) {
			t.Fatalf("%+v: got offset %d, error %v", c, offset, err)
		}
		if i%2 == 0 {
			r.must(r.sealActive(t.Context()))
		}
		r.cutPower()
	}
}

func TestProducersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Options
		o.Limits.Producers = 4 * producerCost // two, with their ids
		r := newRig(t, o)
		p := r.create("s", 1, nil)
		send := func(id int64, sequence int32) error {
			_, err := r.store(p, build(batch.Producer{ID: id, Sequence: sequence}, "v"))
			return err
		}
		r.must(errors.Join(send(1, 0), send(2, 0), r.Maintain(t.Context())))
		r.fails(send(3, 0), ErrUnavailable)
		time.Sleep(crowdedProducerExpiry + time.Second)
		r.must(errors.Join(send(1, 1), r.Maintain(t.Context()), send(3, 0)))
		r.fails(send(1, 5), ErrOutOfSequence)
	})
}

func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jump atomic.Int64
		r := newRig(t, Options{ExtentSize: 20_000, Now: func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }})
		all := numbered(100, 1000)
		size := len(build(batch.NoProducer, all[0]))
		byAge := r.create("age", 1, Config{"retention.ms": "10000"})
		bySize := r.create("size", 1, Config{"retention.bytes": fmt.Sprint(4*size + 1)})
		kept := r.create("kept", 1, nil)
		for _, v := range all {
			r.write(byAge, v)
			r.write(bySize, v)
			r.write(kept, v[:3])
			time.Sleep(time.Second)
		}
		jump.Store(int64(1000 * time.Hour)) // this must not expire anything
		r.must(r.Maintain(t.Context()))
		jump.Store(0)
		total := 0
		for _, data := range r.files() {
			total += len(data)
		}
		if total > 50_000 {
			t.Errorf("the files still have %d bytes: a small stream keeps the expired records of others", total)
		}
		r.cutPower()
		r.expect(byAge, 90, all[90:]...)
		r.expect(bySize, 95, all[95:]...)
		r.expect(kept, 0, numbered(100, 3)...)
		_, err := r.read(byAge, 89)
		r.fails(err, ErrOutOfRange)

		time.Sleep(time.Minute)
		r.must(r.Maintain(t.Context()))
		r.expect(byAge, 100)
		before := r.Stats()
		r.must(r.Maintain(t.Context()))
		if r.Stats() != before {
			t.Errorf("an idle log has written: %+v, and then %+v", before, r.Stats())
		}
	})
}

func TestMergingBoundsTheIndex(t *testing.T) {
	o := Options{ExtentSize: 20_000}
	o.testing.maxSpans = 400
	r := newRig(t, o)
	r.create("s", 20, nil)
	all := numbered(40, 900)
	for _, v := range all {
		for i := range int32(20) {
			r.write(Partition{"s", i}, v) // without merging, 800 spans would exceed the limit
		}
		r.must(r.Maintain(t.Context()))
	}
	r.cutPower()
	for i := range int32(20) {
		r.expect(Partition{"s", i}, 0, all...)
	}
}

func TestReadSurvivesRewrite(t *testing.T) {
	r := newRig(t, Options{})
	p, all := r.create("s", 1, nil), numbered(10, 1000)
	r.write(p, all...)
	err := r.DeleteRecords(t.Context(), map[Partition]int64{p: 8})
	r.must(err)
	r.on(errorfs.OpOpen, func(string) error {
		r.hook.Store(nil)
		return r.Maintain(t.Context())
	})
	r.expect(p, 8, all[8:]...)
	if r.files()[fileName(1, extentSuffix)] != nil || r.Stats().CorruptFiles != 0 {
		t.Errorf("the file was not deleted under the reader, or counts as corrupt: %+v", r.Stats())
	}
}

func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		r.write(p, "a")
		r.on(errorfs.OpFileSyncData, func(string) error { return syscall.ENOSPC })
		queued, err := r.Append(t.Context(), p, build(batch.NoProducer, "b"))
		r.must(err)
		time.Sleep(time.Minute)
		_, err = r.store(p, build(batch.NoProducer, "rejected"))
		r.fails(err, ErrUnavailable)
		r.fails(r.Stats().Rejecting, syscall.ENOSPC)
		r.expect(p, 0, "a")
		r.hook.Store(nil)
		r.must(queued.Wait(t.Context()))
		r.write(p, "c")
		r.cutPower()
		r.expect(p, 0, "a", "b", "c")
	})
}

func TestQuotaAndFreeSpace(t *testing.T) {
	r := newRig(t, Options{Quota: 20_000, MinFree: 1000})
	p := r.create("s", 1, nil)
	r.write(p, numbered(10, 1900)...)
	_, err := r.store(p, build(batch.NoProducer, "over"))
	r.fails(err, ErrUnavailable)
	err = r.DeleteRecords(t.Context(), map[Partition]int64{p: 1})
	r.must(errors.Join(err, r.Maintain(t.Context())))
	r.write(p, "fits")

	r.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 999})
	r.must(r.Maintain(t.Context()))
	_, err = r.store(p, build(batch.NoProducer, "over"))
	r.fails(err, ErrUnavailable)
}

func TestRewriteNeedsFreeSpace(t *testing.T) {
	r := newRig(t, Options{})
	p := r.create("s", 1, nil)
	r.write(p, numbered(10, 1000)...)
	r.must(r.DeleteRecords(t.Context(), map[Partition]int64{p: 7}))
	for _, free := range []uint64{4000, 8000} {
		r.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: free})
		r.must(r.Maintain(t.Context()))
		if (r.Stats().RewrittenBytes > 0) != (free == 8000) {
			t.Errorf("with %d bytes free: %+v", free, r.Stats())
		}
	}
}

func TestAppendTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, Config{"message.timestamp.type": "LogAppendTime"})
		r.write(p, "a")
		now := time.Now().UnixMilli()
		r.options.Now = func() time.Time { return time.Now().Add(-time.Hour) }
		r.cutPower()
		r.write(p, "b")
		if got, err := r.read(p, 0); err != nil || got[0].Timestamp != now || got[1].Timestamp != now {
			t.Errorf("got %+v (%v), want the timestamp %d twice", got, err, now)
		}
	})
}

func TestDirectoryIsLocked(t *testing.T) {
	r := newRig(t, Options{})
	if _, err := Open(r.options); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Fatal(err)
	}
}
