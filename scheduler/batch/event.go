package batch

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// Join adds an executor whose outputs are stored on the given node.
func (m *Machine) Join(id Executor, node Node, slots int) []Action {
	m.executors = append(m.executors, &executor{id: id, node: node, slots: slots})
	return m.take()
}

// Leave removes an executor and ends its attempts. The finished outputs on its node are assumed to be intact.
func (m *Machine) Leave(id Executor, why *flow.Failure) []Action {
	i := slices.IndexFunc(m.executors, func(e *executor) bool { return e.id == id })
	if i < 0 {
		return m.take()
	}
	e := m.executors[i]
	m.executors = slices.Delete(m.executors, i, i+1)
	var lost []*attempt
	for _, a := range m.attempts {
		if a.on == e {
			lost = append(lost, a)
		}
	}
	slices.SortFunc(lost, func(a, b *attempt) int { return int(int64(a.number) - int64(b.number)) })
	counts := false
	for _, a := range lost {
		counts = counts || m.Current(a.number)
	}
	for _, a := range lost {
		current := m.Current(a.number)
		m.removeAttempt(a)
		if m.phase != working {
			continue
		}
		if current {
			m.rerun(a.unit, why.Text())
		}
		m.drop(a.unit, a.number, e.node) // the lost executor cannot remove its partial output
	}
	if counts && m.phase == working {
		m.consecutiveLosses++
		if d := m.decide(m.consecutiveLosses, why); !d.Restart {
			m.fail(why, d.Why)
		}
	}
	return m.take()
}

// decide applies the restart policy to a loss. Even with NoRestart, a loss that is not the program's fault is
// recovered.
func (m *Machine) decide(failures int, f *flow.Failure) job.Decision {
	if _, none := m.opt.Restart.(job.NoRestart); none {
		return job.Decision{Restart: f.Retryable && failures <= lossesWithoutPolicy, Why: fmt.Sprintf("it was lost %d times in a row", failures)}
	}
	return m.opt.Restart.Decide(failures, f)
}

// lossesWithoutPolicy is the number of consecutive losses that a job with NoRestart recovers from.
const lossesWithoutPolicy = 10

// removeAttempt removes an attempt that has ended, and frees its slot.
func (m *Machine) removeAttempt(a *attempt) {
	delete(m.attempts, a.number)
	a.on.used--
	a.unit.live--
}

// Written describes an attempt's output for one exchange: the uncompressed size of each sub-partition, in bytes.
type Written struct {
	Edge  flow.EdgeID `msgpack:"edge"`
	Sizes []int64     `msgpack:"sizes"`
}

// Done reports that an attempt has succeeded, with the total and the per-exchange sizes of its output.
func (m *Machine) Done(at flow.Attempt, bytes int64, written ...Written) []Action {
	a := m.attempts[at]
	if a == nil {
		return m.take()
	}
	u, current := a.unit, m.Current(at)
	m.removeAttempt(a)
	if !current {
		m.drop(u, at, a.on.node)
		return m.take()
	}
	u.setState(finished)
	u.node = ""
	u.bytes = bytes
	u.lost = false
	u.dropped = false
	u.failures = 0
	u.written = u.unsized(written)
	if len(u.chain.consumers) > 0 {
		u.node = a.on.node
	}
	m.consecutiveLosses = 0
	return m.take()
}

// Failed reports that an attempt has failed.
func (m *Machine) Failed(at flow.Attempt, f *flow.Failure) []Action {
	a := m.attempts[at]
	if a == nil {
		return m.take()
	}
	u, current := a.unit, m.Current(at)
	m.removeAttempt(a)
	if !current || m.phase != working {
		return m.take()
	}
	u.failures++
	d := m.opt.Restart.Decide(u.failures, f)
	if !d.Restart {
		m.fail(f, d.Why)
		return m.take()
	}
	m.rerun(u, f.Text())
	if d.Delay > 0 {
		u.setState(delayed)
		m.emit(Wait{u.id, at, d.Delay})
	}
	return m.take()
}

// Cancelled reports that an attempt has ended after a cancellation.
func (m *Machine) Cancelled(at flow.Attempt) []Action {
	if a := m.attempts[at]; a != nil && m.Current(at) && m.phase == working {
		// The machine did not cancel this attempt, so its executor is shutting down.
		return m.Failed(at, &flow.Failure{Task: a.unit.id, Domain: flow.DomainExternal, Retryable: true, Message: "it was cancelled by its executor"})
	}
	if a := m.attempts[at]; a != nil {
		m.removeAttempt(a)
	}
	return m.take()
}

