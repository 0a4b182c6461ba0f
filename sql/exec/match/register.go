package match

import (
	"cmp"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// register computes one [logical.MatchValue]. Its contents are a string, which is empty while its variable has no rows:
//
//   - for an aggregate, the encoded accumulator;
//   - for FIRST, the number of rows in one byte, followed by the value and its length once the offset has been reached;
//   - for LAST, the number of values in one byte, followed by the last offset+1 values, each with its length.
type register struct {
	logical.MatchValue
	aggregate   *eval.AggregateFunction
	arg, filter eval.Program // may be nil
	rows        *recentRows
	accumulator eval.Partial

	// argument is the encoded argument of a navigation, for the given version of rows.
	argument []byte
	version  int64
	updated  []byte
}

func newRegister(v logical.MatchValue, rows *recentRows) (r *register, err error) {
	r = &register{MatchValue: v, rows: rows}
	arg := v.Arg
	if a := v.Aggregate; a != nil {
		r.aggregate = eval.AggregateOf(a)
		arg = a.Arg
		if a.Filter != nil {
			r.filter, err = eval.Compile(a.Filter, false)
		}
	}
	if arg != nil && err == nil {
		r.arg, err = eval.Compile(arg, false)
	}
	return r, err
}

// update returns the contents after the current row has been mapped to a variable. They are valid until the next call.
func (r *register) update(contents string, variable int) (_ string, err error) {
	if r.Variable != variable && r.Variable != logical.AnyVariable {
		return contents, nil
	}
	if r.aggregate != nil {
		err = r.accumulate(contents)
		r.updated = r.accumulator.Append(r.updated[:0])
		return rowenc.Lent(r.updated), err
	}
	count, values := 0, ""
	if contents != "" {
		count = int(contents[0])
		values = contents[1:]
	}
	if count > r.Offset {
		if r.First {
			return contents, nil
		}
		_, values = rowenc.CutText(values)
		count--
	}
	r.updated = append(append(r.updated[:0], byte(count+1)), values...)
	if !r.First || count == r.Offset {
		err = r.evaluateArgument()
		r.updated = rowenc.AppendText(r.updated, rowenc.Lent(r.argument))
	}
	return rowenc.Lent(r.updated), err
}

func (r *register) evaluateArgument() error {
	if r.version == r.rows.version {
		return nil
	}
	row := r.rows.back(r.Previous)
	r.version = r.rows.version
	if row == nil {
		r.argument = append(r.argument[:0], 0) // NULL
		return nil
	}
	v, err := r.arg(row, nil)
	if err == nil {
		r.argument = rowenc.AppendNullable(r.argument[:0], r.Type(), v, 0)
	}
	return err
}

func (r *register) loadAccumulator(contents string) { r.accumulator.Read(cmp.Or(contents, "\x00")) }

// accumulate sets the accumulator to some contents, and adds the current row.
func (r *register) accumulate(contents string) error {
	r.loadAccumulator(contents)
	row := r.rows.back(0)
	if r.filter != nil {
		if counts, err := isTrue(r.filter, row); !counts {
			return err
		}
	}
	if r.arg == nil {
		r.accumulator.Rows++
		return nil
	}
	v, err := r.arg(row, nil)
	if err != nil || v.Null(0) {
		return err
	}
	return r.aggregate.Add(&r.accumulator, v, 0)
}

// null is the list of NULL flags of a vector whose only row is NULL. It is never modified.
var null = []bool{true}

// read sets a vector of one row to the value of some contents.
func (r *register) read(contents string, to *table.Vector) error {
	to.Nulls = nil
	if r.aggregate != nil {
		r.loadAccumulator(contents)
		return r.aggregate.Finish(&r.accumulator, to, 0)
	}
	if contents != "" && int(contents[0]) > r.Offset {
		if value, _ := rowenc.CutText(contents[1:]); value[0] != 0 {
			rowenc.ReadValue(value[1:], r.Type().Kind.Store(), to, 0)
			return nil
		}
	}
	to.Nulls = null
	return nil
}

// isTrue evaluates a condition for a chunk of one row.
func isTrue(condition eval.Program, row *table.Chunk) (bool, error) {
	v, err := condition(row, nil)
	return err == nil && v.Bools[0] && !v.Null(0), err
}
