package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// foldConstants computes the calls whose arguments are constants, simplifies AND, OR and CASE over constants, and drops
// filters that are always true. A call that fails is left as it is: its error is raised only if a row reaches it.
func foldConstants(n logical.Node) logical.Node {
	n = logical.RewriteExprs(logical.MapInputs(n, foldConstants), fold)
	if f, ok := n.(*logical.Filter); ok && isBoolean(f.Predicate, true) {
		return f.Input
	}
	return n
}

// maxFolded is the size of the longest string that is folded, in bytes. Constants are stored with the plan.
const maxFolded = 4 << 10

func fold(e logical.Expr) logical.Expr {
	switch e := logical.MapArgs(e, fold).(type) {
	case *logical.Case:
		return foldCase(e)
	case *logical.Call:
		if e.Name == "and" || e.Name == "or" {
			decisive := e.Name == "or"
			for i, a := range e.Args {
				if isBoolean(a, decisive) {
					return a
				} else if isBoolean(a, !decisive) {
					return e.Args[1-i]
				}
			}
		}
		if !logical.Foldable(e) || slices.ContainsFunc(e.Args, func(a logical.Expr) bool { return !logical.IsConst(a) }) {
			return e
		}
		return evaluate(e)
	default:
		return e
	}
}

func evaluate(e *logical.Call) logical.Expr {
	program, err := eval.Compile(e, true)
	if err != nil {
		return e
	}
	v, err := program(&table.Chunk{Rows: 1}, nil)
	if err != nil {
		return e
	}
	c := &logical.Const{Place: e.Place, DataType: e.DataType}
	if v.Null(0) { // the value under a NULL is undefined
		c.Value = logical.NullOf(e.DataType).(*logical.Const).Value
	} else if c.Value = v.Pick([]int32{0}); len(c.Value.Texts) > 0 && len(c.Value.Texts[0]) > maxFolded {
		return e
	}
	return c
}

// foldCase drops the branches that can never be taken.
func foldCase(e *logical.Case) logical.Expr {
	c := *e
	c.When = nil
	for _, w := range e.When {
		if isBoolean(w.If, true) {
			c.Else = w.Then
			break
		}
		if !logical.IsConst(w.If) {
			c.When = append(c.When, w)
		}
	}
	switch {
	case len(c.When) > 0:
		return &c
	case c.Else == nil:
		return logical.NullOf(e.DataType)
	case c.Else.Type().String() == e.DataType.String():
		return c.Else
	}
	return e
}

func isBoolean(e logical.Expr, value bool) bool {
	c, ok := e.(*logical.Const)
	return ok && c.DataType.Kind == table.Bool && !c.Null() && c.Value.Bools[0] == value
}
