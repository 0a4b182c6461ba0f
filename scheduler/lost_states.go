package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// lostStates finds what m holds of states that the program which wrote it had declared, and this
// one has not, in operators that both have.
func lostStates(last, next *graph.Graph, m *checkpoint.Manifest) []graph.LostState {
	return slices.DeleteFunc(graph.LostStates(last, next), func(l graph.LostState) bool { return !holds(m, l) })
}

// holds reports whether there is anything of a state. What operators of our own declare as one may
// be several, each with its name before a dot.
func holds(m *checkpoint.Manifest, l graph.LostState) bool {
	is := func(op, name string) bool { return nameOf(l).Covers(flow.OperatorID(op), name) }
	return slices.ContainsFunc(m.Tasks, func(t checkpoint.TaskSnapshot) bool {
		return t.Keyed != nil && slices.ContainsFunc(t.Keyed.States, func(s checkpoint.StateRef) bool { return is(s.Operator, s.Name) }) ||
			slices.ContainsFunc(t.Operators, func(s checkpoint.OperatorState) bool { return is(s.Operator, s.Name) && len(s.Items) > 0 })
	})
}

func nameOf(l graph.LostState) checkpoint.StateName {
	return checkpoint.StateName{Operator: string(l.Operator), Name: l.State.Name}
}

// leaveOut refuses lost states, or has every task begin without them where that is allowed.
func leaveOut(lost []graph.LostState, res *checkpoint.Restore, allowed bool) error {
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
