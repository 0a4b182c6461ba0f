package scheduler

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// resume assigns the state in a manifest to the tasks of a plan. Before anything is started, it rejects a changed
// program in which an operator would lose its state or receive that of another. It also returns the graph of the
// program that wrote the manifest, or nil if that is unknown.
func resume(plan *graph.Plan, m *checkpoint.Manifest, allowDropped bool) (_ *checkpoint.Restore, last *graph.Graph, err error) {
	if err := rejectedSQL(plan.Graph); err != nil {
		return nil, nil, err
	}
	o := checkpoint.ResolveOptions{AllowDroppedState: true} // checkDropped decides
	var lost []graph.LostState
	// No state of a finished job is restored, so its graph need not be valid or compatible.
	final := flow.BarrierKind(m.Kind) == flow.BarrierFinal
	if len(m.Graph) > 0 {
		if last, err = graph.Unmarshal(m.Graph); err != nil && !final {
			return nil, nil, fmt.Errorf("the program that wrote checkpoint %d: %w", m.Epoch, err)
		}
	}
	if last != nil && !final {
		if err = checkSQL(last, plan.Graph, m); err == nil {
			o.Anew, err = graph.Compare(last, plan.Graph, m.Keeps(), allowDropped)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("the program cannot resume from checkpoint %d: %w", m.Epoch, err)
		}
		lost = lostStates(last, plan.Graph, m)
	}
	res, err := checkpoint.Resolve(withCopiedSources(plan.Graph, m), target(plan), o)
	if err == nil && !allowDropped {
		err = checkDropped(plan.Graph, res)
	}
	if err != nil {
		return nil, nil, err
	}
	lost = slices.DeleteFunc(lost, func(l graph.LostState) bool { return slices.Contains(o.Anew, l.Operator) })
	return res, last, dropLostStates(lost, res, allowDropped)
}

// CheckResume returns the error with which an attempt would reject restoring the plan from the manifest.
func CheckResume(plan *graph.Plan, m *checkpoint.Manifest, allowDropped bool) error {
	if plan.Mode == graph.Batch && flow.BarrierKind(m.Kind) != flow.BarrierFinal && rejectedSQL(plan.Graph) == nil {
		return errStreamed(m.Epoch)
	}
	_, _, err := resume(plan, m, allowDropped)
	return err
}

// errStreamed is the error for resuming a streaming job in batch mode.
func errStreamed(epoch uint64) error {
	return fmt.Errorf("the job has a checkpoint from streaming mode (checkpoint %d), which batch mode cannot restore: "+
		"resume in streaming mode, or start from scratch (--fresh)", epoch)
}
