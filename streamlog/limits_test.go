package streamlog

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/tenant"
)

func (r *rig) prints(got any, want string) {
	r.t.Helper()
	if fmt.Sprint(got) != want {
		r.t.Fatalf("got  %v\nwant %s", got, want)
	}
}

func (r *rig) commitOffset(group string, p Partition, offset int64) {
	r.t.Helper()
	r.must(r.CommitOffsets(r.t.Context(), group, map[Partition]Offset{p: {Offset: offset}}, nil))
}

// stageOffset adds an offset to the transaction of a new producer.
func (r *rig) stageOffset(name, group string, p Partition, offset int64) TxnProducer {
	epoch, err := r.InitProducer(r.t.Context(), TxnProducer{Name: name, ProducerEpoch: NoEpoch}, time.Hour)
	r.must(err)
	by := TxnProducer{name, epoch, true}
	r.must(r.CommitOffsetsInTxn(r.t.Context(), by, group, map[Partition]Offset{p: {Offset: offset}}, nil))
	return by
}

func TestTokensCannotFillATable(t *testing.T) {
	p := Partition{"s", 0}
	for table, c := range []struct {
		add  func(ctx context.Context, r *rig, n int64) error
		full error
	}{
		{func(ctx context.Context, r *rig, n int64) error {
			return r.CommitOffsets(ctx, fmt.Sprint(n), map[Partition]Offset{p: {}}, nil)
		}, ErrOffsetsFull},
		{func(ctx context.Context, r *rig, n int64) error {
			a, err := r.Append(ctx, p, build(batch.Producer{ID: n}, "v"))
			if err != nil {
				return err
			}
			return a.Wait(ctx)
		}, ErrUnavailable},
		{func(ctx context.Context, r *rig, n int64) error {
			_, err := r.InitProducer(ctx, TxnProducer{Name: fmt.Sprint(n), ProducerEpoch: NoEpoch}, time.Minute)
			return err
		}, ErrUnavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Options{Limits: Limits{Offsets: 40_000, Producers: 40_000, TxnIDs: 40_000}})
			r.create("s", 1, nil)
			var n int64
			add := func(token string) error {
				n++
				return c.add(tenant.NewContext(t.Context(), token), r, n)
			}
			for _, token := range []string{"greedy", "greedy too"} {
				for add(token) == nil && n < 1000 {
					time.Sleep(time.Millisecond)
				}
				r.must(r.sealActive(t.Context()))
			}
			r.must(add("modest"))
			before := r.Tables()[table]
			r.cutPower()
			r.prints(r.Tables()[table], fmt.Sprint(before))
			r.fails(add("greedy"), c.full)
			r.must(c.add(tenant.NewContext(t.Context(), "greedy"), r, 1)) // Its existing entries still work.

			// Only the crowded tokens lose idle entries early, and none loses offsets.
			time.Sleep(2 * crowdedTxnExpiry)
			r.must(r.Maintain(t.Context()))
			r.cutPower()
			r.prints(r.Tables()[table].ByToken["modest"], fmt.Sprint(before.ByToken["modest"]))
			r.prints(add("greedy") == nil, fmt.Sprint(c.full != ErrOffsetsFull))

			time.Sleep(8 * 24 * time.Hour)
			r.ExpireOffsets(func(string) bool { return false })
			r.must(errors.Join(r.Maintain(t.Context()), r.Maintain(t.Context())))
			r.prints(r.Tables()[table].Usage, "{0 map[]}")
			for _, in := range []Namespace{groupOwners, producerOwners, txnOwners, groupActivity, producerCutoffs} {
				r.prints(r.Values(in), "map[]")
			}
		})
	}
}

// passDays checks the offsets, and restarts the log, once a day.
func (r *rig) passDays(n int, withMembers string) {
	for range n {
		time.Sleep(24 * time.Hour)
		r.ExpireOffsets(func(group string) bool { return group == withMembers })
		synctest.Wait()
		r.cutPower()
	}
}

func TestOffsetsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		for _, group := range []string{"abandoned", "committing", "joined"} {
			r.commitOffset(group, p, 1)
		}
		r.passDays(7, "joined")
		r.prints(r.Groups(), "[abandoned committing joined]")
		r.commitOffset("committing", p, 1) // the same offset
		r.passDays(1, "joined")
		r.prints(r.Groups(), "[committing joined]")
		r.passDays(7, "")
		r.prints(r.Groups(), "[joined]")
		r.passDays(1, "")
		r.prints(r.Groups(), "[]")
	})
}

func TestOffsetsOfAnUpgradedLogExpireOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		r.must(r.openFiles(storedFiles(r)))
		for _, c := range []struct {
			expiry time.Duration
			want   string
		}{{0, "[g]"}, {0, "[g]"}, {-1, "[g]"}, {time.Hour, "[]"}} {
			r.close()
			r.options.Limits.OffsetsExpiry = c.expiry
			r.must(r.open())
			time.Sleep(2 * defaultOffsetsExpiry)
			r.ExpireOffsets(func(string) bool { return false })
			synctest.Wait()
			r.prints(r.Groups(), c.want)
		}
	})
}

func TestTheOffsetThatWasWrittenLastRemains(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		r := newRig(t, Options{})
		p := r.create("s", 1, nil)
		commit := func(by TxnProducer, want string) {
			t.Helper()
			if snapshot {
				r.must(r.sealActive(t.Context()))
			}
			r.cutPower()
			r.endTxn(by, TxnCommitted)
			r.prints(r.Offsets("g")[p].Offset, want)
		}
		r.commitOffset("g", p, 50)
		late := r.stageOffset("a", "g", p, 10)
		r.commitOffset("g", p, 50)
		commit(late, "50")

		first := r.stageOffset("a", "g", p, 3)
		second := r.stageOffset("b", "g", p, 2)
		third := r.stageOffset("c", "g", p, 1)
		commit(second, "2")
		commit(first, "2")
		commit(third, "1")

		late = r.stageOffset("a", "g", p, 10)
		r.must(r.DeleteOffsets(t.Context(), "g", []Partition{p}))
		commit(late, "0")
		r.prints(r.Groups(), "[]")
	}
}

func TestPlainBatchesOfATransactionalProducer(t *testing.T) {
	r := newRig(t, Options{})
	p := r.create("s", 1, nil)
	by := r.initProducer()
	r.must(r.putInTxn(by, p, "a=1"))
	plain := build(batch.Producer{ID: by.ID, Epoch: by.Epoch, Sequence: 1}, "v")
	_, err := r.store(p, plain)
	r.fails(err, ErrTxnState)
	next := r.initProducer()
	r.must(r.sealActive(t.Context()))
	r.cutPower()
	_, err = r.store(p, plain)
	r.fails(err, ErrProducerFenced)
	r.must(r.putInTxn(next, p, "a=2"))
}
