package streamlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// memBucket calls its hook before each request, and again after one that has changed something.
type memBucket struct {
	sync.Mutex
	objects    map[string][]byte
	marked     bool
	downloaded int
	hook       atomic.Pointer[func(ctx context.Context, event string) error]
}

func (b *memBucket) event(ctx context.Context, name string) error {
	if hook := b.hook.Load(); hook != nil {
		return (*hook)(ctx, name)
	}
	return nil
}

func (b *memBucket) on(event string, f func(context.Context) error) {
	b.hook.Store(new(func(ctx context.Context, name string) error {
		if name == event {
			return f(ctx)
		}
		return nil
	}))
}

func (b *memBucket) Upload(ctx context.Context, name string, from io.Reader) error {
	data, err := io.ReadAll(from)
	if err := errors.Join(err, b.event(ctx, "upload")); err != nil {
		return err
	}
	b.Lock()
	if strings.HasSuffix(name, markerObject) {
		b.marked = true
		b.Unlock()
		return nil
	}
	b.objects[name] = data
	b.Unlock()
	return b.event(ctx, "uploaded")
}

func (b *memBucket) Read(ctx context.Context, name string, p []byte, position int64) error {
	if err := b.event(ctx, "read"); err != nil {
		return err
	}
	b.Lock()
	defer b.Unlock()
	if b.marked && strings.HasSuffix(name, markerObject) {
		return nil
	}
	data, ok := b.objects[name]
	if !ok {
		return ErrNoObject
	}
	if int(position)+len(p) > len(data) {
		return ErrCorrupt
	}
	b.downloaded += copy(p, data[position:])
	return nil
}

func (b *memBucket) Delete(ctx context.Context, name string) error {
	if err := b.event(ctx, "delete"); err != nil {
		return err
	}
	b.Lock()
	delete(b.objects, name)
	b.Unlock()
	return b.event(ctx, "deleted")
}

func (b *memBucket) clone() *memBucket {
	b.Lock()
	defer b.Unlock()
	return &memBucket{objects: maps.Clone(b.objects), marked: b.marked}
}

func withBucket(o Options) Options {
	o.Bucket, o.testing.blockSize, o.testing.manualOffload = &memBucket{objects: map[string][]byte{}}, 1000, true
	return o
}

func (r *rig) bucket() *memBucket { return r.options.Bucket.(*memBucket) }

// sealedRig runs a test on a log with a bucket, and with one sealed file of 100 records that is due.
func sealedRig(t *testing.T, test func(r *rig, p Partition, want []string)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, withBucket(Options{ExtentSize: 200_000}))
		p, want := r.create("s", 1, nil), numbered(100, 1000)
		r.write(p, want...)
		r.must(r.sealActive(t.Context()))
		test(r, p, want)
	})
}

func (r *rig) diskBytes() (n int) {
	for _, data := range r.files() {
		n += len(data)
	}
	return n
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestOffloadSortsAndKeepsNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withBucket(Options{ExtentSize: 100_000, LocalBytes: 150_000})
		o.testing.manualOffload = false
		r, want := newRig(t, o), numbered(200, 500)
		p := r.create("s", 10, nil)
		for _, value := range want {
			time.Sleep(time.Second)
			for i := range int32(10) {
				r.write(Partition{"s", i}, value)
			}
		}
		synctest.Wait()
		stats, b := r.Stats(), r.bucket()
		if size := r.diskBytes(); size > 350_000 || stats.BucketBytes < 900_000 || size-int(stats.DiskBytes) > 200 {
			t.Fatalf("the disk has %d bytes; %+v", size, stats)
		}
		b.downloaded = 0
		if got, err := r.read(p, 185); len(got) != 15 || err != nil || b.downloaded > 0 {
			t.Fatalf("reading the tail: %d records, error %v, %d bytes downloaded", len(got), err, b.downloaded)
		}
		r.expect(p, 0, want...)
		synctest.Wait()
		if int64(b.downloaded) > stats.BucketBytes/4 {
			t.Errorf("one of ten partitions needed %d of %d bytes", b.downloaded, stats.BucketBytes)
		}
	})
}

func TestOffloadFreesQuota(t *testing.T) {
	r, want := newRig(t, withBucket(Options{Quota: 50_000, LocalBytes: 1 << 30})), numbered(200, 1000)
	p := r.create("s", 1, nil)
	for _, value := range want {
		if r.Stats().Rejecting != nil {
			r.must(r.offload(t.Context()))
		}
		r.write(p, value)
	}
	r.expect(p, 0, want...)
}

