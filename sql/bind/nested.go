package bind

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// nestedType returns the type that ARRAY<…>, ROW<…> or MAP<…> denotes.
func nestedType(t *parse.Type) (table.Type, error) {
	fields := make([]table.Column, len(t.Fields))
	for i, f := range t.Fields {
		typ, err := TypeOf(f.Type)
		fields[i] = (table.Column{Name: f.Name, Type: typ, Optional: true})
		if err != nil {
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
		return nil, parse.Errorf(at, "", "a value of type %s has no fields", typeName(x)).Instead("select the field of a row, a map or a JSON value").
			WithState(parse.DatatypeMismatch)
	case t.IsMap():
		if common, ok := commonType(key.Type(), *t.Shape.Key); !ok || common.Kind.Store() != t.Shape.Key.Kind.Store() {
			return nil, parse.Errorf(at, "", "the keys of this map have the type %s, not %s", t.Shape.Key, typeName(key)).Instead("cast the key").
				WithState(parse.DatatypeMismatch)
		}
		if key, err = castTo(key, *t.Shape.Key); err != nil {
			return nil, err
		}
		return call(function.MapValue, *t.Shape.Value, x, asText(key), textConstant(at, pathOf(x)), key), nil
	case t.IsRow():
		fields := table.Schema{Columns: t.Shape.Fields}
		i := -1
		written := key.String()
		if isConst && name.DataType.Kind == table.Text && !name.Null() {
			i = fields.Find(name.Value.Texts[0])
			written = strconv.Quote(name.Value.Texts[0])
		}
		if i < 0 {
			return nil, parse.Errorf(at, "", "the row has no field %s", written).Instead("its fields are %s", strings.Join(fields.Names(), ", ")).
				WithState(parse.UndefinedColumn)
		}
		f := fields.Columns[i]
		args := []logical.Expr{x, textConstant(at, f.Name), textConstant(at, pathOf(x))}
		for _, other := range fields.Names() {
			if other != f.Name && strings.EqualFold(other, f.Name) {
				args = append(args, textConstant(at, other))
			}
		}
		return call(function.RowField, f.Type, args...), nil
	case identifier:
		return call("field", table.JSON.Of(), x, typedAsText(key)), nil
	}
	return operator(at, "->", x, key)
}

// pathOf returns how messages refer to a nested value, as in "order.items[…]", or "" if it is not part of a column.
func pathOf(x logical.Expr) string {
	switch x := x.(type) {
	case *correlated:
		return pathOf(x.Expr)
	case *logical.Column:
		return logical.DisplayName(x.Name)
	case *logical.Call:
		switch x.Name {
		case function.RowField:
			return function.FieldPath(pathOf(x.Args[0]), x.Args[1].(*logical.Const).Value.Texts[0])
		case function.MapValue, "element":
			if path := pathOf(x.Args[0]); path != "" {
				return path + "[…]"
			}
		case "from json", "cast":
			return pathOf(x.Args[0])
		}
	}
	return ""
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
func (s *scope) mapOf(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) == 0 || len(args)%2 == 1 {
		return nil, parse.Errorf(e.Place, e.Name, "has %d arguments", len(args)).Instead("write MAP[key, value, …]").
			WithState(parse.UndefinedFunction)
	}
	var parts [2][]*logical.Expr
	for i := range args {
		parts[i%2] = append(parts[i%2], &args[i])
	}
	key, err := s.p.castToCommonType("MAP", parts[0])
	if err != nil {
		return nil, err
	}
	value, err := s.p.castToCommonType("MAP", parts[1])
	return &logical.Call{Place: e.Place, Name: "object", Args: args, DataType: table.MapOf(key, value)}, err
}

// reshape gives an expression a type that differs from its own only in the shapes of nested values.
func reshape(at parse.Place, x logical.Expr, t table.Type) (logical.Expr, error) {
	if x.Type().Declaration() == t.Declaration() {
		return x, nil
	}
	if named, err := renameFields(at, x, t); named != x || err != nil {
		return named, err
	}
	switch x := x.(type) {
	case *logical.Column:
		retyped := *x
		retyped.DataType = t
		return &retyped, nil
	case *logical.Call:
		retyped := *x
		retyped.DataType = t
		return &retyped, nil
	}
	return &logical.Call{Place: at, Name: "cast", Args: []logical.Expr{x}, DataType: t}, nil
}

// renameFields converts x to the type t if any of its rows correspond to those of t by position. Otherwise it returns x.
func renameFields(at parse.Place, x logical.Expr, t table.Type) (logical.Expr, error) {
	names, err := fieldNames(at, x.Type(), t, false)
	if names == nil || err != nil {
		return x, err
	}
	plan, _ := json.Marshal(names) // It has only strings and lists.
	return fromJSON(&logical.Call{Place: at, Name: function.NameFields, Args: []logical.Expr{asElement(x), textConstant(at, string(plan))},
		DataType: table.JSON.Of()}, t), nil
}

// fieldNames returns how to rename the fields of the rows within a value, or nil if all of them correspond by name. With
// stored, named fields must do so.
func fieldNames(at parse.Place, from, to table.Type, stored bool) (r *function.Renaming, err error) {
	from, to = table.ArrayOf(from).Item(), table.ArrayOf(to).Item()
	switch { // An inner array is stored as JSON.
	case from.Kind == table.Array && to.Kind == table.Array:
		r, err = fieldNames(at, from.Item(), to.Item(), stored)
	case from.IsMap() && to.IsMap():
		r, err = fieldNames(at, *from.Shape.Value, *to.Shape.Value, stored)
	case from.IsRow() && to.IsRow():
		return rowFieldNames(at, from, to, stored)
	}
	if r != nil {
		r = &function.Renaming{Each: r}
	}
	return r, err
}

func rowFieldNames(at parse.Place, from, to table.Type, stored bool) (*function.Renaming, error) {
	given := table.Schema{Columns: from.Shape.Fields}
	wanted := table.Schema{Columns: to.Shape.Fields}
	r := &function.Renaming{Names: wanted.Names()}
	byName := !isAnonymous(from) && sharesName(from, to)
	switch {
	case byName:
		r.From = r.Names
	case stored && !isAnonymous(from):
		return nil, parse.Errorf(at, "", "the stored type %s has no field of the declared type %s", from.Declaration(), to.Declaration()).
			Instead("declare the fields with their stored names")
	case len(given.Columns) != len(wanted.Columns) && isAnonymous(from):
		return nil, parse.Errorf(at, "", "a row of %d values cannot be cast to %s", len(given.Columns), to.Declaration()).
			Instead("give a value for each field").WithState(parse.CannotCoerce)
	case len(given.Columns) != len(wanted.Columns):
		return nil, parse.Errorf(at, "", "%s cannot be cast to %s, because they have no field name in common and differ in the number of fields",
			from.Declaration(), to.Declaration()).Instead("write ROW(…) with a value for each field").WithState(parse.CannotCoerce)
	case !isAnonymous(from):
		r.From = given.Names()
	}
	renames := !byName && !slices.Equal(given.Names(), r.Names)
	r.Fields = make([]*function.Renaming, len(r.Names))
	for i, f := range wanted.Columns {
		source := i
		if byName {
			source = given.Find(f.Name)
		}
		if source < 0 {
			continue
		}
		inner, err := fieldNames(at, given.Columns[source].Type, f.Type, stored)
		if err != nil {
			return nil, err
		}
		r.Fields[i] = inner
		renames = renames || inner != nil
	}
	if !renames {
		r = nil
	}
	return r, nil
}

// isAnonymous reports whether a row type is that of ROW(…).
func isAnonymous(row table.Type) bool {
	for i, f := range row.Shape.Fields {
		if f.Name != function.AnonymousField(i) {
			return false
		}
	}
	return true
}

// sharesName reports whether two row types have a field name in common, regardless of case.
func sharesName(a, b table.Type) bool {
	return slices.ContainsFunc(a.Shape.Fields, func(f table.Column) bool {
		return slices.ContainsFunc(b.Shape.Fields, func(g table.Column) bool { return strings.EqualFold(f.Name, g.Name) })
	})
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
	case first.Type().IsRow() && len(n.Functions[0].Args) == 1 && (len(f.Columns) != len(items) || len(first.Type().Shape.Fields) == 1):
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
		return nil, parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).Instead("pass one map").
			WithState(parse.UndefinedFunction)
	}
	part := args[0].Type().Shape.Value
	if e.Name == "map_keys" {
		part = args[0].Type().Shape.Key
	}
	return fromJSON(&logical.Call{Place: e.Place, Name: e.Name, Args: args, DataType: table.JSON.Of()}, table.ListOf(*part)), nil
}

