package bind

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// arrayFunctions are those whose types depend on an array's elements.
var arrayFunctions = map[string]bool{"array_length": true, "cardinality": true, "array_upper": true, "array_lower": true, "array_ndims": true, "array_append": true, "array_prepend": true,
	"array_cat": true, "array_concat": true, "array_remove": true, "array_replace": true, "array_position": true, "array_positions": true, "array_to_string": true, "array_join": true,
	"array_distinct": true, "array_min": true, "array_max": true, "array_sum": true, "array_sort": true, "array_reverse": true, "array_contains": true, "trim_array": true, "string_to_array": true}

// arrayNames are other names of some.
var arrayNames = map[string]string{"array_concat": "array_cat", "array_join": "array_to_string", "cardinality": "array_length"}

// arrayCall finds the types of a function of arrays. In its form a stands for the array, e for an element, i for an integer and t for a text.
func arrayCall(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	form, of := "a", "a"
	switch e.Name {
	case "array_length", "array_upper", "array_lower":
		form, of = "ai", "i"
	case "cardinality", "array_ndims":
		of = "i"
	case "array_append", "array_remove":
		form = "ae"
	case "array_prepend":
		form = "ea"
	case "array_cat", "array_concat":
		form = "aa"
	case "array_replace":
		form = "aee"
	case "array_position":
		form, of = "ae", "i"
	case "array_positions":
		form, of = "ae", "I"
	case "array_contains":
		form, of = "ae", "b"
	case "array_to_string", "array_join":
		form, of = "att", "t"
	case "string_to_array":
		form, of = "ttt", "a"
	case "trim_array":
		form = "ai"
	case "array_min", "array_max":
		of = "e"
	case "array_sum":
		of = "s"
	}
	least := len(form)
	if form == "att" || form == "ttt" || form == "ai" && e.Name == "array_length" {
		least--
	}
	if len(args) < least || len(args) > len(form) {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments, and takes %d", len(args), least)
	}
	// The elements have the type that all can have which take part.
	var element table.Type
	for i, a := range args {
		t := a.Type()
		switch {
		case form[i] == 'a' && t.Kind == table.Array:
			t = *t.Element
		case form[i] == 'a' && t.Kind != 0:
			return nil, parse.Errorf(logical.PlaceOf(a), "", "%s takes an array here, and this is a %s", e.Name, t)
		case form[i] != 'e' && form[i] != 'a':
			continue
		case form[i] == 'a':
			t = table.Type{}
		}
		var ok bool
		if element, ok = common(element, t); !ok {
			return nil, parse.Errorf(logical.PlaceOf(a), "", "%s takes elements of one type, and this is a %s", e.Name, t).Instead("cast it")
		}
	}
	if element.Kind == 0 {
		element = table.Text.Of()
	}
	if element.Kind == table.Array {
		return nil, parse.Errorf(e.Place, e.Name, "makes an array of arrays, which is not supported")
	}
	element = plain(element)
	types := map[byte]table.Type{'a': table.ArrayOf(element), 'e': element, 'i': table.Int32.Of(), 't': table.Text.Of(), 'b': table.Bool.Of(), 'I': table.ArrayOf(table.Int32.Of())}
	if of == "s" {
		sum := logical.AggregateCall{Place: e.Place, Name: "sum", Arg: &logical.Column{DataType: element}}
		if err := typeAggregate(&sum); err != nil {
			return nil, err
		}
		types['s'] = sum.DataType
	}
	for i := range args {
		var err error
		if args[i], err = convert(args[i], types[form[i]]); err != nil {
			return nil, err
		}
	}
	name := e.Name
	if other := arrayNames[name]; other != "" {
		name = other
	}
	return &logical.Call{Place: e.Place, Name: name, Args: args, DataType: types[of[0]]}, nil
}

// array is ARRAY[…].
func (s *scope) array(e *parse.Array) (logical.Expr, error) {
	if e.Query != nil {
		return s.arrayOfQuery(e.Place, e.Query)
	}
	args, err := s.binds(e.Elements)
	if err != nil {
		return nil, err
	}
	all := make([]*logical.Expr, len(args))
	for i := range args {
		all[i] = &args[i]
	}
	t, err := alike("ARRAY", all)
	if err != nil {
		return nil, err
	}
	if t.Kind == table.Array {
		return nil, parse.Errorf(e.Place, "array", "has arrays as its elements, which is not supported")
	}
	return &logical.Call{Place: e.Place, Name: "array", Args: args, DataType: table.ArrayOf(t)}, nil
}

// index is a[i], counted from 1 on, and a[from:to].
func (s *scope) index(e *parse.Index) (logical.Expr, error) {
	x, err := s.bind(e.X)
	if err != nil {
		return nil, err
	}
	if x.Type().Kind != table.Array {
		return nil, parse.Errorf(e.Place, "[", "stands behind a %s, which has no elements", typeName(x)).Instead("write it behind an array")
	}
	place := func(i parse.Expr, none int64) (logical.Expr, error) {
		if i == nil {
			return logical.Bigint(e.Place, none), nil
		}
		x, err := s.bind(i)
		if err != nil {
			return nil, err
		}
		if !isInteger(x.Type()) {
			return nil, parse.Errorf(i.At(), parse.Print(i), "is no place in an array").Instead("write a whole number, from 1 on")
		}
		return convert(x, table.Int64.Of())
	}
	if !e.Slice {
		i, err := place(e.I, 0)
		return &logical.Call{Place: e.Place, Name: "element", Args: []logical.Expr{x, i}, DataType: *x.Type().Element}, err
	}
	from, err := place(e.From, 1)
	if err != nil {
		return nil, err
	}
	to, err := place(e.To, mostRows)
	return &logical.Call{Place: e.Place, Name: "slice", Args: []logical.Expr{x, from, to}, DataType: x.Type()}, err
}

// anyOf is x = ANY (array).
func (s *scope) anyOf(e *parse.Quantified) (logical.Expr, error) {
	if a, ok := e.Of.(*parse.Array); ok && a.Query == nil && len(a.Elements) > 0 && (e.Op == "=" && !e.All || e.Op == "<>" && e.All) {
		return s.in(&parse.In{Place: e.Place, X: e.X, Not: e.All, List: a.Elements})
	}
	all, err := s.binds([]parse.Expr{e.X, e.Of})
	if err != nil {
		return nil, err
	}
	x, a := all[0], all[1]
	if a.Type().Kind == 0 {
		if a, err = as(a, table.ArrayOf(settled(x).Type())); err != nil {
			return nil, err
		}
	}
	if a.Type().Kind != table.Array {
		return nil, parse.Errorf(e.Place, e.Op, "compares with a %s, and wants an array or a query", typeName(a)).Instead("write = ANY (ARRAY[…])")
	}
	t, ok := common(x.Type(), *a.Type().Element)
	if !ok || t.Kind == table.JSON {
		return nil, mismatch(e.Place, e.Op, x, a, "cast one of them")
	}
	if x, err = convert(x, plain(t)); err != nil {
		return nil, err
	}
	if a, err = convert(a, table.ArrayOf(plain(t))); err != nil {
		return nil, err
	}
	name := "any " + e.Op
	if e.All {
		name = "all " + e.Op
	}
	return &logical.Call{Place: e.Place, Name: name, Args: []logical.Expr{x, a}, DataType: table.Bool.Of()}, nil
}
