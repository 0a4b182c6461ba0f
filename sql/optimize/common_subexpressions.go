package optimize

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// maxCompared bounds the subexpressions of a node that are compared with each other, and with it the planning time.
const maxCompared = 256

// hoistCommonSubexpressions computes an expression that a projection or an aggregation repeats in a projection below it.
// One of the occurrences must be evaluated for every row, so that no new error can arise.
func hoistCommonSubexpressions(n logical.Node) logical.Node {
	var s subexpressions
	switch n := n.(type) {
	case *logical.Project:
		for _, item := range n.Items {
			s.add(item.Expr, true)
		}
	case *logical.Aggregate:
		var arguments []logical.Expr // The operator evaluates equal arguments once.
		for _, k := range n.Keys {
			s.add(k.Expr, true)
		}
		for _, call := range n.Aggregates {
			if call.Arg != nil && indexOfExpr(arguments, call.Arg) < 0 {
				arguments = append(arguments, call.Arg)
				s.add(call.Arg, call.Filter == nil)
			}
		}
	}
	common := s.common()
	if len(common) == 0 {
		return n
	}
	input := *n.Children()[0]
	if logical.AtMostOneRow(input) {
		return n
	}
	below := &logical.Project{Input: input, Items: logical.Identity(input.Columns())}
	width := len(below.Items)
	for i, e := range common {
		below.Items = append(below.Items, logical.Item{Expr: e, Name: fmt.Sprint("common", i+1)})
	}
	hoisted := references(below)[width:]
	out := logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
			if i := indexOfExpr(common, e); i >= 0 {
				return hoisted[i], true
			}
			return e, false
		})
	})
	used := ownColumns(out) // Scans and joins produce only the columns that the projection above them uses.
	at := compacted(used)
	for i, c := range used {
		below.Items[i] = below.Items[c]
	}
	below.Items = below.Items[:len(used)]
	out = logical.RewriteExprs(out, func(e logical.Expr) logical.Expr { return logical.Remap(e, at) })
	*out.Children()[0] = hoistCommonSubexpressions(below)
	return out
}

// subexpressions counts the occurrences of the distinct subexpressions of a node.
type subexpressions []subexpression

type subexpression struct {
	logical.Expr
	occurrences int
	always      bool // whether it is evaluated for every row
}

func (s *subexpressions) add(e logical.Expr, always bool) {
	if len(*s) >= maxCompared {
		return
	}
	if canHoist(e) {
		if i := slices.IndexFunc(*s, func(known subexpression) bool { return sameExpr(e, known.Expr) }); i >= 0 {
			known := &(*s)[i]
			known.occurrences++
			known.always = known.always || always
			return
		}
		*s = append(*s, subexpression{e, 1, always})
	}
	switch e := e.(type) {
	case *logical.Call:
		for i, operand := range e.Args {
			s.add(operand, always && (logical.Strict(e) || i == 0 && slices.Contains([]string{"and", "or", "coalesce", "in", "is null"}, e.Name)))
		}
	case *logical.Case:
		for i, w := range e.When {
			s.add(w.If, always && i == 0)
			s.add(w.Then, false)
		}
		if e.Else != nil {
			s.add(e.Else, false)
		}
	}
}

// canHoist excludes what costs nothing, and the packed arguments of aggregates, which their operators take apart.
func canHoist(e logical.Expr) bool {
	if c, ok := e.(*logical.Call); ok {
		return c.Name != "pack" && c.Build == 0 && withoutWidening(c) == e
	}
	_, ok := e.(*logical.Case)
	return ok
}

func (s *subexpressions) common() (all []logical.Expr) {
	for _, e := range *s {
		if e.always && e.occurrences > 1 && len(logical.ColumnsOf(e.Expr)) > 0 {
			all = append(all, e.Expr)
		}
	}
	return all
}
