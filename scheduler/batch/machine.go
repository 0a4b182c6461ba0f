package batch

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler/job"
	"github.com/weirflow/weir/shuffle/spill"
)

// Executor identifies an executor from Join until Leave.
type Executor uint64

// Node identifies a node that stores outputs.
type Node string

// Options configure a Machine.
type Options struct {
	// First is the number of the first attempt; those that follow count up.
	First flow.Attempt
	// Restart decides whether to retry after a failed unit, a lost executor or a lost output. Default: the job fails on
	// the first failure of a unit, but recovers from losses.
	Restart job.RestartPolicy
	// Target is the input size per unit, in bytes, for chains without an explicit parallelism. The plan's parallelism
	// is the upper bound. Default 0: the plan's parallelism.
	Target int64
	// Keep retains the inputs of finished sinks until the job ends. The journal omits pre-committed output, so sinks
	// run again after a coordinator failover.
	Keep bool
}

// Machine schedules the units of one batch job. It recovers by lineage: it recomputes only the lost outputs that are
// still needed, and everything derived from them. Tasks need not be deterministic, so no result may mix two attempts of
// one producer. It emits Commit only when all units are finished.
type Machine struct {
	opt       Options
	chains    []*chain // in topological order
	byID      map[flow.ChainID]*chain
	executors []*executor // in order of joining
	attempts  map[flow.Attempt]*attempt
	next      flow.Attempt
	phase     phase
	cause     *flow.Failure
	acts      []Action
	// consecutiveLosses counts the executors and nodes lost since a unit last finished.
	consecutiveLosses, failedCommits int
}

type phase uint8

const (
	working phase = iota
	committing
	ending // attempts are being cancelled
	terminated
)

// chain is a chain of the plan.
type chain struct {
	id        flow.ChainID
	inputs    []input
	consumers []consumer
	units     []*unit
	// sizingGroup lists the chains that share this chain's adaptive parallelism, with this chain first. It is nil
	// unless this chain's input size determines it. ranges is the result: the key groups, or sub-partitions of the hash
	// exchanges, that each unit reads.
	sizingGroup []*chain
	ranges      []spill.Range
	planned     int // units in the plan
	idle        int // units that are waiting or delayed
	finished    int
}

type input struct {
	edge    flow.EdgeID
	from    *chain
	kind    graph.ExchangeKind
	forward bool
}

type consumer struct {
	to      *chain
	edge    flow.EdgeID
	forward bool
}

type unitState uint8

const (
	waiting unitState = iota
	delayed           // waiting for the restart delay
	running
	finished
)

var unitStates = [...]string{"waiting", "delayed", "running", "finished"}

// unit is one subtask of a chain.
type unit struct {
	id      flow.TaskID
	chain   *chain
	state   unitState
	attempt flow.Attempt // the latest
	node    Node         // the location of the output, once finished
	bytes   int64
	written []Written // until the consumers' parallelism is chosen
	lost    bool      // finished, but the output is lost
	dropped bool      // finished, and the output was removed as unneeded
	live    int       // attempts that have not ended
	// failures counts consecutive failed attempts, and losses the lost outputs.
	failures, losses int
}

// attempt is an attempt that has not ended.
type attempt struct {
	number flow.Attempt
	unit   *unit
	on     *executor
}

type executor struct {
	id    Executor
	node  Node
	slots int
	used  int
}

// New makes the machine of a plan in batch mode.
func New(p *graph.Plan, opt Options) *Machine {
	if opt.Restart == nil {
		opt.Restart = job.NoRestart{}
	}
	m := &Machine{opt: opt, byID: map[flow.ChainID]*chain{}, attempts: map[flow.Attempt]*attempt{}, next: max(opt.First, 1)}
	for i := range p.Chains {
		pc := &p.Chains[i]
		c := &chain{id: pc.ID, idle: pc.Parallelism, planned: pc.Parallelism}
		for n := range pc.Parallelism {
			c.units = append(c.units, &unit{id: flow.TaskID{Chain: pc.ID, Subtask: n}, chain: c})
		}
		for _, in := range pc.Inputs {
			from := m.byID[in.FromChain]
			forward := in.Exchange.Kind == graph.Forward
			c.inputs = append(c.inputs, input{in.Edge, from, in.Exchange.Kind, forward})
			from.consumers = append(from.consumers, consumer{c, in.Edge, forward})
		}
		m.chains = append(m.chains, c)
		m.byID[c.id] = c
	}
	if opt.Target > 0 {
		m.findSizingGroups(p)
	}
	return m
}

// Current reports whether an attempt is running and has not been superseded.
func (m *Machine) Current(at flow.Attempt) bool {
	a := m.attempts[at]
	return a != nil && a.unit.state == running && a.unit.attempt == at
}

// Finished returns the attempts of all finished units, ordered by chain and subtask.
func (m *Machine) Finished() (all []flow.Attempt) {
	for _, c := range m.chains {
		for _, u := range c.units {
			if u.state == finished {
				all = append(all, u.attempt)
			}
		}
	}
	return all
}

// Started reports whether any attempt has been deployed.
func (m *Machine) Started() bool { return m.next > max(m.opt.First, 1) }

// Slots returns the total number of slots of all executors.
func (m *Machine) Slots() (n int) {
	for _, e := range m.executors {
		n += e.slots
	}
	return n
}

func (u *unit) setState(s unitState) {
	count := func(d int) {
		switch u.state {
		case waiting, delayed:
			u.chain.idle += d
		case finished:
			u.chain.finished += d
		case running:
		}
	}
	count(-1)
	u.state = s
	count(1)
}

// present reports whether a unit's output can be read.
func (u *unit) present() bool { return u.state == finished && !u.lost && !u.dropped }

// each calls f for each producer unit that a subtask reads through this input.
func (in *input) each(subtask int, f func(*unit)) {
	if in.forward {
		f(in.from.units[subtask])
		return
	}
	for _, u := range in.from.units {
		f(u)
	}
}

// each calls f for each consumer unit that reads a subtask's output.
func (k *consumer) each(subtask int, f func(*unit)) {
	if k.forward {
		f(k.to.units[subtask])
		return
	}
	for _, u := range k.to.units {
		f(u)
	}
}

func (m *Machine) emit(a Action) { m.acts = append(m.acts, a) }

// take ends a step: it schedules whatever is ready, and returns the collected actions.
func (m *Machine) take() []Action {
	m.advance()
	a := m.acts
	m.acts = nil
	return a
}

// String describes the unit for scripts.
func (u *unit) String() string {
	s := fmt.Sprintf("%s %s", u.id, unitStates[u.state])
	switch u.state {
	case running, finished:
		s += fmt.Sprintf(" attempt %d", u.attempt)
	case waiting, delayed:
	}
	if u.state == finished && u.node != "" {
		s += " on " + string(u.node)
		switch {
		case u.lost:
			s += ", lost"
		case u.dropped:
			s += ", dropped"
		}
	}
	return s
}
