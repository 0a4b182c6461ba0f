package eval

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// branches merges the results of the branches of CASE or COALESCE, which cover the selected rows.
type branches struct {
	store table.Store
	taken []branch
	out   vector.Buffer
	live  []int32
}

// branch has the values of some rows.
type branch struct {
	values *table.Vector
	rows   []int32
}

func (b *branches) merge(n int) *table.Vector {
	if len(b.taken) == 1 {
		return b.taken[0].values
	}
	var to *table.Vector
	if scale, narrow := b.commonScale(); narrow {
		to = b.out.Reset(table.InIntegers, n)
		to.Form = vector.Form{Narrow: true, Scale: scale}
	} else {
		to = resultIn(&b.out, b.store, n)
	}
	for _, part := range b.taken {
		b.live = Sized(b.live, len(part.rows))
		live := NonNull(part.values, part.rows, b.live)
		assign(to, part.values, live)
		if len(live) == len(part.rows) {
			continue
		}
		if to.Nulls == nil {
			to.Nulls = b.out.Nulls(n)
		}
		assignValues(to.Nulls, part.values.Nulls, nil, part.rows)
	}
	return to
}

// commonScale reports whether all values are narrow decimals of one scale. They cannot be converted to one, because a
// decimal is printed with its own scale.
func (b *branches) commonScale() (scale int32, narrow bool) {
	if b.store != table.InNumbers {
		return 0, false
	}
	for _, part := range b.taken {
		if !slices.ContainsFunc(part.rows, func(row int32) bool { return !part.values.Null(int(row)) }) {
			continue
		}
		values, _ := vector.Entry(part.values, 0)
		if !values.Form.Narrow || narrow && values.Form.Scale != scale {
			return 0, false
		}
		scale = values.Form.Scale
		narrow = true
	}
	return scale, narrow
}

// conditions assigns rows to the branches of CASE.
type conditions struct {
	predicates []Predicate
	taken      [][]int32
	open       [][]int32 // the rows that remain after each predicate
	remainder  remainder
}

// split returns the rows of each WHEN, and those of ELSE.
func (s *conditions) split(c *table.Chunk, rows []int32) (_ [][]int32, err error) {
	rows = orAll(rows, c.Rows)
	clear(s.taken)
	for i := 0; i < len(s.predicates) && len(rows) > 0; i++ {
		if s.taken[i], err = s.predicates[i](c, rows); err != nil {
			return nil, err
		}
		rows = s.remainder.of(rows, s.taken[i], c.Rows, &s.open[i])
	}
	s.taken[len(s.predicates)] = rows
	return s.taken, nil
}

// caseOf compiles CASE. It evaluates each result only for the rows that take its branch, so that an error in another
// row does not count.
func (k compiler) caseOf(e *logical.Case) (Program, error) {
	whens := &conditions{taken: make([][]int32, len(e.When)+1), open: make([][]int32, len(e.When))}
	var results []logical.Expr
	for _, w := range e.When {
		p, err := k.predicate(w.If, false)
		if err != nil {
			return nil, err
		}
		whens.predicates = append(whens.predicates, p)
		results = append(results, w.Then)
	}
	results = append(results, cmp.Or(e.Else, logical.NullOf(e.DataType)))
	merged := branches{store: e.DataType.Kind.Store()}
	if allLiterals(results) && merged.store != 0 {
		return caseOfLiterals(whens, results, merged.store), nil
	}
	thens, err := compileEach(results, k.compile)
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		taken, err := whens.split(c, rows)
		if err != nil {
			return nil, err
		}
		merged.taken = merged.taken[:0]
		for i, rows := range taken {
			if len(rows) == 0 {
				continue
			}
			v, err := thens[i](c, rows)
			if err != nil {
				return nil, err
			}
			merged.taken = append(merged.taken, branch{v, rows})
		}
		return merged.merge(c.Rows), nil
	}, err
}

// caseOfLiterals returns dictionary vectors that all have the same dictionary.
func caseOfLiterals(whens *conditions, results []logical.Expr, store table.Store) Program {
	var values entries
	branchCodes := make([]int32, len(results))
	for i, e := range results {
		branchCodes[i] = nullResult
		if c := e.(*logical.Const); !c.Null() {
			branchCodes[i] = values.add(store, &c.Value, 0)
		}
	}
	var memory vector.Buffer
	var out table.Vector
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		taken, err := whens.split(c, rows)
		if err != nil {
			return nil, err
		}
		codes := memory.Codes(c.Rows)
		clear(codes)
		hasNull := false
		for i, code := range branchCodes {
			hasNull = hasNull || code == nullResult && len(taken[i]) > 0
			for _, row := range taken[i] {
				codes[row] = code
			}
		}
		out = vector.Coded(&values.Dictionary, codes, nil)
		if values.Len == 0 {
			out = vector.Null(store, c.Rows)
		} else if hasNull {
			out.Nulls = takeNulls(codes, memory.Nulls(c.Rows))
		}
		return &out, nil
	}
}

// coalesce evaluates each argument only for the rows in which all earlier ones are NULL.
func coalesce(e *logical.Call, args operands) Program {
	merged := branches{store: e.DataType.Kind.Store()}
	taken := make([][]int32, len(args))
	var open []int32
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		rows = orAll(rows, c.Rows)
		merged.taken = merged.taken[:0]
		for i := 0; len(rows) > 0; i++ {
			v, err := args[i].program(c, rows)
			if err != nil {
				return nil, err
			}
			if v.Nulls == nil || i == len(args)-1 {
				merged.taken = append(merged.taken, branch{v, rows})
				break
			}
			taken[i] = NonNull(v, rows, Sized(taken[i], len(rows)))
			if len(taken[i]) > 0 {
				merged.taken = append(merged.taken, branch{v, taken[i]})
			}
			open = selectFlags(v.Nulls, true, rows, Sized(open, len(rows)))
			rows = open
		}
		return merged.merge(c.Rows), nil
	}
}
