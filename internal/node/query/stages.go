package query

import (
	"context"
	"errors"

	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/table"
)

// staged runs the smaller sides of a plan's joins, each as a job of its own, and returns what is left to do. The sides for which there is no room
// are part of that.
func (n *Session) staged(ctx context.Context, steps plan.Node) (plan.Node, error) {
	room := n.processMemory() / 4
	if n.testing.held > 0 {
		room = n.testing.held
	}
	return plan.Staged(steps, func(part plan.Node, key []int) (plan.Held, error) {
		h := exec.NewHeld(part.Columns(), room)
		if err := n.runPlan(ctx, part, false, holding{h}); errors.Is(err, exec.ErrTooLarge) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		h.Index(key)
		room = h.Room
		return h, nil
	})
}

// holding is the output that keeps rows for a join.
type holding struct{ *exec.Held }

func (holding) Begin([]table.Column) error  { return nil }
func (h holding) Rows(c *table.Chunk) error { return h.Add(c) }
func (holding) End() error                  { return nil }
