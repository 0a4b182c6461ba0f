package bind

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// This file binds the values of a [logical.SystemType]. The catalog supplies the input and the output function of each OID alias
// type under PostgreSQL's names, such as regclassin and regclassout.

func isString(t table.Type) bool { return t.Kind == 0 || t.Kind == table.Text }

// postgresCast binds a cast to a system type or to a string type with a length. It returns nil for other casts.
func (s *scope) postgresCast(e *parse.Cast, x logical.Expr) (none logical.Expr, _ error) {
	name, args := e.Type.Name, e.Type.Args
	inDatabase := s.p.inDatabase()
	padded := e.Type.IsPadded()
	switch system := logical.SystemTypeNamed(name); {
	case e.Stored:
	case system.IsAlias() && s.udf(name+"in") != nil && !e.Try:
		return s.objectID(e.Place, x, system)
	case system == logical.OID && inDatabase:
		return explicitCast(e, x, system.Type())
	case name == "array" && len(e.Type.Fields) == 1 && e.Type.Fields[0].Type.Name == "oid" && inDatabase &&
		!logical.SystemTypeOf(x.Type()).ZeroBased():
		return explicitCast(e, x, table.ArrayOf(logical.OID.Type()))
	case system.ZeroBased() && inDatabase && !e.Try:
		if isString(x.Type()) {
			x = template(e.Place, `array_remove(string_to_array(x, ' '), '')`, typedAsText(x))
		}
		return explicitCast(e, x, system.Type())
	case name == "array" && len(e.Type.Fields) == 1 && logical.SystemTypeOf(x.Type()).ZeroBased():
		t, err := TypeOf(e.Type)
		t.Digits = int(logical.VectorArray)
		if err != nil {
			return nil, err
		}
		return explicitCast(e, x, t)
	case name == `"char"` || padded || len(args) == 1 && (name == "varchar" || name == "character varying"):
		if args == nil && name != "bpchar" {
			args = []int{1}
		}
		x = asText(x)
		if len(args) > 1 || args != nil && (args[0] < 1 || args[0] > 10<<20) {
			return nil, parse.Errorf(e.Type.Place, parse.Print(e.Type), "has an invalid length").Instead("write a length from 1 to %d", 10<<20).
				WithState(parse.InvalidParameterValue)
		} else if args != nil {
			x = template(e.Place, "left(x, y)", x, logical.Integer(e.Place, int64(args[0])))
		}
		if padded { // PostgreSQL ignores the trailing spaces of such a value everywhere but in its output.
			x = template(e.Place, "rtrim(x, ' ')", x)
		}
		return x, nil
	}
	return none, nil
}

// template binds SQL text over the arguments x and y, whose types it must accept.
func template(at parse.Place, text string, args ...logical.Expr) logical.Expr {
	within := &scope{}
	for i, a := range args {
		within.aliases = append(within.aliases, logical.Item{Expr: a, Name: "xy"[i : i+1]})
	}
	x, err := within.bind(parse.Template(text, at))
	if err != nil {
		panic("bind: invalid template " + text + ": " + err.Error())
	}
	return x
}

// objectID converts an OID, or the name of an object, to an OID alias type. It resolves a constant name at once.
func (s *scope) objectID(at parse.Place, x logical.Expr, alias logical.SystemType) (logical.Expr, error) {
	input := s.udf(alias.String() + "in")
	if err := checkAvailable(at, alias.String(), input); err != nil {
		return nil, err
	} else if isInteger(x.Type()) {
		return castTo(x, alias.Type())
	} else if !isString(x.Type()) {
		return nil, parse.Errorf(at, alias.String(), "cannot be cast from the type %s", x.Type()).Instead("give an OID or a name").
			WithState(parse.CannotCoerce)
	}
	call := &logical.Call{Place: logical.PlaceOf(x), Name: input.PlanName(), Args: []logical.Expr{typedAsText(x)}, DataType: alias.Type(), UDF: input}
	if !logical.IsConst(x) || isNull(x) { // A NULL may stand for a parameter, whose type must be text.
		return call, nil
	}
	program, err := eval.Compile(call, true)
	if err != nil {
		return nil, err
	}
	v, err := program(&table.Chunk{Rows: 1}, nil)
	if err != nil {
		return nil, err
	}
	return &logical.Const{Place: call.Place, Value: *v, DataType: call.DataType}, nil
}

