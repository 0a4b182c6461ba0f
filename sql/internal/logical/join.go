package logical

import (
	"strings"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// JoinInput is one of several tables.
type JoinInput struct {
	Node
	From, To int // its columns among those of all tables
}

// Join gives the pairs of rows whose keys are equal, with the columns of both.
type Join struct {
	parse.Place
	Kind        JoinKind
	Left, Right Node
	// LeftKeys and RightKeys are compared one by one. There is one at least.
	LeftKeys, RightKeys []Expr
	// Residual is what partners must meet besides, over the columns of both sides; nil: nothing. Of an inner join it is a filter behind it, but for what [Near] is found in.
	Residual Expr
	// Lookup says that a left row is joined with the right ones that are there when it comes, and never again.
	Lookup bool
	// WindowKeys are the keys on which a join of two streams closes: see [ChooseEmitModes].
	WindowKeys []WatermarkKey
}

// PadsWithNull reports whether the join emits rows in which the columns of one side (0 or 1) are NULL for lack of a match.
func (n *Join) PadsWithNull(side int) bool {
	return n.Kind == Full || n.Kind == [...]JoinKind{Right, Left}[side]
}

// JoinKind says what becomes of rows without a partner.
type JoinKind uint8

// The kinds of joins.
const (
	Inner JoinKind = iota
	Left           // a left row without a partner comes with NULLs
	Right
	Full
	Semi // a left row with a partner comes once, alone
	Anti // only left rows without a partner come, alone
)

var joinNames = [...]string{"inner", "left", "right", "full", "semi", "anti"}

func (k JoinKind) String() string { return joinNames[k] }

// Columns are those of both sides.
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
	if s += argument("on", strings.Join(on, ", ")); n.Residual != nil {
		s += argument("residual", n.Residual.String())
	}
	return s + closesArgument(n.WindowKeys, func(key int) string { return n.LeftKeys[key].String() })
}
