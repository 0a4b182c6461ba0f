package streamlog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/streamlog/batch"
)

const testSink = "job/sink"

func (r *rig) stream(name string) Stream {
	st, err := r.Stream(name)
	r.must(err)
	return st
}

func (r *rig) marker(name string) (m Marker) {
	for _, s := range r.Sinks(r.stream(name)) {
		m = s.Marker
	}
	return m
}

// transact commits batches for partitions of different streams.
func (r *rig) transact(checkpoint uint64, batches map[Partition][]batch.Batch) error {
	var writes []Write
	var size int64
	names := slices.Collect(maps.Keys(batches))
	for _, p := range names {
		writes = append(writes, Write{r.stream(p.Stream), testSink, r.marker(p.Stream), Marker{Checkpoint: checkpoint, Run: "run"}})
		size += int64(len(slices.Concat(batches[p]...)))
	}
	t, err := r.Begin(writes, size)
	if err != nil {
		return err
	}
	defer t.Close()
	for i, p := range names {
		for _, b := range batches[p] {
			if err := t.Add(i, p.Index, bytes.Clone(b)); err != nil {
				return err
			}
		}
	}
	return t.Commit(r.t.Context())
}

func (r *rig) commit(checkpoint uint64, to Partition, value string) error {
	return r.transact(checkpoint, map[Partition][]batch.Batch{to: {build(batch.NoProducer, value)}})
}

func (r *rig) expectVersion(at AsOf, want string) Version {
	r.t.Helper()
	v, err := r.Version(r.t.Context(), r.stream("s"), at)
	if got := fmt.Sprint(v.Splits); err != nil || got != want {
		r.t.Fatalf("as of %+v: got %s (%v), want %s", at, got, err, want)
	}
	return v
}

func TestAppendWaitsForLargeTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Options
		o.testing.maxInline = 1
		r, release := newRig(t, o), make(chan struct{})
		p, other := r.create("s", 1, nil), r.create("other", 1, nil)
		r.write(p, "before")
		r.on(errorfs.OpOpen, func(path string) error {
			if strings.HasSuffix(path, segmentSuffix) {
				<-release
			}
			return nil
		})
		var writers sync.WaitGroup
		writers.Go(func() { r.must(r.commit(1, p, "transaction")) })
		synctest.Wait()
		writers.Go(func() { r.write(p, "after") })
		r.write(other, "unaffected")
		r.must(r.Maintain(t.Context())) // it must leave the new segment alone
		r.expect(p, 0, "before")
		close(release)
		writers.Wait()
		r.must(r.sealActive(t.Context()))
		r.cutPower()
		r.expect(p, 0, "before", "transaction", "after")
	})
}

func TestVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		r.write(p, "a")
		first := AsOf{Time: time.Now().UnixMilli()}
		r.expectVersion(first, "[[{0 1}]]")
		// The clock stands still, and yet each of these is later than the one before.
		r.must(errors.Join(r.commit(3, p, "b"), r.commit(5, p, "c"), r.sealActive(t.Context())))
		r.cutPower()
		r.expectVersion(first, "[[{0 1}]]")
		r.expectVersion(AsOf{Time: 1}, "[[]]")
		r.expectVersion(AsOf{Checkpoint: 4}, "[[{0 2}]]")
		r.expectVersion(AsOf{Checkpoint: 5, Job: "job"}, "[[{0 3}]]")
		for _, at := range []AsOf{{Checkpoint: 2}, {Checkpoint: 6}, {Checkpoint: 3, Job: "other"}, {Time: first.Time + 60_000}} {
			_, err := r.Version(t.Context(), r.stream("s"), at)
			r.fails(err, ErrConflict)
			if at.Job != "" && !strings.Contains(err.Error(), `a job "other"`) {
				t.Errorf("the error does not name the job: %v", err)
			}
		}
	})
}

func TestVersionSplitsOnePartition(t *testing.T) {
	o := Options{ExtentSize: 1 << 20}
	o.testing.splitBytes = 4000
	r := newRig(t, o)
	p := r.create("s", 1, nil)
	for _, n := range []int{2, 3, 12, 1} {
		r.write(p, numbered(n, 1000)...)
		r.must(r.sealActive(t.Context()))
	}
	r.expectVersion(AsOf{}, "[[{0 5} {5 9} {9 13} {13 17} {17 18}]]")
}

func TestPinDelaysRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, Config{"retention.ms": "1000"})
		r.write(p, "a")
		v := r.expectVersion(AsOf{}, "[[{0 1}]]")
		pass := func(d time.Duration) {
			time.Sleep(d)
			r.must(r.Maintain(t.Context()))
		}
		for range 4 {
			r.cutPower()
			pass(PinLease)
			r.expect(p, 0, "a")
			r.must(r.RenewPin(t.Context(), r.stream("s"), v.Pin))
		}
		for range 2 { // later readers neither see nor keep what has expired
			r.expectVersion(AsOf{}, "[[]]")
			pass(PinLease)
		}
		r.expect(p, 1)
	})
}

func TestOnlyExpendableMarkersAreEvicted(t *testing.T) {
	r := newRig(t, Options{})
	a, b := r.create("a", 1, nil), r.create("b", 1, nil)
	var writes []Write
	for i := range maxMarkers {
		writes = append(writes, Write{Stream: r.stream("a"), Sink: fmt.Sprint(i), Next: Marker{Run: "run", Expendable: i == 7}})
	}
	tx, err := r.Begin(writes, 0)
	r.must(errors.Join(err, tx.Commit(t.Context()), r.commit(1, b, "x")))
	r.fails(r.commit(1, r.create("c", 1, nil), "x"), ErrConflict)
	if sinks := r.Sinks(r.stream(a.Stream)); len(sinks) != maxMarkers-1 || slices.ContainsFunc(sinks, func(s SinkStatus) bool { return s.Expendable }) {
		t.Errorf("%d markers remain", len(sinks))
	}
}
