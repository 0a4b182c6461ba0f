package optimize

import "github.com/weirflow/weir/sql/logical"

// sortStream gives a final ORDER BY without a limit its meaning over a stream. An append-only result is sorted as the
// watermark advances. The changes of an updating result have no order: a client that displays the current rows sorts them.
func sortStream(n logical.Node, _ *Options) (logical.Node, error) {
	s, ok := n.(*logical.Sort)
	if !ok || len(s.Keys) == 0 || s.Limit >= 0 || s.Offset > 0 || !logical.HasUnboundedInput(s) {
		return n, nil
	}
	a, err := logical.Analyze(s.Input)
	if err != nil {
		return nil, err
	}
	switch order := a.TimeOrderOf(s.Input, s.Keys); {
	case order == logical.EventTime:
		return firstColumns(&logical.TimeSort{Place: s.Place, Input: s.Input, Keys: s.Keys}, s.Visible), nil
	case order == logical.Arrival, a.Of(s.Input).Retracting, s.Inherited:
		return firstColumns(s.Input, s.Visible), nil
	}
	return n, nil
}
