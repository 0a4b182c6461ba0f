package optimize

import "github.com/weirflow/weir/sql/logical"

// intervalJoins moves a filter into the condition of the inner join below it, if that makes the join an interval join.
func intervalJoins(n logical.Node, o *Options) (logical.Node, error) {
	return withIntervalJoins(n, o), nil
}

func withIntervalJoins(n logical.Node, o *Options) logical.Node {
	if !logical.HasUnboundedInput(n) {
		return n
	}
	for _, in := range n.Children() {
		*in = withIntervalJoins(*in, o)
	}
	f, ok := n.(*logical.Filter)
	if !ok {
		return n
	}
	j, ok := f.Input.(*logical.Join)
	if !ok || j.Kind != logical.Inner || j.Residual != nil {
		return n
	}
	merged := *j
	merged.Residual = f.Predicate
	setEmitModes(&merged, o) // They decide whether the inputs are append-only.
	if s, err := logical.Analyze(&merged); err != nil || s.JoinStrategy(&merged).Interval == nil {
		return n
	}
	return &merged
}
