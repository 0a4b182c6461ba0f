package bind

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// DatabaseCatalog is a catalog that may be that of a database, whose clients expect PostgreSQL's names for output columns.
type DatabaseCatalog interface{ InDatabase() bool }

// inDatabase accepts the nil binder of a constant expression.
func (p *binder) inDatabase() bool {
	if p == nil {
		return false
	}
	c, ok := p.catalog.(DatabaseCatalog)
	return ok && c.InDatabase()
}

// internalTypeNames are the names in pg_type of the types that SQL calls otherwise.
var internalTypeNames = map[string]string{"boolean": "bool", "smallint": "int2", "integer": "int4", "int": "int4", "bigint": "int8",
	"real": "float4", "float": "float8", "double precision": "float8", "decimal": "numeric", "dec": "numeric", "character varying": "varchar",
	"character": "bpchar", "char": "bpchar", `"char"`: "char", "timestamp with time zone": "timestamptz"}

// outputName returns the name of an output column without an alias.
func (p *binder) outputName(e parse.Expr) string {
	if !p.inDatabase() {
		return nameOf(e)
	}
	name, _ := postgresName(e)
	return name
}

// postgresName is like [nameOf]. A weak name gives way to that of an enclosing cast or CASE.
func postgresName(e parse.Expr) (name string, weak bool) {
	switch e := e.(type) {
	case *parse.Cast:
		if name, weak = postgresName(e.X); !weak {
			return name, false
		}
		t := e.Type
		for t.Name == "array" && len(t.Fields) == 1 {
			t = t.Fields[0].Type
		}
		if name, ok := internalTypeNames[t.Name]; ok {
			return name, true
		}
		return t.Name, true
	case *parse.Case:
		if name, weak = postgresName(e.Else); weak {
			name = "case"
		}
		return name, weak
	case *parse.Index:
		if !e.Field {
			return postgresName(e.X)
		}
	case *parse.Interval:
		return "interval", true
	}
	name = nameOf(e)
	return name, name == "?column?"
}

// sessionValues are the functions that SQL calls without parentheses. Their names are not reserved, so columns take precedence.
var sessionValues = []string{"current_user", "session_user", "current_role", "user", "current_catalog", "current_schema"}

// name binds a column reference, or one of the sessionValues.
func (s *scope) name(n *parse.Name) (logical.Expr, error) {
	x, err := s.find(n)
	if err != nil && function.SQLState(err) == parse.UndefinedColumn && len(n.Parts) == 1 && slices.Contains(sessionValues, n.Parts[0]) &&
		s.udf(n.Parts[0]) != nil {
		return s.call(&parse.Call{Place: n.Place, Name: n.Parts[0]})
	}
	return x, err
}

// standardName returns the jsonb function for the name of a json function, since they are one type. It returns any other name as it is.
func (s *scope) standardName(name string) string {
	if !strings.Contains(name, "json") || function.Named(name) != nil || s.udf(name) != nil {
		return name
	}
	if name == "row_to_json" || name == "array_to_json" {
		return "to_jsonb"
	} else if binary := strings.Replace(name, "json", "jsonb", 1); function.Named(binary) != nil {
		return binary
	}
	return name
}

// expandArray is the set-returning function of information_schema that returns each element as x, and its position as n.
const expandArray = "_pg_expandarray"

// expandedArray binds expandArray in the SELECT list, where it returns rows.
func (s *scope) expandedArray(e *parse.Call, args []logical.Expr) (logical.Expr, error) {
	if len(args) != 1 || args[0].Type().Kind != table.Array {
		return nil, parse.Errorf(e.Place, e.Name, "does not accept the argument types (%s)", describeTypes(args)).Instead("pass one array").
			WithState(parse.UndefinedFunction)
	}
	array, _ := castTo(args[0], withoutModifiers(args[0].Type())) // A cast between arrays is not evaluated here.
	x, err := s.setReturning(e, "unnest", []logical.Expr{array})
	if err != nil {
		return nil, err
	}
	n, err := s.setReturning(e, "generate_subscripts", []logical.Expr{array, logical.Integer(e.Place, 1)})
	if err != nil {
		return nil, err
	}
	return &logical.Call{Place: e.Place, Name: "object", Args: []logical.Expr{textConstant(e.Place, "x"), x, textConstant(e.Place, "n"), n},
		DataType: table.RowOf(table.Column{Name: "x", Type: x.Type(), Optional: true}, table.Column{Name: "n", Type: n.Type(), Optional: true})}, nil
}
