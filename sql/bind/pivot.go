package bind

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// maxPivotValues bounds the number of values that PIVOT takes from the data.
const maxPivotValues = 1000

// pivot binds PIVOT as an aggregation with one filtered aggregate for each value.
func (p *binder) pivot(v *parse.Pivot) (logical.Node, *scope, error) {
	keys, err := p.pivotKeys(v)
	values := v.Values
	if err == nil && values == nil {
		values, err = p.pivotValues(v)
	}
	if err != nil {
		return nil, nil, err
	}
	q := &parse.Select{Place: v.Place, From: []parse.From{v.Input}, GroupAll: true}
	for _, key := range keys {
		q.Items = append(q.Items, parse.Item{Expr: &parse.Name{Place: v.Place, Parts: []string{key}}})
	}
	for _, value := range values {
		for _, a := range v.Aggregates {
			call, ok := a.Expr.(*parse.Call)
			if !ok || call.Over != nil || !p.open(&scope{}).isAggregate(call.Name) {
				return nil, nil, parse.Errorf(a.At(), parse.Print(a.Expr), "is not an aggregate call").Instead("write, for example, sum(amount)")
			}
			filtered, name := *call, pivotName(value)
			filtered.Filter = (&parse.Binary{Place: value.At(), Op: "is not distinct from", Left: v.On, Right: value.Expr})
			if call.Filter != nil {
				filtered.Filter = &parse.Binary{Place: value.At(), Op: "and", Left: filtered.Filter, Right: call.Filter}
			}
			if a.Name != "" || len(v.Aggregates) > 1 {
				name += "_" + cmp.Or(a.Name, parse.Print(call))
			}
			q.Items = append(q.Items, parse.Item{Expr: &filtered, Name: name})
		}
	}
	if q.Items == nil {
		return nil, nil, parse.Errorf(v.Place, "pivot", "has no columns, because its input is empty").Instead("list the values with IN (…)")
	}
	return p.relation(&parse.Derived{Place: v.Place, Query: &parse.Query{Place: v.Place, Body: q}, Alias: v.Alias})
}

func pivotName(value parse.Item) string {
	if s, ok := value.Expr.(*parse.String); ok && s.Text != "" {
		return cmp.Or(value.Name, s.Text)
	}
	return cmp.Or(value.Name, parse.Print(value.Expr))
}

// pivotKeys returns the grouping columns, which by default are those that PIVOT does not mention.
func (p *binder) pivotKeys(v *parse.Pivot) (keys []string, _ error) {
	if v.GroupBy != nil {
		return v.GroupBy, nil
	}
	_, s, err := p.relation(v.Input)
	if err != nil {
		return nil, err
	}
	for _, c := range s.names {
		mentions := func(e parse.Expr) bool {
			name, ok := e.(*parse.Name)
			return ok && strings.EqualFold(name.Parts[len(name.Parts)-1], c.Name)
		}
		if !c.hidden && !someExpr(&parse.Select{Items: v.Aggregates, Having: v.On}, nil, mentions) {
			keys = append(keys, c.Name)
		}
	}
	return keys, nil
}

// pivotValues queries the distinct values of the pivoted expression. NULL is one of them, so that no row is left out.
func (p *binder) pivotValues(v *parse.Pivot) (values []parse.Item, _ error) {
	number := func(n int) parse.Expr { return &parse.Number{Place: v.Place, Text: strconv.Itoa(n)} }
	n, err := p.query(&parse.Query{Place: v.Place, OrderBy: []parse.Order{{Expr: number(1)}}, Limit: number(maxPivotValues + 1),
		Body: &parse.Select{Place: v.Place, Distinct: true, Items: []parse.Item{{Expr: v.On}}, From: []parse.From{v.Input}}})
	if err != nil {
		return nil, err
	}
	evaluator, ok := p.catalog.(Evaluator)
	if !ok || logical.HasUnboundedInput(n) || isCorrelated(n, p.level-1) {
		return nil, parse.Errorf(v.Place, "pivot", "cannot take its values from this input").Instead("list the values with IN (…)")
	}
	typ := n.Columns()[0].Type
	chunks, err := evaluator.Evaluate(p.ctx, n)
	for _, c := range chunks {
		for row := range c.Rows {
			value := parse.Item{Expr: &parse.Null{Place: v.Place}}
			if !c.Columns[0].Null(row) {
				value.Expr = &parse.String{Place: v.Place, Text: c.Columns[0].Text(typ, row)}
			}
			values = append(values, value)
		}
	}
	if len(values) > maxPivotValues {
		return nil, parse.Errorf(v.On.At(), parse.Print(v.On), "has more than %d values", maxPivotValues).Instead("list the values with IN (…)")
	}
	return values, err
}
