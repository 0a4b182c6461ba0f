package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
)

const scalePartitions = 10_000

// scaleBucket generates segments from their names, and stores all other objects in a directory.
type scaleBucket struct {
	dir string
	// width is the number of partitions in a segment besides partition 0, which is in all of them and so has the deepest tree.
	width int64
}

const generated = "/generated-segment-with-an-object-name-"

// segment returns the nth segment, in which each span has one record. The partitions take turns.
func (b scaleBucket) segment(n int64) (data []byte, seal int64, listed []spanInfo) {
	var entry journal.Entry
	var spans []span
	add := func(partition, offset int64) {
		stored := batch.Build(batch.NoProducer, batch.Record{Timestamp: offset, Value: le.AppendUint64(nil, uint64(partition))})
		at := location{offset: offset, maxTimestamp: offset, appendTime: n + 1, count: 1, size: uint32(len(stored))}
		at.stamp(stored, policy{})
		position, _ := entry.Add(stored)
		at.position = uint32(journal.HeaderSize + position)
		spans = addBatch(spans, partitionID{1, int32(partition)}, nil, at)
	}
	add(0, n)
	for turn := n * b.width; turn < (n+1)*b.width; turn++ {
		add(1+turn%(scalePartitions-1), turn/(scalePartitions-1))
	}
	data = entry.Encode(0)
	seal = int64(len(data))
	last, listed := sealEntry(seal, spans)
	return append(data, last.Encode(seal)...), seal, listed
}

func (b scaleBucket) path(name string) string { return filepath.Join(b.dir, path.Base(name)) }

func (b scaleBucket) Upload(_ context.Context, name string, from io.Reader) error {
	data, err := io.ReadAll(from)
	return errors.Join(err, os.WriteFile(b.path(name), data, 0o600))
}

func (b scaleBucket) Read(_ context.Context, name string, p []byte, position int64) error {
	if _, number, ok := strings.Cut(name, generated); ok {
		n, err := strconv.ParseInt(number, 10, 64)
		data, _, _ := b.segment(n)
		copy(p, data[position:])
		return err
	}
	f, err := os.Open(b.path(name))
	if err != nil {
		return ErrNoObject
	}
	defer f.Close()
	return journal.ReadAt(f, p, position)
}

func (b scaleBucket) Delete(_ context.Context, name string) error { return os.RemoveAll(b.path(name)) }

// publish commits some generated segments as if they had been written and offloaded.
func (b scaleBucket) publish(r *rig, from, to int64) {
	w := segmentWriter{listed: map[string][]spanInfo{}}
	ends := map[partitionID]int64{}
	prefix := r.objectDir() + generated
	for n := from; n < to; n++ {
		data, seal, spans := b.segment(n)
		info := fileInfo{Name: fileName(r.lastFile.Add(1), segmentSuffix), Seal: seal, Size: int64(len(data)), Object: fmt.Sprint(prefix, n)}
		w.sealed = append(w.sealed, info)
		w.listed[info.Name] = spans
		for _, s := range spans {
			ends[s.Partition] = s.End
		}
	}
	c := &publication{Time: to, Files: w.sealed}
	for id, end := range ends {
		c.Ends = append(c.Ends, storedOffset{Partition: id, Offset: end})
	}
	r.must(r.execute(r.t.Context(), func(*state) (*command, error) {
		r.mu.pending.applied = append(r.mu.pending.applied, func(s *state) { w.attach(s) })
		return &command{Publish: c}, nil
	}))
}

func liveHeap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestScale gives 10,000 partitions as many offloaded files as WEIR_STREAM_TERABYTES would have at 128 MiB each, with the
// default limits. The files are generated, and have WEIR_STREAM_FILE_SPANS spans; full ones would have 625. Packing, the
// offloading of packs, recovery and reads are real.
func TestScale(t *testing.T) {
	terabytes, _ := strconv.ParseInt(os.Getenv("WEIR_STREAM_TERABYTES"), 10, 64)
	spans, _ := strconv.ParseInt(os.Getenv("WEIR_STREAM_FILE_SPANS"), 10, 64)
	files := cmp.Or(terabytes, 2) * 1e12 / (128 << 20)
	bucket := scaleBucket{t.TempDir(), cmp.Or(spans, 4) - 1}
	o := Options{Bucket: bucket, BucketCache: 16 << 20}
	o.testing.manualOffload = true
	baseline := liveHeap()
	r := newRig(t, o)
	r.create("s", scalePartitions, nil)
	r.must(r.offload(t.Context()))
	const step = 342
	peak := 0
	for n := int64(0); n < files; n += step {
		bucket.publish(r, n, min(n+step, files))
		r.must(r.pack())
		if n/step%100 == 99 || n+step >= files {
			r.must(errors.Join(r.sealActive(t.Context()), r.reclaim(t.Context()), r.offload(t.Context())))
			r.must(r.dir.Sync()) // Until then, the simulated disk keeps deleted files in memory.
			peak = max(peak, liveHeap()-baseline)
		}
	}
	r.close()
	started := time.Now()
	r.must(r.open())
	start := time.Since(started)
	opened := liveHeap() - baseline
	checkScaleReads(r)
	peak = max(peak, opened, liveHeap()-baseline)
	depth := r.mu.state.byName["s"].partitions[0].spans[0].depth
	t.Logf("%d files, %d packed spans, %d packs, depth %d; start in %s with %d MiB; largest heap %d MiB; snapshot of %d KiB",
		files, r.mu.state.packedSpans, len(r.packs()), depth, start, opened>>20, peak>>20, r.extent.snapshotSize>>10)
	if inState := len(r.mu.state.sealed); peak > DefaultIndexMemory || depth > 10 || inState > 1024+int(files)/500 || len(r.files()) > 2 {
		t.Errorf("the index is not bounded: the state has %d files, and the disk %d", inState, len(r.files()))
	}
	if terabytes > 0 && start > 5*time.Second { // the short form also runs on loaded machines
		t.Error("the start is too slow")
	}
}

// checkScaleReads finds random records by their offsets and by their timestamps.
func checkScaleReads(r *rig) {
	random := rand.New(rand.NewPCG(1, 3))
	reader := r.newBackgroundReader()
	defer reader.Close()
	for i := range int32(500) {
		p := Partition{"s", i % 2 * random.Int32N(scalePartitions)}
		offsets, _ := r.Range(p)
		want := random.Int64N(offsets.End)
		found, err := reader.FirstAt(p, want)
		r.must(err)
		right := false
		_, err = reader.Records(p, want, func(record batch.Record) bool {
			right = record.Offset == want && le.Uint64(record.Value) == uint64(p.Index)
			return false
		})
		if err != nil || !right || found.Offset != want {
			r.t.Fatalf("%s: offset %d is wrong, or was found as %+v (%v)", p, want, found, err)
		}
	}
}