// Due reports that the restart delay after an attempt has passed.
func (m *Machine) Due(id flow.TaskID, at flow.Attempt) []Action {
	if u := m.unit(id); u != nil && u.state == delayed && u.attempt == at {
		u.setState(waiting)
	}
	return m.take()
}

func (m *Machine) unit(id flow.TaskID) *unit {
	c := m.byID[id.Chain]
	if c == nil || id.Subtask < 0 || id.Subtask >= len(c.units) {
		return nil
	}
	return c.units[id.Subtask]
}

// LostInput reports that an attempt has failed because it could not read an output. If gone is true, all outputs on
// that node are unreadable. available is as in NodeLost.
func (m *Machine) LostInput(at flow.Attempt, of Source, gone bool, f *flow.Failure, available map[Node][]Source) []Action {
	a := m.attempts[at]
	if a == nil {
		return m.take()
	}
	current := m.Current(at)
	m.removeAttempt(a)
	if m.phase != working {
		return m.take()
	}
	if current {
		m.rerun(a.unit, "its input cannot be read")
	}
	p := m.producer(a.unit.chain, of)
	switch {
	case p == nil:
	case of.Node != "" && of.Node != p.node: // the output has since been found on another node
	case gone:
		m.nodeLost(p.node, f, available)
	default:
		m.lose(p, f)
		p.losses++
		if d := m.decide(p.losses, f); !d.Restart {
			m.fail(f, d.Why)
		}
	}
	return m.take()
}

// producer returns the unit that wrote an output, or nil if the output is superseded or already known to be lost.
func (m *Machine) producer(c *chain, of Source) *unit {
	for i := range c.inputs {
		if in := &c.inputs[i]; in.edge == of.Edge && of.Producer >= 0 && of.Producer < len(in.from.units) {
			if p := in.from.units[of.Producer]; p.attempt == of.Attempt && p.present() {
				return p
			}
		}
	}
	return nil
}

// NodeLost reports that all outputs on a node are unreadable. available lists the outputs on other nodes, because the
// lost node may have come back under another name.
func (m *Machine) NodeLost(node Node, f *flow.Failure, available map[Node][]Source) []Action {
	if m.phase == working {
		m.nodeLost(node, f, available)
	}
	return m.take()
}

func (m *Machine) nodeLost(node Node, f *flow.Failure, available map[Node][]Source) {
	lost := false
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.present() && u.node == node && len(c.consumers) > 0 {
				m.lose(u, f)
				lost = true
			}
		}
	}
	if !lost {
		return
	}
	for _, n := range slices.Sorted(maps.Keys(available)) {
		if n != node {
			m.markAvailable(n, available[n])
		}
	}
	m.consecutiveLosses++
	if d := m.decide(m.consecutiveLosses, f); !d.Restart {
		m.fail(f, d.Why)
	}
}

// lose marks a unit's output as lost.
func (m *Machine) lose(u *unit, f *flow.Failure) {
	u.lost = true
	m.emit(Lost{u.id, u.attempt, u.node, f.Text()})
}

// Fail ends the job for a reason outside its units. A nil failure means a cancellation.
func (m *Machine) Fail(f *flow.Failure) []Action {
	m.fail(f, "")
	return m.take()
}

func (m *Machine) fail(f *flow.Failure, why string) {
	if m.phase == ending || m.phase == terminated {
		return
	}
	if f != nil && why != "" {
		g := *f
		g.Message = f.Text() + "; " + why
		f = &g
	}
	m.phase = ending
	m.cause = f
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state != running {
				continue
			}
			if a := m.attempts[u.attempt]; a != nil {
				m.emit(Cancel{u.id, u.attempt, a.on.id})
			}
			u.setState(waiting)
		}
	}
}

// Committed reports that the commit has succeeded.
func (m *Machine) Committed() []Action {
	if m.phase == committing {
		m.phase = ending
	}
	return m.take()
}

// CommitFailed reports that the commit has failed.
func (m *Machine) CommitFailed(f *flow.Failure) []Action {
	if m.phase != committing {
		return m.take()
	}
	m.failedCommits++
	if d := m.opt.Restart.Decide(m.failedCommits, f); d.Restart {
		m.emit(Commit{d.Delay})
	} else {
		m.fail(f, d.Why)
	}
	return m.take()
}
