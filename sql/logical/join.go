package logical

import (
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// JoinInput is one input of a multi-way join.
type JoinInput struct {
	Node
	From, To int // the range of its columns among those of all inputs
}

// Join produces the pairs of rows whose keys are equal.
type Join struct {
	parse.Place
	Kind        JoinKind
	Left, Right Node
	// LeftKeys and RightKeys are compared pairwise. There is at least one pair.
	LeftKeys, RightKeys []Expr
	// Residual is a further condition over the columns of both sides, or nil. An inner join has one only if it is an
	// interval join or a bounded range join; otherwise the condition is a filter above the join.
	Residual Expr
	// Lookup joins each left row once, with the right rows that exist when it arrives.
	Lookup bool
	// RetractsLookups lets the left input of a lookup join retract rows. The join then stores the matches of each.
	RetractsLookups bool
	// WindowKeys are the keys on which a join of two streams closes: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
	TTL        [2]TTLHint
}

// PadsWithNull reports whether the join emits rows in which the columns of one side (0 or 1) are NULL for lack of a match.
func (n *Join) PadsWithNull(side int) bool {
	return n.Kind == Full || n.Kind == [...]JoinKind{Right, Left}[side]
}

// JoinKind says what happens to unmatched rows.
type JoinKind uint8

// The kinds of joins.
const (
	Inner JoinKind = iota
	Left           // pads unmatched left rows with NULLs
	Right
	Full
	Semi // produces each matched left row once, without right columns
	Anti // produces only the unmatched left rows
)

var joinNames = [...]string{"inner", "left", "right", "full", "semi", "anti"}

func (k JoinKind) String() string { return joinNames[k] }

// Columns returns the left columns, followed by the right ones unless the join is a semi or anti join.
func (n *Join) Columns() []table.Column {
	left := optional(n.Left.Columns(), n.Kind == Right || n.Kind == Full)
	if n.Kind == Semi || n.Kind == Anti {
		return left
	}
	return append(left, optional(n.Right.Columns(), n.Kind == Left || n.Kind == Full)...)
}

func optional(columns []table.Column, is bool) []table.Column {
	out := append([]table.Column(nil), columns...)
	for i := range out {
		out[i].Optional = out[i].Optional || is
	}
	return out
}
func (n *Join) Children() []*Node { return []*Node{&n.Left, &n.Right} }

// Describe implements [Node].
func (n *Join) Describe() string {
	s := "Join " + n.Kind.String()
	if n.Lookup {
		s += " lookup"
	}
	var on []string
	for i := range n.LeftKeys {
		on = append(on, n.LeftKeys[i].String()+" = "+n.RightKeys[i].String())
	}
	s += argument("on", strings.Join(on, ", "))
	if n.Residual != nil {
		s += argument("residual", n.Residual.String())
	}
	return s + closesArgument(n.WindowKeys, func(key int) string { return n.LeftKeys[key].String() })
}