// subscriptOf converts a position in an array, which counts from 1, to its subscript.
func subscriptOf(array, position logical.Expr) (logical.Expr, error) {
	if !logical.SystemTypeOf(array.Type()).ZeroBased() {
		return position, nil
	}
	at := logical.PlaceOf(position)
	return arithmetic(at, "-", position, logical.Integer(at, 1))
}

// systemArrayCall is like [arrayCall], for arrays that may be or contain values of system types.
func systemArrayCall(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) == 0 {
		return arrayCall(e, args)
	}
	array := args[0]
	if e.Name == "array_to_string" && logical.AliasOfElements(array.Type()) != 0 {
		args[0], _ = castTo(array, table.ArrayOf(table.Text.Of())) // A cast between arrays is not evaluated here.
	}
	x, err := arrayCall(e, args)
	if err == nil && slices.Contains([]string{"array_lower", "array_upper", "array_position"}, e.Name) {
		return subscriptOf(array, x)
	}
	return x, err
}

// printable converts the result columns that have system types, and completes the plan of a query.
func (p *binder) printable(n logical.Node) (logical.Node, error) {
	items := logical.Identity(n.Columns())
	converted := false
	for i, item := range items {
		if t := logical.OutputType(item.Type()); !t.Equal(item.Type()) {
			items[i].Expr = &logical.Call{Name: "cast", Args: []logical.Expr{item.Expr}, DataType: t}
			converted = true
		}
	}
	if sort, ok := n.(*logical.Sort); ok && converted { // The rows are sorted by the original values.
		sort.Input, sort.Keys = &logical.Project{Input: sort.Input, Items: append(items, logical.Identity(sort.Input.Columns())...)}, slices.Clone(sort.Keys)
		for i := range sort.Keys {
			sort.Keys[i].Column += len(items)
		}
	} else if converted {
		n = &logical.Project{Input: n, Items: items}
	}
	return p.withOutputFunctions(n, nil)
}

// withOutputFunctions replaces the conversions of system types to text and to JSON by calls of their output functions.
func (p *binder) withOutputFunctions(n logical.Node, err error) (logical.Node, error) {
	if err != nil || !p.inDatabase() {
		return n, err
	} else if err := checkSessionChanges(n); err != nil {
		return nil, err
	}
	s := p.open(&scope{})
	var rewrite func(logical.Expr) logical.Expr
	rewrite = func(e logical.Expr) logical.Expr {
		e = logical.MapArgs(e, rewrite)
		c, ok := e.(*logical.Call)
		if !ok || c.UDF != nil || c.Name != "to_jsonb" && (c.Name != "cast" && c.Name != "try cast" || !hasText(c.DataType)) {
			return e
		}
		x := c.Args[0]
		switch system := max(logical.SystemTypeOf(x.Type()), logical.AliasOfElements(x.Type())); {
		case system.IsAlias():
			output := s.udf(system.String() + "out")
			if x.Type().Kind == table.Array {
				output = output.Overloads[0]
			}
			x = &logical.Call{Place: c.Place, Name: output.PlanName(), Args: []logical.Expr{x}, DataType: output.Result.Type, UDF: output}
		case system.ZeroBased() && system != logical.VectorArray && c.DataType.Kind == table.Text:
			x = template(c.Place, "array_to_string(x, ' ')", x)
		default:
			return e
		}
		if x.Type().Equal(c.DataType) {
			return x
		}
		return &logical.Call{Place: c.Place, Name: c.Name, Args: append([]logical.Expr{x}, c.Args[1:]...), DataType: c.DataType}
	}
	var visit func(logical.Node) logical.Node
	visit = func(n logical.Node) logical.Node { return logical.RewriteExprs(logical.MapInputs(n, visit), rewrite) }
	return visit(n), nil
}

func hasText(t table.Type) bool {
	return t.Kind == table.Text || t.Element != nil && t.Element.Kind == table.Text
}
