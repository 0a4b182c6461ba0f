package function

import (
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var conditionalFunctions = []Function{
	{Name: "coalesce", Typing: Variadic, CalledOnNull: true, Result: NullIfLast},
	{Name: "nullif", Typing: Variadic, CalledOnNull: true, Result: Nullable},
	{Name: "greatest", Typing: Variadic, CalledOnNull: true, New: extreme},
	{Name: "least", Typing: Variadic, CalledOnNull: true, New: extreme},
	{Name: "grouping", Typing: Special, CalledOnNull: true},
	{Name: "pg_typeof", Typing: Special, CalledOnNull: true},
	{Name: "date", Typing: Special},
}

// extreme implements greatest and least, which ignore NULLs.
func extreme(e *Call) (Kernel, error) {
	compare, want := ComparatorOf(e.DataType), 1
	if e.Name == "least" {
		want = -1
	}
	store := e.DataType.Kind.Store()
	return func(all []*table.Vector, to *table.Vector, i int) error {
		var best *table.Vector
		for _, v := range all {
			if !v.Null(i) && (best == nil || compare(v, i, best, i)*want > 0) {
				best = v
			}
		}
		if best == nil {
			setNull(to, i)
		} else {
			Copy(store, to, i, best, i)
		}
		return nil
	}, nil
}

// scalarSubqueryValue returns the value of a scalar subquery, and fails if the subquery had more than one row.
func scalarSubqueryValue(e *Call) (Kernel, error) {
	store := e.DataType.Kind.Store()
	return func(all []*table.Vector, to *table.Vector, i int) error {
		if all[1].Integers[i] > 1 && !all[1].Null(i) {
			return ErrMultipleRows(e.Place)
		}
		if all[0].Null(i) {
			setNull(to, i)
		} else {
			Copy(store, to, i, all[0], i)
		}
		return nil
	}, nil
}

// ErrMultipleRows returns the error of a scalar subquery that has more than one row.
func ErrMultipleRows(at parse.Place) error {
	return parse.Errorf(at, "(", "begins a scalar subquery that returned more than one row").
		Instead("select an aggregate such as max(column), or add LIMIT 1").WithState(parse.CardinalityViolation)
}
