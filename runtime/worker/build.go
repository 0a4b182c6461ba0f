package worker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/runtime/task"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// builder creates the tasks of one deployment: first the consuming ends of all exchanges, then the tasks with their
// writers.
type builder struct {
	w         *Worker
	job       flow.JobID
	attempt   flow.Attempt
	restored  flow.Epoch
	resync    []flow.OperatorID
	clock     flow.Time
	ends      map[endID]consumerEnd
	tasks     []*task.Task
	remote    remote
	batchTask *batchTask // the task that is being built, in batch mode
}

// endID identifies the consuming end of an edge at one subtask.
type endID struct {
	edge    flow.EdgeID
	subtask int
}

// consumerEnd is a gate with its senders: one for each producing subtask, or only one for a forward exchange.
type consumerEnd struct {
	gate    shuffle.Gate
	senders []shuffle.Sender
}

func (b *builder) build(d *api.Deploy) error {
	if n := len(d.Restore); n > 0 && n != len(d.Tasks) {
		return fmt.Errorf("cannot restore %d tasks from %d snapshots", len(d.Tasks), n)
	}
	b.remote.setPlacement(d)
	chains := make([]*graph.Chain, len(d.Tasks))
	for i, m := range d.Tasks {
		c := b.w.opt.Plan.Chain(flow.ChainID(m.Chain))
		if c == nil {
			return fmt.Errorf("the plan has no chain %q: was it built from another program?", m.Chain)
		}
		chains[i] = c
		for _, in := range c.Inputs {
			if err := b.addGate(in, m.Subtask, i); err != nil {
				return fmt.Errorf("task %s: %w", taskID(m), err)
			}
		}
	}
	for i, m := range d.Tasks {
		var r *checkpoint.TaskRestore
		if len(d.Restore) > 0 && d.Restore[i] != nil {
			var err error
			if r, err = checkpoint.DecodeTaskRestore(d.Restore[i]); err != nil {
				return fmt.Errorf("task %s: decoding the snapshot to restore: %w", taskID(m), err)
			}
		}
		if err := b.task(chains[i], m.Subtask, i, r); err != nil {
			return err
		}
	}
	return nil
}

// edgeOf returns the typed handle of an operator's output.
func (b *builder) edgeOf(from flow.OperatorID, out flow.Outlet) (operator.Edge, error) {
	o := b.w.opt.Plan.Graph.Operator(from)
	e, ok := o.Outputs[out].Impl.(operator.Edge)
	if !ok {
		return nil, fmt.Errorf("output %d of %s has no record type in this process; its implementation is %T", out, o, o.Outputs[out].Impl)
	}
	return e, nil
}

func (b *builder) addGate(in graph.ChainInput, subtask, n int) error {
	e, err := b.edgeOf(in.From, in.Output)
	if err != nil {
		return err
	}
	producers := b.w.opt.Plan.Chain(in.FromChain).Parallelism
	if in.Exchange.Kind == graph.Forward {
		producers = 1
	}
	opt := b.options(subtask)
	opt.Rand = b.w.rand(n)
	g, senders, err := e.NewGate(producers, opt)
	if err != nil {
		return err
	}
	b.ends[endID{in.Edge, subtask}] = consumerEnd{g, senders}
	return b.attach(e, in, subtask, senders, opt)
}

func (b *builder) options(subtask int) operator.EdgeOptions {
	return operator.EdgeOptions{BatchSize: b.w.opt.BatchSize, Credit: b.w.opt.Credit,
		MaxParallelism: b.w.opt.Plan.MaxParallelism, Subtask: subtask, Hashes: b.w.opt.Hashes}
}

// divideMemory splits the batch memory budget among a chain's operators that sort or group: the head, unless it is a
// source, and the combiners before exchanges.
func divideMemory(all operator.Batch, c *graph.Chain) operator.Batch {
	users := min(len(c.Inputs), 1)
	for _, o := range c.Operators[1:] {
		if o.Kind == "combine" {
			users++
		}
	}
	all.Memory /= max(users, 1)
	return all
}

// transactional reports whether a plan has a transactional source.
func transactional(p *graph.Plan) bool {
	for i := range p.Chains {
		if impl, ok := p.Chains[i].Head().Impl.(*operator.Impl); ok && impl.Source != nil && impl.Source.Transactional {
			return true
		}
	}
	return false
}

