package task

import (
	"cmp"
	"runtime/pprof"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// Labels returns the profile labels of the task's goroutines: job, chain (its ID), operator (the names of all operators
// of the chain) and subtask.
func (t *Task) Labels() pprof.LabelSet {
	var names []string
	for _, n := range t.nodes {
		names = append(names, n.spec.Name)
	}
	return pprof.Labels("job", string(t.cfg.Job), "chain", string(t.cfg.ID.Chain), "operator", strings.Join(names, " > "), "subtask", strconv.Itoa(t.cfg.ID.Subtask))
}

// inputs describes the task's input exchanges, for metrics.
func (t *Task) inputs() (all []obs.Input) {
	head := t.nodes[0].spec
	for i := range t.gates {
		g := &t.gates[i]
		all = append(all, obs.Input{Edge: g.Edge.String(), Operator: string(head.ID), Name: head.Name,
			Credit: int64(cmp.Or(t.cfg.Credit, shuffle.CreditOf(g.Gate.Channels()))) * int64(g.Gate.Channels()), Queued: g.Gate.Queued, Received: g.Gate.Received})
	}
	return all
}

// sampleState updates each operator's state size metrics. It runs at the start and at barriers, when processing is
// paused anyway.
func (t *Task) sampleState() {
	s, ok := t.store.(state.Sized)
	if !ok {
		return
	}
	sizes := s.Sizes()
	for _, n := range t.nodes {
		size := sizes[n.spec.ID]
		n.ctx.Metrics.StateMemory.Store(size.Memory)
		n.ctx.Metrics.StateDisk.Store(size.Disk)
	}
}

// warnLate warns about operators that drop many late records. It runs at barriers and at the end. The operator's
// metrics have the count.
func (t *Task) warnLate() {
	const few, text = 10, "more than a tenth of the records are late and are dropped: increase the watermark delay (sdk.OutOfOrder) or the allowed lateness (sdk.AllowedLateness)"
	for _, n := range t.nodes {
		m := n.ctx.Metrics
		if late := m.Late.Load(); late >= few && 10*late > m.RecordsIn.Load() && m.Remark("late", text) {
			n.ctx.Log.Warn(text, "code", flow.CodeLateRecords)
		}
	}
}
