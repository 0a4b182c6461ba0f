package batch

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle/spill"
)

// Entry is one record of the journal from which another coordinator resumes the job. Exactly one field is set.
type Entry struct {
	// Begins is the first entry.
	Begins *Begins `msgpack:"begins,omitempty"`
	// Finished records a finished attempt, and Again that an attempt was superseded.
	Finished *Finished `msgpack:"finished,omitempty"`
	Again    *Gone     `msgpack:"again,omitempty"`
	// Sized records the parallelism chosen for a chain.
	Sized *Width `msgpack:"sized,omitempty"`
	// Found records all splits of a source.
	Found *Input `msgpack:"found,omitempty"`
}

// Begins identifies the plan that a journal belongs to.
type Begins struct {
	Plan    string       `msgpack:"plan"`
	Attempt flow.Attempt `msgpack:"attempt"` // of the job
}

// Finished is an attempt that has succeeded.
type Finished struct {
	Unit    flow.TaskID  `msgpack:"unit"`
	Attempt flow.Attempt `msgpack:"attempt"`
	Node    Node         `msgpack:"node"`
	Bytes   int64        `msgpack:"bytes"`
	Written []Written    `msgpack:"written,omitempty"`
	// Splits lists the splits that a source task has read.
	Splits []string `msgpack:"splits,omitempty"`
}

// Gone is a superseded attempt.
type Gone struct {
	Unit    flow.TaskID  `msgpack:"unit"`
	Attempt flow.Attempt `msgpack:"attempt"`
}

// Width is the chosen parallelism of a chain, as the range of its hash exchanges that each unit reads.
type Width struct {
	Chain  flow.ChainID  `msgpack:"chain"`
	Ranges []spill.Range `msgpack:"ranges"`
}

// Input lists all splits of a source.
type Input struct {
	Operator flow.OperatorID `msgpack:"operator"`
	Splits   []Split         `msgpack:"splits"`
}

// Split is a split of a source.
type Split struct {
	ID   string `msgpack:"id"`
	Data []byte `msgpack:"data"`
	Size int64  `msgpack:"size"`
}

// Resume restores a new machine from a journal. available lists the outputs that each node holds now. Duplicate entries
// and those of superseded attempts are ignored. An error means that the journal belongs to another plan or to a later
// run; the machine must then be discarded.
func (m *Machine) Resume(journal []Entry, available map[Node][]Source) error {
	for i := range journal {
		if err := m.replay(&journal[i]); err != nil {
			return fmt.Errorf("entry %d of the journal: %w", i, err)
		}
	}
	// A unit stays finished only if it read the latest attempts of its producers, which then have lower numbers. Chains
	// are in topological order, so one pass is enough.
	for _, c := range m.chains {
		for _, u := range c.units {
			for i := range c.inputs {
				c.inputs[i].each(u.id.Subtask, func(p *unit) {
					if u.state == finished && (p.state != finished || p.attempt > u.attempt) {
						u.setState(waiting)
						u.node = ""
						u.lost = false
						u.written = nil
					}
				})
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(available)) {
		m.markAvailable(node, available[node])
	}
	m.acts = nil
	return nil
}

func (m *Machine) replay(e *Entry) error {
	switch {
	case e.Finished != nil:
		f := e.Finished
		u := m.unit(f.Unit)
		if u == nil || f.Attempt < 1 || f.Attempt >= m.opt.First {
			return fmt.Errorf("attempt %d of %s: there is no such task, or this run begins with attempt %d", f.Attempt, f.Unit, m.opt.First)
		}
		if f.Attempt <= u.attempt {
			return nil
		}
		u.setState(finished)
		u.attempt = f.Attempt
		u.node = f.Node
		u.bytes = f.Bytes
		u.lost = len(u.chain.consumers) > 0 // until a node reports the output
		u.written = u.unsized(f.Written)
	case e.Again != nil:
		u := m.unit(e.Again.Unit)
		if u == nil {
			return fmt.Errorf("there is no task %s", e.Again.Unit)
		}
		if u.attempt <= e.Again.Attempt {
			u.setState(waiting)
			u.attempt = e.Again.Attempt
			u.node = ""
			u.lost = false
			u.written = nil
		}
	case e.Sized != nil:
		return m.replaySized(e.Sized)
	}
	return nil
}

func (m *Machine) replaySized(w *Width) error {
	c := m.byID[w.Chain]
	if c == nil || c.sizingGroup == nil || len(w.Ranges) == 0 || len(w.Ranges) > c.planned {
		return fmt.Errorf("chain %s has %d tasks in the journal, and a different number in the plan", w.Chain, len(w.Ranges))
	}
	if c.ranges != nil {
		return nil
	}
	end := 0
	for _, r := range w.Ranges {
		if r.First != end || r.End <= r.First {
			return fmt.Errorf("chain %s: its tasks read the invalid ranges %v", w.Chain, w.Ranges)
		}
		end = r.End
	}
	for _, x := range c.sizingGroup {
		if x.finished > 0 {
			return fmt.Errorf("chain %s has tasks that ran before its parallelism was chosen", x.id)
		}
	}
	c.setRanges(w.Ranges)
	return nil
}

// Journal returns the entries from which another machine can resume the current state.
func (m *Machine) Journal() (all []Entry) {
	for _, c := range m.chains {
		if c.ranges != nil {
			all = append(all, Entry{Sized: &Width{c.id, c.ranges}})
		}
	}
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state == finished {
				all = append(all, Entry{Finished: u.journal()})
			}
		}
	}
	return all
}

// Entry returns the journal entry of an attempt that has just finished. ok is false if the attempt was superseded.
func (m *Machine) Entry(id flow.TaskID, at flow.Attempt) (f *Finished, ok bool) {
	u := m.unit(id)
	if u == nil || u.state != finished || u.attempt != at {
		return nil, false
	}
	return u.journal(), true
}

func (u *unit) journal() *Finished {
	return &Finished{Unit: u.id, Attempt: u.attempt, Node: u.node, Bytes: u.bytes, Written: u.written}
}

// Holds reports all outputs on a node. Lost outputs of each unit's latest attempt become available again. An output
// that is not listed is not marked as lost, because it may have been written after the listing.
func (m *Machine) Holds(node Node, outputs []Source) []Action {
	if m.phase == working {
		m.markAvailable(node, outputs)
	}
	return m.take()
}

func (m *Machine) markAvailable(node Node, outputs []Source) {
	type made struct {
		edge     flow.EdgeID
		producer int
		attempt  flow.Attempt
	}
	available := map[made]bool{}
	for _, o := range outputs {
		available[made{o.Edge, o.Producer, o.Attempt}] = true
	}
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state != finished || !u.lost || u.dropped {
				continue
			}
			whole := true
			for _, k := range c.consumers {
				whole = whole && available[made{k.edge, u.id.Subtask, u.attempt}]
			}
			if whole {
				u.node = node
				u.lost = false
				m.emit(Found{u.id, u.attempt, node})
			}
		}
	}
}

// Missing reports whether any output is lost, and might therefore be found on a node.
func (m *Machine) Missing() bool {
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state == finished && u.lost && !u.dropped {
				return true
			}
		}
	}
	return false
}

// Kept returns the attempts of an earlier run that this run reuses.
func (m *Machine) Kept() map[flow.Attempt]flow.TaskID {
	kept := map[flow.Attempt]flow.TaskID{}
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state == finished && u.attempt < m.opt.First {
				kept[u.attempt] = u.id
			}
		}
	}
	return kept
}
