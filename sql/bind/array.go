package bind

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The functions that test the elements of an array for equality, and those that order them.
var (
	equatingFunctions = []string{"array_contains", "array_position", "array_positions", "array_remove", "array_replace", "array_distinct"}
	sortingFunctions  = []string{"array_sort", "array_min", "array_max"}
)

// arrayCall binds a function whose types depend on the element type of an array.
func arrayCall(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	f := function.Named(e.Name)
	form, optional, result := function.Words(f.Signatures)
	if least := len(form) - optional; len(args) < least || len(args) > len(form) {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments, but takes %d", len(args), least).WithState(parse.UndefinedFunction)
	}
	if e.Name == "cardinality" && args[0].Type().IsMap() {
		args[0], _ = mapCall(&parse.Call{Place: e.Place, Name: "map_keys"}, slices.Clone(args)) // It has one map.
	}
	// The element type is the common type of all arrays and elements in the call.
	var element table.Type
	for i, a := range args {
		t := a.Type()
		switch {
		case form[i] == "array" && t.Kind == table.Array:
			t = *t.Element
		case form[i] == "array" && t.Kind != 0:
			return nil, parse.Errorf(logical.PlaceOf(a), "", "this argument of %s must be an array, not %s", e.Name, t).
				WithState(parse.UndefinedFunction)
		case form[i] != "element" && form[i] != "array":
			continue
		case form[i] == "array":
			t = table.Type{}
		}
		var ok bool
		if element, ok = commonType(element, t); !ok {
			return nil, parse.Errorf(logical.PlaceOf(a), "", "the elements for %s must have a common type, and this one is %s", e.Name, t).
				Instead("add a cast").WithState(parse.DatatypeMismatch)
		}
	}
	if element.Kind == 0 {
		element = table.Text.Of()
	}
	if element.Kind == table.Array {
		return nil, parse.Errorf(e.Place, e.Name, "makes an array of arrays, which is not supported").WithState(parse.FeatureNotSupported)
	}
	element = withoutModifiers(element)
	types := map[string]table.Type{"array": table.ArrayOf(element), "element": element}
	resolve := func(word string) table.Type {
		if t, ok := types[word]; ok {
			return t
		}
		return function.TypeNamed(word)
	}
	if result == "sum" && element.Kind == table.Interval {
		return nil, parse.Errorf(e.Place, e.Name, "does not accept intervals").Instead("apply sum to the rows of unnest").
			WithState(parse.UndefinedFunction)
	} else if result == "sum" {
		sum := logical.AggregateCall{Place: e.Place, Name: "sum", Arg: &logical.Column{DataType: element}}
		if err := typeAggregate(&sum); err != nil {
			return nil, err
		}
		types[result] = sum.DataType
	}
	equates := slices.Contains(equatingFunctions, f.Name)
	if equates && cannotEquate(types["array"], args...) {
		return nil, noEquality(e.Place, e.Name, args...)
	} else if slices.Contains(sortingFunctions, f.Name) && element.Shape != nil {
		return nil, parse.Errorf(e.Place, e.Name, "cannot sort elements of type %s", element.Declaration()).
			Instead("unnest the array, and sort by a part of its elements")
	}
	for i := range args {
		var err error
		if args[i], err = convert(args[i], resolve(form[i])); err != nil {
			return nil, err
		}
		if equates {
			args[i] = canonicalAs(args[i], resolve(form[i]))
		}
	}
	return &logical.Call{Place: e.Place, Name: cmp.Or(f.CallName, f.Name), Args: args, DataType: resolve(result)}, nil
}

// array binds ARRAY[…].
func (s *scope) array(e *parse.Array) (logical.Expr, error) {
	if e.Query != nil {
		return s.arrayOfQuery(e.Place, e.Query)
	}
	args, err := s.bindAll(e.Elements)
	if err != nil {
		return nil, err
	}
	return s.arrayOf(e, args)
}

// castOperand binds the operand of a cast. As in PostgreSQL, the elements of ARRAY[…] are cast one by one, and not to their
// common type first.
func (s *scope) castOperand(e *parse.Cast) (logical.Expr, error) {
	array, ok := e.X.(*parse.Array)
	if !ok || array.Query != nil || e.Try || s.p.revision0() {
		return s.bind(e.X)
	}
	args, err := s.bindAll(array.Elements)
	if err != nil {
		return nil, err
	}
	t, invalid := TypeOf(e.Type) // The cast reports that.
	isPlain := func(t table.Type) bool {
		return t.Kind != table.Array && t.Kind != table.JSON && logical.SystemTypeOf(t) == 0
	}
	needsCommonType := func(x logical.Expr) bool {
		return !isPlain(x.Type()) || x.Type().Kind != 0 && !castable(x.Type().Kind, t.Element.Kind)
	}
	if invalid == nil && t.Kind == table.Array && isPlain(*t.Element) && !slices.ContainsFunc(args, needsCommonType) {
		for i := range args {
			if args[i], err = explicitCast(e, args[i], *t.Element); err != nil {
				return nil, err
			}
			args[i] = InDateOrder(args[i], s.p.dateOrder())
		}
	}
	return s.arrayOf(array, args)
}