var objectFaults = map[string]func(objects map[string][]byte, name string){
	"lost":      func(objects map[string][]byte, name string) { delete(objects, name) },
	"truncated": func(objects map[string][]byte, name string) { objects[name] = objects[name][:50_000] },
	"flipped": func(objects map[string][]byte, name string) {
		objects[name] = bytes.Clone(objects[name])
		objects[name][bytes.Index(objects[name], []byte(numbered(100, 1000)[50]))] ^= 1
	},
}

func TestForgetfulBucket(t *testing.T) {
	for name, fault := range objectFaults {
		t.Run(name, func(t *testing.T) {
			sealedRig(t, func(r *rig, p Partition, want []string) {
				ctx, b := r.t.Context(), r.bucket()
				damage := func(context.Context) error {
					fault(b.objects, slices.Collect(maps.Keys(b.objects))[0])
					return nil
				}
				b.on("uploaded", damage)
				if err := r.offload(ctx); err == nil || r.Stats().BucketBytes != 0 || r.Stats().BucketFailure == nil {
					r.t.Fatalf("a bad upload gave the error %v, and %+v", err, r.Stats())
				}
				r.expect(p, 0, want...)

				b.hook.Store(nil)
				r.must(r.offload(ctx))
				if len(b.objects) != 1 {
					r.t.Fatalf("the bucket has %d objects", len(b.objects))
				}
				intact := b.clone()
				r.must(damage(ctx))
				r.must(r.Maintain(ctx))
				if r.Stats().CorruptFiles != 1 && name != "flipped" {
					r.t.Error("scrubbing found nothing")
				}
				_, err := r.read(p, 0)
				r.fails(err, ErrCorrupt)
				r.fails(r.Backup(ctx, io.Discard), ErrCorrupt)

				time.Sleep(time.Hour)
				b.Lock()
				b.objects = intact.objects
				b.Unlock()
				r.expect(p, 0, want...)
				r.must(r.Maintain(ctx))
				if r.Stats().CorruptFiles != 0 {
					r.t.Error("the restored object still counts as corrupt")
				}
			})
		})
	}
}

func TestUnavailableBucket(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"hanging":      hang,
		"disconnected": func(context.Context) error { return fmt.Errorf("GET: %w", io.EOF) },
	} {
		t.Run(name, func(t *testing.T) {
			sealedRig(t, func(r *rig, p Partition, want []string) {
				r.must(r.offload(r.t.Context()))
				r.bucket().on("read", fault)
				r.close()
				r.must(r.open())
				r.write(p, "new")
				reader, started := r.NewReader(), time.Now()
				defer reader.Close()
				for offset := range int64(100) {
					_, _, err := reader.Read(nil, p, offset, 5000)
					r.fails(err, ErrBucket)
				}
				r.fails(reader.Prefetch(p, 0), ErrBucket)
				r.must(reader.Prefetch(p, 100))
				if data, _, err := reader.Read(nil, p, 100, 5000); len(data) == 0 || time.Since(started) > bucketWait || r.Stats().CorruptFiles > 0 {
					r.t.Fatalf("the tail: error %v after %s; %+v", err, time.Since(started), r.Stats())
				}
				r.bucket().hook.Store(nil)
				time.Sleep(2 * requestTimeout)
				r.expect(p, 0, append(want, "new")...)
			})
		})
	}
}

func TestReadAhead(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		r.must(r.offload(r.t.Context()))
		b, started := r.bucket(), time.Now()
		b.downloaded = 0
		b.on("read", func(context.Context) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		var readers sync.WaitGroup
		for range 3 {
			readers.Go(func() { r.expect(p, 0, want...) })
		}
		readers.Wait()
		if size := r.Stats().BucketBytes; int64(b.downloaded) > size || time.Since(started) > 4*time.Second {
			r.t.Errorf("three readers of 117 blocks needed %s and %d of %d bytes", time.Since(started), b.downloaded, size)
		}
	})
}

