package streamlog

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

func TestVersionHasWholeCommits(t *testing.T) {
	atEachStep(t, nil, nil, func(r *commitRig, disturb func(func() error)) {
		p := r.newProducer(true)
		var readers sync.WaitGroup
		defer readers.Wait()
		for step := range 20 {
			readers.Go(func() {
				r.advance(time.Duration(step) * commitHop)
				var v Version
				err := r.persist(func() (err error) {
					v, err = r.root().Version(r.t.Context(), r.st, AsOf{})
					return err
				})
				if err != nil || !slices.Equal(v.Splits[0], v.Splits[1]) || !slices.Equal(v.Splits[0], v.Splits[2]) {
					r.t.Errorf("the version at step %d is %v (%v)", step, v.Splits, err)
				}
			})
		}
		disturb(func() error {
			err := r.persist(func() error { return r.commit(testSink, 1, addEverywhere("a")) })
			if errors.Is(err, ErrConflict) { // An earlier attempt has succeeded.
				err = nil
			}
			return errors.Join(err, p.write("b"), p.end(TxnCommitted))
		})
		r.expectVersion(AsOf{}, "[[{0 3}] [{0 3}] [{0 3}]]")
	})
}

func TestVersionOfATimeNeverChanges(t *testing.T) {
	for name, fault := range commitFaults {
		t.Run(name, func(t *testing.T) {
			withCommitRig(t, stampedOnAppend, nil, func(r *commitRig) {
				r.write(2, "before")
				commit := func() error { return r.commit(testSink, 1, addEverywhere("a")) }
				finish := r.stall(func() error { return r.persist(commit) })
				r.advance(3 * time.Second) // The version is later than the stopped clock of shard 1.
				at := AsOf{Time: time.Now().UnixMilli()}
				r.expectVersion(at, "[[] [] [{0 1}]]")
				fault(r)
				for i := range int32(3) {
					r.write(i, "after")
				}
				r.must(finish())
				r.expectVersion(at, "[[] [] [{0 1}]]")
				r.expectOneTime("a")
			})
		})
	}
}

func TestPinIsRenewedInAllShards(t *testing.T) {
	for name, fault := range commitFaults {
		t.Run(name, func(t *testing.T) {
			withCommitRig(t, Config{"retention.ms": "1000"}, nil, func(r *commitRig) {
				r.must(r.commit(testSink, 1, addEverywhere("a")))
				v := r.expectVersion(AsOf{}, "[[{0 1}] [{0 1}] [{0 1}]]")
				fault(r)
				pass := func(d time.Duration) {
					r.advance(d)
					for shard := range Shard(3) {
						r.must(r.Log(shard).Maintain(r.t.Context()))
					}
				}
				for range 3 {
					pass(PinLease)
					r.expectEverywhere("a")
					r.must(r.leader(1).RenewPin(r.t.Context(), r.st, v.Pin))
				}
				pass(2 * PinLease)
				for i, p := range commitPartitions {
					if got, err := r.leader(int32(i)).Range(p); fmt.Sprint(got) != "{1 1}" {
						r.t.Errorf("after its pin has expired, %s has the offsets %v (%v)", p, got, err)
					}
				}
			})
		})
	}
}

func TestPinDelaysCompactionAcrossShards(t *testing.T) {
	withCommitRig(t, Config{"cleanup.policy": "compact", "segment.ms": "1000"}, nil, func(r *commitRig) {
		put := func(value string) error {
			records := []batch.Record{{Key: []byte("k"), Value: []byte(value)}}
			_, err := r.Root().AppendRecords(r.t.Context(), r.st, map[int32][]batch.Record{0: records, 1: records, 2: records})
			return err
		}
		compactAfter := func(d time.Duration) {
			r.advance(d)
			for shard := range Shard(3) {
				r.must(r.Log(shard).Compact(r.t.Context()))
			}
		}
		r.must(put("old"))
		finish := r.stall(func() error { return put("new") })
		r.expectVersion(AsOf{}, "[[{0 1}] [{0 1}] [{0 1}]]")
		r.must(finish())
		r.move(1, 2, 0)
		compactAfter(PinLease / 2)
		r.expectEverywhere("old", "new")
		compactAfter(2 * PinLease)
		r.expectEverywhere("new")
	})
}
