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
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/scheduler/batch"
)

// Journals is where a job in batch mode notes what it has done; checkpoint/store.Job is one.
type Journals interface {
	// ReadJournal returns what the newest attempt before one has noted.
	ReadJournal(ctx context.Context, before flow.Attempt) ([][]byte, error)
	// WriteJournal notes a part; whole: it says all that those before it said.
	WriteJournal(ctx context.Context, at flow.Attempt, number int, whole bool, data []byte) error
	// RemoveJournal removes what attempts before one have noted, and the attempt's own parts
	// before a number.
	RemoveJournal(ctx context.Context, at flow.Attempt, number int) error
}

// Bounds of a journal. What is finished between two writes runs again if the coordinator is
// lost there.
const (
	journalEvery = 100 * time.Millisecond
	// wholeAfter parts, or with so many entries that wait, all is written anew.
	wholeAfter, maxPending = 64, 4096
	// maxPart is the largest part in bytes. With more nothing is noted any more.
	maxPart = 256 << 20
)

// journal writes a job's journal, beside the loop.
type journal struct {
	s  *Batch
	mu struct {
		sync.Mutex
		pending []batch.Entry
		whole   bool
		asked   bool // the loop is to write all anew
	}
	wake   chan struct{}
	number int // of the next part
	since  int // parts since the last whole one
}

// note adds an entry.
func (s *Batch) note(e batch.Entry) {
	if s.journal != nil {
		s.journal.add(e)
	}
}

func (j *journal) add(e batch.Entry) {
	j.mu.Lock()
	j.mu.pending = append(j.mu.pending, e)
	full := len(j.mu.pending) >= maxPending && !j.mu.asked
	j.mu.asked = j.mu.asked || full
	j.mu.Unlock()
	if full {
		j.s.post(j.anew)
	}
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// anew replaces what waits by all that there is to be said. It runs on the loop.
func (j *journal) anew() {
	if j.s.journal != j {
		return
	}
	all := j.s.snapshot()
	j.mu.Lock()
	j.mu.pending = all
	j.mu.whole = true
	j.mu.asked = false
	j.mu.Unlock()
	select {
	case j.wake <- struct{}{}:
	default:
	}
}

// run writes until the job ends, or nothing can be written.
func (j *journal) run() {
	ctx := j.s.ctx
	t := time.NewTimer(0)
	defer t.Stop()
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
		t.Reset(journalEvery)
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}

// write writes one part.
func (j *journal) write(ctx context.Context, entries []batch.Entry, whole bool) error {
	data, err := batch.AppendPart(nil, entries)
	if err == nil && len(data) > maxPart {
		err = fmt.Errorf("a segment of %d bytes", len(data))
	}
	if err != nil {
		return err
	}
	at := j.s.claimed.Attempt
	// A repeat of a write that came through finds it there.
	if err := j.s.opt.Journal.WriteJournal(ctx, at, j.number, whole, data); err != nil && !errors.Is(err, store.ErrExists) {
		return err
	}
	j.since++
	if whole {
		j.since = 0
		if err := j.s.opt.Journal.RemoveJournal(ctx, at, j.number); err != nil {
			j.s.opt.Log.Debug("removing old journal segments", "err", err)
		}
	}
	j.number++
	if j.since >= wholeAfter {
		j.mu.Lock()
		ask := !j.mu.asked
		j.mu.asked = true
		j.mu.Unlock()
		if ask {
			j.s.post(j.anew)
		}
	}
	return nil
}

// snapshot is all that another coordinator has to know now.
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
			s.splitsOf(f)
		}
		all = append(all, e)
	}
	return all
}

// finished notes an attempt that counts. What has prepared something runs again in another
// run: committers there discard it.
func (s *Batch) finished(id flow.TaskID, at flow.Attempt) {
	if s.journal == nil || len(s.prepared[at]) > 0 {
		return
	}
	if f, ok := s.machine.Entry(id, at); ok {
		s.splitsOf(f)
		s.note(batch.Entry{Finished: f})
	}
}

func (s *Batch) splitsOf(f *batch.Finished) {
	if src := s.sources[flow.OperatorID(f.Unit.Chain)]; src != nil {
		f.Splits = append([]string(nil), src.splits.Own(f.Unit.Subtask)...)
	}
}

// planName tells plans apart in journals: by their chains and the numbers of their tasks.
// That the program is the same is for its fingerprint to say.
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

