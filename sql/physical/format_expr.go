package physical

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// scope is a row that column references refer to.
type scope struct {
	columns []table.Column
	values  []int // the value numbers of the columns, if the coder has a numbering
}

// over makes the following fields refer to the columns of some inputs of the operator, concatenated.
func (m *message) over(inputs ...int) {
	m.scope = scope{}
	for _, i := range inputs {
		m.scope.columns = append(m.scope.columns, m.inputs[i].columns...)
		m.scope.values = append(m.scope.values, m.inputs[i].values...)
	}
}

// column is the form of the index of a column in the current scope.
func column(c *coder, p *int, stored any) any {
	if c.numbering != nil {
		return json.Number(strconv.Itoa(c.scope.values[*p]))
	}
	return index(len(c.scope.columns))(c, p, stored)
}

var columns = listOf(column)

// maxExprDepth bounds the depth of a stored expression. It is higher than the parser's limit on operators.
const maxExprDepth = 100_000

// term is an element of a stored expression: an expression, and how many of the preceding ones are its operands.
type term struct {
	expr     logical.Expr
	operands int
}

// operandsOf returns the direct subexpressions of e. Those of CASE are conditions and results, then ELSE if present.
func operandsOf(e logical.Expr) (all []logical.Expr) {
	switch e := e.(type) {
	case *logical.Call:
		return e.Args
	case *logical.Case:
		for _, w := range e.When {
			all = append(all, w.If, w.Then)
		}
		if e.Else != nil {
			all = append(all, e.Else)
		}
	}
	return all
}

func postfix(terms []term, e logical.Expr) []term {
	operands := operandsOf(e)
	for _, o := range operands {
		terms = postfix(terms, o)
	}
	return append(terms, term{e, len(operands)})
}

// optionalExpr is the form of an expression that may be nil: a list of terms in postfix order. Nested objects would
// exceed the depth that JSON parsers accept, as a chain of OR may have thousands of levels.
func optionalExpr(c *coder, p *logical.Expr, stored any) any {
	var terms []term
	switch {
	case c.decoding:
		listOf(termMessage)(c, &terms, stored)
		*p = c.assemble(terms)
		return nil
	case *p == nil:
		return nil
	case c.numbering != nil:
		return json.Number(strconv.Itoa(c.numbering.expr(*p, c.scope.values)))
	}
	terms = postfix(nil, *p)
	return listOf(termMessage)(c, &terms, nil)
}

// expr is the form of an expression that must be present.
func expr(c *coder, p *logical.Expr, stored any) any {
	v := optionalExpr(c, p, stored)
	c.require(*p != nil, "an expression is missing")
	return v
}

var exprs = listOf(expr)

// assemble builds an expression from its decoded terms. It returns nil if there are none.
func (c *coder) assemble(terms []term) logical.Expr {
	var stack []logical.Expr
	var depths []int
	for _, t := range terms {
		first := len(stack) - t.operands
		c.require(first >= 0, "an expression lacks operands")
		if c.err != nil {
			return nil
		}
		operands, depth := slices.Clone(stack[first:]), 1
		if t.operands > 0 {
			depth += slices.Max(depths[first:])
		}
		c.require(depth <= maxExprDepth, "an expression is nested too deeply")
		switch e := t.expr.(type) {
		case *logical.Call:
			e.Args = operands
		case *logical.Case:
			for ; len(operands) >= 2; operands = operands[2:] {
				e.When = append(e.When, logical.When{If: operands[0], Then: operands[1]})
			}
			if len(operands) == 1 {
				e.Else = operands[0]
			}
		}
		stack = append(stack[:first], t.expr)
		depths = append(depths[:first], depth)
	}
	c.require(len(stack) <= 1, "an expression has surplus operands")
	if c.err != nil || len(stack) == 0 {
		return nil
	}
	return stack[0]
}

// as returns the expression of a term, which is created when decoding.
func as[T any, P interface {
	*T
	logical.Expr
}](m *message, t *term) P {
	if m.decoding {
		t.expr = P(new(T))
	}
	return t.expr.(P)
}

func termMessage(c *coder, t *term, stored any) any {
	return c.message(stored, func(m *message) { termFields(m, t) })
}

