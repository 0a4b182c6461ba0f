package evolve

import (
	"slices"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// canReplay reports whether an operator can re-emit its current result from its state.
func canReplay(o *physical.Operator) bool {
	switch o.Kind {
	case physical.GroupAggregate, physical.TopN, physical.ChangelogNormalize:
		return o.Retracting()
	case physical.MaterializeExprs:
		return true
	case physical.TemporalFilter: // It does not store the rows that bypass it, or that it has released.
		n := o.Node.(*logical.TemporalFilter)
		return n.Expires() && n.Unless == nil
	case physical.StreamJoin: // With a bounded side, it does not store the rows of the other.
		return o.Retracting() && o.Join.BuildSide < 0
	}
	return false
}

// isChangelogSink reports whether an operator is a sink that receives retractions without a key, and so must find the
// retracted rows by their values.
func isChangelogSink(o *physical.Operator) bool {
	return isSink(o) && o.Inputs[0].From.Changelog == physical.Retract
}

// resends reports whether a vertex emits rows that it may have emitted before.
func (v *vertex) resends() bool { return v.restart || v.replay }

// closure decides which vertices restart and which replay: the fewest that satisfy the package's invariants.
func (m *matcher) closure(vertices []*vertex, reloads map[string]bool) {
	for changed := true; changed; {
		changed = false
		set := func(flag *bool) { *flag, changed = true, changed || !*flag }
		for _, v := range vertices {
			if m.mustRestart(v) || reloads[v.op.Identity] {
				set(&v.restart)
			}
		}
		changed = restartSharedSources(vertices) || changed
		for _, v := range slices.Backward(vertices) {
			if !v.restart {
				continue
			}
			for _, e := range v.edges() {
				switch from := e.from; {
				case reloads != nil:
					set(&from.restart)
				case canReplay(from.op):
					set(&from.replay)
				case from.op.Retracting() || !from.op.Unbounded, from.op.Kind == physical.Expand: // Expand emits its seed rows once.
					set(&from.restart)
				case needsAllUpserts(v.op) && slices.ContainsFunc(from.op.Columns(), isDeletedColumn):
					set(&from.restart)
				}
			}
		}
	}
}

func (m *matcher) mustRestart(v *vertex) bool {
	switch {
	case v.inserted:
	case v.stored == nil, m.isStaged[v.op] != m.wasStaged[v.stored]:
		return true
	case isSource(v.op):
		return false
	case isSink(v.op) && !isChangelogSink(v.op):
		return false
	case isSink(v.op):
		next, stored := m.is.inputs(v.op)[0], m.was.inputs(v.stored)[0]
		if next.rows != stored.rows || !slices.Equal(next.columns, stored.columns) {
			return true
		}
	case v.mapping == nil:
		return true
	}
	return slices.ContainsFunc(v.edges(), func(e *edge) bool { return !e.continued || e.from.resends() })
}

// needsAllUpserts reports whether an operator builds a table from upserts, of which the later ones do not suffice.
func needsAllUpserts(o *physical.Operator) bool {
	return o.Kind == physical.ChangelogNormalize || o.Kind == physical.TemporalJoin
}

func isDeletedColumn(c table.Column) bool { return c.Name == bind.DeletedColumn }
