package coder

import (
	"fmt"
	"maps"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/urn"
)

// Wire derives the wire coders, which the runner and the workers share, from a pipeline's coders. It adds them to its
// own copy of the components. Bundle descriptors must include them: see [Wire.Closure].
type Wire struct {
	coders    map[string]*pipepb.Coder
	sdkIDs    map[string]string
	runnerIDs map[string]string
	compiled  map[string]*Coder
	bytes     string
}

// NewWire returns a Wire for the coders of a pipeline's components.
func NewWire(coders map[string]*pipepb.Coder) *Wire {
	w := &Wire{
		coders:    maps.Clone(coders),
		sdkIDs:    map[string]string{},
		runnerIDs: map[string]string{},
		compiled:  map[string]*Coder{},
	}
	if w.coders == nil {
		w.coders = map[string]*pipepb.Coder{}
	}
	return w
}

// SDKCoderID returns the id of the coder that workers use in place of id: each opaque component is wrapped in a length
// prefix. It returns id itself if no component is opaque.
func (w *Wire) SDKCoderID(id string) (string, error) {
	if to, ok := w.sdkIDs[id]; ok {
		return to, nil
	}
	if _, err := Compile(w.coders, id); err != nil {
		return "", err
	}
	return w.prefixed(id, w.sdkIDs, w.wrap), nil
}

// RunnerCoderID returns the id of the coder with which the runner reads what workers encode with [Wire.SDKCoderID]. It
// has length-prefixed bytes in place of each opaque component.
func (w *Wire) RunnerCoderID(id string) (string, error) {
	known, err := w.SDKCoderID(id)
	if err != nil {
		return "", err
	}
	return w.prefixed(known, w.runnerIDs, nil), nil
}

// Coder returns the compiled runner coder for id.
func (w *Wire) Coder(id string) (*Coder, error) {
	if c := w.compiled[id]; c != nil {
		return c, nil
	}
	runnerID, err := w.RunnerCoderID(id)
	if err != nil {
		return nil, err
	}
	c, err := Compile(w.coders, runnerID)
	if err != nil {
		return nil, err
	}
	w.compiled[id] = c
	return c, nil
}

// wrap returns a length prefix coder around coder id.
func (w *Wire) wrap(id string) string {
	return w.Add("prefixed "+id, urn.CoderLengthPrefix, id)
}

// prefixed replaces each opaque component of coder id, which must compile, with the result of opaque. If opaque is nil,
// it derives the runner coder instead, in which every length prefix holds plain bytes.
func (w *Wire) prefixed(id string, memo map[string]string, opaque func(string) string) string {
	if to, ok := memo[id]; ok {
		return to
	}
	p := w.coders[id]
	kind := standard[p.GetSpec().GetUrn()].kind
	to := id
	switch {
	case kind == LengthPrefix:
		if opaque == nil {
			to = w.prefixedBytes(id, p)
		}
	case kind == Opaque || kind == Row && w.opaqueRow(id):
		if opaque != nil {
			to = opaque(id)
		}
	default:
		to = w.replaced(id, p, memo, opaque)
	}
	memo[id] = to
	return to
}

// replaced applies prefixed to the components of coder id.
func (w *Wire) replaced(id string, p *pipepb.Coder, memo map[string]string, opaque func(string) string) string {
	parts := make([]string, len(p.GetComponentCoderIds()))
	changed := false
	kind := standard[p.GetSpec().GetUrn()].kind
	for i, part := range p.GetComponentCoderIds() {
		if i == 1 && opaque != nil && (kind == TimerKind || kind == WindowedValue) {
			part = w.window(part)
		}
		parts[i] = w.prefixed(part, memo, opaque)
		changed = changed || parts[i] != p.GetComponentCoderIds()[i]
	}
	if !changed {
		return id
	}
	side := "worker "
	if opaque == nil {
		side = "runner "
	}
	return w.put(side+id, &pipepb.Coder{Spec: p.GetSpec(), ComponentCoderIds: parts})
}

// prefixedBytes returns a coder of length-prefixed bytes.
func (w *Wire) prefixedBytes(id string, p *pipepb.Coder) string {
	if w.bytes == "" {
		w.bytes = w.wrap(w.Add("bytes", urn.CoderBytes))
	}
	if ids := p.GetComponentCoderIds(); len(ids) == 1 && w.coders[ids[0]].GetSpec().GetUrn() == urn.CoderBytes {
		return id
	}
	return w.bytes
}

// opaqueRow reports whether a row has types that the runner does not know.
func (w *Wire) opaqueRow(id string) bool {
	c, err := Compile(w.coders, id)
	return err == nil && c.opaque != ""
}

