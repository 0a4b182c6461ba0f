package logical

import (
	"math"
	"slices"

	"github.com/weirflow/weir/table"
)

// Inequality is a comparison between the two inputs of a join, which a sorted index of the right input can evaluate.
type Inequality struct {
	// Left and Right are expressions over the columns of their own input.
	Left, Right Expr
	// Upper indicates that Left is an upper bound of Right, and not a lower one. Strict excludes the bound itself.
	Upper, Strict bool
}

// InequalityOf returns the inequality that a predicate over the columns of both inputs is, if it is one.
func (n *Join) InequalityOf(e Expr) (_ Inequality, ok bool) {
	c, ok := e.(*Call)
	if !ok || c.Name != "<" && c.Name != "<=" && c.Name != ">" && c.Name != ">=" {
		return Inequality{}, false
	}
	left, right, swapped, ok := n.Operands(c)
	return Inequality{Left: left, Right: right, Upper: (c.Name[0] == '<') == swapped, Strict: len(c.Name) == 1}, ok
}

// Operands returns the operands of a comparison if each belongs to one input, and both have the same scalar type. right
// is over the columns of the right input. swapped indicates that it is the first operand.
func (n *Join) Operands(c *Call) (left, right Expr, swapped, ok bool) {
	if c.UDF != nil || Volatile(c) || len(BuildsOf(c)) > 0 {
		return nil, nil, false, false
	}
	width := len(n.Left.Columns())
	left = c.Args[0]
	right = c.Args[1]
	if swapped = Within(right, 0, width); swapped {
		left, right = right, left
	}
	if !Within(left, 0, width) || !Within(right, width, math.MaxInt) || !sameScalar(left.Type().Kind, right.Type().Kind) {
		return nil, nil, false, false
	}
	return left, Shift(right, -width), swapped, true
}

func sameScalar(a, b table.Kind) bool {
	integer := func(k table.Kind) bool { return k == table.Int16 || k == table.Int32 || k == table.Int64 }
	return integer(a) && integer(b) || a == b && (a.Store() != table.InTexts || a == table.Text || a == table.Bytes || a == table.UUID)
}

// AddNullSafeKey adds join keys under which two NULLs match.
func (n *Join) AddNullSafeKey(left, right Expr) {
	if !Nullable(left) && !Nullable(right) {
		n.LeftKeys, n.RightKeys = append(slices.Clip(n.LeftKeys), left), append(slices.Clip(n.RightKeys), right)
		return
	}
	for _, key := range []func(Expr) Expr{
		func(e Expr) Expr {
			return &Call{Name: "is null", Args: []Expr{e}, DataType: table.Bool.Of()}
		},
		func(e Expr) Expr {
			t := left.Type()
			return &Call{Name: "coalesce", Args: []Expr{e, &Const{Value: table.NewVector(t.Kind.Store(), 1), DataType: t}}, DataType: t}
		},
	} {
		n.LeftKeys, n.RightKeys = append(slices.Clip(n.LeftKeys), key(left)), append(slices.Clip(n.RightKeys), key(right))
	}
}
