package scheduler

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler/batch"
)

// Journals stores the journal of a batch job's finished tasks. checkpoint/store.Job implements it.
type Journals interface {
	// ReadJournal returns the segments of the latest attempt that precedes the given one.
	ReadJournal(ctx context.Context, before flow.Attempt) ([][]byte, error)
	// WriteJournal writes a segment. If whole is true, the segment supersedes all earlier ones.
	WriteJournal(ctx context.Context, at flow.Attempt, number int, whole bool, data []byte) error
	// RemoveJournal removes the segments of earlier attempts, and the given attempt's segments below number.
	RemoveJournal(ctx context.Context, at flow.Attempt, number int) error
}

// Limits of the journal. If the coordinator is lost, tasks that finished after the last write run again.
const (
	journalInterval = 100 * time.Millisecond
	// The journal is compacted after compactAfter segments, or when maxPending entries are waiting.
	compactAfter, maxPending = 64, 4096
	// maxSegment is the size limit of a segment, in bytes. A larger one disables the journal.
	maxSegment = 256 << 20
)

// journal writes a batch job's journal in the background.
type journal struct {
	s  *Batch
	mu struct {
		sync.Mutex
		pending    []batch.Entry
		whole      bool
		compacting bool // compact has been posted to the event loop
	}
	wake      chan struct{}
	number    int // of the next segment
	sinceFull int // segments since the last full one
}

// record adds an entry to the journal, if there is one.
func (s *Batch) record(e batch.Entry) {
	if s.journal != nil {
		s.journal.add(e)
	}
}

