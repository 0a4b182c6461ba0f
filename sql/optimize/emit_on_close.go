package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// emitOnClose gives EMIT ON WINDOW CLOSE its meaning: each row is emitted once, after the watermark has passed its time.
func emitOnClose(n logical.Node, o *Options) (logical.Node, error) {
	if !o.EmitOnClose {
		return n, nil
	}
	a, err := logical.Analyze(n)
	if err != nil {
		return nil, err
	}
	if out := a.Of(n); out.Unbounded && !out.Retracting {
		if waitsForWatermark(a, n) {
			return n, nil
		}
		for column := range n.Columns() {
			if keys := []logical.SortKey{{Column: column}}; a.TimeOrderOf(n, keys) == logical.EventTime {
				return &logical.TimeSort{Input: n, Keys: keys}, nil
			}
		}
	}
	return nil, parse.Errorf(parse.Place{}, "", "EMIT ON WINDOW CLOSE needs a result whose rows are final when a watermark has passed them").
		Instead("read a source or an append-only table with a watermark directly, and group by a window, or select its time column").
		WithState(parse.FeatureNotSupported)
}

// waitsForWatermark reports whether all rows of a stream have passed an operator that holds them until their time is complete.
func waitsForWatermark(a *logical.Analysis, n logical.Node) bool {
	closes := false
	switch n := n.(type) {
	case *logical.TimeSort, *logical.SessionWindow, *logical.TemporalJoin:
		closes = true
	case *logical.Aggregate:
		closes = len(n.WindowKeys) > 0
	case *logical.Rank:
		closes = len(n.WindowKeys) > 0
	case *logical.Over:
		closes = len(n.WindowKeys) > 0 || n.Order == logical.EventTime
	case *logical.MatchRecognize:
		closes = n.Order == logical.EventTime
	}
	streams := slices.DeleteFunc(n.Children(), func(in *logical.Node) bool { return !a.Of(*in).Unbounded })
	if j, ok := n.(*logical.Join); ok && j.Lookup {
		streams = []*logical.Node{&j.Left}
	}
	return closes || len(streams) > 0 && !slices.ContainsFunc(streams, func(in *logical.Node) bool { return !waitsForWatermark(a, *in) })
}
