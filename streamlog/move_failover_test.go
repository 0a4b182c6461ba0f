package streamlog

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

func TestMoveSurvivesFailoverAtEachStep(t *testing.T) {
	for step := range int32(6) {
		for failed := range Shard(3) {
			t.Run(fmt.Sprintf("after %d calls, shard %d", step, failed), func(t *testing.T) {
				withMovingRig(t, nil, func(c movingRig) { failDuringMove(c, step, failed) })
			})
		}
	}
}

// failDuringMove moves a partition with an open transaction, five batches in flight and a parked order.
func failDuringMove(c movingRig, step int32, failed Shard) {
	ctx := c.t.Context()
	p := c.at(Root).create("s", 1, nil)
	c.move(p, 1)
	by := c.at(Root).initProducer()
	c.must(c.at(1).putInTxn(by, p, "t=open"))
	c.Settle()
	var calls atomic.Int32
	c.Intercept(func(from, _ Shard, _ string) error {
		if from == Root && calls.Add(1) > step {
			return errCutOff
		}
		return nil
	})
	nth := func(i int32) batch.Batch { return build(batch.Producer{ID: 7, Sequence: i}, fmt.Sprint(i)) }
	for i := range int32(5) {
		_, err := c.Log(1).Append(ctx, p, nth(i))
		c.must(err)
	}
	c.must(c.Root().Move(ctx, map[Partition]Shard{p: 2}))
	if step%2 == 1 {
		_, _ = c.Root().EndTxn(ctx, by, TxnCommitted) // It is repeated below.
		c.must(c.Log(failed).sealActive(ctx))
	}
	synctest.Wait()
	c.Restart(failed)
	if c.Log(1).LocalStatus(p).Err == nil && c.Log(2).LocalStatus(p).Err == nil {
		c.t.Fatal("the partition has two leaders")
	}
	c.Intercept(nil)
	c.must(c.Root().AwaitMoves(ctx, []Partition{p}))
	for i := range int32(6) {
		offset, err := c.at(2).store(p, nth(i))
		if err != nil || i < 5 && offset != int64(i)+1 {
			c.t.Fatalf("batch %d got offset %d, error %v", i, offset, err)
		}
	}
	_, err := c.at(1).store(p, nth(6))
	c.at(1).fails(err, ErrNotLeader)
	c.at(Root).endTxn(by, TxnCommitted)
	records, err := c.at(Root).consume(p, true, 1<<20)
	if err != nil || len(records) != 7 || records[0].value != "open" {
		c.t.Fatalf("the partition has %v, error %v", records, err)
	}
	c.Settle()
	c.Log(1).inspect(func(s *state) { c.at(1).prints(len(s.byName["s"].partitions[0].Producers), "0") })
}

func TestNoWriteFollowsQueuedRelease(t *testing.T) {
	slowShard := func(o *Options) { o.CommitInterval = time.Duration(o.Shard%2) * 100 * time.Millisecond }
	withMovingRig(t, slowShard, func(c movingRig) {
		p := c.at(Root).create("s", 1, nil)
		c.move(p, 1)
		c.at(1).write(p, "a")
		c.must(c.Root().Move(c.t.Context(), map[Partition]Shard{p: 2}))
		synctest.Wait()
		c.must(c.Log(1).LocalStatus(p).Err) // The release is waiting for the next commit.
		_, err := c.at(1).store(p, build(batch.NoProducer, "b"))
		c.at(1).fails(err, ErrNotLeader)
	})
}

// Shard 1 has uncommitted output for a partition that leaves, loses a key, and returns.
func TestCompactionOfEarlierTenureIsDiscarded(t *testing.T) {
	withMovingRig(t, nil, func(c movingRig) {
		p := c.at(Root).create("s", 2, eager())
		next := Partition{"s", 1}
		c.move(next, 2)
		for _, name := range []Partition{p, next} {
			c.leader(name).put(name, "k=1", "k=2")
			c.move(name, 1)
		}
		c.Intercept(func(from, to Shard, _ string) error {
			if from == 1 && to == 2 {
				c.Intercept(nil)
				c.move(p, 2)
				c.at(2).put(p, "k=", "other=1")
				c.at(2).compactFully()
				c.move(p, 1)
			}
			return nil
		})
		c.must(c.Log(1).Compact(c.t.Context()))
		c.Restart(1)
		c.at(1).expectCommitted(p, "3:other=1")
	})
}
