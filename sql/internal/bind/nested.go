package bind

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// nestedType returns the type that ARRAY<…>, ROW<…> or MAP<…> denotes.
func nestedType(t *parse.Type) (table.Type, error) {
	fields := make([]table.Column, len(t.Fields))
	for i, f := range t.Fields {
		typ, err := TypeOf(f.Type)
		if fields[i] = (table.Column{Name: f.Name, Type: typ, Optional: true}); err != nil {
			return typ, err
		}
	}
	switch {
	case t.Name == "row":
		if err := (&table.Schema{Columns: fields}).Validate(); err != nil {
			return table.Type{}, parse.Errorf(t.Place, t.Name, "has two fields of the same name").Instead("rename one")
		}
		return table.RowOf(fields...), nil
	case t.Name == "array" && len(fields) == 1:
		return table.ListOf(fields[0].Type), nil
	case t.Name == "map" && len(fields) == 2:
		return table.MapOf(fields[0].Type, fields[1].Type), nil
	case t.Name == "multiset" && len(fields) == 1:
		return table.MapOf(fields[0].Type, table.Int32.Of()), nil
	}
	return table.Type{}, parse.Errorf(t.Place, parse.Print(t), "is not a valid type").Instead("write ARRAY<type> or MAP<key type, value type>")
}

// nestedName resolves column.field or table.column.field, with any number of fields. It returns nil if no prefix of the
// name is a nested column.
func (s *scope) nestedName(n *parse.Name) (x logical.Expr, err error) {
	for length := min(len(n.Parts)-1, 2); length > 0; length-- {
		column, failed := s.find(&parse.Name{Place: n.Place, Parts: n.Parts[:length]})
		if failed != nil || column.Type().Kind != table.JSON {
			continue
		}
		x = column
		for i := length; i < len(n.Parts) && err == nil; i++ {
			x, err = member(n.Place, x, textConstant(n.Place, n.Parts[i]), true)
		}
		return x, err
	}
	return x, nil
}

// member returns a field of a row, the value of a key in a map, or a member of a JSON value. The key of a JSON value
// matches regardless of case if it is an identifier.
func member(at parse.Place, x, key logical.Expr, identifier bool) (_ logical.Expr, err error) {
	call := func(name string, t table.Type, args ...logical.Expr) logical.Expr {
		return &logical.Call{Place: at, Name: name, Args: args, DataType: t}
	}
	t := x.Type()
	switch name, isConst := typedAsText(key).(*logical.Const); {
	case t.Kind != table.JSON:
		return nil, parse.Errorf(at, "", "a value of type %s has no fields", typeName(x)).Instead("select the field of a row, a map or a JSON value")
	case t.IsMap():
		if common, ok := commonType(key.Type(), *t.Shape.Key); !ok || common.Kind.Store() != t.Shape.Key.Kind.Store() {
			return nil, parse.Errorf(at, "", "the keys of this map have the type %s, not %s", t.Shape.Key, typeName(key)).Instead("cast the key")
		}
		if key, err = castTo(key, *t.Shape.Key); err != nil {
			return nil, err
		}
		return fromJSON(call("->", table.JSON.Of(), x, asText(key)), *t.Shape.Value), nil
	case t.IsRow():
		fields, i := table.Schema{Columns: t.Shape.Fields}, -1
		if isConst && name.DataType.Kind == table.Text {
			i = fields.Find(name.Value.Texts[0])
		}
		if i < 0 {
			return nil, parse.Errorf(at, "", "the row has no field %s", key).Instead("its fields are %s", strings.Join(fields.Names(), ", "))
		}
		return fromJSON(call("field", table.JSON.Of(), x, textConstant(at, fields.Columns[i].Name)), fields.Columns[i].Type), nil
	case identifier:
		return call("field", table.JSON.Of(), x, typedAsText(key)), nil
	}
	return operator(at, "->", x, key)
}

// fromJSON converts a part of a nested value to its type. JSON's null becomes NULL.
func fromJSON(x logical.Expr, t table.Type) logical.Expr {
	at := logical.PlaceOf(x) // The name of the type distinguishes expressions that differ in nothing else.
	return &logical.Call{Place: at, Name: "from json", Args: []logical.Expr{x, textConstant(at, t.String())}, DataType: t}
}

// asItem converts the element of an array of arrays, which is stored as JSON, to an array.
func asItem(element logical.Expr) logical.Expr {
	if item := table.ArrayOf(element.Type()).Item(); item.Kind == table.Array && element.Type().Kind == table.JSON {
		return fromJSON(element, item)
	}
	return element
}

// asElement is the inverse of asItem.
func asElement(item logical.Expr) logical.Expr {
	if item.Type().Kind != table.Array {
		return item
	}
	return &logical.Call{Place: logical.PlaceOf(item), Name: "to_jsonb", Args: []logical.Expr{item}, DataType: *table.ListOf(item.Type()).Element}
}

// row binds ROW(a, b), whose fields are named f1, f2 and so on, as in PostgreSQL.
func (s *scope) row(e *parse.Row) (logical.Expr, error) {
	values, err := s.bindAll(e.Parts)
	if err != nil {
		return nil, err
	}
	var fields []table.Column
	var args []logical.Expr
	for i, x := range values {
		x = typedAsText(x)
		fields = append(fields, table.Column{Name: function.AnonymousField(i), Type: x.Type(), Optional: true})
		args = append(args, textConstant(e.Place, fields[i].Name), x)
	}
	return &logical.Call{Place: e.Place, Name: "object", Args: args, DataType: table.RowOf(fields...)}, nil
}

