package logical

import (
	"slices"

	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// AtMostOneRow reports whether a node never has more than one row.
func AtMostOneRow(n Node) bool {
	switch n := n.(type) {
	case *Project:
		return AtMostOneRow(n.Input)
	case *Filter:
		return AtMostOneRow(n.Input)
	case *Aggregate:
		return len(n.Keys) == 0
	case *Values:
		return len(n.Rows) == 1
	}
	return false
}

func Bigint(at parse.Place, n int64) Expr {
	c := Integer(at, n)
	c.DataType = table.Int64.Of()
	return c
}

func BoolCall(at parse.Place, name string, args ...Expr) Expr {
	return &Call{Place: at, Name: name, Args: args, DataType: table.Bool.Of()}
}

func Integer(at parse.Place, n int64) *Const {
	c := &Const{Place: at, Value: table.NewVector(table.InIntegers, 1), DataType: table.Int32.Of()}
	c.Value.Integers[0] = n
	return c
}

func IsConst(e Expr) bool {
	_, ok := e.(*Const)
	return ok
}

// Transform makes an expression in which f has replaced parts. Where f reports false, the parts within are looked at.
func Transform(e Expr, f func(Expr) (Expr, bool)) Expr {
	if to, ok := f(e); ok {
		return to
	}
	switch e := e.(type) {
	case *Call:
		c := *e
		c.Args = make([]Expr, len(e.Args))
		for i, a := range e.Args {
			c.Args[i] = Transform(a, f)
		}
		return &c
	case *Case:
		c := *e
		c.When = make([]When, len(e.When))
		for i, w := range e.When {
			c.When[i] = When{Transform(w.If, f), Transform(w.Then, f)}
		}
		if e.Else != nil {
			c.Else = Transform(e.Else, f)
		}
		return &c
	}
	return e
}

// VisitColumns calls f for all columns of an expression.
func VisitColumns(e Expr, f func(*Column)) {
	Transform(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			f(c)
		}
		return e, false
	})
}

// ColumnsUsed are the places of the columns of some expressions, sorted. An expression may be nil.
func ColumnsUsed(all ...Expr) (columns []int) {
	for _, e := range all {
		if e != nil {
			columns = UnionOf(columns, ColumnsOf(e))
		}
	}
	return columns
}

// Condition is an expression over the columns that it needs, and no others.
type Condition struct {
	Expr
	// Columns are their places in the node.
	Columns []int
}

// Conditions are the parts of one between which there is AND, in their order.
func Conditions(e Expr) (all []Condition) {
	for _, c := range Conjuncts(e) {
		columns, at := ColumnsOf(c), map[int]int{}
		for i, place := range columns {
			at[place] = i
		}
		all = append(all, Condition{Remap(c, at), columns})
	}
	return all
}

// Shift is an expression whose columns stand at other places.
func Shift(e Expr, by int) Expr {
	return Transform(e, func(e Expr) (Expr, bool) {
		c, ok := e.(*Column)
		if !ok {
			return e, false
		}
		moved := *c
		moved.Index += by
		return &moved, true
	})
}

// Conjuncts are the parts between which there is AND.
func Conjuncts(e Expr) []Expr {
	if c, ok := e.(*Call); ok && c.Name == "and" {
		return append(Conjuncts(c.Args[0]), Conjuncts(c.Args[1])...)
	}
	return []Expr{e}
}

func ConstantKey() []Expr { return []Expr{Integer(parse.Place{}, 1)} }

// Within reports whether all columns of a condition, of which there is one, are among [from, to).
func Within(e Expr, from, to int) bool {
	some, all := false, true
	VisitColumns(e, func(c *Column) { some, all = true, all && from <= c.Index && c.Index < to })
	return some && all
}

// Substitute puts expressions in the places of the columns that have their values.
func Substitute(e Expr, items []Item) Expr {
	return Transform(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			return items[c.Index].Expr, true
		}
		return e, false
	})
}

// ColumnsOf are the places of an expression's columns, sorted.
func ColumnsOf(e Expr) (places []int) {
	VisitColumns(e, func(c *Column) { places = append(places, c.Index) })
	return UnionOf(places, nil)
}

// UnionOf has each place once, in order.
func UnionOf(a, b []int) []int {
	all := append(slices.Clone(a), b...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Remap is an expression over a node whose columns stand elsewhere.
func Remap(e Expr, places map[int]int) Expr {
	return Transform(e, func(e Expr) (Expr, bool) {
		c, ok := e.(*Column)
		if !ok {
			return e, false
		}
		to := *c
		to.Index = places[c.Index]
		return &to, true
	})
}

// AllColumns are those of all columns of a node.
func AllColumns(n Node) []int {
	all := make([]int, len(n.Columns()))
	for i := range all {
		all[i] = i
	}
	return all
}

func NullOf(t table.Type) Expr {
	c := &Const{Value: table.NewVector(t.Kind.Store(), 1), DataType: t}
	c.Value.SetNull(0, 1)
	return c
}

func PlaceOf(e Expr) parse.Place {
	if p, ok := e.(interface{ At() parse.Place }); ok {
		return p.At()
	}
	return parse.Place{}
}

// And is true where each of some conditions is; nil if there is none.
func And(conditions []Expr) Expr {
	if len(conditions) == 0 {
		return nil
	}
	out := conditions[0]
	for _, c := range conditions[1:] {
		out = BoolCall(PlaceOf(c), "and", out, c)
	}
	return out
}