func (b *builder) task(c *graph.Chain, subtask, n int, r *checkpoint.TaskRestore) error {
	w := b.w
	id := flow.TaskID{Chain: c.ID, Subtask: subtask}
	keyed := b.keyed(id, c, r)
	cfg := task.Config{
		Job: b.job, Attempt: b.attempt, ID: id, Chain: c, MaxParallelism: w.opt.Plan.MaxParallelism,
		BatchSize: w.opt.BatchSize, Credit: w.opt.Credit, State: keyed.open, Registry: w.opt.Registry, Log: w.opt.Log.With("task", id.String(), "attempt", uint64(b.attempt)), Now: w.opt.Now,
		Listener: w.listener(uint64(b.attempt), id, keyed.read), Rand: w.rand(n), Restored: b.restored, Restore: r, Clock: b.clock,
		Resync:       b.resync,
		AlignTimeout: w.opt.AlignTimeout, Transactional: transactional(w.opt.Plan), Hashes: w.opt.Hashes, Batch: divideMemory(w.opt.Batch, c),
	}
	if b.batchTask == nil { // In batch mode one call may sort a whole input, and other tasks do not wait for a cancelled one.
		cfg.Stuck = w.opt.Stuck
		cfg.CancelTimeout = w.opt.CancelTimeout
	}
	if b.batchTask != nil {
		cfg.Listener = b.batchTask.listener()
		cfg.Run = b.attempt >> api.BatchAttemptBits
	} else if w.opt.Storage != nil {
		cfg.Files = func(files []checkpoint.File) state.SavedFiles { return keyed.read.from(w.opt.Storage.Files(files)) }
		cfg.Snapshots = w.opt.Storage.Snapshots(id, b.attempt, keyed.base)
	}
	if w.opt.Staging != nil {
		cfg.Staging = w.opt.Staging(b.attempt)
	}
	groups := b.groups(c)
	for i, in := range c.Inputs {
		kind := in.Exchange.Kind
		cfg.Inputs = append(cfg.Inputs, task.Input{Port: in.Port, Edge: in.Edge, Forward: kind == graph.Forward,
			Exchange: kind, InLine: kind == graph.Broadcast || kind == graph.Forward, Gate: b.ends[endID{in.Edge, subtask}].gate, Group: groups[i].number, After: groups[i].after})
	}
	for _, out := range c.Outputs {
		cfg.Outputs = append(cfg.Outputs, task.Output{From: out.From, Outlet: out.Output, Edge: out.Edge, Forward: out.Exchange.Kind == graph.Forward,
			Open: func(ctx context.Context) (shuffle.Writer, error) {
				if b.batchTask != nil {
					return b.batchTask.writer(ctx, b, out)
				}
				return b.writer(ctx, out, subtask)
			}})
	}
	t, err := task.New(w.ctx, cfg)
	if err != nil {
		return err
	}
	b.tasks = append(b.tasks, t)
	return nil
}

// inputGroup describes the sources that an input depends on for its idleness; see flow.Frontier.
type inputGroup struct {
	number   int
	sources  []string // see commonSources
	upstream []string // see upstreamSources
	after    []int
}

// groups assigns a chain's inputs to groups, and computes which groups become active after which.
func (b *builder) groups(c *graph.Chain) []inputGroup {
	groups := make([]inputGroup, len(c.Inputs))
	numbers := map[string]int{}
	for i, in := range c.Inputs {
		g := inputGroup{sources: b.commonSources(in.FromChain), upstream: b.upstreamSources(in.FromChain)}
		key := "of " + string(in.FromChain)
		if len(g.sources) > 0 {
			key = strings.Join(g.sources, "\x00")
		}
		if numbers[key] == 0 {
			numbers[key] = len(numbers) + 1
		}
		g.number = numbers[key]
		groups[i] = g
	}
	for i := range groups {
		g := &groups[i]
		for _, other := range groups {
			notCommon := func(source string) bool { return !slices.Contains(g.sources, source) }
			if !slices.Contains(g.after, other.number) && !slices.ContainsFunc(other.upstream, notCommon) {
				g.after = append(g.after, other.number)
			}
		}
	}
	return groups
}

// commonSources returns the sources that reach every subtask of a chain. Those subtasks become idle and active
// together, as do the subtasks of other chains with the same common sources. The result is empty if the subtasks depend
// on different source subtasks: in a source chain, and in chains that forward exchanges connect to one.
func (b *builder) commonSources(id flow.ChainID) []string {
	var sources []string
	for _, in := range b.w.opt.Plan.Chain(id).Inputs {
		of := b.commonSources(in.FromChain)
		switch {
		case len(of) > 0:
		case in.Exchange.Kind == graph.Forward:
			return nil
		default:
			of = b.upstreamSources(in.FromChain)
		}
		sources = append(sources, of...)
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

// upstreamSources returns the sources that a chain's records come from.
func (b *builder) upstreamSources(id flow.ChainID) []string {
	c := b.w.opt.Plan.Chain(id)
	if len(c.Inputs) == 0 {
		return []string{string(id)}
	}
	var sources []string
	for _, in := range c.Inputs {
		sources = append(sources, b.upstreamSources(in.FromChain)...)
	}
	return sources
}

func (b *builder) writer(ctx context.Context, out graph.ChainOutput, subtask int) (shuffle.Writer, error) {
	e, err := b.edgeOf(out.From, out.Output)
	if err != nil {
		return nil, err
	}
	first := 0
	after := b.w.opt.Plan.Chain(out.ToChain).Parallelism
	producer := subtask
	if out.Exchange.Kind == graph.Forward {
		first, after, producer = subtask, subtask+1, 0
	}
	var senders []shuffle.Sender
	for s := first; s < after; s++ {
		to := flow.TaskID{Chain: out.ToChain, Subtask: s}
		if b.remote.isLocal(to) {
			senders = append(senders, b.ends[endID{out.Edge, s}].senders[producer])
			continue
		}
		r, err := b.remoteSender(e, out, subtask, to)
		if err != nil {
			return nil, err
		}
		senders = append(senders, r)
	}
	return e.NewWriter(ctx, out.Exchange, senders, b.options(subtask))
}

// abandon releases the resources of a deployment that has failed.
func (b *builder) abandon() {
	for _, t := range b.tasks {
		t.Cancel()
	}
	for _, e := range b.ends {
		e.gate.Close()
	}
	b.remote.close()
}
