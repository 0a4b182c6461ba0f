package session

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"weak"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/sql/internal/compile"
	"github.com/weirflow/weir/sql/internal/exec"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/table"
)

// evaluator runs scalar subqueries and the build sides of joins while a query is compiled, each as a job of its own.
func (n *Session) evaluator(ctx context.Context) *compile.Evaluator {
	if n.testing.plain || n.testing.compiled != nil {
		return nil
	}
	e := &compile.Evaluator{Row: func(p *physical.Plan) (values []*logical.Const, err error) {
		row := &collector{}
		if err := n.runQuery(ctx, p, row, nil); err != nil {
			return nil, err
		}
		for _, c := range row.chunks {
			for i, column := range row.columns {
				values = append(values, &logical.Const{Value: c.Columns[i].Pick([]int32{0}), DataType: column.Type})
			}
		}
		return values, nil
	}}
	if n.testing.disk {
		return e
	}
	room, held := cmp.Or(n.testing.held, cmp.Or(n.Memory, mempool.Process().Limit())/4), taken{}
	e.HashTable = func(p *physical.Plan, key []int) (logical.BuildSide, error) {
		left := held.left(room)
		h := exec.NewHashTable(p.Sinks()[0].Columns(), left)
		if err := n.runQuery(ctx, p, holding{h}, nil); errors.Is(err, exec.ErrTooLarge) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		h.Index(key)
		held[weak.Make(h)] = left - h.Room
		return h, nil
	}
	return e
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
