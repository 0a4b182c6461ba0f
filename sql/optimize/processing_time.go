package optimize

import "github.com/weirflow/weir/sql/logical"

// clockDelay is how far, in microseconds, the wall clock may jump back or lag behind that of another host.
const clockDelay = 1_000_000

// addProcessingTime makes PROCTIME() the time attribute of a stream that has no watermark, so that windows on it close
// by the wall clock. A changelog has no such attribute, because a retraction carries the time of its row.
func addProcessingTime(n logical.Node, o *Options) (logical.Node, error) {
	return withProcessingTime(n, o), nil
}

func withProcessingTime(n logical.Node, o *Options) logical.Node {
	if _, ok := n.(*logical.Watermark); ok || !logical.HasUnboundedInput(n) {
		return n
	}
	hasWatermark := false
	logical.Walk(n, func(n logical.Node) {
		_, ok := n.(*logical.Watermark)
		hasWatermark = hasWatermark || ok
	})
	if p, ok := n.(*logical.Project); ok && !hasWatermark {
		for i, item := range p.Items {
			w := &logical.Watermark{Place: logical.PlaceOf(item.Expr), Input: p, Column: i, Delay: clockDelay}
			if logical.IsClock(item.Expr) {
				if scan, _ := w.Source(); scan != nil && (o.Version1 || isAppendOnlyStream(scan)) {
					return w
				}
			}
		}
	}
	for _, in := range n.Children() {
		*in = withProcessingTime(*in, o)
	}
	return n
}
