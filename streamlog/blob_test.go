package streamlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/streamlog/batch"
)

func (r *rig) putBlob(key, value string, condition BlobCondition) error {
	return r.PutBlob(r.t.Context(), BlobWrite{Key: key, Size: int64(len(value)), If: condition}, strings.NewReader(value))
}

func (r *rig) allBlobs() map[string]string {
	r.t.Helper()
	all := map[string]string{}
	var buffer []byte
	for _, info := range r.Blobs("", "", 1<<20) {
		var value []byte
		for int64(len(value)) < info.Size {
			data, _, err := r.ReadBlob(&buffer, info.Key, int64(len(value)))
			if err != nil || len(data) == 0 {
				r.t.Fatalf("reading %s at %d: %v", info.Key, len(value), err)
			}
			value = append(value, data...)
		}
		all[info.Key] = string(value)
	}
	return all
}

// Blobs are written and deleted beside a stream, while files are rewritten, packed, offloaded and restored, and the power
// fails at random operations. In the end no space may remain in use.
func TestBlobsAgainstModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			o := withBucket(Options{ExtentSize: 8000})
			o.testing.blobChunk = 700
			if seed%2 == 0 {
				o.testing.pack = packLimits{spans: 4, files: 4, references: 2, pageSpans: 3}
			}
			o.testing.manualPacking = true
			m := &blobModel{rig: newRig(t, o), random: rand.New(rand.NewPCG(seed, 0)), want: map[string]string{}}
			p := m.create("s", 1, nil)
			records := numbered(150, 10)
			for step, record := range records {
				m.write(p, record)
				m.step()
				if got := m.allBlobs(); !maps.Equal(got, m.want) {
					t.Fatalf("step %d: the blobs %v differ from %v", step, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(m.want)))
				}
			}
			m.expect(p, 0, records...)
			if streams := m.Streams(); len(streams) != 1 {
				t.Fatalf("clients see the streams %v", streams)
			}
			m.must(m.Delete(t.Context(), m.Streams()[0]))
			for key := range m.want {
				m.must(m.DeleteBlob(t.Context(), key))
			}
			for range 4 {
				m.archive()
			}
			m.inspect(func(s *state) {
				if s.blobs.byID.Len() != 0 || s.blobs.bytes != 0 || s.blobs.usage.Total != 0 || s.spans != 0 || len(s.sealed) != 0 {
					t.Errorf("%d blobs of %d bytes, %d spans and %d files remain", s.blobs.byID.Len(), s.blobs.bytes, s.spans, len(s.sealed))
				}
			})
		})
	}
}

type blobModel struct {
	*rig
	random *rand.Rand
	want   map[string]string
}

func (m *blobModel) step() {
	ctx := m.t.Context()
	key := fmt.Sprint("k/", m.random.IntN(12))
	value := strings.Repeat(fmt.Sprint(m.random.Uint64()), m.random.IntN(1<<m.random.IntN(11)))
	switch m.random.IntN(12) {
	case 0, 1:
		m.must(m.DeleteBlob(ctx, key))
		delete(m.want, key)
	case 2:
		m.must(m.Maintain(ctx))
	case 3:
		m.archive()
	case 4:
		broken := io.MultiReader(strings.NewReader(value), iotest.ErrReader(io.ErrClosedPipe))
		m.fails(m.PutBlob(ctx, BlobWrite{Key: key, Size: int64(len(value)) + 1}, broken), io.ErrClosedPipe)
	case 5:
		m.crashDuringPut(key, value)
	case 6:
		if m.random.IntN(4) == 0 {
			var backup bytes.Buffer
			m.must(m.Backup(ctx, &backup))
			m.must(m.restore(backup.Bytes()))
			m.options = withBucket(m.options)
		}
		m.cutPower()
	default:
		m.must(m.putBlob(key, value, Always))
		m.want[key] = value
	}
}

// crashDuringPut allows the key to have its old or its new value afterwards.
func (m *blobModel) crashDuringPut(key, value string) {
	var remaining atomic.Int64
	var crashed atomic.Pointer[vfs.MemFS]
	remaining.Store(1 + m.random.Int64N(int64(4+len(value)/200)))
	disk := m.disk
	m.hook.Store(new(func(errorfs.Op) error {
		if remaining.Add(-1) == 0 {
			crashed.Store(disk.CrashClone(vfs.CrashCloneCfg{}))
		}
		return nil
	}))
	m.must(m.putBlob(key, value, Always))
	m.close()
	if image := crashed.Load(); image != nil {
		m.disk = image
	}
	m.must(m.open())
	if got, found := m.allBlobs()[key]; m.disk == disk || found && got == value {
		m.want[key] = value
	}
}

func TestBlobConditions(t *testing.T) {
	r := newRig(t, Options{})
	r.must(r.putBlob("other/9", "", Always))
	before := r.Stats().Commits
	r.must(r.putBlob("log/2", "two", IfLast))
	if commits := r.Stats().Commits - before; commits != 1 {
		t.Errorf("a conditional write took %d commits, want 1", commits)
	}
	r.fails(r.putBlob("log/2", "again", IfAbsent), ErrBlobExists)
	r.fails(r.putBlob("log/2", "again", IfLast), ErrBlobExists)
	r.fails(r.putBlob("log/1", "late", IfLast), ErrBlobExists)
	repeated := BlobWrite{Key: "log/1", Size: 3, If: IfAbsent, Nonce: 7}
	for range 2 {
		r.must(r.PutBlob(t.Context(), repeated, strings.NewReader("one")))
		r.must(r.sealActive(t.Context()))
		r.cutPower()
	}
	repeated.Nonce++
	r.fails(r.PutBlob(t.Context(), repeated, strings.NewReader("one")), ErrBlobExists)
	if got := r.allBlobs(); !maps.Equal(got, map[string]string{"other/9": "", "log/1": "one", "log/2": "two"}) {
		t.Error(got)
	}
}

