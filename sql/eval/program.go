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
// values of its result are undefined. The chunk may be lent and have encoded vectors. The result may share memory with
// the chunk, must not be modified, and is valid until the next call.
type Program func(c *table.Chunk, rows []int32) (*table.Vector, error)

// Compile compiles an expression whose results are flat. The program never overwrites the bytes of their strings. With
// retained it does not overwrite their slices either, so they can be sent downstream. The results for a lent chunk are
// always lent.
func Compile(e logical.Expr, retained bool) (Program, error) {
	if c, ok := e.(*logical.Const); ok {
		return repeated(c), nil
	}
	program, err := compiler{}.compile(e)
	if err != nil {
		return nil, err
	}
	column, isColumn := e.(*logical.Column)
	if retained && !isColumn {
		return copying(program, e.Type().Kind.Store()), nil
	}
	return (&operand{program: program, column: column}).evaluateFlat, nil
}

// copying returns a program that copies the results of p to new flat vectors.
func copying(p Program, store table.Store) Program {
	var out table.Vector
	var live []int32
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		v, err := p(c, rows)
		if err != nil {
			return nil, err
		}
		if rows == nil && v.Nulls == nil && vector.IsFlat(v) && c.Rows > 0 {
			out.Nulls = nil
			cloneValues(store, &out, v, c.Rows)
			return &out, nil
		}
		out = table.NewVector(store, c.Rows)
		rows = orAll(rows, c.Rows)
		if v.Nulls != nil {
			out.Nulls = slices.Clone(v.Nulls[:c.Rows])
			live = NonNull(v, rows, Sized(live, len(rows)))
			rows = live
		}
		assign(&out, v, rows)
		return &out, nil
	}
}

// clone costs less than [slices.Clone] for few values.
func clone[T any](from []T) []T {
	to := make([]T, len(from))
	copy(to, from)
	return to
}

func cloneValues(store table.Store, to, from *table.Vector, n int) {
	switch store {
	case table.InBools:
		to.Bools = clone(from.Bools[:n])
	case table.InIntegers:
		to.Integers = clone(from.Integers[:n])
	case table.InFloats:
		to.Floats = clone(from.Floats[:n])
	case table.InTexts:
		to.Texts = clone(from.Texts[:n])
	case table.InNumbers:
		to.Numbers = clone(from.Numbers[:n])
	case table.InIntervals:
		to.Intervals = clone(from.Intervals[:n])
	}
}

// CompileEncoded compiles an expression whose results may have any encoding, and are lent until the next call.
func CompileEncoded(e logical.Expr) (Program, error) { return compiler{lends: true}.compile(e) }

// CompileAllEncoded calls [CompileEncoded] for each expression.
func CompileAllEncoded(all []logical.Expr) ([]Program, error) {
	return compileEach(all, CompileEncoded)
}

// CompileAll calls [Compile] for each expression, whose results are not retained.
func CompileAll(all []logical.Expr) ([]Program, error) {
	return compileEach(all, func(e logical.Expr) (Program, error) { return Compile(e, false) })
}

func compileEach(all []logical.Expr, compile func(logical.Expr) (Program, error)) (_ []Program, err error) {
	out := make([]Program, len(all))
	for i, e := range all {
		if out[i], err = compile(e); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// compiler makes programs whose results may have any encoding.
type compiler struct {
	// lends lets the programs reuse the memory of the strings that they return.
	lends bool
	// cached reports that an enclosing expression is evaluated once for each entry of a dictionary.
	cached bool
}

func (k compiler) compile(e logical.Expr) (Program, error) {
	if column := k.cachedColumn(e); column != nil {
		k.cached = true
		p, err := k.compile(e)
		return valuesPerEntry(p, column, e.Type().Kind.Store()), err
	}
	switch e := e.(type) {
	case *logical.Column:
		i := e.Index
		return func(c *table.Chunk, _ []int32) (*table.Vector, error) { return &c.Columns[i], nil }, nil
	case *logical.Const:
		return literal(e), nil
	case *logical.Case:
		return k.caseOf(e)
	case *logical.Call:
		return k.call(e)
	}
	return nil, fmt.Errorf("eval: cannot compile an expression of type %T", e)
}

// cachedColumn returns the column for whose dictionary entries the results of an expression should be cached, or nil.
func (k compiler) cachedColumn(e logical.Expr) *logical.Column {
	if k.cached || isTrivial(e) {
		return nil
	}
	return soleColumn(e)
}

// isTrivial reports whether an expression is a column, or a test of one that costs less than a look-up.
func isTrivial(e logical.Expr) bool {
	if c, ok := e.(*logical.Call); ok && c.UDF == nil && (c.Name == "is null" || c.Name == "not") {
		return isTrivial(c.Args[0])
	}
	_, isColumn := e.(*logical.Column)
	return isColumn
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
