package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// materializeVolatile moves the volatile calls over each retracting input into a [logical.MaterializeExprs]. Evaluated
// again for a retraction, they would give a row that matches nothing downstream.
func materializeVolatile(root logical.Node, _ *Options) (logical.Node, error) {
	a, err := logical.Analyze(root)
	if err != nil {
		return nil, err
	}
	var rewrite func(logical.Node) logical.Node
	rewrite = func(n logical.Node) logical.Node {
		retracting := slices.ContainsFunc(n.Children(), func(in *logical.Node) bool { return a.Of(*in).Retracting })
		n = logical.MapInputs(n, rewrite)
		if _, temporal := n.(*logical.TemporalFilter); !retracting || temporal {
			return n
		}
		if len(n.Children()) == 1 {
			return materializeCalls(n)
		}
		visitExprs(n, func(e logical.Expr) {
			if isVolatileCall(e) && err == nil {
				err = parse.Errorf(logical.PlaceOf(e), e.(*logical.Call).Name,
					"is non-deterministic, and the join has an input with retractions").
					Instead("select it as a column in a subquery, and join on that column").WithState(parse.FeatureNotSupported)
			}
		})
		return n
	}
	root = rewrite(root)
	return root, err
}

// isVolatileCall reports whether e is a call of a volatile function, regardless of its arguments.
func isVolatileCall(e logical.Expr) bool {
	c, ok := e.(*logical.Call)
	return ok && logical.Volatile(&logical.Call{Name: c.Name, UDF: c.UDF})
}

// materializeCalls rewrites a node with one input.
func materializeCalls(n logical.Node) logical.Node {
	m := &logical.MaterializeExprs{Input: *n.Children()[0]}
	width := -1
	out := logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
			if !isVolatileCall(e) {
				return e, false
			}
			if width < 0 {
				width = len(m.Input.Columns())
			}
			c := e.(*logical.Call)
			m.Items = append(m.Items, logical.Item{Expr: c, Name: c.Name})
			return &logical.Column{Place: c.Place, Index: width + len(m.Items) - 1, Name: c.Name,
				DataType: c.DataType, Optional: logical.Nullable(c)}, true
		})
	})
	if len(m.Items) == 0 {
		return n
	}
	*out.Children()[0] = m
	return withColumnsOf(n, out, width)
}

// withColumnsOf returns widened, a copy of n whose input has further columns after the first width, without these.
func withColumnsOf(n, widened logical.Node, width int) logical.Node {
	columns := logical.Identity(widened.Columns())
	added := len(columns) - len(n.Columns())
	if added == 0 {
		return widened
	}
	return &logical.Project{Input: widened, Items: slices.Delete(columns, width, width+added)} // The node passes its input through.
}
