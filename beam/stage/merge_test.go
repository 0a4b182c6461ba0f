package stage

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
)

// TestMerger has windows merged by somebody who answers as a worker does.
func TestMerger(t *testing.T) {
	w := coder.NewWire(nil)
	global, one := w.Add("global", urn.CoderGlobalWindow), w.Add("window", urn.CoderIntervalWindow)
	many, name := w.Add("windows", urn.CoderIterable, one), w.Add("name", urn.CoderBytes)
	merged := w.Add("merged", urn.CoderIterable, w.Add("merge", urn.CoderKV, one, many))
	whole := func(value string) *coder.Coder {
		id, err := w.Windowed(value, global)
		if err != nil {
			t.Fatal(err)
		}
		c, err := w.Coder(id)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	step := &translate.Merging{Input: whole(w.Add("in", urn.CoderKV, name, many)),
		Output: whole(w.Add("out", urn.CoderKV, name, w.Add("both", urn.CoderKV, many, merged)))}
	a, b, c, all := window.Span(0, 10), window.Span(5, 15), window.Span(50, 60), window.Span(0, 15)
	list := func(dst []byte, ws ...window.Window) []byte {
		dst = coder.AppendCount(dst, len(ws))
		for _, w := range ws {
			dst = appendWindow(dst, w)
		}
		return dst
	}
	h := coder.Header{Time: coder.MinMillis, Count: 1, Pane: coder.NoPane}
	head := coder.AppendBytes(coder.AppendHeader(nil, &h), nil)
	// What merges is in chunks, as Python's SDK sends what it cannot count.
	answer := coder.AppendVarint(coder.AppendUnknownCount(list(slices.Clone(head), c)), 1)
	answer = coder.AppendVarint(list(appendWindow(answer, all), a, b), 0)
	var asked []byte
	m := &merger{what: "merging", step: step, call: func(in []byte) ([]byte, error) { asked = in; return answer, nil }}
	got, err := m.Merge([]window.Window{a, b, c})
	if want := fmt.Sprint([]window.Merged{{Into: all, From: []window.Window{a, b}}}); err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v, want %s", got, err, want)
	}
	if want := list(slices.Clone(head), a, b, c); !bytes.Equal(asked, want) || step.Input.Whole(asked) != nil {
		t.Errorf("asked %x, want %x", asked, want)
	}
	for n := range answer {
		answer := answer[:n]
		m.call = func([]byte) ([]byte, error) { return answer, nil }
		if got, err := m.Merge([]window.Window{a}); err == nil {
			t.Errorf("%x is taken for %v", answer, got)
		}
	}
	answer = append(answer, 0)
	if got, err := m.Merge([]window.Window{a}); err == nil {
		t.Errorf("%x is taken for %v", answer, got)
	}
}
