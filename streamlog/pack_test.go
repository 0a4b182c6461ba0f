package streamlog

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// packedRig runs a test on two partitions with a record for each second, most of which are in packs.
func packedRig(t *testing.T, records int, test func(r *rig, p Partition, want []string)) {
	synctest.Test(t, func(t *testing.T) {
		o := withBucket(Options{ExtentSize: 8000})
		o.testing.pack = packLimits{spans: 4, files: 4, references: 2, pageSpans: 3}
		o.testing.manualPacking = true
		r := newRig(t, o)
		p := r.create("s", 2, nil)
		want := numbered(records, 1000)
		for _, value := range want {
			r.write(p, value)
			r.write(Partition{"s", 1}, value)
			time.Sleep(time.Second)
			r.must(r.pack())
		}
		test(r, p, want)
	})
}

// archive moves the packs and their members to the bucket.
func (r *rig) archive() {
	ctx := r.t.Context()
	r.must(errors.Join(r.offload(ctx), r.Maintain(ctx), r.offload(ctx)))
}

func (r *rig) configure(c Config) {
	r.must(r.Alter(r.t.Context(), "s", false, func(st *Stream) error {
		st.Config = c
		return nil
	}))
}

// Every extent has a span for each batch. The index has room for 1,600 spans, and the batches make 20,000.
func TestSmallBatchesInManyPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 100
		var upgraded atomic.Bool
		r := newRig(t, Options{ExtentSize: 10_000, IndexMemory: 1600 * 128, IndexCache: 1 << 20, MayPack: upgraded.Load})
		r.create("s", partitions, nil)
		want := numbered(200, 10)
		for i, value := range want {
			records := map[int32][]batch.Record{}
			for p := range int32(partitions) {
				records[p] = []batch.Record{{Value: []byte(value)}}
			}
			_, err := r.AppendRecords(t.Context(), r.stream("s"), records)
			if i == 16 { // An older server has kept the log from packing. No restart is needed after its upgrade.
				r.fails(err, ErrUnavailable)
				if usage := r.StorageLimits()["spans"]; usage != 1 {
					t.Errorf("the usage of the limit is %v", usage)
				}
				upgraded.Store(true)
				r.must(r.Maintain(t.Context()))
				_, err = r.AppendRecords(t.Context(), r.stream("s"), records)
			}
			r.must(err)
			synctest.Wait()
		}
		r.cutPower()
		for i, p := range r.mu.state.byName["s"].partitions {
			r.expect(Partition{"s", int32(i)}, 0, want...)
			if len(p.spans) > 8+4 {
				t.Fatalf("a partition has %d spans and references in memory", len(p.spans))
			}
		}
	})
}

func TestArchivedFilesLeaveTheDisk(t *testing.T) {
	packedRig(t, 200, func(r *rig, p Partition, want []string) {
		r.archive()
		stored := 0
		for _, data := range r.bucket().objects {
			stored += len(data)
		}
		if n := len(r.files()); n > 8 || r.Stats().BucketBytes != int64(stored) {
			r.t.Errorf("the disk has %d files, and the bucket %d bytes: %+v", n, stored, r.Stats())
		}
		r.bucket().on("read", hang)
		r.cutPower()
		r.write(p, "new")
		_, err := r.read(p, 0)
		r.fails(err, ErrBucket)
		r.bucket().hook.Store(nil)
		time.Sleep(2 * requestTimeout)
		r.expect(p, 0, append(want, "new")...)
	})
}

// Retention, versions and sizes have the same results with packs as without them.
func TestPacksChangeNoResult(t *testing.T) {
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 2))
			rigs := []*rig{newRig(t, withBucket(Options{ExtentSize: 3000})), newRig(t, withPacks(withBucket(Options{ExtentSize: 3000}), random))}
			config := Config{"retention.ms": "70000", "retention.bytes": fmt.Sprint(10_000 + 3000*seed)}
			for _, r := range rigs {
				r.create("s", 2, config)
				r.create("kept", 1, nil)
			}
			for step := range 150 {
				time.Sleep(time.Second)
				to := Partition{"s", random.Int32N(2)}
				value := numbered(1, 1+random.IntN(1000))
				at := AsOf{Time: time.Now().UnixMilli() - random.Int64N(int64(step+1)*1000)}
				var results [2][]any
				for i, r := range rigs {
					r.write(to, value...)
					r.write(Partition{"kept", 0}, "v")
					synctest.Wait()
					r.archive()
					offsets, _ := r.Range(to)
					v, err := r.Version(t.Context(), r.stream("kept"), at)
					results[i] = []any{offsets, v.Splits, err, r.Size(Partition{"kept", 0})}
				}
				if !reflect.DeepEqual(results[0], results[1]) {
					t.Fatalf("seed %d, step %d: %v without packs, and %v with them", seed, step, results[0], results[1])
				}
			}
			if len(rigs[1].packs()) < 3 {
				t.Errorf("seed %d has too few packs", seed)
			}
		})
	}
}