func TestBlobsWaitForUpgrade(t *testing.T) {
	var upgraded atomic.Bool
	r := newRig(t, Options{MayStoreBlobs: upgraded.Load})
	r.fails(r.putBlob("a", "1", Always), ErrBlobRejected)
	r.must(r.DeleteBlob(t.Context(), "a"))
	r.inspect(func(s *state) {
		if r.mu.stats.Commits > 0 || s.snapshot().Blobs != nil {
			t.Error("the log has written something that an earlier release cannot read")
		}
	})
	upgraded.Store(true)
	r.must(r.putBlob("a", "1", Always))
	upgraded.Store(false) // A server is down, so its release is unknown.
	r.cutPower()
	r.must(r.putBlob("a", "2", Always))
}

func TestBlobsAndRecordsHaveSeparateLimits(t *testing.T) {
	o := Options{Quota: 50_000, MinFree: 1 << 20}
	o.testing.blobIndex = 40 * blobCost("jobs/a/00")
	r := newRig(t, o)
	p := r.create("s", 1, nil)
	r.must(r.putBlob("jobs/b/00", strings.Repeat("b", 100_000), Always))
	r.write(p, strings.Repeat("r", 60_000))
	_, err := r.store(p, build(batch.NoProducer, "beyond the quota"))
	r.fails(err, ErrUnavailable)

	r.inspect(func(*state) { r.mu.free = o.MinFree - 1 })
	for i := range 29 {
		r.must(r.putBlob(fmt.Sprintf("jobs/a/%02d", i), "1", Always))
	}
	r.fails(r.putBlob("jobs/a/29", "1", Always), ErrBlobRejected)
	if used := r.StorageLimits()["objects"]; used < 0.95 {
		t.Errorf("the index is reported as %v full", used)
	}
	r.must(errors.Join(r.putBlob("jobs/a/30", "the claim of a removal", IfAbsent), r.putBlob("jobs/b/01", "1", Always)))

	r.inspect(func(*state) { r.mu.free = o.MinFree/2 - 1 })
	r.fails(r.putBlob("jobs/b/02", "1", Always), ErrBlobRejected)
	r.must(errors.Join(r.putBlob("jobs/b/02", "1", IfAbsent), r.DeleteBlob(t.Context(), "jobs/b/00")))
}

// The files of an LSM tree have very different lifetimes. Here two thirds live for about one extent, a quarter for ten,
// and the rest for a hundred.
func TestBlobWriteAmplification(t *testing.T) {
	r := newRig(t, Options{ExtentSize: 320 << 10})
	random := rand.New(rand.NewPCG(1, 1))
	value := strings.Repeat("v", 16<<10)
	expiring := map[int][]string{}
	for i := range 4000 {
		key := fmt.Sprint(i)
		r.must(r.putBlob(key, value, Always))
		lifetime := []int{20, 20, 20, 20, 20, 20, 20, 20, 200, 200, 200, 2000}[random.IntN(12)]
		end := i + lifetime/2 + random.IntN(lifetime)
		expiring[end] = append(expiring[end], key)
		for _, key := range expiring[i] {
			r.must(r.DeleteBlob(t.Context(), key))
		}
		if i%20 == 19 {
			r.must(r.Maintain(t.Context()))
		}
	}
	stats := r.Stats()
	rewritten := float64(stats.RewrittenBytes) / float64(stats.BlobWrittenBytes)
	space := float64(stats.DiskBytes) / float64(stats.BlobBytes)
	t.Logf("rewriting adds %.2f bytes for each byte written, and the files take %.2f times the size of the blobs", rewritten, space)
	if rewritten > 0.8 || space > 2 {
		t.Error("want at most 0.8 and 2")
	}
}

func TestStoredBlobCommands(t *testing.T) {
	record := blobRecord{ID: 1, Key: "k", Size: 2, Modified: 3, Nonce: 4}
	const stored = "\x95\x01\xa1k\x02\x03\x04"
	for want, c := range map[string]command{
		"\xa4blob\x81\xa5begin\x01":                       {Blob: &blobChange{Begin: 1}},
		"\xa4blob\x82\xa7publish" + stored + "\xa2if\x02": {Blob: &blobChange{Publish: &record, If: IfLast}},
		"\xa4blob\x81\xa7abandon\x01":                     {Blob: &blobChange{Abandon: 1}},
		"\xa4blob\x81\xa6delete\xa1k":                     {Blob: &blobChange{Delete: "k"}},
		"\xa5blobs\x82\xa4last\x05\xa5blobs\x91" + stored: {Snapshot: &snapshot{Blobs: &blobSnapshot{5, []blobRecord{record}}}},
	} {
		if got := string(c.encode()); !strings.Contains(got, want) {
			t.Errorf("%q does not contain %q", got, want)
		}
	}
	if got := blobPartition(3<<31 + 7); got != (partitionID{1<<31 + 3, 7}) {
		t.Error(got)
	}
}
