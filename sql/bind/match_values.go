package bind

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// value binds a part of DEFINE or MEASURES that reads the rows of a match. It returns nil for any other expression.
func (m *matchBinder) value(e parse.Expr) (none logical.Expr, err error) {
	v := logical.MatchValue{Variable: logical.AnyVariable}
	_, isName := e.(*parse.Name)
	switch c, _ := e.(*parse.Call); {
	case isName || navigationCall(e, "first", "last", "prev") != nil:
		err = m.navigation(e, &v)
	case c == nil || c.Over != nil:
		return none, nil
	case c.Name == "match_proctime" && c.Args == nil:
		return processingTime(c.Place), nil
	case c.Name == "match_rowtime":
		err = m.rowTime(c, &v)
	case slices.Contains([]string{"next", "classifier", "match_number", "current_watermark"}, c.Name):
		err = parse.Errorf(c.Place, c.Name, "is not supported in MATCH_RECOGNIZE").Instead("use FIRST, LAST, PREV or an aggregate").
			WithState(parse.FeatureNotSupported)
	case m.input.isAggregate(c.Name):
		err = m.aggregate(*c, &v)
	default:
		return none, nil
	}
	if err != nil {
		return nil, err
	}
	description := fmt.Sprint(v)
	if _, known := m.values[description]; !known {
		m.values[description], m.node.Values = len(m.node.Values), append(m.node.Values, v)
	}
	return &logical.Column{Place: e.At(), Index: m.values[description], Name: "value", DataType: v.Type(), Optional: true}, nil
}

// navigationCall returns e if it is a call of one of the named functions, and otherwise nil.
func navigationCall(e parse.Expr, names ...string) *parse.Call {
	if c, ok := e.(*parse.Call); ok && c.Over == nil && slices.Contains(names, c.Name) {
		return c
	}
	return nil
}

// navigation binds PREV(FIRST(x, n), m), in which PREV is optional, and LAST is the default.
func (m *matchBinder) navigation(e parse.Expr, v *logical.MatchValue) (err error) {
	if c := navigationCall(e, "prev"); c != nil {
		if e, v.Previous, err = navigationArguments(c, 1); err != nil {
			return err
		}
	}
	if c := navigationCall(e, "first", "last"); c != nil {
		if e, v.Offset, err = navigationArguments(c, 0); err != nil {
			return err
		}
		v.First = c.Name == "first"
	}
	if v.Arg, err = m.rowScope(v).bind(e); err == nil {
		v.Arg = typedAsText(v.Arg)
	}
	return err
}

func navigationArguments(c *parse.Call, offset int) (parse.Expr, int, error) {
	valid := len(c.Args) == 1
	if len(c.Args) == 2 {
		n, err := strconv.Atoi(parse.Print(c.Args[1]))
		offset = n
		valid = err == nil && n <= logical.MaxNavigation
	}
	if !valid || c.Distinct || c.IgnoreNulls || c.Filter != nil || c.OrderBy != nil || c.Within != nil {
		return nil, 0, parse.Errorf(c.Place, c.Name, "takes an expression and a constant offset from 0 to %d", logical.MaxNavigation).
			Instead("write, for example, %s(A.price, 1)", strings.ToUpper(c.Name))
	}
	return c.Args[0], offset, nil
}

func (m *matchBinder) rowTime(c *parse.Call, v *logical.MatchValue) (err error) {
	if v.Arg, err = m.time(c.Place, c.Name); err != nil || c.Args == nil {
		return err
	}
	x, err := m.input.bind(c.Args[0])
	if column, ok := x.(*logical.Column); err == nil && (!ok || len(c.Args) > 1 || column.Index != m.node.Keys[0].Column) {
		return parse.Errorf(c.Place, c.Name, "takes only the first ORDER BY column").Instead("write MATCH_ROWTIME()")
	}
	return err
}

func (m *matchBinder) aggregate(c parse.Call, v *logical.MatchValue) error {
	if len(c.Args) == 1 {
		if star, ok := c.Args[0].(*parse.Star); ok { // count(A.*)
			v.Variable = m.variable(qualifiedName(star.Table))
			c.Star = true
			if v.Variable < 0 {
				return unknownVariable(star.Place, qualifiedName(star.Table))
			}
		}
	}
	a, filter, err := m.input.newAggregate(&c, m.rowScope(v))
	if err != nil {
		return err
	}
	v.Aggregate = a
	a.Filter = filter
	if a.Distinct || c.IgnoreNulls {
		return parse.Errorf(c.Place, c.Name, "does not support DISTINCT or IGNORE NULLS in MATCH_RECOGNIZE").
			Instead("collect the values with array_agg, and process the array").WithState(parse.FeatureNotSupported)
	}
	return nil
}

// rowScope returns the scope of an expression over one row. The qualifier of its columns becomes the variable of v.
func (m *matchBinder) rowScope(v *logical.MatchValue) *scope {
	s := *m.input
	known := v.Variable != logical.AnyVariable
	s.intercept = func(e parse.Expr) (none logical.Expr, _ error) {
		if c := navigationCall(e, "first", "last", "prev"); c != nil {
			return nil, parse.Errorf(c.Place, c.Name, "cannot be nested here").Instead("nest only FIRST or LAST, directly in PREV")
		}
		name, ok := e.(*parse.Name)
		if !ok {
			return none, nil
		}
		variable := logical.AnyVariable
		if i := m.variable(name.Parts[0]); i >= 0 && len(name.Parts) > 1 {
			variable = i
			name = &parse.Name{Place: name.Place, Parts: name.Parts[1:]}
		}
		if known && variable != v.Variable {
			return nil, parse.Errorf(e.At(), parse.Print(e), "has another pattern variable than the rest of the argument").
				Instead("qualify all columns of a navigation or an aggregate with the same variable")
		}
		v.Variable = variable
		known = true
		x, err := m.input.find(name)
		if err != nil && variable == logical.AnyVariable && len(name.Parts) > 1 && !m.knows(name.Parts[0]) {
			err = unknownVariable(name.Place, name.Parts[0])
		}
		return x, err
	}
	return &s
}

// knows reports whether a name is that of the input or of one of its columns.
func (m *matchBinder) knows(name string) bool {
	return slices.ContainsFunc(m.input.names, func(c scopedColumn) bool { return c.hasQualifier(name) || strings.EqualFold(c.Name, name) })
}
