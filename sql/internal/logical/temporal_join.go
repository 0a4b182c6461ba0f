package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// TemporalJoin joins each left row with the version that its key had at its time: of the right rows with that key, the newest one that is not newer.
type TemporalJoin struct {
	parse.Place
	Left, Right         Node
	LeftKeys, RightKeys []Expr
	// Times are the columns with the times, one of each side.
	Times [2]int
	// Outer says that a left row without a version comes with NULLs.
	Outer bool
}

// Columns are those of both sides.
func (n *TemporalJoin) Columns() []table.Column {
	return append(slices.Clone(n.Left.Columns()), optional(n.Right.Columns(), n.Outer)...)
}

func (n *TemporalJoin) Children() []*Node { return []*Node{&n.Left, &n.Right} }

// Join has its sides, keys and kind.
func (n *TemporalJoin) Join() *Join {
	j := &Join{Place: n.Place, Left: n.Left, Right: n.Right, LeftKeys: n.LeftKeys, RightKeys: n.RightKeys}
	if n.Outer {
		j.Kind = Left
	}
	return j
}

// Describe implements [Node].
func (n *TemporalJoin) Describe() string {
	return "Temporal" + n.Join().Describe() + columnArgument("as_of", n.Left, n.Times[0]) + columnArgument("version", n.Right, n.Times[1])
}

// temporal is the stream behind such a join: a row is sent, once, when event time has passed it on both sides.
func temporal(n *TemporalJoin, in []Properties) (out Properties, err error) {
	wait := int64(0)
	for side, name := range []string{"rows", "versions"} {
		after, ok := in[side].WatermarkLag(n.Times[side])
		if !ok || in[side].Retracting {
			return out, parse.Errorf(n.Place, "join", "goes by event time, and its %s have none or are taken back", name).
				Instead("write FOR SYSTEM_TIME AS OF the column of WATERMARK FOR, with tables that only grow, or AS OF PROCTIME()")
		}
		wait = max(wait, after)
	}
	return Properties{watermarks: map[int]int64{n.Times[0]: wait}}, nil
}
