package eval_test

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// reference evaluates an expression for one row of a flat chunk. It uses only kernels and comparators, and so none of
// the loops, encodings and caches of a compiled program.
type reference struct {
	kernels map[*logical.Call]function.Kernel
	chunk   *table.Chunk
	row     int32
	failed  bool
}

func truth(is, null bool) *table.Vector { return &table.Vector{Bools: []bool{is}, Nulls: []bool{null}} }

func is(v *table.Vector, want bool) bool { return !v.Null(0) && v.Bools[0] == want }

func nullOf(e logical.Expr) *table.Vector { return new(eval.NullVector(e.Type(), 1)) }

// passes evaluates a filter, which stops at the first conjunct that is not true.
func (r *reference) passes(e logical.Expr) bool {
	if c, ok := e.(*logical.Call); ok && c.Name == "and" {
		return r.passes(c.Args[0]) && r.passes(c.Args[1])
	}
	return is(r.value(e), true)
}

func (r *reference) value(e logical.Expr) *table.Vector {
	switch e := e.(type) {
	case *logical.Column:
		return new(r.chunk.Columns[e.Index].Pick([]int32{r.row}))
	case *logical.Const:
		return &e.Value
	case *logical.Case:
		for _, w := range e.When {
			if is(r.value(w.If), true) {
				return r.value(w.Then)
			}
		}
		if e.Else == nil {
			return nullOf(e)
		}
		return r.value(e.Else)
	}
	c := e.(*logical.Call)
	var args []*table.Vector
	for _, arg := range c.Args {
		v := r.value(arg)
		if c.Name == "coalesce" && !v.Null(0) || c.Name == "and" && is(v, false) || c.Name == "or" && is(v, true) {
			return v
		}
		args = append(args, v)
	}
	return r.call(c, args)
}

func (r *reference) call(c *logical.Call, args []*table.Vector) *table.Vector {
	null := slices.ContainsFunc(args, func(v *table.Vector) bool { return v.Null(0) })
	order := func(v *table.Vector) int { return function.ComparatorOf(c.Args[0].Type())(args[0], 0, v, 0) }
	equal := func(v *table.Vector) bool { return !args[0].Null(0) && !v.Null(0) && order(v) == 0 }
	switch {
	case c.Name == "coalesce", c.Name == "nullif" && equal(args[1]), null && logical.Strict(c):
		return nullOf(c)
	case c.Name == "nullif":
		return args[0]
	case c.Name == "and", c.Name == "or":
		return truth(c.Name == "and", null)
	case c.Name == "is null":
		return truth(null, false)
	case strings.HasSuffix(c.Name, "distinct from"):
		return truth((equal(args[1]) || args[0].Null(0) && args[1].Null(0)) != (c.Name == "is distinct from"), false)
	case c.Name == "in":
		found := slices.ContainsFunc(args[1:], equal)
		return truth(found, null && !found)
	case function.Meets[c.Name] != nil:
		return truth(function.Meets[c.Name](order(args[1])), false)
	}
	if r.kernels[c] == nil {
		r.kernels[c] = eval.Must(function.Lookup(c.Name).KernelFor(c.Described()))
	}
	to := table.NewVector(c.DataType.Kind.Store(), 1)
	if r.kernels[c](args, &to, 0) != nil {
		r.failed = true
		return nullOf(c)
	}
	return &to
}
