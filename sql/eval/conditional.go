package eval

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// andOr compiles AND and OR. It evaluates the right operand only for the rows that the left one does not decide.
func andOr(e *logical.Call, retained bool) (Program, error) {
	args, err := CompileAll(e.Args)
	if err != nil {
		return nil, err
	}
	decides := e.Name == "or" // the value that decides the result alone
	out := output{store: table.InBools, retained: retained}
	var open []int32
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		l, err := args[0](c, rows)
		if err != nil {
			return nil, err
		}
		rows, open = orAll(rows, c.Rows), open[:0]
		for _, i := range rows {
			if l.Null(int(i)) || l.Bools[i] != decides {
				open = append(open, i)
			}
		}
		to := out.of(c.Rows)
		for _, i := range rows {
			to.Bools[i] = decides
		}
		if len(open) == 0 {
			return to, nil
		}
		r, err := args[1](c, open)
		if err != nil {
			return nil, err
		}
		for _, i := range open {
			switch right := r.Null(int(i)); {
			case !right && r.Bools[i] == decides:
			case right || l.Null(int(i)):
				to.SetNull(int(i), c.Rows)
			default:
				to.Bools[i] = !decides
			}
		}
		return to, nil
	}, nil
}

func isNull(e *logical.Call, retained bool) (Program, error) {
	arg, err := Compile(e.Args[0], false)
	if err != nil {
		return nil, err
	}
	out := output{store: table.InBools, retained: retained}
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		v, err := arg(c, rows)
		if err != nil {
			return nil, err
		}
		to := out.of(c.Rows)
		clear(to.Bools[:c.Rows])
		copy(to.Bools, v.Nulls)
		return to, nil
	}, nil
}

func distinct(e *logical.Call, retained bool) (Program, error) {
	args, err := CompileAll(e.Args)
	if err != nil {
		return nil, err
	}
	compare := function.ComparatorOf(e.Args[0].Type())
	out := output{store: table.InBools, retained: retained}
	same := e.Name == "is not distinct from"
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		a, err := args[0](c, rows)
		if err != nil {
			return nil, err
		}
		b, err := args[1](c, rows)
		if err != nil {
			return nil, err
		}
		to := out.of(c.Rows)
		return to, EachRow(rows, c.Rows, func(i int) error {
			equal := a.Null(i) == b.Null(i) && (a.Null(i) || compare(a, i, b, i) == 0)
			to.Bools[i] = equal == same
			return nil
		})
	}, nil
}

// in compiles IN, which is true if a list value is equal, and otherwise NULL if the argument or a list value is NULL.
func in(e *logical.Call, retained bool) (Program, error) {
	args, err := CompileAll(e.Args)
	if err != nil {
		return nil, err
	}
	t := e.Args[0].Type()
	compare := function.ComparatorOf(t)
	out := output{store: table.InBools, retained: retained}
	known, null := constants(e.Args[1:], t)
	vectors := make([]*table.Vector, len(args))
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		var err error
		if vectors[0], err = args[0](c, rows); err != nil {
			return nil, err
		}
		to := out.of(c.Rows)
		if known != nil {
			var key []byte
			return to, EachRow(rows, c.Rows, func(i int) error {
				if vectors[0].Null(i) {
					to.SetNull(i, c.Rows)
					return nil
				}
				key = rowenc.AppendKey(key[:0], t, vectors[0], i)
				if to.Bools[i] = known[string(key)]; !to.Bools[i] && null {
					to.SetNull(i, c.Rows)
				}
				return nil
			})
		}
		for j, a := range args[1:] {
			if vectors[j+1], err = a(c, rows); err != nil {
				return nil, err
			}
		}
		return to, EachRow(rows, c.Rows, func(i int) error {
			to.Bools[i] = false
			null := vectors[0].Null(i)
			for _, v := range vectors[1:] {
				switch {
				case vectors[0].Null(i) || v.Null(i):
					null = true
				case compare(vectors[0], i, v, i) == 0:
					to.Bools[i] = true
					return nil
				}
			}
			if null {
				to.SetNull(i, c.Rows)
			}
			return nil
		})
	}, nil
}

// constants returns the encoded keys of a list of constants, or nil if an item is not a constant.
func constants(list []logical.Expr, t table.Type) (known map[string]bool, null bool) {
	known = map[string]bool{}
	for _, e := range list {
		c, ok := e.(*logical.Const)
		if !ok {
			return nil, false
		}
		if c.Null() {
			null = true
			continue
		}
		known[string(rowenc.AppendKey(nil, t, &c.Value, 0))] = true
	}
	return known, null
}

// coalesce evaluates each argument only for the rows in which all earlier ones are NULL.
func coalesce(e *logical.Call, retained bool) (Program, error) {
	args, err := CompileAll(e.Args)
	if err != nil {
		return nil, err
	}
	store := e.DataType.Kind.Store()
	out := output{store: store, retained: retained}
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		to := out.of(c.Rows)
		rows = orAll(rows, c.Rows)
		for _, a := range args {
			v, err := a(c, rows)
			if err != nil {
				return nil, err
			}
			var open []int32
			for _, i := range rows {
				if v.Null(int(i)) {
					open = append(open, i)
				} else {
					function.Copy(store, to, int(i), v, int(i))
				}
			}
			if rows = open; len(rows) == 0 {
				return to, nil
			}
		}
		for _, i := range rows {
			to.SetNull(int(i), c.Rows)
		}
		return to, nil
	}, nil
}
