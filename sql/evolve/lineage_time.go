package evolve

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// timeOver returns the output of window functions in time order. Each function is identified on its own, so that the
// operator keeps its state if functions are reordered or removed.
func timeOver(o *physical.Operator, n *logical.Over, in relation) relation {
	c := in.columns
	out := extended(o, in, sorted(mapped(n.Partition, c.at)), c.sortKeys(n.Keys), n.Order, n.LooksAhead())
	for i, f := range n.Functions {
		frame := f.Frame // The offsets determine the columns of its bounds.
		frame.From.Column, frame.To.Column = min(frame.From.Column, 0), min(frame.To.Column, 0)
		out.columns[len(c)+i] = hashOf(out.rows, mapped(f.Args, c.at), frame, c.rest(f, "Args", "Frame"))
	}
	return out
}

// matched returns the output of MATCH_RECOGNIZE. It keeps its state if measures are reordered or removed.
func matched(o *physical.Operator, n *logical.MatchRecognize, in relation) relation {
	c := in.columns
	values := columns(mapped(n.Values, func(v logical.MatchValue) hash { return c.rest(&v) }))
	keys := mapped(n.Partition, c.at)
	conditions := mapped(n.Variables, func(v logical.Item) hash { return values.expr(v.Expr) })
	rows := hashOf(o.Kind, in.rows, sorted(keys), c.sortKeys(n.Keys), conditions,
		c.rest(n, "Partition", "Keys", "Values", "Variables", "Measures"))
	return relation{rows, append(keys, mapped(n.Measures, func(m logical.Item) hash { return hashOf(rows, values.expr(m.Expr)) })...)}
}
