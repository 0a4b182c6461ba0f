package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// hashJoin joins two bounded inputs that are partitioned by their keys. It stores both inputs, and joins them when
// they have ended.
//
// Joining can take long, so it proceeds in steps, between which the task handles barriers. In a job with checkpoints a
// step consumes whole key groups of the input log, so that a checkpoint contains exactly the rows that are left.
type hashJoin struct {
	base.Operator[table.Chunk]
	checkpoints bool
	probe       *hashProbe
	grace       *graceJoin
	input       rowStore
	hashes      []flow.Hash
	legacy      [2]base.Lists

	ended   int
	joining bool
	next    int // the key group or partition of the next step
}

// hashJoinStates are the input log, and the rows that earlier releases stored for each side.
var hashJoinStates = []graph.State{{Name: "left", Kind: "value", Key: "string", Value: "[]string"},
	{Name: "right", Kind: "value", Key: "string", Value: "[]string"}, recordstore.InputLogState}

func newHashJoin(n *logical.Join, checkpoints bool) (*hashJoin, error) {
	p, err := newHashProbe(n, logical.AllColumns(n))
	return &hashJoin{checkpoints: checkpoints, probe: p}, err
}

func (j *hashJoin) Open(ctx *operator.Context) (err error) {
	if err := j.Operator.Open(ctx); err != nil {
		return err
	}
	j.probe.ctx = ctx.Task.Context()
	j.probe.emit = j.Send
	j.grace = newGraceJoin(ctx, j.probe)
	if err := j.input.open(ctx, j.checkpoints, "the hash join"); err != nil || j.input.log == nil {
		return err
	}
	for side := range j.legacy {
		if j.legacy[side], err = base.OpenLists(ctx, hashJoinStates[side].Name); err != nil {
			return err
		}
	}
	return nil
}

func (j *hashJoin) Inlet(p flow.Port) any { return &hashJoinInlet{j, int(p)} }

type hashJoinInlet struct {
	*hashJoin
	side int
}

func (in *hashJoinInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	in.Metrics.RecordsIn.Add(int64(len(b.Values)))
	in.hashes = in.hashes[:0]
	return in.input.add(in.side, b.Values, operator.HashesOf(b, base.HashRecords, in.hashes))
}

func (j *hashJoin) Barrier(flow.Barrier) ([]byte, error) { j.input.log.Flush(); return nil, nil }

// Watermark holds back event time until the result has been emitted.
func (j *hashJoin) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }

func (j *hashJoin) EndInput(flow.Port) error {
	j.ended++
	if j.ended < 2 {
		return nil
	}
	if j.Restored != 0 && j.input.log != nil {
		j.migrate()
	}
	j.joining = true
	return j.ProcessingTime(0)
}

// migrate moves the state of earlier releases into the log. Without a residual predicate they ran a symmetric hash join,
// which had already emitted the pairs of all stored rows.
func (j *hashJoin) migrate() {
	mark := ""
	if j.probe.residual == nil && !j.probe.existence() {
		mark = joinedBeforeMark
	}
	for side := range j.legacy {
		_ = j.legacy[side].Take(func(h flow.Hash, key string, rows []string) error { // The function returns no error.
			for _, row := range rows {
				j.input.log.Append(side, []rowenc.Encoded{{Key: key, Row: mark + row}}, []flow.Hash{h})
			}
			return nil
		})
	}
}

// Holding implements [operator.Holder].
func (j *hashJoin) Holding() bool { return j.joining }

// ProcessingTime runs one step.
func (j *hashJoin) ProcessingTime(flow.Time) (err error) {
	if !j.joining {
		return nil
	}
	done := j.Stopped
	if !done {
		if done, err = j.joinNext(); err != nil {
			return err
		}
	}
	if !done {
		j.Task.WakeAt(j, j.Task.Now())
		return nil
	}
	j.joining = false
	j.input.reset()
	return j.Task.Advance(j, flow.MaxTime)
}

func (j *hashJoin) joinNext() (done bool, err error) {
	ports := j.input.ports
	if j.input.log == nil {
		from := j.next
		j.next, err = j.grace.joinSome(ports, from)
		for ; from < j.next; from++ {
			ports[0].Drop(from)
			ports[1].Drop(from)
		}
		return j.next == recordstore.PartitionCount, err
	}
	defer j.input.reset()
	groups := j.input.log.KeyGroups()
	for loaded := int64(0); j.next < groups && loaded < recordstore.PartitionBuffer; j.next++ {
		if err := j.input.load(j.next); err != nil {
			return false, err
		}
		loaded = ports[0].Bytes() + ports[1].Bytes()
	}
	return j.next == groups, j.grace.joinAll(ports)
}

func (j *hashJoin) Close() error {
	j.probe.release()
	j.input.reset()
	return nil
}
