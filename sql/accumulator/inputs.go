package accumulator

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// inputs evaluates the filters and arguments of aggregates, each distinct one once.
type inputs struct {
	expressions []*input
	types       []table.Type
	columns     []*table.Vector
	passing     []int32
	collected   []collectedText
}

// collectedText is a column of strings that is copied for each row, even if its rows share one long string.
type collectedText struct {
	column   int
	call     *logical.AggregateCall
	maxBytes int64
}

// input is an expression. It gives one column, or one for each value that it packs.
type input struct {
	key     string
	program eval.Program
	column  int
	// filter is the column that selects the rows for which the expression may be evaluated, or -1.
	filter int
	// packed has the types of the values if the expression is the result of a pack that an earlier operator has computed.
	packed []table.Type

	condition, values decoder
	unpacker          unpacker
	masked            []output
}

// add returns the columns of a call's arguments, and that of its filter or -1.
func (in *inputs) add(a *logical.AggregateCall) (columns []int, filter int, err error) {
	filter = -1
	if a.Filter != nil {
		if filter, err = in.columnOf(a.Filter, -1, nil); err != nil {
			return nil, 0, err
		}
	}
	if a.Arg == nil {
		return nil, filter, nil
	}
	args := []logical.Expr{a.Arg}
	packed := a.ArgTypes
	if c, ok := a.Arg.(*logical.Call); ok && c.Name == "pack" && packed != nil {
		args = c.Args
		packed = nil
	}
	for _, e := range args {
		first, err := in.columnOf(e, filter, packed)
		if err != nil {
			return nil, 0, err
		}
		for i := range max(1, len(packed)) {
			columns = append(columns, first+i)
		}
	}
	for _, column := range columns {
		if Collects(a) && in.types[column].Kind.Store() == table.InTexts {
			in.collected = append(in.collected, collectedText{column, a, 2 * eval.MaxValueBytes()})
		}
	}
	return columns, filter, nil
}

// checkSize refuses a chunk whose copy would not fit in memory, and so could not be spilled either.
func (in *inputs) checkSize(rows []int32) error {
	for _, text := range in.collected {
		v := in.columns[text.column]
		var bytes int64
		for _, row := range rows {
			if !v.Null(int(row)) {
				values, i := vector.Entry(v, int(row))
				bytes += int64(len(values.Texts[i]))
			}
		}
		if bytes > text.maxBytes {
			err := fmt.Errorf("the values of one batch of rows need more than %d MB", text.maxBytes>>20)
			return eval.Locate(&logical.Call{Place: text.call.Place}, flow.Advise(err, flow.RaiseMemory.Remedy().Prefix("use shorter values, or ")))
		}
	}
	return nil
}

// columnOf returns the first column of an expression.
func (in *inputs) columnOf(e logical.Expr, filter int, packed []table.Type) (int, error) {
	if _, ok := e.(*logical.Column); ok && packed == nil { // It cannot fail.
		filter = -1
	}
	key := fmt.Sprint(e, filter, packed)
	logical.Visit(e, func(e logical.Expr) { key += " " + e.Type().String() })
	known := slices.IndexFunc(in.expressions, func(x *input) bool { return x.key == key })
	if known >= 0 && !logical.Volatile(e) {
		return in.expressions[known].column, nil
	}
	program, err := eval.CompileEncoded(e)
	if err != nil {
		return 0, err
	}
	x := &input{key: key, program: program, column: len(in.types), filter: filter, packed: packed, masked: make([]output, max(1, len(packed)))}
	in.expressions = append(in.expressions, x)
	if packed == nil {
		in.types = append(in.types, e.Type())
	}
	in.types = append(in.types, packed...)
	return x.column, nil
}

func (in *inputs) evaluate(c *table.Chunk, rows []int32) ([]*table.Vector, error) {
	in.columns = in.columns[:0]
	for _, x := range in.expressions {
		some := rows
		if x.filter >= 0 && len(rows) > 0 {
			in.passing = eval.Chosen(x.condition.flat(in.columns[x.filter], rows), rows, c.Rows, in.passing[:0])
			some = in.passing
		}
		if err := in.appendColumns(x, c, some); err != nil {
			return nil, err
		}
		if len(some) == len(rows) {
			continue
		}
		for i := range x.masked { // The other rows are undefined, but the caller may copy them.
			column := x.column + i
			v := x.values.plain(in.columns[column], some)
			in.columns[column] = x.masked[i].only(v, some, c.Rows)
		}
	}
	return in.columns, nil
}

func (in *inputs) appendColumns(x *input, c *table.Chunk, rows []int32) error {
	if len(rows) == 0 {
		for i := range x.masked {
			in.columns = append(in.columns, x.masked[i].flat(in.types[x.column+i].Kind.Store(), c.Rows))
		}
		return nil
	}
	chosen := rows
	if len(rows) == c.Rows {
		chosen = nil
	}
	v, err := x.program(c, chosen)
	switch {
	case err != nil:
	case x.packed == nil:
		in.columns = append(in.columns, v)
	default:
		in.columns = append(in.columns, x.unpacker.unpack(x.packed, x.values.flat(v, rows).Texts, rows)...)
	}
	return err
}

// unpacker decodes rows that the function pack has encoded.
type unpacker struct{ outputs }

// unpack returns columns that are indexed as packed is, and whose strings refer to it.
func (u *unpacker) unpack(types []table.Type, packed []string, rows []int32) []*table.Vector {
	to := u.sized(len(types))
	for j, t := range types {
		to[j].flat(t.Kind.Store(), len(packed))
	}
	for _, row := range rows {
		readRow(packed[row], types, to, int(row), len(packed))
	}
	return u.vectors
}

// readRow decodes a row into row i of n. An empty string has only NULLs.
func readRow(row string, types []table.Type, to []output, i, n int) {
	for j := range to {
		row = to[j].read(row, types[j].Kind.Store(), i, n)
	}
}

// read decodes the first value of a row into row i of n, and returns the other values.
func (o *output) read(row string, store table.Store, i, n int) string {
	if row == "" || row[0] == 0 {
		o.setNull(i, n)
		return row[min(1, len(row)):]
	}
	return rowenc.ReadValue(row[1:], store, &o.Vector, i)
}
