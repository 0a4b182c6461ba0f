package worker

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/runtime/task"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/local"
	"github.com/weirflow/weir/shuffle/spill"
)

// build creates the task with its blocking exchanges.
func (u *batchTask) build() (*task.Task, error) {
	w := u.b.w
	c := w.opt.Plan.Chain(u.id.Chain)
	if c == nil {
		return nil, fmt.Errorf("the plan has no chain %q: was it built from another program?", u.id.Chain)
	}
	c = u.chain(c)
	b := &builder{w: w, job: flow.JobID(u.m.Job), attempt: u.attempt, ends: map[endID]consumerEnd{}, batchTask: u}
	u.inputs = map[spill.ID]storedInput{}
	left := u.m.Inputs
	for _, in := range c.Inputs {
		// Count the producers in the deployment, because the scheduler may have changed their parallelism.
		producers := 0
		for producers < len(left) && left[producers].Edge == apiEdge(in.Edge) {
			producers++
		}
		if producers == 0 || in.Exchange.Kind == graph.Forward && producers != 1 {
			return nil, fmt.Errorf("task %s: the deployment names %d outputs for the exchange %s", u.id, producers, in.Edge)
		}
		if err := u.gate(b, in, producers, left[:producers]); err != nil {
			return nil, fmt.Errorf("task %s: %w", u.id, err)
		}
		left = left[producers:]
	}
	if err := b.task(c, u.id.Subtask, u.id.Subtask, nil); err != nil {
		return nil, err
	}
	return b.tasks[0], nil
}

// chain returns the task's chain with the parallelism that the scheduler has chosen.
func (u *batchTask) chain(c *graph.Chain) *graph.Chain {
	if u.m.Width == 0 || u.m.Width == c.Parallelism {
		return c
	}
	own := *c
	own.Parallelism = u.m.Width
	return &own
}

// gate creates the consuming end of an exchange.
func (u *batchTask) gate(b *builder, in graph.ChainInput, producers int, from []api.Output) error {
	e, err := b.edgeOf(in.From, in.Output)
	if err != nil {
		return err
	}
	w := u.b.w
	ids := make([]spill.ID, producers)
	for i, o := range from {
		ids[i] = spill.ID{Job: w.opt.Outputs.Job, Exchange: in.Edge, Producer: o.Producer, Attempt: flow.Attempt(o.Attempt)}
		u.inputs[ids[i]] = storedInput{w.opt.Outputs.Opener(o.Node), o}
	}
	opt := spill.ReaderOptions{Gate: local.Options{Credit: w.opt.Credit, Hashes: w.opt.Hashes, Rand: w.rand(u.id.Subtask)}}
	if c := b.w.opt.Plan.Chain(u.id.Chain); in.Exchange.Kind == graph.Hash && len(c.Inputs) == 1 && operator.TakesSteps(c.Head()) {
		opt.Steps = keyGroupPasses
	}
	feed, err := e.NewFeed(u, ids, u.subPartitions(in, from[0]), opt)
	if err != nil {
		return err
	}
	u.feeds = append(u.feeds, feed)
	b.ends[endID{in.Edge, u.id.Subtask}] = consumerEnd{gate: feed.Gate()}
	return nil
}

// keyGroupPasses is the number of passes in which a task with one input reads its key groups. Processing a fraction of
// the keys at a time needs proportionally less memory, and makes better use of the CPU caches.
const keyGroupPasses = 32

// maxSubPartitions bounds the outputs that have one sub-partition per key group, which lets the scheduler choose the
// consumers later. With more key groups, an output has one sub-partition per planned consumer.
const maxSubPartitions = 256

// partitions returns the number of sub-partitions of an output.
func (b *builder) partitions(x graph.Exchange, consumers int) int {
	switch groups := b.w.opt.Plan.MaxParallelism; {
	case x.Kind == graph.Forward || x.Kind == graph.Broadcast:
		return 1
	case x.Kind == graph.Hash && groups <= maxSubPartitions:
		return groups
	default:
		return consumers
	}
}

// subPartitions returns the range that the task reads from each output of an exchange. o is any of those outputs.
func (u *batchTask) subPartitions(in graph.ChainInput, o api.Output) spill.Range {
	if o.End > 0 {
		return spill.Range{First: o.First, End: o.End}
	}
	p := u.b.w.opt.Plan
	s := u.id.Subtask
	switch kind := in.Exchange.Kind; {
	case kind == graph.Forward || kind == graph.Broadcast:
		return spill.Range{First: 0, End: 1}
	case kind == graph.Hash && p.MaxParallelism <= maxSubPartitions:
		r := flow.RangeOf(p.MaxParallelism, p.Chain(u.id.Chain).Parallelism, s)
		return spill.Range{First: int(r.First), End: int(r.End)}
	default:
		return spill.Range{First: s, End: s + 1}
	}
}

// groups returns the task's key groups if the scheduler has chosen its range of the hash exchanges. Otherwise ok is
// false, and the plan determines them.
func (u *batchTask) groups(c *graph.Chain) (r flow.KeyGroupRange, ok bool) {
	p := u.b.w.opt.Plan
	left := u.m.Inputs
	for _, in := range c.Inputs {
		o := left[0]
		for len(left) > 0 && left[0].Edge == o.Edge {
			left = left[1:]
		}
		if in.Exchange.Kind != graph.Hash || o.End == 0 {
			continue
		}
		if p.MaxParallelism <= maxSubPartitions {
			return flow.KeyGroupRange{First: flow.KeyGroup(o.First), End: flow.KeyGroup(o.End)}, true
		}
		planned := p.Chain(c.ID).Parallelism
		return flow.KeyGroupRange{First: flow.RangeOf(p.MaxParallelism, planned, o.First).First,
			End: flow.RangeOf(p.MaxParallelism, planned, o.End-1).End}, true
	}
	return r, false
}

// writer creates the producing end of an exchange.
func (u *batchTask) writer(ctx context.Context, b *builder, out graph.ChainOutput) (shuffle.Writer, error) {
	e, err := b.edgeOf(out.From, out.Output)
	if err != nil {
		return nil, err
	}
	x := out.Exchange
	opt := b.w.opt.Outputs.Options
	opt.Partitions = b.partitions(x, b.w.opt.Plan.Chain(out.ToChain).Parallelism)
	id := spill.ID{Job: b.w.opt.Outputs.Job, Exchange: out.Edge, Producer: u.id.Subtask, Attempt: u.attempt}
	o, err := e.NewSpilled(b.w.opt.Outputs.FS, b.w.opt.Outputs.Host, id, opt)
	if err != nil {
		return nil, err
	}
	u.outputs = append(u.outputs, output{out.Edge, o})
	if x.Kind == graph.Broadcast {
		x.Kind = graph.Forward // all consumers read the same sub-partition
	}
	eo := b.options(u.id.Subtask)
	eo.BatchBytes = opt.BatchBytes()
	return e.NewWriter(ctx, x, o.Senders(), eo)
}

func apiEdge(e flow.EdgeID) api.Edge {
	return api.Edge{To: string(e.To), Port: int(e.Port), Index: e.Index}
}
