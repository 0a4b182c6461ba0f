package stage

import (
	"fmt"
	"math"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/window"
)

// Between stages, a watermark t has Beam's meaning: no element before t follows. By the engine's definition no element
// at t could follow either, but the engine only forwards watermarks and takes their minimum, so the difference does not
// matter.

// strategyOf compiles the windowing strategy of a collection.
func strategyOf(c *translate.Collection) (*window.Strategy, error) {
	if c.Python {
		return window.CompilePython(c.Windowing)
	}
	return window.Compile(c.Windowing)
}

// windowOf decodes the window at the start of b with the window coder c.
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

// appendWindow is the inverse of windowOf.
func appendWindow(dst []byte, w window.Window) []byte {
	switch w.Kind {
	case window.Global:
		return dst
	case window.Interval:
		return coder.AppendInterval(dst, w.Start, w.End)
	}
	return append(dst, w.Data...)
}

// paneOf converts a pane to its wire form.
func paneOf(p window.Pane) coder.Pane {
	return coder.Pane{First: p.First, Last: p.Last, Timing: coder.Timing(p.Timing), Index: p.Index, OnTimeIndex: p.NonSpeculative}
}

// elementReader decodes the input elements of a GroupByKey.
type elementReader struct {
	name     string       // the collection's name
	windowed *coder.Coder // the windowed value coder
	header   coder.Header
}

// read decodes an element, and calls f for each of its windows.
func (m *elementReader) read(k Keyed, f func(w window.Window, at window.Time, value string) error) error {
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

// groupWriter encodes the output of a GroupByKey.
type groupWriter struct {
	chunkWriter
	name    string // the step's name
	limit   int    // the size limit of a group's values, in bytes
	large   largeGroup
	windows []byte
}

// begin encodes the start of a group's element: header, key and value count. The caller appends the values, and passes
// the result to put.
func (g *groupWriter) begin(key string, w window.Window, at window.Time, p window.Pane, count, bytes int) ([]byte, error) {
	if bytes > g.limit {
		return nil, tooLarge(g.name, count, bytes, g.limit)
	}
	if count > math.MaxInt32 {
		return nil, fmt.Errorf("step %q: a group has %d values, and its encoding allows at most %d: "+
			"combine the values, use shorter windows, or split the hot key into several keys", g.name, count, math.MaxInt32)
	}
	g.windows = appendWindow(g.windows[:0], w)
	h := coder.Header{Time: at, Windows: g.windows, Count: 1, Pane: paneOf(p)}
	b := g.buffer()
	if need := len(b) + bytes + len(key) + 64; need > cap(b) {
		// Small groups share a buffer, which doubles up to the chunk size.
		b = append(make([]byte, 0, max(need, min(2*cap(b), chunkBytes))), b...)
	}
	b = coder.AppendHeader(b, &h)
	b = append(b, key...)
	return coder.AppendCount(b, count), nil
}

// tooLarge returns the error for a group that exceeds the size limit.
func tooLarge(step string, count, bytes, limit int) error {
	return fmt.Errorf("step %q: a group of %d values has %d bytes, and the limit is %d: "+
		"combine the values, use shorter windows, or split the hot key into several keys", step, count, bytes, limit)
}

// endLazy sends the element of a large group, whose values were sent ahead of it.
func (g *groupWriter) endLazy(key string, w window.Window, at window.Time, p window.Pane) error {
	g.windows = appendWindow(g.windows[:0], w)
	h := coder.Header{Time: at, Windows: g.windows, Count: 1, Pane: paneOf(p)}
	return g.large.end(append(coder.AppendHeader(nil, &h), key...))
}