// resume goes on from what an earlier run has noted, if it is of this plan, and begins a
// journal of its own.
func (s *Batch) resume(ctx context.Context) {
	if err := s.goOn(ctx); err != nil {
		s.opt.Log.Warn("cannot reuse the results of an earlier run of the job, so its tasks run again", "err", err)
		s.machine = s.newMachine()
		for _, src := range s.sources {
			src.forget()
		}
	}
	j := &journal{s: s, wake: make(chan struct{}, 1)}
	if err := j.write(ctx, s.snapshot(), true); err != nil {
		s.opt.Log.Warn("there is no journal of finished tasks: all tasks run again if the coordinator is lost", "err", err)
		return
	}
	s.journal = j
	s.side.Go(j.run)
}

func (s *Batch) goOn(ctx context.Context) error {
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
	delete(s.nodes, "") // of those that have written nothing
	there := s.lists(ctx, s.nodes)
	if err := s.machine.Resume(entries, there); err != nil {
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
			s.tell("kept", flow.TaskID{Chain: c.ID}, 0, nil, fmt.Sprintf("chain %s: %d tasks have finished in an earlier run of the job, and need not run again", c.ID, n))
		}
	}
	return nil
}

// listing is how many nodes are asked at a time.
const listing = 16

// lists asks nodes what lies there. Those that do not answer are missing.
func (s *Batch) lists(ctx context.Context, nodes map[string]bool) map[batch.Node][]batch.Source {
	there := map[batch.Node][]batch.Source{}
	if s.opt.Stores == nil {
		return there
	}
	var mu sync.Mutex
	var all errgroup.Group
	all.SetLimit(listing)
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
			there[batch.Node(node)] = sources
			return nil
		})
	}
	_ = all.Wait() // no error is returned
	return there
}

func sourcesOf(outputs []api.Output) (all []batch.Source) {
	for _, o := range outputs {
		all = append(all, batch.Source{Edge: edgeID(o.Edge), Producer: o.Producer, Attempt: flow.Attempt(o.Attempt)})
	}
	return all
}

// look asks a node that has come whether it has what is missing: its agent may have been away,
// or have got another address.
func (s *Batch) look(node string) {
	if s.opt.Stores == nil || node == "" || s.end != nil || !s.machine.Missing() {
		return
	}
	s.side.Go(func() {
		outputs, err := s.opt.Stores.List(s.ctx, node)
		if err != nil {
			return // it says so again when somebody reads from it
		}
		s.post(func() {
			if s.end == nil {
				s.do(s.machine.Holds(batch.Node(node), sourcesOf(outputs)))
			}
		})
	})
}

// elsewhere calls then, on the loop, with what lies on other nodes than one that is gone.
func (s *Batch) elsewhere(gone string, then func(map[batch.Node][]batch.Source)) {
	nodes := map[string]bool{}
	for _, e := range s.executors {
		if e.hello.Store != gone && e.hello.Store != "" {
			nodes[e.hello.Store] = true
		}
	}
	if len(nodes) == 0 {
		then(nil)
		return
	}
	s.side.Go(func() {
		there := s.lists(s.ctx, nodes)
		s.post(func() {
			if s.ctx.Err() == nil && s.end == nil {
				then(there)
			}
		})
	})
}

// lostInput ends an attempt that could not read an output.
func (s *Batch) lostInput(at flow.Attempt, l *api.Lost, f *flow.Failure) {
	of := batch.Source{Edge: edgeID(l.Output.Edge), Producer: l.Output.Producer, Attempt: flow.Attempt(l.Output.Attempt), Node: batch.Node(l.Output.Node)}
	end := func(there map[batch.Node][]batch.Source) {
		s.gone(at, false)
		s.do(s.machine.LostInput(at, of, l.Gone, f, there))
	}
	if l.Gone {
		s.elsewhere(l.Output.Node, end)
	} else {
		end(nil)
	}
}

// input is all that the source has found.
func (src *batchSource) input() *batch.Input {
	in := &batch.Input{Operator: src.op.ID}
	for _, id := range src.order {
		sp := src.found[id]
		in.Splits = append(in.Splits, batch.Split{ID: sp.ID, Data: sp.Data, Size: sp.Size})
	}
	return in
}

// resume takes in what an earlier run has found, and what of it was read to the end.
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
	src.complete, src.looked = true, true
	return src.splits.Resume(src.order, own)
}

// forget begins anew.
func (src *batchSource) forget() {
	src.splits = src.newSplits()
	src.found = map[string]operator.Split{}
	src.order = nil
	src.complete, src.looked = false, false
}
