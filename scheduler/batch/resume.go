package batch

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/shuffle/spill"
)

// Entry is one line of a job's journal: what a machine that takes over has to know. One
// field is set.
type Entry struct {
	// Begins is in front of all others: it says of which plan the journal is.
	Begins *Begins `msgpack:"begins,omitempty"`
	// Finished says that an attempt counts, Again that it does not any more.
	Finished *Finished `msgpack:"finished,omitempty"`
	Again    *Gone     `msgpack:"again,omitempty"`
	// Sized says how many units a chain has.
	Sized *Width `msgpack:"sized,omitempty"`
	// Found is all that a source reads.
	Found *Input `msgpack:"found,omitempty"`
}

// Begins says of which plan a journal is.
type Begins struct {
	Plan    string       `msgpack:"plan"`
	Attempt flow.Attempt `msgpack:"attempt"` // of the job
}

// Finished is an attempt that has ended in order.
type Finished struct {
	Unit    flow.TaskID  `msgpack:"unit"`
	Attempt flow.Attempt `msgpack:"attempt"`
	Node    Node         `msgpack:"node"`
	Bytes   int64        `msgpack:"bytes"`
	Written []Written    `msgpack:"written,omitempty"`
	// Splits are those that it has read, of a source.
	Splits []string `msgpack:"splits,omitempty"`
}

// Gone is an attempt that does not count any more.
type Gone struct {
	Unit    flow.TaskID  `msgpack:"unit"`
	Attempt flow.Attempt `msgpack:"attempt"`
}

// Width is how many units a chain has, and what of its hash exchanges each reads.
type Width struct {
	Chain  flow.ChainID  `msgpack:"chain"`
	Ranges []spill.Range `msgpack:"ranges"`
}

// Input is all that a source reads.
type Input struct {
	Operator flow.OperatorID `msgpack:"operator"`
	Splits   []Split         `msgpack:"splits"`
}

// Split is one of a source.
type Split struct {
	ID   string `msgpack:"id"`
	Data []byte `msgpack:"data"`
	Size int64  `msgpack:"size"`
}

// Resume has a machine that has done nothing go on from a journal, given which outputs
// are there now: by the node where they lie. What is in the journal twice, or of an attempt that
// is older than what it has, counts once. An error says that the journal is not of this
// plan, or of the future; the machine is of no use then.
func (m *Machine) Resume(journal []Entry, there map[Node][]Source) error {
	for i := range journal {
		if err := m.replay(&journal[i]); err != nil {
			return fmt.Errorf("entry %d of the journal: %w", i, err)
		}
	}
	// A finished unit has read what its producers' newest attempts have made: those have smaller
	// numbers, and are in front of it.
	for _, c := range m.chains {
		for _, u := range c.units {
			for i := range c.inputs {
				c.inputs[i].each(u.id.Subtask, func(p *unit) {
					if u.state == finished && (p.state != finished || p.attempt > u.attempt) {
						u.to(waiting)
						u.node = ""
						u.lost = false
						u.written = nil
					}
				})
			}
		}
	}
	for _, node := range slices.Sorted(maps.Keys(there)) {
		m.holds(node, there[node])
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
		u.to(finished)
		u.attempt = f.Attempt
		u.node = f.Node
		u.bytes = f.Bytes
		u.lost = len(u.of.consumers) > 0 // until somebody says that it is there
		u.written = u.unsized(f.Written)
	case e.Again != nil:
		u := m.unit(e.Again.Unit)
		if u == nil {
			return fmt.Errorf("there is no task %s", e.Again.Unit)
		}
		if u.attempt <= e.Again.Attempt {
			u.to(waiting)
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
	if c == nil || c.together == nil || len(w.Ranges) == 0 || len(w.Ranges) > c.planned {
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
	for _, x := range c.together {
		if x.finished > 0 {
			return fmt.Errorf("chain %s has tasks that ran before its parallelism was chosen", x.id)
		}
	}
	c.narrow(w.Ranges)
	return nil
}

// Journal is what a machine that takes over has to know now.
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

// Entry is the journal's entry of an attempt that has just finished; ok is false if it does
// not count.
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

// Holds tells which outputs lie on a node, all of them: those that were lost are there
// after all, or are again, if it is the newest attempt that has made them. What is missing
// is not held against the node, since it may have come after the question.
func (m *Machine) Holds(node Node, outputs []Source) []Action {
	if m.phase == working {
		m.holds(node, outputs)
	}
	return m.take()
}

func (m *Machine) holds(node Node, outputs []Source) {
	type made struct {
		edge     flow.EdgeID
		producer int
		attempt  flow.Attempt
	}
	there := map[made]bool{}
	for _, o := range outputs {
		there[made{o.Edge, o.Producer, o.Attempt}] = true
	}
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state != finished || !u.lost || u.dropped {
				continue
			}
			whole := true
			for _, k := range c.consumers {
				whole = whole && there[made{k.edge, u.id.Subtask, u.attempt}]
			}
			if whole {
				u.node = node
				u.lost = false
				m.act(Found{u.id, u.attempt, node})
			}
		}
	}
}

// Missing reports whether an output is lost that may be found again.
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

// Kept are the attempts of an earlier run that count in this one.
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