// arrayOf returns an array of some elements, which it casts to their common type.
func (s *scope) arrayOf(e *parse.Array, args []logical.Expr) (logical.Expr, error) {
	all := make([]*logical.Expr, len(args))
	for i := range args {
		all[i] = &args[i]
	}
	t, err := s.p.castToCommonType("ARRAY", all)
	if err != nil {
		return nil, err
	}
	for i := range args {
		args[i] = asElement(args[i])
	}
	return &logical.Call{Place: e.Place, Name: "array", Args: args, DataType: table.ListOf(t)}, nil
}

// index binds a[i] and a[from:to], whose subscripts count from 1.
func (s *scope) index(e *parse.Index) (logical.Expr, error) {
	x, err := s.bind(e.X)
	if err != nil {
		return nil, err
	}
	if x = asItem(x); e.Field || x.Type().Kind == table.JSON && !e.Slice {
		key, err := s.bind(e.I)
		if err != nil {
			return nil, err
		}
		return member(e.Place, x, key, e.Field)
	}
	if x.Type().Kind != table.Array {
		return nil, parse.Errorf(e.Place, "[", "follows a value of type %s, which has no elements", typeName(x)).
			Instead("subscripts apply only to arrays, maps and JSON values").WithState(parse.DatatypeMismatch)
	}
	zeroBased := logical.SystemTypeOf(x.Type()).ZeroBased()
	place := func(i parse.Expr, none int64) (logical.Expr, error) {
		if i == nil {
			return logical.Bigint(e.Place, none), nil
		}
		x, err := s.bind(i)
		if err != nil {
			return nil, err
		}
		if !isInteger(x.Type()) {
			return nil, parse.Errorf(i.At(), parse.Print(i), "is not a valid array subscript").Instead("use an integer, counting from 1").
				WithState(parse.DatatypeMismatch)
		}
		if x, err = convert(x, table.Int64.Of()); err == nil && zeroBased {
			return arithmetic(e.Place, "+", x, logical.Bigint(e.Place, 1))
		}
		return x, err
	}
	if !e.Slice {
		i, err := place(e.I, 0)
		return asItem(&logical.Call{Place: e.Place, Name: "element", Args: []logical.Expr{x, i}, DataType: *x.Type().Element}), err
	}
	from, err := place(e.From, 1)
	if err != nil {
		return nil, err
	}
	to, err := place(e.To, maxRows)
	return &logical.Call{Place: e.Place, Name: "slice", Args: []logical.Expr{x, from, to}, DataType: withoutModifiers(x.Type())}, err
}

// anyOf binds x = ANY (array).
func (s *scope) anyOf(e *parse.Quantified) (logical.Expr, error) {
	if a, ok := e.Of.(*parse.Array); ok && a.Query == nil && len(a.Elements) > 0 && (e.Op == "=" && !e.All || e.Op == "<>" && e.All) {
		return s.in(&parse.In{Place: e.Place, X: e.X, Not: e.All, List: a.Elements}, true)
	}
	all, err := s.bindAll([]parse.Expr{e.X, e.Of})
	if err != nil {
		return nil, err
	}
	x, a := all[0], s.elementsComparedWith(all[1], all[0])
	if a.Type().Kind == 0 {
		if a, err = castTo(a, table.ArrayOf(s.p.typeBeside(a, typedAsText(x).Type()))); err != nil {
			return nil, err
		}
	}
	if a.Type().Kind != table.Array {
		return nil, parse.Errorf(e.Place, e.Op, "needs an array or a subquery, not the type %s", typeName(a)).
			Instead("write = ANY (ARRAY[…])").WithState(parse.WrongObjectType)
	}
	t, ok := commonType(x.Type(), *a.Type().Element)
	if !ok || t.Kind == table.JSON && (!hasCanonicalForm(t) || e.Op != "=" && e.Op != "<>") {
		return nil, operandMismatch(e.Place, e.Op, x, a, "cast one of them")
	}
	if x, err = convert(x, withoutModifiers(t)); err != nil {
		return nil, err
	}
	if a, err = convert(a, table.ArrayOf(withoutModifiers(t))); err != nil {
		return nil, err
	}
	if t.Kind == table.JSON {
		x = equalityKey(x, t)
		a = &logical.Call{Place: e.Place, Name: "cast", Args: []logical.Expr{canonicalAs(a, table.ArrayOf(t))}, DataType: table.ArrayOf(x.Type())}
	}
	name := "any " + e.Op
	if e.All {
		name = "all " + e.Op
	}
	return s.p.revised(logical.BoolCall(e.Place, name, x, a), nil)
}
