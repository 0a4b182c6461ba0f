package coder

import (
	"fmt"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
)

// Limits on a coder tree. Real coders are less than 20 deep.
const (
	maxDepth = 64
	maxParts = 1 << 14
)

// Coder is a compiled coder.
type Coder struct {
	kind  Kind
	op    op
	id    string
	urn   string
	parts []*Coder

	// size is the encoded length of every element, or -1 if the length varies.
	size int
	// count and depth measure the coder tree. A shared component counts once for each use.
	count, depth int
	// opaque is the id of a component that only the SDK can decode.
	opaque string
	// ambiguous marks a row whose null bitmap the SDKs encode differently.
	ambiguous bool

	param *Header // the constant header of a param_windowed_value
}

// Kind returns the kind of value that c encodes.
func (c *Coder) Kind() Kind { return c.kind }

// ID returns the coder id that c was compiled from.
func (c *Coder) ID() string { return c.id }

// Part returns component i. Components 0 and 1 are the key and value of a KV, the value and window of a windowed value,
// or the key and window of a timer. Component 0 of an iterable is its element.
func (c *Coder) Part(i int) *Coder { return c.parts[i] }

// String returns the URN without its common prefix and suffix, followed by the components.
func (c *Coder) String() string {
	name := strings.TrimSuffix(strings.TrimPrefix(c.urn, "beam:coder:"), ":v1")
	switch c.kind {
	case KV, Iterable, StateBackedIterable, Nullable, WindowedValue, ParamWindowedValue, TimerKind, ShardedKey, CustomWindow:
	default:
		return name
	}
	var parts []string
	for _, p := range c.parts {
		if p.kind != field {
			parts = append(parts, p.String())
		}
	}
	return name + "<" + strings.Join(parts, ", ") + ">"
}

// Opaque returns the id of the first component that only the SDK can decode reliably, or "" if there is none.
func (c *Coder) Opaque() string { return c.opaque }

// Compile compiles the coder with the given id. It rejects missing ids, cycles, and coders that exceed the limits. A
// coder with an unknown URN is opaque.
func Compile(coders map[string]*pipepb.Coder, id string) (*Coder, error) {
	c := compiler{coders: coders, done: map[string]*Coder{}}
	return c.compile(id, 0)
}

// compiler memoizes compiled coders. A nil entry marks a coder that is being compiled, which detects cycles.
type compiler struct {
	coders map[string]*pipepb.Coder
	done   map[string]*Coder
}

func (x *compiler) compile(id string, depth int) (*Coder, error) {
	if c, ok := x.done[id]; ok {
		if c == nil {
			return nil, fmt.Errorf("coder %q: it contains itself", id)
		}
		return c, nil
	}
	if depth > maxDepth {
		return nil, fmt.Errorf("coder %q: coders are nested more than %d deep", id, maxDepth)
	}
	p := x.coders[id]
	if p == nil {
		return nil, fmt.Errorf("coder %q: it is not in the pipeline's components", id)
	}
	x.done[id] = nil
	c, err := x.compileProto(id, p, depth)
	if err != nil {
		return nil, err
	}
	x.done[id] = c
	return c, nil
}

// compileProto compiles p and its components.
func (x *compiler) compileProto(id string, p *pipepb.Coder, depth int) (*Coder, error) {
	u := p.GetSpec().GetUrn()
	known, ok := standard[u]
	if !ok {
		return finish(&Coder{id: id, urn: u, opaque: id})
	}
	if got := len(p.GetComponentCoderIds()); got != known.parts && !(known.kind == LengthPrefix && got == 0) {
		return nil, fmt.Errorf("coder %q: %s has %d components, not %d", id, u, got, known.parts)
	}
	c := &Coder{id: id, urn: u, kind: known.kind}
	if known.kind == LengthPrefix {
		// The runner never parses the content of a length prefix.
		c.op = opBytes
		return finish(c)
	}
	for _, part := range p.GetComponentCoderIds() {
		sub, err := x.compile(part, depth+1)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", u, err)
		}
		c.parts = append(c.parts, sub)
	}
	if err := c.setLayout(p.GetSpec().GetPayload()); err != nil {
		return nil, fmt.Errorf("coder %q: %s: %w", id, u, err)
	}
	return finish(c)
}