func (j *journal) add(e batch.Entry) {
	j.mu.Lock()
	j.mu.pending = append(j.mu.pending, e)
	full := len(j.mu.pending) >= maxPending && !j.mu.compacting
	j.mu.compacting = j.mu.compacting || full
	j.mu.Unlock()
	if full {
		j.s.post(j.compact)
	}
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// compact replaces the pending entries with a full snapshot. It runs on the event loop.
func (j *journal) compact() {
	if j.s.journal != j {
		return
	}
	all := j.s.snapshot()
	j.mu.Lock()
	j.mu.pending = all
	j.mu.whole = true
	j.mu.compacting = false
	j.mu.Unlock()
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// run writes segments until the job ends or a write fails.
func (j *journal) run() {
	ctx := j.s.ctx
	for {
		select {
		case <-ctx.Done():
			return
		case <-j.wake:
		}
		j.mu.Lock()
		entries, whole := j.mu.pending, j.mu.whole
		j.mu.pending = nil
		j.mu.whole = false
		j.mu.Unlock()
		if len(entries) > 0 {
			if err := j.write(ctx, entries, whole); err != nil {
				if ctx.Err() == nil {
					j.s.opt.Log.Warn("cannot write the journal of finished tasks: tasks that finish from now on run again if the coordinator is lost", "err", err)
					j.s.post(func() { j.s.journal = nil })
				}
				return
			}
		}
		if retry.Sleep(ctx, journalInterval) != nil {
			return
		}
	}
}

// write writes one segment.
func (j *journal) write(ctx context.Context, entries []batch.Entry, whole bool) error {
	data, err := batch.AppendPart(nil, entries)
	if err == nil && len(data) > maxSegment {
		err = fmt.Errorf("a segment of %d bytes", len(data))
	}
	if err != nil {
		return err
	}
	at := j.s.claimed.Attempt
	// ErrExists means that a retried write had already succeeded.
	if err := j.s.opt.Journal.WriteJournal(ctx, at, j.number, whole, data); err != nil && !errors.Is(err, store.ErrExists) {
		return err
	}
	j.sinceFull++
	if whole {
		j.sinceFull = 0
		if err := j.s.opt.Journal.RemoveJournal(ctx, at, j.number); err != nil {
			j.s.opt.Log.Debug("removing old journal segments", "err", err)
		}
	}
	j.number++
	if j.sinceFull >= compactAfter {
		j.mu.Lock()
		ask := !j.mu.compacting
		j.mu.compacting = true
		j.mu.Unlock()
		if ask {
			j.s.post(j.compact)
		}
	}
	return nil
}

// snapshot returns the entries that another coordinator needs to take over now.
func (s *Batch) snapshot() []batch.Entry {
	all := []batch.Entry{{Begins: &batch.Begins{Plan: planName(s.opt.Plan), Attempt: s.claimed.Attempt}}}
	for i := range s.opt.Plan.Chains {
		if src := s.sources[s.opt.Plan.Chains[i].Head().ID]; src != nil && src.splits.Done() {
			all = append(all, batch.Entry{Found: src.input()})
		}
	}
	for _, e := range s.machine.Journal() {
		if f := e.Finished; f != nil {
			if len(s.prepared[f.Attempt]) > 0 {
				continue
			}
			s.fillSplits(f)
		}
		all = append(all, e)
	}
	return all
}

// journalFinished records a finished attempt. An attempt with pre-committed output is not recorded: the committers of
// another run discard that output, so the task must run again.
func (s *Batch) journalFinished(id flow.TaskID, at flow.Attempt) {
	if s.journal == nil || len(s.prepared[at]) > 0 {
		return
	}
	if f, ok := s.machine.Entry(id, at); ok {
		s.fillSplits(f)
		s.record(batch.Entry{Finished: f})
	}
}

func (s *Batch) fillSplits(f *batch.Finished) {
	if src := s.sources[flow.OperatorID(f.Unit.Chain)]; src != nil {
		f.Splits = append([]string(nil), src.splits.Own(f.Unit.Subtask)...)
	}
}

// planName identifies a plan in the journal by its chains, parallelisms and exchanges. Changes of the program itself
// are detected by its fingerprint.
func planName(p *graph.Plan) string {
	name := fmt.Sprintf("%d key groups", p.MaxParallelism)
	for i := range p.Chains {
		c := &p.Chains[i]
		name += fmt.Sprintf("\n%s %d", c.ID, c.Parallelism)
		for _, o := range c.Operators {
			name += " " + string(o.ID)
		}
		for _, in := range c.Inputs {
			name += fmt.Sprintf("; %s %d from %s", in.Edge, in.Exchange.Kind, in.From)
		}
	}
	return name
}

// resume reuses the results in an earlier run's journal, if the plan is the same, and starts a new journal.
func (s *Batch) resume(ctx context.Context) {
	if err := s.replayJournal(ctx); err != nil {
		s.opt.Log.Warn("cannot reuse the results of an earlier run of the job, so its tasks run again", "err", err)
		s.machine = s.newMachine()
		for _, src := range s.sources {
			src.reset()
		}
	}
	j := &journal{s: s, wake: make(chan struct{}, 1)}
	if err := j.write(ctx, s.snapshot(), true); err != nil {
		s.opt.Log.Warn("there is no journal of finished tasks: all tasks run again if the coordinator is lost", "err", err)
		return
	}
	s.journal = j
	s.background.Go(j.run)
}

func (s *Batch) replayJournal(ctx context.Context) error {
	if s.opt.Fresh {
		return nil
	}
	parts, err := s.opt.Journal.ReadJournal(ctx, s.claimed.Attempt)
	if err != nil || len(parts) == 0 {
		return err
	}
	var entries []batch.Entry
	for i, p := range parts {
		e, err := batch.DecodePart(p)
		if err != nil {
			if i == 0 {
				return err
			}
			s.opt.Log.Warn("the journal of finished tasks is corrupt, and was read only up to this segment", "part", i, "err", err)
			break
		}
		entries = append(entries, e...)
	}
	if len(entries) == 0 || entries[0].Begins == nil || entries[0].Begins.Plan != planName(s.opt.Plan) {
		return errors.New("its journal belongs to a different plan: the job was changed")
	}
	splits := map[flow.Attempt][]string{}
	inputs := map[flow.OperatorID]*batch.Input{}
	for _, e := range entries {
		switch {
		case e.Finished != nil:
			splits[e.Finished.Attempt] = e.Finished.Splits
			s.nodes[string(e.Finished.Node)] = true
		case e.Found != nil:
			inputs[e.Found.Operator] = e.Found
		}
	}
	delete(s.nodes, "") // tasks without a shuffle output have no node
	available := s.listOutputs(ctx, s.nodes)
	if err := s.machine.Resume(entries, available); err != nil {
		return err
	}
	own := map[flow.OperatorID]map[int][]string{}
	kept := map[flow.ChainID]int{}
	for at, id := range s.machine.Kept() {
		kept[id.Chain]++
		if op := flow.OperatorID(id.Chain); s.sources[op] != nil {
			if own[op] == nil {
				own[op] = map[int][]string{}
			}
			own[op][id.Subtask] = splits[at]
		}
	}
	for op, src := range s.sources {
		if err := src.resume(inputs[op], own[op]); err != nil {
			return fmt.Errorf("source %s: %w", op, err)
		}
	}
	for i := range s.opt.Plan.Chains {
		c := &s.opt.Plan.Chains[i]
		if n := kept[c.ID]; n > 0 {
			s.emit("kept", flow.TaskID{Chain: c.ID}, 0, nil, fmt.Sprintf("chain %s: %d tasks have finished in an earlier run of the job, and need not run again", c.ID, n))
		}
	}
	return nil
}

// maxConcurrentLists is the number of nodes that are listed at a time.
const maxConcurrentLists = 16

// listOutputs returns the job's outputs on each node. Nodes that do not respond are omitted.
func (s *Batch) listOutputs(ctx context.Context, nodes map[string]bool) map[batch.Node][]batch.Source {
	available := map[batch.Node][]batch.Source{}
	if s.opt.Stores == nil {
		return available
	}
	var mu sync.Mutex
	var all errgroup.Group
	all.SetLimit(maxConcurrentLists)
	for node := range nodes {
		all.Go(func() error {
			outputs, err := s.opt.Stores.List(ctx, node)
			if err != nil {
				s.opt.Log.Debug("listing an agent's shuffle outputs", "node", node, "err", err)
				return nil
			}
			sources := sourcesOf(outputs)
			mu.Lock()
			defer mu.Unlock()
			available[batch.Node(node)] = sources
			return nil
		})
	}
	_ = all.Wait() // no error is returned
	return available
}

func sourcesOf(outputs []api.Output) (all []batch.Source) {
	for _, o := range outputs {
		all = append(all, batch.Source{Edge: edgeID(o.Edge), Producer: o.Producer, Attempt: flow.Attempt(o.Attempt)})
	}
	return all
}

// findLostOutputs checks whether a node that has joined holds lost outputs. Its agent may have been unreachable, or may
// have a new address.
func (s *Batch) findLostOutputs(node string) {
	if s.opt.Stores == nil || node == "" || s.end != nil || !s.machine.Missing() {
		return
	}
	s.background.Go(func() {
		outputs, err := s.opt.Stores.List(s.ctx, node)
		if err != nil {
			return // a consumer that reads from the node will report the error
		}
		s.post(func() {
			if s.end == nil {
				s.apply(s.machine.Holds(batch.Node(node), sourcesOf(outputs)))
			}
		})
	})
}

// listOtherNodes lists the outputs on all nodes but the lost one, and passes them to then on the event loop.
func (s *Batch) listOtherNodes(lost string, then func(map[batch.Node][]batch.Source)) {
	nodes := map[string]bool{}
	for _, e := range s.executors {
		if e.hello.Store != lost && e.hello.Store != "" {
			nodes[e.hello.Store] = true
		}
	}
	if len(nodes) == 0 {
		then(nil)
		return
	}
	s.background.Go(func() {
		available := s.listOutputs(s.ctx, nodes)
		s.post(func() {
			if s.ctx.Err() == nil && s.end == nil {
				then(available)
			}
		})
	})
}

// lostInput ends an attempt that could not read an upstream output.
func (s *Batch) lostInput(at flow.Attempt, l *api.Lost, f *flow.Failure) {
	of := batch.Source{Edge: edgeID(l.Output.Edge), Producer: l.Output.Producer, Attempt: flow.Attempt(l.Output.Attempt), Node: batch.Node(l.Output.Node)}
	end := func(available map[batch.Node][]batch.Source) {
		s.removeRun(at, false)
		s.apply(s.machine.LostInput(at, of, l.Gone, f, available))
	}
	if l.Gone {
		s.listOtherNodes(l.Output.Node, end)
	} else {
		end(nil)
	}
}

// input returns all splits that the source has discovered.
func (src *batchSource) input() *batch.Input {
	in := &batch.Input{Operator: src.op.ID}
	for _, id := range src.order {
		sp := src.found[id]
		in.Splits = append(in.Splits, batch.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size})
	}
	return in
}

// resume restores the splits that an earlier run discovered. own lists the splits of each finished subtask.
func (src *batchSource) resume(in *batch.Input, own map[int][]string) error {
	if in == nil {
		if len(own) > 0 {
			return errors.New("tasks finished before all splits were discovered")
		}
		return nil
	}
	for _, sp := range in.Splits {
		src.found[sp.ID] = operator.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size}
		src.order = append(src.order, sp.ID)
	}
	src.complete, src.discoveredOnce = true, true
	return src.splits.Resume(src.order, own)
}

// reset discards all discovered splits and their assignment.
func (src *batchSource) reset() {
	src.splits = src.newSplits()
	src.found = map[string]operator.Split{}
	src.order = nil
	src.complete, src.discoveredOnce = false, false
}