// commonShape returns the common type of two JSON values, which has no shape unless theirs correspond.
func commonShape(a, b table.Type) table.Type {
	switch x, y := a.Shape, b.Shape; {
	case x == nil || y == nil || a.IsMap() != b.IsMap() || a.IsRow() != b.IsRow():
		return table.JSON.Of()
	case a.IsMap():
		return table.MapOf(commonPart(*x.Key, *y.Key), commonPart(*x.Value, *y.Value))
	case a.IsRow():
		return commonRow(a, b)
	default:
		return *table.ListOf(table.ArrayOf(commonPart(*x.Value, *y.Value))).Element
	}
}

// commonPart returns the common type of two parts of nested values, which are converted when they are accessed.
func commonPart(a, b table.Type) table.Type {
	if t, ok := commonType(a, b); ok {
		return t
	} else if a.Kind == table.Text { // It may be an untyped NULL.
		return b
	}
	return a
}

// commonRow returns the common type of two rows. Their fields correspond as in a cast, and have the names of the first row
// that is not a ROW(…).
func commonRow(a, b table.Type) table.Type {
	if isAnonymous(a) && !isAnonymous(b) {
		a, b = b, a
	}
	fields := slices.Clone(a.Shape.Fields)
	others := table.Schema{Columns: b.Shape.Fields}
	literal := isAnonymous(b) && !isAnonymous(a)
	byName := !literal && sharesName(a, b)
	switch {
	case len(fields) != len(others.Columns) && byName:
		return table.JSON.Of()
	case len(fields) != len(others.Columns):
		return a // The conversion of b reports the mismatch.
	}
	for i, f := range fields {
		at := i
		if byName {
			at = others.Find(f.Name)
		}
		if at < 0 {
			return table.JSON.Of()
		}
		if _, ok := commonType(f.Type, others.Columns[at].Type); ok || !literal { // Otherwise the declared type counts.
			fields[i].Type = commonPart(f.Type, others.Columns[at].Type)
		}
	}
	return table.RowOf(fields...)
}
