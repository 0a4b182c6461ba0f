package eval

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Program is a compiled expression. It computes the selected rows of a chunk, or all rows if rows is nil; the other
// values of its result are undefined. The result is valid until the next call, unless the program was compiled with
// sent.
type Program func(c *table.Chunk, rows []int32) (*table.Vector, error)

// Compile compiles an expression. With retained, the program never overwrites its results, so they can be sent
// downstream.
func Compile(e logical.Expr, retained bool) (Program, error) {
	switch e := e.(type) {
	case *logical.Column:
		var flat vector.Buffer
		return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
			return flat.Flat(&c.Columns[e.Index], rows, c.Rows), nil
		}, nil
	case *logical.Const:
		return constant(e), nil
	case *logical.Case:
		return compileCase(e, retained)
	case *logical.Call:
		return call(e, retained)
	}
	return nil, fmt.Errorf("eval: cannot compile an expression of type %T", e)
}

// CompileEncoded compiles an expression whose results may have any encoding, and are lent until the next call.
func CompileEncoded(e logical.Expr) (Program, error) {
	if column, ok := e.(*logical.Column); ok {
		return func(c *table.Chunk, _ []int32) (*table.Vector, error) { return &c.Columns[column.Index], nil }, nil
	}
	return Compile(e, false)
}

