package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// RevisionCatalog is a catalog that may ask for revision 0 of the SQL semantics, on whose types and values stored rows or
// state depend. docs/reference/sql-differences.md lists the differences.
type RevisionCatalog interface{ Revision0() bool }

// revision0 accepts the nil binder of a constant expression.
func (p *binder) revision0() bool {
	if p == nil {
		return false
	}
	c, ok := p.catalog.(RevisionCatalog)
	return p.legacy() || ok && c.Revision0()
}

// strictPostgres reports whether PostgreSQL's rules apply even where queries over files need DuckDB's.
func (p *binder) strictPostgres() bool { return p.inDatabase() && !p.revision0() }

// revised gives a call that has just been bound its name in the binder's revision.
func (p *binder) revised(x logical.Expr, err error) (logical.Expr, error) {
	if c, ok := x.(*logical.Call); ok && err == nil && c.UDF == nil && !p.revision0() {
		c.Name = function.RevisedName(c.Described())
	}
	return x, err
}

// scalarCall binds a call of a function with overloads.
func (p *binder) scalarCall(e *parse.Call, f *function.Function, args []logical.Expr) (logical.Expr, error) {
	if variant := f.NumericVariant(); variant != nil && !p.revision0() && selectsNumeric(f, args) {
		return callOfType(e.Place, variant.Name, table.Decimal.Of(), args...)
	}
	hasTimestamp := slices.ContainsFunc(args, func(x logical.Expr) bool { return x.Type().Kind == table.Timestamp })
	if f.PrefersInstant && !hasTimestamp && p.strictPostgres() {
		for i, x := range args {
			if x.Type().Kind == table.Date || x.Type().Kind == 0 && f.Name == "timezone" && i == 1 {
				var err error
				if args[i], err = castTo(x, table.Instant.Of()); err != nil {
					return nil, err
				}
			}
		}
	}
	if f.Name == "extract" && len(args) == 2 && args[1].Type().Kind == table.Date && !p.revision0() {
		return fieldOfDate(e, args)
	}
	return p.revised(overloaded(e, args))
}

// fieldOfDate binds extract over a date, whose fields have no fraction.
func fieldOfDate(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	x, err := overloaded(e, args)
	if err != nil || !strings.EqualFold(args[0].(*logical.Const).Value.Texts[0], "epoch") {
		return x, err
	}
	return callOfType(e.Place, "trunc", table.Decimal.Of(), x)
}

// selectsNumeric reports whether some arguments select the numeric variant of a function. Integers and untyped literals
// alone prefer double precision, if the function accepts that.
func selectsNumeric(f *function.Function, args []logical.Expr) bool {
	if slices.ContainsFunc(args, func(x logical.Expr) bool { return !castsImplicitly(table.Decimal.Of(), x.Type()) }) {
		return false
	}
	hasNumeric := slices.ContainsFunc(args, func(x logical.Expr) bool { return x.Type().Kind == table.Decimal })
	return slices.ContainsFunc(f.Overloads(), func(s function.Signature) bool {
		return len(s.Args) == len(args) && (hasNumeric || s.Args[0].Kind == table.Decimal)
	})
}

// callOfType returns a call whose arguments and result have one type.
func callOfType(at parse.Place, name string, t table.Type, args ...logical.Expr) (logical.Expr, error) {
	c := &logical.Call{Place: at, Name: name, DataType: t}
	for _, a := range args {
		x, err := convert(a, t)
		if err != nil {
			return nil, err
		}
		c.Args = append(c.Args, x)
	}
	return c, nil
}

// withSignificantDigits rounds a real that a query casts to a numeric, as PostgreSQL does. It returns other operands as they are.
func (p *binder) withSignificantDigits(e *parse.Cast, x logical.Expr, to table.Type) logical.Expr {
	if x.Type().Kind != table.Float32 || to.Kind != table.Decimal || e.Stored || e.Try || !p.strictPostgres() {
		return x
	}
	return &logical.Call{Place: e.Place, Name: function.RealToNumeric, Args: []logical.Expr{x}, DataType: table.Decimal.Of()}
}
