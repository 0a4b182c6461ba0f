package plan

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Expr is a typed expression over the columns of a node: one of [*Column], [*Const], [*Call] and [*Case].
type Expr interface {
	Type() table.Type
	// String is the same for equal expressions over one node, and for no others.
	String() string
}

// Column is one of the node's columns.
type Column struct {
	parse.Place
	Index    int
	Name     string
	Of       table.Type
	Optional bool
}

// Const has the same value for all rows: the one of its vector, which may be NULL. A text that was not given a type yet is a Const
// of no kind, as is a bare NULL.
type Const struct {
	parse.Place
	Value table.Vector
	Of    table.Type
	// open says that it had no type, and became a text only because nothing wanted another one.
	open bool
}

// Call is a function or an operator, by its sign: "+", "=", "and", "is null", "cast".
type Call struct {
	parse.Place
	Name string
	Args []Expr
	Of   table.Type
	// user is set where it is a function of the program.
	user *Function
	// among is set where it looks for a key.
	among Held
}

// Case is the result behind the first condition that is true, or else Else.
type Case struct {
	parse.Place
	When []When
	Else Expr
	Of   table.Type
}

// When is a branch of a [Case].
type When struct{ If, Then Expr }

// Type is the column's.
func (c *Column) Type() table.Type { return c.Of }

// Type is the value's.
func (c *Const) Type() table.Type { return c.Of }

// Type is the result's.
func (c *Call) Type() table.Type { return c.Of }

// Type is that of all results.
func (c *Case) Type() table.Type { return c.Of }

// String is the name with the place.
func (c *Column) String() string { return fmt.Sprintf("%s#%d", c.Name, c.Index) }

// Null reports whether it is NULL.
func (c *Const) Null() bool { return c.Value.Null(0) }

func (c *Const) String() string {
	switch {
	case c.Null():
		return "null"
	case c.Of.Kind == 0:
		return "'" + strings.ReplaceAll(c.Value.Texts[0], "'", "''") + "'"
	}
	s := c.Value.Text(c.Of, 0)
	if c.Of.Kind == table.Bool || c.Of.Kind == table.Int32 || c.Of.Kind == table.Decimal && strings.Contains(s, ".") {
		return s
	}
	return c.Of.String() + " '" + strings.ReplaceAll(s, "'", "''") + "'"
}

func (c *Call) String() string {
	args := make([]string, len(c.Args))
	for i, a := range c.Args {
		args[i] = a.String()
	}
	switch {
	case c.Name == "cast":
		return args[0] + "::" + c.Of.String()
	case len(args) == 2 && infix(c.Name):
		return "(" + args[0] + " " + c.Name + " " + args[1] + ")"
	}
	return c.Name + "(" + strings.Join(args, ", ") + ")"
}

func infix(name string) bool {
	return name == "and" || name == "or" || strings.HasPrefix(name, "is ") || !('a' <= name[0] && name[0] <= 'z')
}

func (c *Case) String() string {
	var b strings.Builder
	b.WriteString("case")
	for _, w := range c.When {
		fmt.Fprintf(&b, " when %s then %s", w.If, w.Then)
	}
	if c.Else != nil {
		fmt.Fprintf(&b, " else %s", c.Else)
	}
	b.WriteString(" end")
	return b.String()
}

// change makes an expression in which f has replaced parts. Where f reports false, the parts within are looked at.
func change(e Expr, f func(Expr) (Expr, bool)) Expr {
	if to, ok := f(e); ok {
		return to
	}
	switch e := e.(type) {
	case *Call:
		c := *e
		c.Args = make([]Expr, len(e.Args))
		for i, a := range e.Args {
			c.Args[i] = change(a, f)
		}
		return &c
	case *Case:
		c := *e
		c.When = make([]When, len(e.When))
		for i, w := range e.When {
			c.When[i] = When{change(w.If, f), change(w.Then, f)}
		}
		if e.Else != nil {
			c.Else = change(e.Else, f)
		}
		return &c
	}
	return e
}

// each calls f for all columns of an expression.
func each(e Expr, f func(*Column)) {
	change(e, func(e Expr) (Expr, bool) {
		if c, ok := e.(*Column); ok {
			f(c)
		}
		return e, false
	})
}

// maybe are the functions that may be NULL where no argument is.
var maybe = map[string]bool{"split_index": true, "regexp_extract": true, "->": true, "->>": true, "#>": true, "#>>": true, "element": true, "regexp_match": true, "regexp_substr": true,
	"array_length": true, "array_upper": true, "array_lower": true, "array_ndims": true, "array_position": true, "array_min": true, "array_max": true, "array_sum": true,
	"jsonb_typeof": true}

// mayBeNull reports whether an expression may have no value.
func mayBeNull(e Expr) bool {
	switch e := e.(type) {
	case *Column:
		return e.Optional
	case *outer:
		return mayBeNull(e.Expr)
	case *answer:
		return e.of.Optional
	case *Const:
		return e.Null()
	case *Call:
		switch e.Name {
		case "among", "is null", "is distinct from", "is not distinct from", "concat", "pack", "array", "format", "jsonb_build_object", "jsonb_build_array":
			return false
		case "coalesce":
			return mayBeNull(e.Args[len(e.Args)-1])
		case "nullif":
			return true
		}
		if maybe[e.Name] || e.user != nil && e.user.Of.Optional || strings.HasPrefix(e.Name, "any ") || strings.HasPrefix(e.Name, "all ") {
			return true
		}
		for _, a := range e.Args {
			if mayBeNull(a) {
				return true
			}
		}
		return false
	}
	return true
}

// Used are the places of the columns of some expressions, sorted. An expression may be nil.
func Used(all ...Expr) (columns []int) {
	for _, e := range all {
		if e != nil {
			columns = union(columns, used(e))
		}
	}
	return columns
}

// Condition is an expression over the columns that it needs, and no others.
type Condition struct {
	Expr
	// Columns are their places in the node.
	Columns []int
}

// Conditions are the parts of one between which there is AND, in their order.
func Conditions(e Expr) (all []Condition) {
	for _, c := range conjuncts(e) {
		columns, at := used(c), map[int]int{}
		for i, place := range columns {
			at[place] = i
		}
		all = append(all, Condition{moved(c, at), columns})
	}
	return all
}