// CompileAllEncoded calls [CompileEncoded] for each expression.
func CompileAllEncoded(all []logical.Expr) ([]Program, error) {
	out := make([]Program, len(all))
	for i, e := range all {
		var err error
		if out[i], err = CompileEncoded(e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func CompileAll(all []logical.Expr) ([]Program, error) {
	out := make([]Program, len(all))
	for i, e := range all {
		var err error
		if out[i], err = Compile(e, false); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// EvaluateAll runs programs on the selected rows of a chunk. A nil program gives a nil vector.
func EvaluateAll(all []Program, c *table.Chunk) ([]*table.Vector, error) {
	out := make([]*table.Vector, len(all))
	for i, p := range all {
		if p == nil {
			continue
		}
		var err error
		if out[i], err = p(c, c.Chosen); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Must returns the result of compiling an expression that has already been compiled once without an error.
func Must[T any](made T, err error) T {
	if err != nil {
		panic("eval: an expression that compiled once failed to compile again: " + err.Error())
	}
	return made
}

// constant repeats a value. Its vector is reused, and grows to the largest chunk.
func constant(e *logical.Const) Program {
	store := e.DataType.Kind.Store()
	var all table.Vector
	have := 0
	return func(c *table.Chunk, _ []int32) (*table.Vector, error) {
		if have < c.Rows {
			have = c.Rows
			all = e.Value.Pick(make([]int32, have))
			if store == 0 {
				all = table.NewVector(table.InTexts, have)
			}
		}
		return &all, nil
	}
}

// output is the vector that a program computes into.
type output struct {
	v        table.Vector
	store    table.Store
	retained bool
	capacity int
}

// of returns a vector of at least n rows, without NULLs.
func (r *output) of(n int) *table.Vector {
	if r.retained || r.capacity < n {
		r.v = table.NewVector(r.store, n)
		r.capacity = n
	}
	r.v.Nulls = nil
	return &r.v
}

// Locate adds the position of the failing call to an error, as a [*parse.Error].
func Locate(e *logical.Call, err error) error {
	if e.At() == (parse.Place{}) {
		return err
	}
	switch known, ok := errors.AsType[*parse.Error](err); {
	case ok && known.Place == (parse.Place{}):
		located := *known
		located.Place = e.At()
		return &located
	case ok:
		return err
	case strings.HasPrefix(e.Name, "cast") && e.Args[0].Type().Kind.Store() == table.InTexts:
		return parse.Errorf(e.At(), "", "%v", err).WithState(function.InputState(e.DataType, err))
	}
	return parse.Errorf(e.At(), "", "%v", err).WithState(function.SQLState(err))
}

// mergeNulls marks the rows that are NULL in any of the vectors.
func mergeNulls(to []bool, all []*table.Vector) {
	clear(to)
	for _, v := range all {
		for i, null := range v.Nulls[:min(len(v.Nulls), len(to))] {
			to[i] = to[i] || null
		}
	}
}

func EachRow(rows []int32, n int, f func(i int) error) error {
	if rows == nil {
		for i := range n {
			if err := f(i); err != nil {
				return err
			}
		}
		return nil
	}
	for _, i := range rows {
		if err := f(int(i)); err != nil {
			return err
		}
	}
	return nil
}

// AllRows returns the selection vector of n rows.
func AllRows(n int) []int32 {
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = int32(i)
	}
	return rows
}

// set copies a value, which may be NULL, to row i of n.
func set(s table.Store, to, from *table.Vector, i, n int) {
	if from.Null(i) {
		to.SetNull(i, n)
		return
	}
	function.Copy(s, to, i, from, i)
}

// Chosen appends to to the selected rows in which v is true.
func Chosen(v *table.Vector, rows []int32, n int, to []int32) []int32 {
	if rows == nil {
		for i, is := range v.Bools[:n] {
			if is && !v.Null(i) {
				to = append(to, int32(i))
			}
		}
		return to
	}
	for _, i := range rows {
		if v.Bools[i] && !v.Null(int(i)) {
			to = append(to, i)
		}
	}
	return to
}

// compileCase compiles CASE. It evaluates each result only for the rows that take its branch, so that an error in
// another row does not count.
func compileCase(e *logical.Case, retained bool) (Program, error) {
	branches := slices.Clone(e.When)
	if e.Else != nil {
		branches = append(branches, logical.When{Then: e.Else})
	}
	ifs, thens := make([]Program, len(branches)), make([]Program, len(branches))
	for i, b := range branches {
		var err error
		if b.If != nil {
			if ifs[i], err = Compile(b.If, false); err != nil {
				return nil, err
			}
		}
		if thens[i], err = Compile(b.Then, false); err != nil {
			return nil, err
		}
	}
	store := e.DataType.Kind.Store()
	out := output{store: store, retained: retained}
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		to := out.of(c.Rows)
		rows = orAll(rows, c.Rows)
		for i := range branches {
			take := rows
			if ifs[i] != nil {
				v, err := ifs[i](c, rows)
				if err != nil {
					return nil, err
				}
				take = Chosen(v, rows, c.Rows, nil)
				rows = without(rows, take)
			} else {
				rows = nil
			}
			if len(take) == 0 {
				continue
			}
			v, err := thens[i](c, take)
			if err != nil {
				return nil, err
			}
			for _, row := range take {
				set(store, to, v, int(row), c.Rows)
			}
		}
		for _, row := range rows {
			to.SetNull(int(row), c.Rows)
		}
		return to, nil
	}, nil
}

// without returns rows without some, which must be a subsequence of it.
func without(rows, some []int32) []int32 {
	if len(some) == 0 {
		return rows
	}
	out := make([]int32, 0, len(rows)-len(some))
	for _, r := range rows {
		if len(some) > 0 && some[0] == r {
			some = some[1:]
			continue
		}
		out = append(out, r)
	}
	return out
}

// RowsPerChunk is the greatest number of rows in a chunk that SQL operators produce.
const RowsPerChunk = 4096

// CompareBy compares two rows of a chunk in the order of some keys.
func CompareBy(keys []logical.SortKey, types []table.Type) func(c *table.Chunk, a, b int32) int {
	orders := make([]function.Comparator, len(keys))
	for i, k := range keys {
		orders[i] = function.ComparatorOf(types[k.Column])
	}
	return func(c *table.Chunk, a, b int32) int {
		for i, k := range keys {
			v := &c.Columns[k.Column]
			switch an, bn := v.Null(int(a)), v.Null(int(b)); {
			case an && bn:
				continue
			case an || bn:
				if an == k.NullsFirst {
					return -1
				}
				return 1
			}
			if n := orders[i](v, int(a), v, int(b)); n != 0 {
				if k.Descending {
					return -n
				}
				return n
			}
		}
		return 0
	}
}
