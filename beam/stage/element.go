package stage

import (
	"fmt"
	"math"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
)

// Between stages the engine's watermark t means what Beam's does: no element before t
// follows. (In the engine's own words one at t could not follow either. It only hands
// watermarks on, and takes the least of them, so that both are alike to it.)

// strategyOf is the windowing of a collection.
func strategyOf(c *translate.Collection) (*window.Strategy, error) {
	if c.Python {
		return window.CompilePython(c.Windowing)
	}
	return window.Compile(c.Windowing)
}

// windowOf reads the window in front of b; c is the coder of windows.
func windowOf(c *coder.Coder, b []byte) (w window.Window, n int, err error) {
	switch c.Kind() {
	case coder.GlobalWindow:
		return window.Window{}, 0, nil
	case coder.IntervalWindow:
		start, end, n, err := coder.Interval(b)
		return window.Span(start, end), n, err
	}
	raw, n, err := c.Window(b)
	return window.Custom(string(raw.Raw), raw.Max), n, err
}

// appendWindow is the other way.
func appendWindow(dst []byte, w window.Window) []byte {
	switch w.Kind {
	case window.Global:
		return dst
	case window.Interval:
		return coder.AppendInterval(dst, w.Start, w.End)
	}
	return append(dst, w.Data...)
}

// paneOf is a pane as it is encoded.
func paneOf(p window.Pane) coder.Pane {
	return coder.Pane{First: p.First, Last: p.Last, Timing: coder.Timing(p.Timing), Index: p.Index, OnTimeIndex: p.NonSpeculative}
}

// members reads the elements of a grouping's input.
type members struct {
	name     string       // of the collection
	windowed *coder.Coder // of whole elements
	header   coder.Header
}

// read reads one, and calls f for each of its windows.
func (m *members) read(k Keyed, f func(w window.Window, at window.Time, value string) error) error {
	b := asBytes(k.Value)
	if _, err := m.windowed.ReadHeader(b, &m.header); err != nil {
		return fmt.Errorf("collection %q: header of an element: %w", m.name, err)
	}
	value, at := k.Value[k.To:], m.header.Time
	windows := m.header.Windows
	for range m.header.Count {
		w, n, err := windowOf(m.windowed.Part(1), windows)
		if err != nil {
			return fmt.Errorf("collection %q: window of an element: %w", m.name, err)
		}
		windows = windows[n:]
		if err := f(w, at, value); err != nil {
			return err
		}
	}
	return nil
}

// groupWriter is what makes the output of a grouping.
type groupWriter struct {
	packer
	name    string // of the step
	most    int    // bytes of a group's values
	large   largeGroup
	windows []byte
}

// begin begins the element of a group: its header, its key, and how many values follow.
// These are to be appended by the caller, who gives the result to put.
func (g *groupWriter) begin(key string, w window.Window, at window.Time, p window.Pane, count, bytes int) ([]byte, error) {
	if bytes > g.most {
		return nil, tooLarge(g.name, count, bytes, g.most)
	}
	if count > math.MaxInt32 {
		return nil, fmt.Errorf("step %q: a group has %d values, and its encoding allows at most %d: "+
			"combine the values, use shorter windows, or split the hot key into several keys", g.name, count, math.MaxInt32)
	}
	g.windows = appendWindow(g.windows[:0], w)
	h := coder.Header{Time: at, Windows: g.windows, Count: 1, Pane: paneOf(p)}
	b := g.room()
	if need := len(b) + bytes + len(key) + 64; need > cap(b) {
		// Small groups share a buffer, which is as large as what has been in the last one.
		b = append(make([]byte, 0, max(need, min(2*cap(b), chunkBytes))), b...)
	}
	b = coder.AppendHeader(b, &h)
	b = append(b, key...)
	return coder.AppendCount(b, count), nil
}

// tooLarge is the error of a group that nobody can have whole.
func tooLarge(step string, count, bytes, most int) error {
	return fmt.Errorf("step %q: a group of %d values has %d bytes, and the limit is %d: "+
		"combine the values, use shorter windows, or split the hot key into several keys", step, count, bytes, most)
}

// endLazy sends the element of a group whose values are on their way.
func (g *groupWriter) endLazy(key string, w window.Window, at window.Time, p window.Pane) error {
	g.windows = appendWindow(g.windows[:0], w)
	h := coder.Header{Time: at, Windows: g.windows, Count: 1, Pane: paneOf(p)}
	return g.large.end(append(coder.AppendHeader(nil, &h), key...))
}