// setLayout sets how the end of an element is found.
func (c *Coder) setLayout(payload []byte) error {
	switch c.kind {
	case BytesKind, String:
		c.op = opBytes
	case VarintKind:
		c.op = opVarint
	case Bool:
		c.op = opBool
	case Double:
		c.op = opFixed
		c.size = 8
	case GlobalWindow:
		c.op = opFixed
	case KV:
		c.op = opSequence
	case ShardedKey:
		c.op = opSequence
		c.parts = []*Coder{bytesField, c.parts[0]}
	case IntervalWindow:
		c.op = opSequence
		c.parts = []*Coder{fixed8, varintField}
	case CustomWindow:
		c.op = opSequence
		c.parts = []*Coder{fixed8, c.parts[0]}
	case Iterable:
		c.op = opIterable
	case StateBackedIterable:
		c.op = opStateBacked
	case Nullable:
		c.op = opNullable
	case TimerKind, WindowedValue, ParamWindowedValue:
		return c.setWindowedLayout(payload)
	case Row:
		return c.setRowLayout(payload)
	}
	return nil
}

// setWindowedLayout is setLayout for coders that have a window component.
func (c *Coder) setWindowedLayout(payload []byte) error {
	w := c.parts[1]
	if !w.kind.IsWindow() && w.kind != Opaque && w.kind != LengthPrefix {
		return fmt.Errorf("its window coder %q has the URN %s, which is not a window coder", w.id, w.urn)
	}
	if !w.kind.IsWindow() {
		c.opaque = w.id // the window may be delimited, but its maximum timestamp is unknown
	}
	switch c.kind {
	case TimerKind:
		c.op = opTimer
	case WindowedValue:
		c.op = opWindowed
	case ParamWindowedValue:
		c.op = opSequence
		if !w.kind.IsWindow() {
			return nil // the runner coder has the maximum timestamp
		}
		h := new(Header)
		n, err := c.parts[1].header(payload, h)
		// The header is followed by a placeholder value in the SDK's own coder.
		if err != nil || n > len(payload) {
			return fmt.Errorf("the header in its payload: %w", err)
		}
		c.param = h
	}
	return nil
}

// finish computes c's component count and depth, and whether its elements have a fixed length.
func finish(c *Coder) (*Coder, error) {
	c.count = 1
	for _, p := range c.parts {
		c.count += p.count
		c.depth = max(c.depth, p.depth+1)
		if c.opaque == "" {
			c.opaque = p.opaque
		}
	}
	if c.count > maxParts {
		return nil, fmt.Errorf("coder %q: %s has more than %d parts", c.id, c.urn, maxParts)
	}
	if c.depth > maxDepth {
		return nil, fmt.Errorf("coder %q: coders are nested more than %d deep", c.id, maxDepth)
	}
	switch c.op {
	case opFixed:
	case opBool:
		c.size = 1
	case opSequence:
		parts := c.parts
		if c.kind == ParamWindowedValue {
			parts = parts[:1]
		}
		for _, p := range parts {
			if p.size < 0 || p.op == opBool {
				c.size = -1
				break
			}
			c.size += p.size
		}
	default:
		c.size = -1
	}
	return c, nil
}

// Built-in components, which have no coder id.
var (
	fixed8      = atom(opFixed, 8)
	fixed4      = atom(opFixed, 4)
	fixed2      = atom(opFixed, 2)
	fixed1      = atom(opFixed, 1)
	boolField   = atom(opBool, 1)
	varintField = atom(opVarint, -1)
	bytesField  = atom(opBytes, -1)
	decimal     = &Coder{kind: field, op: opSequence, size: -1, count: 3, depth: 1, parts: []*Coder{varintField, bytesField}}
)

func atom(o op, size int) *Coder { return &Coder{kind: field, op: o, size: size, count: 1} }
