package optimize

import "github.com/weirflow/weir/sql/logical"

// keepFirstByEventTime makes a row_number that is ordered by event time append-only, if the query needs that: it sorts each
// partition as the watermark advances, and numbers the rows as they arrive. That delays rows and drops late ones, so a
// query that can emit updates keeps its Top-N. EMIT ON WINDOW CLOSE does the same for rank and dense_rank.
func keepFirstByEventTime(root logical.Node, o *Options) (logical.Node, error) {
	if !logical.HasUnboundedInput(root) || isAccepted(root, o) {
		return root, nil
	}
	var rewrite func(logical.Node) logical.Node
	rewrite = func(n logical.Node) logical.Node {
		n = logical.MapInputs(n, rewrite)
		if r, ok := n.(*logical.Rank); ok && (r.Name == "row_number" || o.EmitOnClose) {
			setEmitModes(r, o)
			a, err := logical.Analyze(r)
			if err == nil && a.Of(r).Retracting && a.TimeOrderOf(r.Input, r.Keys) == logical.EventTime {
				r.Input = &logical.TimeSort{Place: r.Place, Input: r.Input, Partition: r.Partition, Keys: r.Keys}
			}
		}
		return n
	}
	rewritten := withIntervalJoins(rewrite(root), o)
	setEmitModes(rewritten, o)
	if isAccepted(rewritten, o) {
		return rewritten, nil
	}
	return root, nil
}

// isAccepted reports whether the operators of a plan and its sink accept the changes of their inputs.
func isAccepted(n logical.Node, o *Options) bool {
	if s, ok := n.(*logical.Sort); ok { // Later rules replace it.
		n = s.Input
	}
	a, err := logical.Analyze(n)
	return err == nil && !(o.SinkAppends && a.Of(n).Retracting)
}
