package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// lostStates returns the non-empty states in m that an operator declared in the previous graph but no longer declares.
func lostStates(last, next *graph.Graph, m *checkpoint.Manifest) []graph.LostState {
	return slices.DeleteFunc(graph.LostStates(last, next), func(l graph.LostState) bool { return !hasState(m, l) })
}

// hasState reports whether m holds data of a state. A built-in operator may store one declared state as several, whose
// names are the declared name, a dot and a suffix.
func hasState(m *checkpoint.Manifest, l graph.LostState) bool {
	is := func(op, name string) bool { return nameOf(l).Covers(flow.OperatorID(op), name) }
	return slices.ContainsFunc(m.Tasks, func(t checkpoint.TaskSnapshot) bool {
		return t.Keyed != nil && slices.ContainsFunc(t.Keyed.States, func(s checkpoint.StateRef) bool { return is(s.Operator, s.Name) }) ||
			slices.ContainsFunc(t.Operators, func(s checkpoint.OperatorState) bool { return is(s.Operator, s.Name) && len(s.Items) > 0 })
	})
}

func nameOf(l graph.LostState) checkpoint.StateName {
	return checkpoint.StateName{Operator: string(l.Operator), Name: l.State.Name}
}

// dropLostStates removes lost states from every task's restore, or returns an error if dropping state is not allowed.
func dropLostStates(lost []graph.LostState, res *checkpoint.Restore, allowed bool) error {
	if len(lost) == 0 {
		return nil
	}
	var names []string
	for _, l := range lost {
		names = append(names, fmt.Sprintf("%q of %q (%s)", l.State.Name, l.Name, l.Operator))
		res.Dropped = append(res.Dropped, checkpoint.Dropped{Operator: l.Operator, What: fmt.Sprintf("%s %q", l.State.Kind, l.State.Name)})
	}
	if !allowed {
		return fmt.Errorf("checkpoint %d has state that the operators no longer declare: %s; declare it again, mark its replacement "+
			"with sdk.RenamedFrom, or pass --allow-dropped-state to drop it", res.Epoch, strings.Join(names, ", "))
	}
	for _, t := range res.Tasks {
		for _, l := range lost {
			t.Dropped = append(t.Dropped, nameOf(l))
			t.Operators = slices.DeleteFunc(t.Operators, func(s checkpoint.OperatorState) bool {
				return s.Operator == string(l.Operator) && s.Name == l.State.Name
			})
		}
	}
	return nil
}