func TestRetentionReclaimsArchivedFiles(t *testing.T) {
	packedRig(t, 200, func(r *rig, p Partition, want []string) {
		r.archive()
		before := r.Stats().BucketBytes
		r.configure(Config{"retention.bytes": fmt.Sprint(50*len(build(batch.NoProducer, want[0])) - 1)})
		r.archive()
		r.expect(p, 150, want[150:]...)
		if after := r.Stats().BucketBytes; after > before/3 {
			r.t.Errorf("%d of %d bytes remain for a quarter of the records", after, before)
		}
		r.options.IndexCache = 1
		r.options.BucketCache = 1
		r.cutPower()
		r.must(r.applyRetention(r.t.Context()))
		synctest.Wait()
		r.bucket().downloaded = 0
		r.must(r.applyRetention(r.t.Context()))
		if n := r.bucket().downloaded; n > 0 {
			r.t.Errorf("retention has downloaded %d bytes for an idle stream", n)
		}
	})
}

func TestBackupPinsArchivedFiles(t *testing.T) {
	packedRig(t, 40, func(r *rig, p Partition, want []string) {
		r.archive()
		var backup bytes.Buffer
		r.must(r.Backup(r.t.Context(), io.MultiWriter(&backup, writeHook(sync.OnceFunc(func() {
			r.must(r.Delete(r.t.Context(), r.stream("s")))
			r.archive()
		})))))
		r.archive()
		if n := len(r.bucket().objects); n > 0 {
			r.t.Errorf("%d objects remain after the backup", n)
		}
		r.must(r.restore(backup.Bytes()))
		r.expect(p, 0, want...)
		r.archive()
		r.cutPower()
		r.expect(p, 0, want...)
	})
}

func TestDamagedPackIsRebuilt(t *testing.T) {
	packedRig(t, 60, func(r *rig, p Partition, want []string) {
		packs := r.packs()
		r.close()
		files := r.files()
		for _, pack := range packs {
			for _, at := range []int64{-1, pack.Seal - 1, pack.Size - 1} {
				damaged := maps.Clone(files)
				delete(damaged, pack.Name)
				if at >= 0 {
					damaged[pack.Name] = bytes.Clone(files[pack.Name])
					damaged[pack.Name][at] ^= 1
				}
				r.must(r.openFiles(damaged))
				_, err := r.read(Partition{"s", 1}, 0)
				r.fails(err, ErrCorrupt)
				r.must(r.Maintain(r.t.Context()))
				r.expect(p, 0, want...)
				r.expect(Partition{"s", 1}, 0, want...)
				if n := r.Stats().CorruptFiles; n > 0 {
					r.t.Errorf("%d files count as corrupt after the repair", n)
				}
			}
		}
	})
}

func TestLostArchivedFile(t *testing.T) {
	packedRig(t, 40, func(r *rig, p Partition, want []string) {
		r.archive()
		objects := r.bucket().objects
		names := slices.Sorted(maps.Keys(objects))
		delete(objects, names[slices.IndexFunc(names, func(name string) bool { return strings.Contains(name, segmentSuffix) })])
		r.cutPower()
		_, err := r.read(p, 0)
		r.fails(err, ErrCorrupt)
		before := r.Stats().CorruptFiles
		r.must(r.DeleteRecords(r.t.Context(), map[Partition]int64{p: 20, {"s", 1}: 20}))
		r.archive()
		r.expect(p, 20, want[20:]...)
		if after := r.Stats().CorruptFiles; before != 1 || after != 0 {
			r.t.Errorf("%d files were corrupt, and %d after the deletion of their records", before, after)
		}
	})
}

// Readers and a writer run while packs are written, rewritten and offloaded.
func TestPackingUnderLoad(t *testing.T) {
	o := withBucket(Options{ExtentSize: 4000})
	o.testing.pack = packLimits{spans: 4, files: 4, references: 2, pageSpans: 3}
	o.testing.manualOffload = false
	r := newRig(t, o)
	p := r.create("s", 1, nil)
	expiring := r.create("expiring", 1, Config{"retention.bytes": "30000"})
	want := numbered(200, 100)
	var background sync.WaitGroup
	defer background.Wait()
	for i, value := range want {
		r.write(p, value)
		r.write(expiring, numbered(1, 1000)...)
		if i%10 > 0 {
			continue
		}
		background.Wait()
		background.Go(func() {
			if err := r.Maintain(t.Context()); err != nil {
				t.Error(err)
			}
		})
		r.expect(p, 0, want[:i+1]...)
	}
}

var recordPacks = flag.Bool("record-packs", false, "write testdata/packs; only for a format that no release has written")

func TestStoredPacks(t *testing.T) {
	packedRig(t, 40, func(r *rig, p Partition, want []string) {
		if *recordPacks {
			r.options.LocalBytes = 40_000
			r.cutPower()
			r.archive()
			r.must(r.sealActive(r.t.Context()))
			r.must(r.DeleteRecords(r.t.Context(), map[Partition]int64{p: 5, {"s", 1}: 6}))
			r.archive()
			r.close()
			r.must(os.RemoveAll("testdata/packs"))
			for dir, files := range map[string]map[string][]byte{"disk": r.files(), "bucket": r.bucket().objects} {
				for name, data := range files {
					path := filepath.Join("testdata/packs", dir, name)
					r.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644)))
				}
			}
		}
		r.options.Bucket = &memBucket{objects: filesBelow(r, "testdata/packs/bucket"), marked: true}
		r.must(r.openFiles(filesBelow(r, "testdata/packs/disk")))
		r.expect(p, 5, want[5:]...)
		r.expect(Partition{"s", 1}, 6, want[6:]...)
		if !slices.ContainsFunc(r.packs(), func(f *file) bool { return f.Pack.Archived > 0 }) || len(r.mu.state.countMembers()) == 0 {
			r.t.Error("the stored files lack an archived or a local pack")
		}
	})
}
