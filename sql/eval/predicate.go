package eval

import (
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Predicate is a compiled condition. It returns the selected rows for which the condition is true, in a slice that is
// valid until the next call. Its loops are branch-free, because the processor cannot predict which rows pass.
type Predicate func(c *table.Chunk, rows []int32) ([]int32, error)

// FirstRows is the selection vector of a full chunk. It must not be modified.
var FirstRows = AllRows(RowsPerChunk)

// Selection returns the selection vector of a chunk, which must not be modified.
func Selection(c *table.Chunk) []int32 { return orAll(c.Chosen, c.Rows) }

func orAll(rows []int32, n int) []int32 {
	switch {
	case rows != nil:
		return rows
	case n <= len(FirstRows):
		return FirstRows[:n:n]
	}
	return AllRows(n)
}

// Sized returns a non-nil slice of n elements, which reuses s if it is large enough.
func Sized[T any](s []T, n int) []T {
	if s == nil || cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// isPrefix reports whether rows is known to be 0, 1, 2 and so on, so that a loop needs no selection vector.
func isPrefix(rows []int32) bool { return len(rows) > 0 && &rows[0] == &FirstRows[0] }

// CompilePredicate compiles a condition. It accepts lent chunks with encoded vectors.
func CompilePredicate(e logical.Expr) (Predicate, error) {
	p, err := compiler{}.predicate(e, true)
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		if len(rows) == 0 {
			return []int32{}, nil
		}
		return p(c, rows)
	}, err
}

// predicate compiles a condition, which must be called with at least one row. outermost reports that it is a whole
// filter, or a conjunct of one. Only there does NULL on the left of AND prevent an error on the right, as in PostgreSQL.
func (k compiler) predicate(e logical.Expr, outermost bool) (Predicate, error) {
	k.lends = true
	if column := k.cachedColumn(e); column != nil {
		k.cached = true
		p, err := k.predicate(e, outermost)
		return verdictsPerEntry(p, column), err
	}
	switch c, ok := e.(*logical.Call); {
	case !ok || c.UDF != nil:
	case function.Meets[c.Name] != nil:
		args, err := k.operands(c)
		return newComparison(c.Name, c, args).filter, err
	case c.Name == "or":
		return k.connect(c, false, disjunction)
	case c.Name == "and" && (outermost || cannotFail(c.Args[1])):
		return k.connect(c, outermost, conjunction)
	case c.Name == "not":
		return k.hasValue(c.Args[0], false)
	}
	return k.hasValue(e, true)
}

// cannotFail reports whether a condition only compares columns and constants.
func cannotFail(e logical.Expr) bool {
	safe := true
	logical.Visit(e, func(e logical.Expr) {
		if c, ok := e.(*logical.Call); ok {
			logic := slices.Contains([]string{"and", "or", "not", "in", "is null"}, c.Name)
			widens := c.Name == "cast" && function.Widens(c.Args[0].Type(), c.DataType)
			safe = safe && c.UDF == nil && (logic || widens || function.Meets[c.Name] != nil)
		}
	})
	return safe
}

// hasValue returns the predicate that selects the rows in which a Boolean expression is true, or false.
func (k compiler) hasValue(e logical.Expr, want bool) (Predicate, error) {
	program, err := k.compile(e)
	is := operand{program: program}
	var to []int32
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		v, err := is.evaluateFlat(c, rows)
		if err != nil {
			return nil, err
		}
		to = Sized(to, len(rows))
		return NonNull(v, selectFlags(v.Bools, want, rows, to), to), nil
	}, err
}

func (k compiler) connect(e *logical.Call, outermost bool, by func(first, second Predicate) Predicate) (Predicate, error) {
	first, err := k.predicate(e.Args[0], outermost)
	if err != nil {
		return nil, err
	}
	second, err := k.predicate(e.Args[1], outermost)
	return by(first, second), err
}

func conjunction(first, second Predicate) Predicate {
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		passed, err := first(c, rows)
		if err != nil || len(passed) == 0 {
			return passed, err
		}
		if len(passed) == len(rows) {
			passed = rows // It may be a prefix.
		}
		return second(c, passed)
	}
}

func disjunction(first, second Predicate) Predicate {
	var others remainder
	var open, to []int32
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		passed, err := first(c, rows)
		if err != nil || len(passed) == len(rows) {
			return passed, err
		}
		more, err := second(c, others.of(rows, passed, c.Rows, &open))
		if err != nil || len(passed) == 0 {
			return more, err
		}
		setFlags(others.removed, more, true)
		to = Sized(to, len(rows))
		return selectFlags(others.removed, true, rows, to), nil
	}
}

// remainder subtracts selection vectors.
type remainder struct {
	// removed flags the rows that were last subtracted, if there were any.
	removed []bool
}

// of returns rows without some, for a chunk of n rows. It reuses *memory.
func (r *remainder) of(rows, some []int32, n int, memory *[]int32) []int32 {
	if len(some) == 0 {
		return rows
	}
	r.removed = Sized(r.removed, n)
	clear(r.removed)
	setFlags(r.removed, some, true)
	*memory = Sized(*memory, len(rows))
	return selectFlags(r.removed, false, rows, *memory)
}

func setFlags(flags []bool, rows []int32, value bool) {
	for _, i := range rows {
		flags[i] = value
	}
}

// selectFlags writes the rows whose flags have a value to to, which may be rows itself.
func selectFlags(flags []bool, want bool, rows, to []int32) []int32 {
	if len(rows) > 1 && isPrefix(rows) {
		return to[:kernel.SelectFlags(to, flags[:len(rows)], want)]
	}
	n := 0
	for _, i := range rows {
		to[n] = i
		n += function.Bit(flags[i] == want)
	}
	return to[:n]
}

// NonNull returns the rows that are not NULL. If some are NULL, the result is written to to, which may be rows itself.
func NonNull(v *table.Vector, rows, to []int32) []int32 {
	if v.Nulls == nil {
		return rows
	}
	return selectFlags(v.Nulls, false, rows, to)
}
