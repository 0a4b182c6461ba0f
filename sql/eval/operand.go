package eval

import (
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// operand is a compiled argument, with the memory in which its result is decoded.
type operand struct {
	program Program
	// repeated is set for a literal, which it expands only once.
	repeated Program
	// column is set for a column, which needs no call of the program.
	column *logical.Column
	// value is the latest result, in any encoding.
	value  *table.Vector
	buffer *vector.Buffer // allocated on first use
}

// operands are the arguments of a call.
type operands []operand

// operands compiles the arguments of a call, except for a list of constants after IN.
func (k compiler) operands(e *logical.Call) (_ operands, err error) {
	args := e.Args
	if e.UDF == nil && e.Name == "in" && allLiterals(args[1:]) {
		args = args[:1]
	}
	all := make(operands, len(args))
	for i, arg := range args {
		if i == 0 {
			all[i].program, err = k.firstArgument(e)
		} else {
			all[i].program, err = k.compile(arg)
		}
		if err != nil {
			return nil, err
		}
		all[i].column, _ = arg.(*logical.Column)
		if c, ok := arg.(*logical.Const); ok {
			all[i].repeated = repeated(c)
		}
	}
	return all, nil
}

func allLiterals(all []logical.Expr) bool {
	return !slices.ContainsFunc(all, func(e logical.Expr) bool {
		_, isLiteral := e.(*logical.Const)
		return !isLiteral
	})
}

func (o *operand) evaluate(c *table.Chunk, rows []int32) (err error) {
	o.value, err = o.program(c, rows)
	return err
}

// evaluateFlat returns the result as a flat vector.
func (o *operand) evaluateFlat(c *table.Chunk, rows []int32) (*table.Vector, error) {
	if o.column != nil && vector.IsFlat(&c.Columns[o.column.Index]) {
		return &c.Columns[o.column.Index], nil
	}
	if o.repeated != nil {
		return o.repeated(c, rows)
	}
	v, err := o.program(c, rows)
	if err != nil || vector.IsFlat(v) {
		return v, err
	}
	return o.memory().Flat(v, rows, c.Rows), nil
}

func (o *operand) memory() *vector.Buffer {
	if o.buffer == nil {
		o.buffer = new(vector.Buffer)
	}
	return o.buffer
}

// flat returns some rows of the value as a flat vector.
func (o *operand) flat(c *table.Chunk, rows []int32) *table.Vector {
	switch {
	case vector.IsFlat(o.value):
		return o.value
	case o.repeated != nil:
		v, _ := o.repeated(c, rows) // It cannot fail.
		return v
	}
	return o.memory().Flat(o.value, rows, c.Rows)
}

// decoded returns some rows of the value as a flat or narrow vector.
func (o *operand) decoded(rows []int32, n int) *table.Vector {
	if o.value.Form.Dictionary == nil {
		return o.value
	}
	return o.memory().Decode(o.value, rows, n)
}

func (all operands) evaluate(c *table.Chunk, rows []int32) error {
	for i := range all {
		if err := all[i].evaluate(c, rows); err != nil {
			return err
		}
	}
	return nil
}

// vary reports whether any value is not a constant.
func (all operands) vary() bool {
	return slices.ContainsFunc(all, func(o operand) bool { return !vector.IsConstant(o.value) })
}

// nulls flags the rows in which any value is NULL. It returns nil if no value has flags.
func (all operands) nulls(memory *vector.Buffer, n int) (nulls []bool) {
	for i := range all {
		switch flags := all[i].value.Nulls; {
		case flags == nil:
		case nulls == nil:
			nulls = memory.Nulls(n)
			copy(nulls, flags)
		default:
			for row, null := range flags[:min(len(flags), n)] {
				nulls[row] = function.Bit(nulls[row])|function.Bit(null) != 0
			}
		}
	}
	return nulls
}

// literal returns a program whose results are constant vectors.
func literal(e *logical.Const) Program {
	store := e.DataType.Kind.Store()
	if store == 0 {
		return repeated(e)
	}
	var values entries
	if !e.Null() {
		values.add(store, &e.Value, 0)
	}
	var v table.Vector
	return func(c *table.Chunk, _ []int32) (*table.Vector, error) {
		switch {
		case c.Rows > 0 && len(v.Form.Codes) == c.Rows:
		case e.Null():
			v = vector.Null(store, c.Rows)
		default:
			v = vector.Constant(&values.Dictionary, c.Rows)
		}
		return &v, nil
	}
}

// repeated returns a program that repeats a value in a flat vector, which is immutable and grows to the largest chunk.
func repeated(e *logical.Const) Program {
	var all *table.Vector
	have := -1
	return func(c *table.Chunk, _ []int32) (*table.Vector, error) {
		if have < c.Rows {
			have = c.Rows
			all = new(e.Value.Pick(make([]int32, have)))
			if e.DataType.Kind.Store() == 0 {
				*all = table.NewVector(table.InTexts, have)
			}
		}
		return all, nil
	}
}

// resultIn returns a vector to compute into. It drops the previous strings, or each row that is not selected would keep
// the memory of another chunk alive.
func resultIn(memory *vector.Buffer, store table.Store, n int) *table.Vector {
	v := memory.Reset(store, n)
	clear(v.Texts)
	return v
}

// assign copies the values of some rows, which are not NULL, from a vector in any encoding. If to is narrow, from must
// have narrow values of the same scale.
func assign(to, from *table.Vector, rows []int32) {
	codes := from.Form.Codes
	if d := from.Form.Dictionary; d != nil {
		from = &d.Values
	}
	if from.Form.Narrow && !to.Form.Narrow {
		widen(to.Numbers, from.Integers, from.Form.Scale, codes, rows)
		return
	}
	assignValues(to.Bools, from.Bools, codes, rows)
	assignValues(to.Integers, from.Integers, codes, rows)
	assignValues(to.Floats, from.Floats, codes, rows)
	assignValues(to.Texts, from.Texts, codes, rows)
	assignValues(to.Numbers, from.Numbers, codes, rows)
	assignValues(to.Intervals, from.Intervals, codes, rows)
}

func widen(to []table.Number, units []int64, scale int32, codes, rows []int32) {
	if codes == nil && isPrefix(rows) {
		to = to[:len(rows)]
		for i, x := range units[:len(rows)] {
			to[i] = vector.Number(x, scale)
		}
		return
	}
	for _, row := range rows {
		at := row
		if codes != nil {
			at = codes[row]
		}
		to[row] = vector.Number(units[at], scale)
	}
}

func assignValues[T any](to, from []T, codes, rows []int32) {
	switch {
	case to == nil:
	case codes != nil:
		for _, row := range rows {
			to[row] = from[codes[row]]
		}
	case isPrefix(rows):
		copy(to, from[:len(rows)])
	default:
		for _, row := range rows {
			to[row] = from[row]
		}
	}
}