// Windowed adds the windowed value coder that workers use for whole elements, and returns its id.
func (w *Wire) Windowed(value, window string) (string, error) {
	v, err := w.SDKCoderID(value)
	if err != nil {
		return "", err
	}
	win, err := w.Window(window)
	if err != nil {
		return "", err
	}
	id := w.Add(fmt.Sprintf("windowed %s in %s", v, win), urn.CoderWindowedValue, v, win)
	_, err = Compile(w.coders, id)
	return id, err
}

// StateBacked is [Wire.SDKCoderID] for the output of a GroupByKey. It replaces the plain iterable with a state-backed
// one, which may end in a continuation token ([AppendToken]). Complete iterables have the same encoding in both.
func (w *Wire) StateBacked(id string) (string, error) {
	known, err := w.SDKCoderID(id)
	if err != nil {
		return "", err
	}
	pair := w.coders[known]
	if standard[pair.GetSpec().GetUrn()].kind != KV {
		return "", errWrongKind
	}
	key, list := pair.GetComponentCoderIds()[0], pair.GetComponentCoderIds()[1]
	switch total := w.coders[list]; standard[total.GetSpec().GetUrn()].kind {
	case StateBackedIterable:
		return known, nil
	case Iterable:
		backed := w.Add("backed "+list, urn.CoderStateBackedIterable, total.GetComponentCoderIds()...)
		return w.Add("backed "+known, urn.CoderKV, key, backed), nil
	}
	return "", errWrongKind
}

// Window is [Wire.SDKCoderID] for a window coder. The runner needs the maximum timestamp even of an opaque window, so
// such a coder is wrapped in custom_window, which prepends that timestamp.
func (w *Wire) Window(id string) (string, error) {
	if _, err := Compile(w.coders, id); err != nil {
		return "", err
	}
	return w.SDKCoderID(w.window(id))
}

// window wraps coder id, which must compile, in custom_window if it is opaque or length-prefixed.
func (w *Wire) window(id string) string {
	switch standard[w.coders[id].GetSpec().GetUrn()].kind {
	case Opaque, LengthPrefix:
		return w.Add("window "+id, urn.CoderCustomWindow, id)
	}
	return id
}

// Same reports whether two coders have structurally equal protos.
func (w *Wire) Same(a, b string) bool { return w.same(a, b, maxDepth) }

func (w *Wire) same(a, b string, depth int) bool {
	if a == b {
		return true
	}
	x, y := w.coders[a], w.coders[b]
	if depth == 0 || x == nil || y == nil || x.GetSpec().GetUrn() != y.GetSpec().GetUrn() ||
		string(x.GetSpec().GetPayload()) != string(y.GetSpec().GetPayload()) ||
		len(x.GetComponentCoderIds()) != len(y.GetComponentCoderIds()) {
		return false
	}
	for i, id := range x.GetComponentCoderIds() {
		if !w.same(id, y.GetComponentCoderIds()[i], depth-1) {
			return false
		}
	}
	return true
}

// Add adds a standard coder with the given components, unless it exists, and returns its id: name with the runner's prefix.
func (w *Wire) Add(name, u string, parts ...string) string {
	return w.put(name, &pipepb.Coder{Spec: &pipepb.FunctionSpec{Urn: u}, ComponentCoderIds: parts})
}

// put registers c under an id that no different coder has.
func (w *Wire) put(name string, c *pipepb.Coder) string {
	id := "weir " + name
	for n := 2; ; n++ {
		old := w.coders[id]
		if old == nil {
			w.coders[id] = c
			return id
		}
		if same(old, c) {
			return id
		}
		id = fmt.Sprintf("weir %s %d", name, n)
	}
}

func same(a, b *pipepb.Coder) bool {
	return a.GetSpec().GetUrn() == b.GetSpec().GetUrn() &&
		string(a.GetSpec().GetPayload()) == string(b.GetSpec().GetPayload()) &&
		slices.Equal(a.GetComponentCoderIds(), b.GetComponentCoderIds())
}

// Proto returns the definition of coder id, or nil.
func (w *Wire) Proto(id string) *pipepb.Coder { return w.coders[id] }

// Closure returns the given coders and all their transitive components. It skips missing components, because an
// SDK-specific coder may refer to ids that only its SDK understands.
func (w *Wire) Closure(ids ...string) map[string]*pipepb.Coder {
	found := map[string]*pipepb.Coder{}
	for todo := ids; len(todo) > 0; {
		id := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if c := w.coders[id]; c != nil && found[id] == nil {
			found[id] = c
			todo = append(todo[:len(todo):len(todo)], c.GetComponentCoderIds()...)
		}
	}
	return found
}