func termFields(m *message, t *term) {
	op := ""
	switch t.expr.(type) {
	case *logical.Column:
		op = "column"
	case *logical.Const:
		op = "constant"
	case *logical.Call:
		op = "call"
	case *logical.Case:
		op = "case"
	}
	field(m, "op", &op, oneOf("column", "constant", "call", "case"))
	if m.err != nil {
		return
	}
	switch op {
	case "column":
		columnFields(m, as[logical.Column](m, t))
	case "constant":
		constantFields(m, as[logical.Const](m, t))
	case "call":
		e := as[logical.Call](m, t)
		field(m, "function", &e.Name, text)
		field(m, "operands", &t.operands, natural)
		field(m, "type", &e.DataType, dataType)
		field(m, "udf", &e.UDF, optional(function))
		label(m, "at", &e.Place, position)
		m.require(e.Name != "" && (e.Name != "cast" || t.operands > 0), "a call is incomplete")
		field(m, "stage", &e.Build, natural)
		m.require((e.Build != 0) == (e.Name == logical.RuntimeFilter || e.Name == logical.SubqueryValue) || e.UDF != nil,
			"a call refers to no build stage, or to one that it cannot read")
	case "case":
		e := as[logical.Case](m, t)
		field(m, "operands", &t.operands, natural)
		field(m, "type", &e.DataType, dataType)
		label(m, "at", &e.Place, position)
	}
}

// runtimeObject handles a reference to data in memory, which can be compared but not stored.
func (m *message) runtimeObject(name string, v any) {
	if m.numbering == nil {
		m.fail("refers to rows in the memory of this process")
		return
	}
	field(m, name, new(m.numbering.number(v)), integer)
}

func columnFields(m *message, e *logical.Column) {
	field(m, "index", &e.Index, column)
	label(m, "name", &e.Name, text)
	field(m, "type", &e.DataType, dataType)
	field(m, "nullable", &e.Optional, boolean)
	label(m, "at", &e.Place, position)
	if m.decoding && m.err == nil {
		m.require(storeOf(e.DataType) == storeOf(m.scope.columns[e.Index].Type), "a column reference has the wrong type")
	}
}

func constantFields(m *message, e *logical.Const) {
	field(m, "type", &e.DataType, dataType)
	constantValue(m, &e.Value, e.DataType)
	field(m, "untyped", &e.Untyped, boolean)
	label(m, "at", &e.Place, position)
}

// function is the form of the signature of a user-defined function.
var function = messageOf(func(m *message, f *logical.Function) {
	field(m, "name", &f.Name, text)
	field(m, "arguments", &f.Args, listOf(columnDefinition))
	field(m, "result", &f.Result, columnDefinition)
	field(m, "aggregate", &f.Aggregate, boolean)
	if m.onFunction != nil {
		m.onFunction(f)
	}
})

var items = listOf(messageOf(func(m *message, i *logical.Item) {
	label(m, "name", &i.Name, text)
	field(m, "expression", &i.Expr, expr)
}))

// sortKeys returns the form of an ordering whose columns have the given form.
func sortKeys(of form[int]) form[[]logical.SortKey] {
	return listOf(messageOf(func(m *message, k *logical.SortKey) {
		field(m, "column", &k.Column, of)
		field(m, "descending", &k.Descending, boolean)
		field(m, "nulls_first", &k.NullsFirst, boolean)
	}))
}

func aggregateCallFields(m *message, a *logical.AggregateCall) {
	field(m, "function", &a.Name, text)
	field(m, "argument", &a.Arg, optionalExpr)
	field(m, "argument_types", &a.ArgTypes, listOf(dataType))
	field(m, "distinct", &a.Distinct, boolean)
	field(m, "filter", &a.Filter, optionalExpr)
	field(m, "order_by", &a.OrderBy, sortKeys(index(len(a.ArgTypes))))
	field(m, "direct_argument", &a.DirectArg, optional(messageOf(constantFields)))
	field(m, "type", &a.DataType, dataType)
	field(m, "udf", &a.UDF, optional(function))
	label(m, "at", &a.Place, position)
	m.require(a.Arg != nil || a.Name == "count", "an aggregate has no argument")
}
