package eval

import (
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// andOr compiles AND and OR. It evaluates the right operand only for the rows that the left one does not decide.
func andOr(e *logical.Call, args operands) Program {
	decides := e.Name == "or" // the value that decides the result alone
	var out vector.Buffer
	var open []int32
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		l, err := args[0].evaluateFlat(c, rows)
		if err != nil {
			return nil, err
		}
		if isOneRow(c, rows) && !l.Null(0) {
			if l.Bools[0] == decides {
				return l, nil
			}
			return args[1].evaluateFlat(c, rows)
		}
		rows = orAll(rows, c.Rows)
		to := out.Reset(table.InBools, c.Rows)
		open = Sized(open, len(rows))
		n := 0
		for _, i := range rows {
			to.Bools[i] = decides
			open[n] = i
			n += function.Bit(l.Null(int(i))) | function.Bit(l.Bools[i] != decides)
		}
		if n == 0 {
			return to, nil
		}
		rows = open[:n]
		r, err := args[1].evaluateFlat(c, rows)
		if err != nil {
			return nil, err
		}
		assignValues(to.Bools, r.Bools, nil, rows)
		if l.Nulls != nil || r.Nulls != nil {
			to.Nulls = out.Nulls(c.Rows)
			for _, i := range rows {
				to.Nulls[i] = r.Null(int(i)) || l.Null(int(i)) && r.Bools[i] != decides
			}
		}
		return to, nil
	}
}

func isNull(args operands) Program {
	var out vector.Buffer
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if err := args.evaluate(c, rows); err != nil {
			return nil, err
		}
		if isOneRow(c, rows) {
			return &oneBool[function.Bit(args[0].value.Null(0))], nil
		}
		to := out.Reset(table.InBools, c.Rows)
		clear(to.Bools)
		copy(to.Bools, args[0].value.Nulls)
		return to, nil
	}
}

func distinct(e *logical.Call, args operands) Program {
	equality := newComparison("=", e, args)
	same := e.Name == "is not distinct from"
	var out vector.Buffer
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		rows = orAll(rows, c.Rows)
		equal, err := equality.choose(c, rows)
		if err != nil {
			return nil, err
		}
		to := out.Reset(table.InBools, c.Rows)
		a, b := args[0].value, args[1].value
		for _, i := range rows {
			to.Bools[i] = (a.Null(int(i)) && b.Null(int(i))) == same
		}
		setFlags(to.Bools, equal, same)
		return to, nil
	}
}

// nullIf returns its first argument, in the same encoding, with more NULLs.
func nullIf(e *logical.Call, args operands) Program {
	equality := newComparison("=", e, args)
	var out table.Vector
	var nulls []bool
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		equal, err := equality.choose(c, orAll(rows, c.Rows))
		if err != nil || len(equal) == 0 {
			return args[0].value, err
		}
		out = *args[0].value
		nulls = Sized(nulls, c.Rows)
		clear(nulls)
		copy(nulls, out.Nulls)
		setFlags(nulls, equal, true)
		out.Nulls = nulls
		return &out, nil
	}
}