// A reader continues when its file is offloaded, and when the object is then rewritten and deleted.
func TestOffloadUnderReader(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		ctx, reader := r.t.Context(), r.NewReader()
		defer reader.Close()
		var got []string
		_, err := reader.extract(new(cursor), p, 90, 1<<20, func(f *file, at location) error {
			switch at.offset {
			case 92:
				r.must(r.offload(ctx))
				reader.Close()
			case 93:
				r.must(errors.Join(r.DeleteRecords(ctx, map[Partition]int64{p: 90}), r.Maintain(ctx), r.offload(ctx)))
			}
			data, err := reader.readBatch(nil, f, at)
			if err != nil {
				return err
			}
			return new(batch.Decoder).Records(data, func(record batch.Record) { got = append(got, string(record.Value)) })
		})
		if err != nil || !slices.Equal(got, want[90:]) || len(r.bucket().clone().objects) > 0 || r.Stats().CorruptFiles > 0 {
			r.t.Errorf("read %.3q, error %v; %+v", got, err, r.Stats())
		}
	})
}

func TestRetentionDuringUpload(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		r.bucket().on("upload", func(ctx context.Context) error {
			return errors.Join(r.DeleteRecords(ctx, map[Partition]int64{p: 99}), r.Maintain(ctx))
		})
		r.must(r.offload(r.t.Context()))
		r.expect(p, 99, want[99])
		if len(r.bucket().objects) > 0 || r.diskBytes() > 3000 {
			r.t.Errorf("%d objects and %d bytes on the disk remain", len(r.bucket().objects), r.diskBytes())
		}
	})
}

func TestChangedBucket(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		r.must(r.offload(r.t.Context()))
		r.close()
		original := r.options
		r.options.Bucket = nil
		if err := r.open(); err == nil || !strings.Contains(err.Error(), "set streams.bucket") {
			r.t.Fatalf("without a bucket: %v", err)
		}
		r.options = withBucket(original)
		r.must(r.open())
		if err := r.offload(r.t.Context()); err == nil || !strings.Contains(err.Error(), "set streams.bucket") {
			r.t.Fatalf("with another bucket: %v", err)
		}
		_, err := r.read(p, 0)
		r.fails(err, errNoMarker)
		r.close()
		r.options = original
		r.must(errors.Join(r.disk.Remove("/streams/"+fileName(1, indexSuffix)), r.open()))
		r.expect(p, 0, want...)
	})
}

func TestDeletionWaitsForRightBucket(t *testing.T) {
	sealedRig(t, func(r *rig, _ Partition, _ []string) {
		ctx, original := r.t.Context(), r.options
		r.must(r.offload(ctx))
		r.options = withBucket(original)
		r.cutPower()
		r.must(errors.Join(r.Delete(ctx, r.Streams()[0]), r.Maintain(ctx)))
		r.fails(r.offload(ctx), errNoMarker)
		r.options = original
		r.cutPower()
		r.must(r.offload(ctx))
		if len(r.bucket().objects) > 0 {
			r.t.Error("the object remains")
		}
	})
}

func TestOffloadAfterLostObject(t *testing.T) {
	sealedRig(t, func(r *rig, p Partition, want []string) {
		r.must(r.offload(r.t.Context()))
		clear(r.bucket().objects)
		r.cutPower()
		r.write(p, want...)
		r.must(errors.Join(r.sealActive(r.t.Context()), r.offload(r.t.Context())))
		if len(r.bucket().objects) != 1 {
			r.t.Error("the new file was not offloaded")
		}
	})
}

// The cache has room for 16 large blocks, and a consumer reads a batch from each of 25 partitions in turn.
func TestSmallReadsOfManyPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withBucket(Options{ExtentSize: 4 << 20, BucketCache: 16 * 16_000})
		o.testing.blockSize = 16_000
		r := newRig(t, o)
		r.create("s", 25, nil)
		for i := range int32(25) {
			r.write(Partition{"s", i}, numbered(30, 900)...)
		}
		r.must(errors.Join(r.sealActive(t.Context()), r.offload(t.Context())))
		b, reader, size := r.bucket(), r.NewReader(), int(r.Stats().BucketBytes)
		defer reader.Close()
		b.downloaded = 0
		for i := range int32(25) {
			_, err := reader.FirstAt(Partition{"s", i}, 0)
			r.must(err)
		}
		synctest.Wait()
		if b.downloaded == 0 || b.downloaded > size/5 {
			t.Errorf("the lookups by time downloaded %d of %d bytes", b.downloaded, size)
		}
		for n := range int32(25 * 30) {
			_, _, err := reader.Read(nil, Partition{"s", n % 25}, int64(n/25), 1000)
			r.must(err)
		}
		synctest.Wait()
		if b.downloaded > 2*size {
			t.Errorf("the consumer downloaded %d of %d bytes", b.downloaded, size)
		}
	})
}
