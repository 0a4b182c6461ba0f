package streamlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// The model takes one step at a time. Here moves and trims arrive while the shards compact, pack and rewrite.
func TestMovesDuringMaintenance(t *testing.T) {
	c := movingRig{t: t, testShards: newTestShards(t, 3, func(o *Options) {
		o.ExtentSize = 8000
		o.MaintenanceInterval = 2 * time.Millisecond
		o.testing.pack = packLimits{spans: 4, files: 4, references: 2, pageSpans: 3}
		o.testing.remoteIndexBatches = 3
		o.testing.maxKeys = 10
	})}
	c.at(Root).create("s", 3, eager())
	var writers sync.WaitGroup
	for _, p := range partitionNames("s", 3) {
		writers.Go(func() {
			if err := c.updateWhileMoving(p); err != nil {
				t.Errorf("%s: %v", p, err)
			}
		})
	}
	writers.Wait()
	for shard := range Shard(3) {
		c.at(shard).prints(c.Log(shard).Stats().CorruptFiles, "0")
	}
}

// updateWhileMoving compares the partition with a table after every few writes.
func (c movingRig) updateWhileMoving(p Partition) error {
	ctx := c.t.Context()
	random := rand.New(rand.NewPCG(uint64(p.Index), 1))
	want := map[string]string{}
	for i := range 500 {
		key := fmt.Sprint(random.IntN(40))
		value := fmt.Sprintf("%100d", i)
		_, err := c.leader(p).store(p, batch.Build(batch.NoProducer, pairs(key+"="+value)...))
		if err == nil {
			want[key] = value
		} else if errors.Is(err, ErrNotLeader) {
			err = c.Root().AwaitMoves(ctx, []Partition{p})
		}
		if err != nil {
			return err
		}
		if random.IntN(8) > 0 {
			continue
		}
		// A target may seem silent on a loaded machine.
		if err := c.Root().Move(ctx, map[Partition]Shard{p: Shard(random.IntN(3))}); err != nil && !errors.Is(err, ErrUnavailable) {
			return err
		}
		records, err := c.at(Shard(random.IntN(3))).consume(p, i%2 == 0, 1000)
		if err != nil {
			return err
		}
		if got := fold(map[string]string{}, records); !maps.Equal(got, want) {
			return fmt.Errorf("after %d writes, the table is %v, want %v", i+1, got, want)
		}
	}
	return nil
}
