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

// builder makes the tasks of one deployment: first the consuming ends of all
// exchanges, then the tasks with their writers.
type builder struct {
	w        *Worker
	job      flow.JobID
	attempt  flow.Attempt
	restored flow.Epoch
	resync   []flow.OperatorID
	clock    flow.Time
	ends     map[endID]end
	tasks    []*task.Task
	remote   remote
	unit     *unit // that is built, in batch mode
}

// endID is the consuming end of an edge at one subtask.
type endID struct {
	edge    flow.EdgeID
	subtask int
}

// end is a gate with the senders that feed it: one for each producing subtask, or
// the one producer of a forward exchange.
type end struct {
	gate    shuffle.Gate
	senders []shuffle.Sender
}

func (b *builder) build(d *api.Deploy) error {
	if n := len(d.Restore); n > 0 && n != len(d.Tasks) {
		return fmt.Errorf("cannot restore %d tasks from %d snapshots", len(d.Tasks), n)
	}
	b.remote.places(d)
	chains := make([]*graph.Chain, len(d.Tasks))
	for i, m := range d.Tasks {
		c := b.w.opt.Plan.Chain(flow.ChainID(m.Chain))
		if c == nil {
			return fmt.Errorf("the plan has no chain %q: was it built from another program?", m.Chain)
		}
		chains[i] = c
		for _, in := range c.Inputs {
			if err := b.end(in, m.Subtask, i); err != nil {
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

// edgeOf is the typed handle of an operator's output.
func (b *builder) edgeOf(from flow.OperatorID, out flow.Outlet) (operator.Edge, error) {
	o := b.w.opt.Plan.Graph.Operator(from)
	e, ok := o.Outputs[out].Impl.(operator.Edge)
	if !ok {
		return nil, fmt.Errorf("output %d of %s has no record type in this process; its implementation is %T", out, o, o.Outputs[out].Impl)
	}
	return e, nil
}

func (b *builder) end(in graph.ChainInput, subtask, n int) error {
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
	b.ends[endID{in.Edge, subtask}] = end{g, senders}
	return b.attach(e, in, subtask, senders, opt)
}

func (b *builder) options(subtask int) operator.EdgeOptions {
	return operator.EdgeOptions{BatchSize: b.w.opt.BatchSize, Credit: b.w.opt.Credit,
		MaxParallelism: b.w.opt.Plan.MaxParallelism, Subtask: subtask, Hashes: b.w.opt.Hashes}
}

// shared is what each operator of a chain may use in batch mode that sorts or groups: the head,
// where it does not read a source, and those that combine in front of exchanges.
func shared(all operator.Batch, c *graph.Chain) operator.Batch {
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
		AlignTimeout: w.opt.AlignTimeout, Transactional: transactional(w.opt.Plan), Hashes: w.opt.Hashes, Batch: shared(w.opt.Batch, c),
	}
	if b.unit == nil { // In batch mode one call may sort a whole input, and other tasks do not wait for a cancelled one.
		cfg.Stuck = w.opt.Stuck
		cfg.CancelTimeout = w.opt.CancelTimeout
	}
	if b.unit != nil {
		cfg.Listener = b.unit.listener()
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
				if b.unit != nil {
					return b.unit.writer(ctx, b, out)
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

// group is what inputs hear of; see flow.Frontier.
type group struct {
	number  int
	sources []string // the sources that every subtask hears of, nil where they hear of different things
	behind  []string // the sources that the records come from
	after   []int
}

// groups puts the inputs of a chain into groups, and says which wake after which.
func (b *builder) groups(c *graph.Chain) []group {
	groups := make([]group, len(c.Inputs))
	numbers := map[string]int{}
	for i, in := range c.Inputs {
		g := group{sources: b.heard(in.FromChain), behind: b.behind(in.FromChain)}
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
			unheard := func(source string) bool { return !slices.Contains(g.sources, source) }
			if !slices.Contains(g.after, other.number) && !slices.ContainsFunc(other.behind, unheard) {
				g.after = append(g.after, other.number)
			}
		}
	}
	return groups
}

// heard lists the sources that every subtask of a chain hears of: all of them fall
// idle and wake together, and so do all subtasks of other chains that hear of the same
// sources. It is empty where subtasks hear of different things: those of a source
// itself, and those that are joined to one by forward exchanges.
func (b *builder) heard(id flow.ChainID) []string {
	var sources []string
	for _, in := range b.w.opt.Plan.Chain(id).Inputs {
		of := b.heard(in.FromChain)
		switch {
		case len(of) > 0:
		case in.Exchange.Kind == graph.Forward:
			return nil
		default:
			of = b.behind(in.FromChain)
		}
		sources = append(sources, of...)
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

// behind lists the sources that a chain's records come from.
func (b *builder) behind(id flow.ChainID) []string {
	c := b.w.opt.Plan.Chain(id)
	if len(c.Inputs) == 0 {
		return []string{string(id)}
	}
	var sources []string
	for _, in := range c.Inputs {
		sources = append(sources, b.behind(in.FromChain)...)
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
		if b.remote.here(to) {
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

// abandon frees what was made for a deployment that did not come about.
func (b *builder) abandon() {
	for _, t := range b.tasks {
		t.Cancel()
	}
	for _, e := range b.ends {
		e.gate.Close()
	}
	b.remote.end()
}