// mapOf binds MAP[key, value, …].
func mapOf(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) == 0 || len(args)%2 == 1 {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("write MAP[key, value, …]")
	}
	var parts [2][]*logical.Expr
	for i := range args {
		parts[i%2] = append(parts[i%2], &args[i])
	}
	key, err := castToCommonType("MAP", parts[0])
	if err != nil {
		return nil, err
	}
	value, err := castToCommonType("MAP", parts[1])
	return &logical.Call{Place: e.Place, Name: "object", Args: args, DataType: table.MapOf(key, value)}, err
}

// reshape gives an expression a type that differs from its own only in the shapes of nested values. Fields correspond by
// name, except that those of ROW(…) are named by their position.
func reshape(at parse.Place, x logical.Expr, t table.Type) (logical.Expr, error) {
	if x.Type().Declaration() == t.Declaration() {
		return x, nil
	}
	names, err := fieldNames(at, x.Type(), t)
	switch c, isColumn := x.(*logical.Column); {
	case err != nil:
		return nil, err
	case names != nil:
		plan, _ := json.Marshal(names) // It has only strings and lists.
		return fromJSON(&logical.Call{Place: at, Name: "name fields", Args: []logical.Expr{asElement(x), textConstant(at, string(plan))},
			DataType: table.JSON.Of()}, t), nil
	case isColumn:
		retyped := *c
		retyped.DataType = t
		return &retyped, nil
	}
	if c, ok := x.(*logical.Call); ok {
		retyped := *c
		retyped.DataType = t
		return &retyped, nil
	}
	return &logical.Call{Place: at, Name: "cast", Args: []logical.Expr{x}, DataType: t}, nil
}

// fieldNames returns how to name the anonymous rows within a value, or nil if it has none.
func fieldNames(at parse.Place, from, to table.Type) (r *function.Renaming, err error) {
	switch {
	case from.Kind == table.Array && to.Kind == table.Array:
		r, err = fieldNames(at, from.Item(), to.Item())
	case from.IsMap() && to.IsMap():
		r, err = fieldNames(at, *from.Shape.Value, *to.Shape.Value)
	case from.IsRow() && to.IsRow():
		return rowFieldNames(at, from, to)
	}
	if r != nil {
		r = &function.Renaming{Each: r}
	}
	return r, err
}

func rowFieldNames(at parse.Place, from, to table.Type) (r *function.Renaming, _ error) {
	for i, f := range from.Shape.Fields {
		if f.Name != function.AnonymousField(i) {
			return r, nil
		}
	}
	if len(from.Shape.Fields) != len(to.Shape.Fields) {
		return nil, parse.Errorf(at, "", "a row of %d values cannot be cast to %s", len(from.Shape.Fields), to.Declaration()).
			Instead("give a value for each field")
	}
	r = &function.Renaming{}
	for i, f := range to.Shape.Fields {
		inner, err := fieldNames(at, from.Shape.Fields[i].Type, f.Type)
		if r.Names, r.Fields = append(r.Names, f.Name), append(r.Fields, inner); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// unnested converts the columns of UNNEST in a FROM clause to the types within its argument. The entries of a map are
// two columns, and the fields of a row are columns unless the alias names a single one.
func unnested(f *parse.Function, n *logical.ProjectSet, of table.Type) (logical.Node, error) {
	items := logical.Identity(n.Columns())
	nested := slices.ContainsFunc(items, func(i logical.Item) bool { return i.Type().Shape != nil })
	for i := range items {
		items[i].Expr = asItem(items[i].Expr)
	}
	switch first := items[0].Expr; {
	case of.IsMap():
		key, err := castTo(first, *of.Shape.Key)
		items[0].Expr, items[1].Expr = key, fromJSON(items[1].Expr, *of.Shape.Value)
		return &logical.Project{Input: n, Items: items}, err
	case !nested:
		return n, nil
	case first.Type().IsRow() && len(f.Args) == 1 && (len(f.Columns) != len(items) || len(first.Type().Shape.Fields) == 1):
		var fields []logical.Item
		for _, field := range first.Type().Shape.Fields {
			x, _ := member(f.Place, first, textConstant(f.Place, field.Name), true) // The field exists.
			fields = append(fields, logical.Item{Expr: x, Name: field.Name})
		}
		items = append(fields, items[1:]...)
	}
	return &logical.Project{Input: n, Items: items}, nil
}

// mapCall binds map_keys and map_values.
func mapCall(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) != 1 || !args[0].Type().IsMap() {
		return nil, parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).Instead("pass one map")
	}
	part := args[0].Type().Shape.Value
	if e.Name == "map_keys" {
		part = args[0].Type().Shape.Key
	}
	return fromJSON(&logical.Call{Place: e.Place, Name: e.Name, Args: args, DataType: table.JSON.Of()}, table.ListOf(*part)), nil
}

// commonShape returns the common type of two JSON values, which has no shape unless theirs correspond.
func commonShape(a, b table.Type) table.Type {
	common := func(a, b table.Type) table.Type {
		if t, ok := commonType(a, b); ok {
			return t
		} else if a.Kind == table.Text { // It may be an untyped NULL.
			return b
		}
		return a
	}
	switch x, y := a.Shape, b.Shape; {
	case x == nil || y == nil || a.IsMap() != b.IsMap():
	case !slices.EqualFunc(x.Fields, y.Fields, func(f, g table.Column) bool { return f.Name == g.Name }):
	case a.IsMap():
		return table.MapOf(common(*x.Key, *y.Key), common(*x.Value, *y.Value))
	case a.IsRow():
		fields := slices.Clone(x.Fields)
		for i := range fields {
			fields[i].Type = common(fields[i].Type, y.Fields[i].Type)
		}
		return table.RowOf(fields...)
	default:
		return *table.ListOf(table.ArrayOf(common(*x.Value, *y.Value))).Element
	}
	return table.JSON.Of()
}
