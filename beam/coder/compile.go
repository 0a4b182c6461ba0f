package coder

import (
	"fmt"
	"strings"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
)

// The bounds of a coder. Real ones have a depth below 20.
const (
	maxDepth = 64
	maxParts = 1 << 14
)

// Coder is a coder that the runner can use.
type Coder struct {
	kind  Kind
	op    op
	id    string
	urn   string
	parts []*Coder

	// size is the length of each element, or -1 if they differ.
	size int
	// count and depth are those of the tree, with what is shared counted at each place.
	count, depth int
	// opaque is the id of a part that only the SDK can read.
	opaque string
	// unsure says that the SDKs do not agree on how nulls are marked in this row.
	unsure bool

	param *Header // of a param_windowed_value
}

// Kind is what c encodes.
func (c *Coder) Kind() Kind { return c.kind }

// ID is the id by which c was compiled.
func (c *Coder) ID() string { return c.id }

// Part is c's component i: 0 and 1 are key and value of a pair, value and window of a
// windowed value, key and window of a timer; 0 is the element of an iterable.
func (c *Coder) Part(i int) *Coder { return c.parts[i] }

// String is c's URN without what all have, and its parts.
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

// Fixed is the length of each element in the nested context, if all have the same.
func (c *Coder) Fixed() (size int, ok bool) { return c.size, c.size >= 0 }

// Opaque is the id of the first part that only its SDK can read for sure; "" means that the
// runner can read all.
func (c *Coder) Opaque() string { return c.opaque }

// Compile makes the coder id of the components. It refuses ids that are not there, cycles,
// and coders beyond the bounds; a coder with an unknown URN is opaque.
func Compile(coders map[string]*pipepb.Coder, id string) (*Coder, error) {
	c := compiler{coders: coders, done: map[string]*Coder{}}
	return c.compile(id, 0)
}

// compiler remembers what is compiled, and has nil for what is under way.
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
	c, err := x.one(id, p, depth)
	if err != nil {
		return nil, err
	}
	x.done[id] = c
	return c, nil
}

// one compiles p, with its parts.
func (x *compiler) one(id string, p *pipepb.Coder, depth int) (*Coder, error) {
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
		// What is behind the prefix concerns nobody here.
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
	if err := c.form(p.GetSpec().GetPayload()); err != nil {
		return nil, fmt.Errorf("coder %q: %s: %w", id, u, err)
	}
	return finish(c)
}

// form sets how the end of c's elements is found.
func (c *Coder) form(payload []byte) error {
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
		c.parts = []*Coder{length, c.parts[0]}
	case IntervalWindow:
		c.op = opSequence
		c.parts = []*Coder{eight, number}
	case CustomWindow:
		c.op = opSequence
		c.parts = []*Coder{eight, c.parts[0]}
	case Iterable:
		c.op = opIterable
	case StateBackedIterable:
		c.op = opBacked
	case Nullable:
		c.op = opNullable
	case TimerKind, WindowedValue, ParamWindowedValue:
		return c.windowed(payload)
	case Row:
		return c.schema(payload)
	}
	return nil
}

// windowed is form for what has windows.
func (c *Coder) windowed(payload []byte) error {
	w := c.parts[1]
	if !w.kind.IsWindow() && w.kind != Opaque && w.kind != LengthPrefix {
		return fmt.Errorf("its window coder %q has the URN %s, which is not a window coder", w.id, w.urn)
	}
	if !w.kind.IsWindow() {
		c.opaque = w.id // its bytes may have an end, but no time
	}
	switch c.kind {
	case TimerKind:
		c.op = opTimer
	case WindowedValue:
		c.op = opWindowed
	case ParamWindowedValue:
		c.op = opSequence
		if !w.kind.IsWindow() {
			return nil // its twin says when
		}
		h := new(Header)
		n, err := c.parts[1].header(payload, h)
		// Behind the header is a value that stands for none, by the SDK's own coder.
		if err != nil || n > len(payload) {
			return fmt.Errorf("the header in its payload: %w", err)
		}
		c.param = h
	}
	return nil
}

// finish counts c's parts and sees whether all its elements have one length.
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

// Parts that belong to a kind and have no id.
var (
	eight   = atom(opFixed, 8)
	four    = atom(opFixed, 4)
	two     = atom(opFixed, 2)
	single  = atom(opFixed, 1)
	truth   = atom(opBool, 1)
	number  = atom(opVarint, -1)
	length  = atom(opBytes, -1)
	decimal = &Coder{kind: field, op: opSequence, size: -1, count: 3, depth: 1, parts: []*Coder{number, length}}
)

func atom(o op, size int) *Coder { return &Coder{kind: field, op: o, size: size, count: 1} }
