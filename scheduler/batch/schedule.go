package batch

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirflow/weir/flow"
)

// advance emits all actions that the current state allows or requires.
func (m *Machine) advance() {
	switch m.phase {
	case working:
		for m.rerunLost() {
		}
		if m.allFinished() {
			m.phase = committing
			m.emit(Commit{})
			return
		}
		m.dropUnneeded()
		m.chooseParallelism()
		m.deploy()
	case ending:
		if len(m.attempts) == 0 {
			m.phase = terminated
			m.emit(End{m.cause})
		}
	case committing, terminated:
	}
}

func (m *Machine) allFinished() bool {
	for _, c := range m.chains {
		if c.finished < len(c.units) {
			return false
		}
	}
	return true
}

// rerunLost reruns the units whose lost output a pending unit needs, and reports whether there were any. Their
// consumers run again too, and may need further lost outputs, so the caller repeats the call.
func (m *Machine) rerunLost() (again bool) {
	for i := len(m.chains) - 1; i >= 0; i-- {
		for _, u := range m.chains[i].units {
			if u.state == finished && (u.lost || u.dropped) && u.needed() {
				m.rerun(u, "its output is lost, and a downstream task needs it")
				m.rerunConsumers(u)
				again = true
			}
		}
	}
	return again
}

// needed reports whether a waiting or delayed unit reads u's output.
func (u *unit) needed() (yes bool) {
	for i := range u.chain.consumers {
		k := &u.chain.consumers[i]
		switch {
		case k.to.idle == 0:
		case k.forward:
			s := k.to.units[u.id.Subtask].state
			yes = yes || s == waiting || s == delayed
		default:
			return true
		}
	}
	return yes
}

// rerunConsumers reruns, transitively, all units that are reading or have read u's output.
func (m *Machine) rerunConsumers(u *unit) {
	for i := range u.chain.consumers {
		k := &u.chain.consumers[i]
		k.each(u.id.Subtask, func(v *unit) {
			if v.state != running && v.state != finished {
				return
			}
			m.rerun(v, fmt.Sprintf("its input from %s is being recomputed", u.id))
			m.rerunConsumers(v)
		})
	}
}

// rerun returns a running or finished unit to the waiting state.
func (m *Machine) rerun(u *unit, why string) {
	m.emit(Rerun{u.id, u.attempt, why})
	switch u.state {
	case running:
		if a := m.attempts[u.attempt]; a != nil {
			m.emit(Cancel{u.id, u.attempt, a.on.id})
		}
	case finished:
		if u.present() {
			m.drop(u, u.attempt, u.node)
		}
	case waiting, delayed:
	}
	u.setState(waiting)
	u.node = ""
	u.lost = false
	u.dropped = false
	u.written = nil
}

// drop removes an attempt's output.
func (m *Machine) drop(u *unit, at flow.Attempt, node Node) {
	if len(u.chain.consumers) > 0 {
		m.emit(Drop{u.id, at, node})
	}
}

// dropUnneeded drops the outputs that can no longer be needed, because all units downstream of them are finished.
func (m *Machine) dropUnneeded() {
	unneeded := map[*chain][]bool{}
	for i := len(m.chains) - 1; i >= 0; i-- {
		c := m.chains[i]
		mine := make([]bool, len(c.units))
		unneeded[c] = mine
		// An all-to-all consumer reads every unit of the chain, so it is checked only once.
		open := false
		for j := range c.consumers {
			if k := &c.consumers[j]; !k.forward {
				for _, o := range unneeded[k.to] {
					open = open || !o
				}
			}
		}
		for n, u := range c.units {
			mine[n] = u.state == finished && !open
			for j := range c.consumers {
				if k := &c.consumers[j]; k.forward {
					mine[n] = mine[n] && unneeded[k.to][n]
				}
			}
			if mine[n] && u.present() && len(c.consumers) > 0 && !(m.opt.Keep && c.feedsSink()) {
				u.dropped = true
				m.drop(u, u.attempt, u.node)
			}
		}
	}
}

// feedsSink reports whether one of the chain's consumers has no consumers itself.
func (c *chain) feedsSink() bool {
	return slices.ContainsFunc(c.consumers, func(k consumer) bool { return len(k.to.consumers) == 0 })
}

// deploy starts ready units on free slots, upstream chains first.
func (m *Machine) deploy() {
	free := 0
	for _, e := range m.executors {
		free += max(0, e.slots-e.used)
	}
	for _, c := range m.chains {
		if free == 0 {
			return
		}
		if c.idle == 0 || !c.ready() {
			continue
		}
		for _, u := range c.units {
			if free > 0 && u.state == waiting && u.live == 0 && u.ready() {
				m.start(u)
				free--
			}
		}
	}
}

// ready reports whether the producers of all the chain's all-to-all inputs are finished.
func (c *chain) ready() bool {
	for i := range c.inputs {
		if in := &c.inputs[i]; !in.forward && in.from.finished < len(in.from.units) {
			return false
		}
	}
	return true
}

func (u *unit) ready() bool {
	ok := true
	for i := range u.chain.inputs {
		u.chain.inputs[i].each(u.id.Subtask, func(p *unit) { ok = ok && p.present() })
	}
	return ok
}

func (m *Machine) start(u *unit) {
	d := Deploy{Unit: u.id, Attempt: m.next, Width: len(u.chain.units)}
	m.next++
	local := map[Node]int64{}
	var total int64
	for i := range u.chain.inputs {
		in := &u.chain.inputs[i]
		in.each(u.id.Subtask, func(p *unit) {
			d.Inputs = append(d.Inputs, Source{in.edge, p.id.Subtask, p.attempt, p.node, u.chain.part(in, u.id.Subtask)})
			local[p.node] += p.bytes
			total += p.bytes
		})
	}
	e := m.place(local, total)
	d.On = e.id
	e.used++
	u.attempt = d.Attempt
	u.live++
	u.setState(running)
	m.attempts[d.Attempt] = &attempt{d.Attempt, u, e}
	m.emit(d)
}

// place chooses an executor with a free slot. It prefers the node with the largest share of the input, rounded to
// quarters, and then the executor with the lowest share of used slots.
func (m *Machine) place(local map[Node]int64, total int64) *executor {
	var best *executor
	var quarters, load float64
	for _, e := range m.executors {
		if e.used >= e.slots {
			continue
		}
		q, l := 0.0, float64(e.used)/float64(e.slots)
		if total > 0 {
			q = math.Round(4 * float64(local[e.node]) / float64(total))
		}
		if best == nil || q > quarters || q == quarters && l < load {
			best = e
			quarters = q
			load = l
		}
	}
	if best == nil {
		panic("batch: no executor has a slot for a unit that was to be started")
	}
	return best
}
