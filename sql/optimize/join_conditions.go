package optimize

import "github.com/weirflow/weir/sql/logical"

// joinRewrite may move some conditions of a join into the join, and returns the others.
type joinRewrite func(j *logical.Join, conditions []logical.Expr) (rest []logical.Expr)

// rewriteJoinConditions calls rewrite for each join of a bounded query, with its conditions other than the keys: the filter
// above an inner join, or the residual predicate of another join.
func rewriteJoinConditions(n logical.Node, rewrite joinRewrite) logical.Node {
	if logical.HasUnboundedInput(n) {
		return n
	}
	seen := map[logical.Node]logical.Node{} // A build stage may occur several times.
	var visit func(n logical.Node) logical.Node
	visit = func(n logical.Node) logical.Node {
		if done, ok := seen[n]; ok {
			return done
		}
		for _, in := range n.Children() {
			*in = visit(*in)
		}
		seen[n] = n
		switch n := n.(type) {
		case *logical.Filter:
			seen[n] = rewriteFilter(n, rewrite)
		case *logical.Join:
			if n.Kind != logical.Inner && n.Residual != nil {
				if rest := rewrite(n, logical.Conjuncts(n.Residual)); len(rest) < len(logical.Conjuncts(n.Residual)) {
					n.Residual = logical.And(rest)
				}
			}
		}
		return seen[n]
	}
	return visit(n)
}

// rewriteFilter rewrites a filter if its input is an inner join, or a selection of the columns of one.
func rewriteFilter(n *logical.Filter, rewrite joinRewrite) logical.Node {
	input, predicate := n.Input, n.Predicate
	project, projected := input.(*logical.Project)
	if projected {
		if !selectsColumns(project) {
			return n
		}
		input, predicate = project.Input, logical.Substitute(predicate, project.Items)
	}
	join, ok := input.(*logical.Join)
	if !ok || join.Kind != logical.Inner {
		return n
	}
	j := *join
	conditions := logical.Conjuncts(predicate)
	rest := rewrite(&j, conditions)
	if len(rest) == len(conditions) {
		return n
	}
	input = logical.WithFilter(&j, rest)
	if projected {
		return &logical.Project{Input: input, Items: project.Items}
	}
	return input
}
