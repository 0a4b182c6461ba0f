package optimize

import "github.com/weirflow/weir/sql/internal/logical"

// intervalJoins has inner joins of two streams decide themselves how near their partners are, where that stands behind them.
func intervalJoins(n logical.Node) logical.Node {
	if !logical.HasUnboundedInput(n) {
		return n
	}
	for _, in := range n.Children() {
		*in = intervalJoins(*in)
	}
	f, ok := n.(*logical.Filter)
	if !ok {
		return n
	}
	j, ok := f.Input.(*logical.Join)
	if !ok || j.Kind != logical.Inner || j.Residual != nil {
		return n
	}
	with := *j
	with.Residual = f.Predicate
	if s, err := logical.Analyze(&with); err != nil || s.JoinStrategy(&with).Interval == nil {
		return n
	}
	return &with
}
