package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// broadcastJoin probes the hash table of a build stage within the chain of its left input. It is an inner, left, semi or
// anti join. If the table was spilled, it stores its input and runs a grace hash join at the end.
type broadcastJoin struct {
	base.Operator[table.Chunk]
	checkpoints bool
	reader      stageReader
	probe       *hashProbe
	keys        []eval.Program
	key         []*table.Vector
	encoder     base.RecordEncoder
	build       *buildResult // nil until it is needed
	postponed   rowStore
}

// newBroadcastJoin returns a join whose output has values only in the used columns.
func newBroadcastJoin(n *logical.Join, used []int, checkpoints bool) (*broadcastJoin, error) {
	keys, err := eval.CompileAll(n.LeftKeys)
	if err != nil {
		return nil, err
	}
	p, err := newHashProbe(n, used)
	return &broadcastJoin{checkpoints: checkpoints, probe: p, keys: keys, key: make([]*table.Vector, len(keys)),
		encoder: base.NewRecordEncoder(p.types[0], logical.ExprTypes(n.LeftKeys), nullKeyMark(n.Kind, 0))}, err
}

func (j *broadcastJoin) read(stages []*buildStage) { j.reader.read(stages) }

func (j *broadcastJoin) Open(ctx *operator.Context) error {
	if err := j.Operator.Open(ctx); err != nil {
		return err
	}
	j.reader.open(nil)
	j.probe.ctx = ctx.Task.Context()
	j.probe.emit = j.Send
	return j.postponed.open(ctx, j.checkpoints, "the hash join")
}

func (j *broadcastJoin) Inlet(flow.Port) any { return j }

func (j *broadcastJoin) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		j.Count(&b.Values[i])
		if err := j.join(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (j *broadcastJoin) await() error {
	if j.build != nil {
		return nil
	}
	if err := j.reader.wait(j.Task.Context()); err != nil {
		return err
	}
	if j.build = j.reader.stages[0].result(); j.build.table != nil {
		j.probe.begin(j.build.table)
	}
	return nil
}

func (j *broadcastJoin) join(c *table.Chunk) (err error) {
	if err := j.await(); err != nil {
		return err
	}
	for i, p := range j.keys {
		if j.key[i], err = p(c, c.Chosen); err != nil {
			return err
		}
	}
	if j.build.table == nil {
		return j.postponed.add(0, j.encoder.Encode(c, j.key), nil)
	}
	return j.probe.probe(c, j.key)
}

func (j *broadcastJoin) Barrier(flow.Barrier) ([]byte, error) {
	j.postponed.log.Flush()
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
	j.postponed.reset()
	j.reader.finish()
	return j.Task.Advance(j, flow.MaxTime)
}

func (j *broadcastJoin) joinPostponed() error {
	if err := j.await(); err != nil {
		return err
	}
	if j.build.table != nil { // The table may have been spilled before a restore.
		rows := rowenc.NewBuilder(j.probe.types[0])
		return j.postponed.drain(j.Task, func(records []rowenc.Encoded) error {
			c := rowenc.DecodeRows(rows, records)
			return j.join(&c)
		})
	}
	for group := range j.postponed.log.KeyGroups() {
		if err := j.postponed.load(group); err != nil {
			return err
		}
	}
	return newGraceJoin(j.Context, j.probe).joinAll([2]*recordstore.Partitions{j.postponed.ports[0], j.build.spilled})
}

func (j *broadcastJoin) Close() error {
	j.probe.release()
	j.postponed.reset()
	j.reader.close()
	return nil
}
