package aggregate

import (
	"math"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
)

// windowTimeOffset is the number of microseconds by which window_time precedes window_end.
const windowTimeOffset = 1000

// windowGrid relates hopping or cumulating windows to their slices. A window is identified by its end, and a slice by
// its start.
type windowGrid struct {
	*physical.Slicing
	size, step int64
	cumulates  bool
	// lag is how far the watermark must pass the end of a window to close it.
	lag int64
}

func newWindowGrid(op *physical.Operator) *windowGrid {
	s := op.Slicing()
	g := &windowGrid{Slicing: s, size: s.Window.Size, step: s.Window.Step, cumulates: s.Window.Kind == logical.Cumulate, lag: math.MaxInt64}
	for _, k := range op.WatermarkKeys {
		g.lag = min(g.lag, g.bound(s.Keys[k.Key], 0)+k.Lag)
	}
	return g
}

// sliceKeys returns the keys of the first phase: the slice, followed by the grouping keys that are not window bounds.
func (g *windowGrid) sliceKeys(keys []logical.Item) []logical.Item {
	slice := slices.IndexFunc(g.Keys, func(b physical.WindowBound) bool { return b != physical.NoBound })
	return append([]logical.Item{keys[slice]}, physical.WithoutBounds(g.Slicing, keys)...)
}

// cutSlice decodes the slice at the start of an encoded key or row.
func cutSlice(encoded string) (slice int64, rest string) {
	rest = encoded[1:] // It is never NULL.
	slice = rowenc.Varint(&rest)
	return slice, rest
}

// windowsOf returns the first and the last of the windows that contain a slice. They are one step apart each.
func (g *windowGrid) windowsOf(slice int64) (first, last int64) {
	if g.cumulates {
		return slice + g.step, function.FloorDiv(slice, g.size)*g.size + g.size
	}
	return (function.FloorDiv(slice-g.size, g.step)+1)*g.step + g.size, function.FloorDiv(slice, g.step)*g.step + g.size
}

// overflows reports whether the windows of a slice are too near the limits of a timestamp to be computed.
func (g *windowGrid) overflows(slice int64) bool {
	limit := math.MaxInt64 - g.size - g.step - max(g.lag, -g.lag)
	return slice > limit || slice < -limit
}

func (g *windowGrid) start(window int64) int64 {
	if g.cumulates {
		return function.FloorDiv(window-1, g.size) * g.size
	}
	return window - g.size
}

// bound returns the value of a window column.
func (g *windowGrid) bound(b physical.WindowBound, window int64) int64 {
	switch b {
	case physical.WindowStart:
		return g.start(window)
	case physical.WindowTime:
		return window - windowTimeOffset
	}
	return window
}

// closesAt returns the watermark that closes a window.
func (g *windowGrid) closesAt(window int64) flow.Time { return flow.Time(window + g.lag) }

// closedBy is the inverse of closesAt.
func (g *windowGrid) closedBy(watermark flow.Time) (window int64) { return int64(watermark) - g.lag }
