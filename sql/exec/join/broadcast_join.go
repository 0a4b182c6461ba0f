package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// broadcastJoin probes the hash table of a build stage within the chain of its left input. It is an inner, left, semi or
// anti join. If the table was spilled, it stores its input and runs a grace hash join at the end.
type broadcastJoin struct {
	base.Operator[table.Chunk]
	checkpoints bool
	reader      stageReader
	probe       *hashProbe
	keyer       *block.Keyer
	key         []*table.Vector
	build       *buildResult // nil until it is needed
	// While the table is spilled, the input goes to the log if there is one, and otherwise straight to the partitions.
	log        rowLog
	partitions *partitioner
}

// newBroadcastJoin returns a join whose output has values only in the used columns.
func newBroadcastJoin(n *logical.Join, used []int, checkpoints bool) (*broadcastJoin, error) {
	keyer, err := block.NewKeyer(n.Left.Columns(), n.LeftKeys)
	if err != nil {
		return nil, err
	}
	keyer.Layout = keyer.Only(inputColumns(n, used, 0))
	p, err := newHashProbe(n, used)
	return &broadcastJoin{checkpoints: checkpoints, probe: p, keyer: keyer}, err
}

func (j *broadcastJoin) read(stages []*buildStage) { j.reader.read(stages) }

func (j *broadcastJoin) Open(ctx *operator.Context) (err error) {
	if err := j.Operator.Open(ctx); err != nil {
		return err
	}
	j.reader.open(nil)
	j.probe.ctx = ctx.Task.Context()
	j.probe.emit = j.Lend
	j.log, err = openRowLog(ctx, j.checkpoints, j.probe.types[0])
	return err
}

func (j *broadcastJoin) Inlet(flow.Port) any { return j }

// Borrows implements [base.Borrower].
func (*broadcastJoin) Borrows() bool { return true }

func (j *broadcastJoin) Receive(b *flow.Batch[table.Chunk]) error {
	err := j.await()
	for i := 0; i < len(b.Values) && err == nil; i++ {
		c := &b.Values[i]
		j.Count(c)
		if j.partitions != nil && j.log.enabled() {
			j.log.add(c)
		} else {
			err = j.join(c)
		}
	}
	return err
}

func (j *broadcastJoin) await() error {
	if j.build != nil {
		return nil
	}
	if err := j.reader.wait(j.Task.Context()); err != nil {
		return err
	}
	j.build = j.reader.stages[0].result()
	if j.build.table != nil {
		j.probe.begin(j.build.table)
	} else {
		j.partitions = newPartitioner(spillDir(j.Context), j.keyer.Layout, 0)
	}
	return nil
}

func (j *broadcastJoin) join(c *table.Chunk) error {
	c, err := j.keyer.Extend(c)
	if err != nil {
		return err
	}
	if j.partitions != nil {
		return j.partitions.add(c)
	}
	j.key = j.keyer.KeyOf(c, j.key)
	return j.probe.probe(c, j.key)
}

func (j *broadcastJoin) Barrier(flow.Barrier) ([]byte, error) {
	j.log.Flush()
	return nil, nil
}

// Watermark holds back event time, because rows may be postponed until the end of the input.
func (j *broadcastJoin) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (j *broadcastJoin) EndInput(flow.Port) error {
	if !j.Stopped {
		if err := j.joinPostponed(); err != nil {
			return err
		}
	}
	j.build = nil
	j.probe.release()
	j.partitions.release()
	j.reader.finish()
	return j.Task.Advance(j, flow.MaxTime)
}

func (j *broadcastJoin) joinPostponed() error {
	if err := j.await(); err != nil {
		return err
	}
	defer j.log.Clear()
	// The log may have rows even if the table is in memory, because it may have been spilled before a restore.
	if err := j.log.replay(j.join); err != nil || j.partitions == nil {
		return err
	}
	grace := newGraceJoin(j.probe, [2]block.Layout{j.keyer.Layout, j.build.spilled.layout}, spillDir(j.Context))
	return grace.joinPartitions(j.partitions, j.build.spilled)
}

func (j *broadcastJoin) Close() error {
	j.probe.release()
	j.partitions.release()
	j.reader.close()
	return nil
}
