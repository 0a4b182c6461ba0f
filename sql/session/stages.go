package session

import (
	"context"
	"errors"
	"runtime"
	"weak"

	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/table"
)

// staged runs the smaller sides of a plan's joins, each as a job of its own, and returns what is left to do. The sides for which there is no room
// are part of that.
func (n *Session) staged(ctx context.Context, steps logical.Node) (logical.Node, error) {
	room := n.processMemory() / 4
	if n.testing.held > 0 {
		room = n.testing.held
	}
	held := taken{}
	return optimize.BuildStages(steps, func(part logical.Node, key []int) (logical.BuildSide, error) {
		left := held.left(room)
		h := exec.NewHashTable(part.Columns(), left)
		if err := n.runPlan(ctx, part, false, holding{h}); errors.Is(err, exec.ErrTooLarge) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		h.Index(key)
		held[weak.Make(h)] = left - h.Room
		return h, nil
	})
}

// taken has the bytes of the sides that were run. One that only an earlier stage has read is garbage, and its room free again.
type taken map[weak.Pointer[exec.HashTable]]int64

// left is how much there is of some room. Where less than half seems to be, it is worth the time to find out.
func (t taken) left(room int64) int64 {
	free := func() int64 {
		free := room
		for h, bytes := range t {
			if h.Value() != nil {
				free -= bytes
			}
		}
		return free
	}
	if free() < room/2 {
		runtime.GC()
	}
	return free()
}

// holding is the output that keeps rows for a join.
type holding struct{ *exec.HashTable }

func (holding) Begin([]table.Column) error  { return nil }
func (h holding) Rows(c *table.Chunk) error { return h.Add(c) }
func (holding) End() error                  { return nil }
