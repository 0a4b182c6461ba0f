package metric

import (
	"fmt"
	"maps"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Trie is a set of paths, of which a part is known only by its beginnings where there are
// too many.
type Trie struct {
	bound int
	root  *node // nil for an empty set
}

// node is never changed once it is in a Trie: tries share their parts.
type node struct {
	cut      bool // paths go on behind it, and are not known
	leaves   int  // at and below it, the cut ones as well
	children map[string]*node
}

// The bound of a trie that names none, and the largest that is believed.
const (
	defaultBound = 100
	maxBound     = 10_000
)

func decodeTrie(payload []byte) (Value, error) {
	var p pipepb.BoundedTrie
	if err := proto.Unmarshal(payload, &p); err != nil {
		return nil, fmt.Errorf("%w of %s: %w", ErrPayload, urn.TypeBoundedTrie, err)
	}
	t := Trie{bound: min(int(p.GetBound()), maxBound)}
	if t.bound <= 0 {
		t.bound = defaultBound
	}
	switch path := p.GetSingleton(); {
	case p.GetRoot() != nil:
		t.root = fromProto(p.GetRoot())
	case len(path) > 0:
		t.root = &node{leaves: 1}
		for _, name := range slices.Backward(path) {
			t.root = &node{leaves: 1, children: map[string]*node{name: t.root}}
		}
	}
	return t.trimmed(), nil
}

func fromProto(p *pipepb.BoundedTrieNode) *node {
	if p.GetTruncated() || len(p.GetChildren()) == 0 {
		return &node{cut: p.GetTruncated(), leaves: 1}
	}
	n := &node{children: make(map[string]*node, len(p.GetChildren()))}
	for name, child := range p.GetChildren() {
		c := fromProto(child)
		n.children[name] = c
		n.leaves += c.leaves
	}
	return n
}

// trimmed cuts until there are no more leaves than the bound allows.
func (t Trie) trimmed() Trie {
	for t.root != nil && t.root.leaves > t.bound {
		t.root = t.root.trim()
	}
	return t
}

// trim cuts one subtree: where the way along the largest children ends, the first of those
// of the same size in the order of names. What has only leaves below it becomes one.
func (n *node) trim() *node {
	var largest string
	most := 0
	for _, name := range slices.Sorted(maps.Keys(n.children)) {
		if size := n.children[name].leaves; size > most {
			largest = name
			most = size
		}
	}
	if most <= 1 {
		return &node{cut: true, leaves: 1}
	}
	r := &node{children: maps.Clone(n.children)}
	child := r.children[largest].trim()
	r.children[largest] = child
	r.leaves = n.leaves - most + child.leaves
	return r
}

// merge puts two nodes together. A path that ends where another goes on is no leaf.
func (n *node) merge(o *node) *node {
	switch {
	case n.cut || len(o.children) == 0 && !o.cut:
		return n
	case o.cut || len(n.children) == 0:
		return o
	}
	r := &node{children: maps.Clone(n.children)}
	for name, child := range o.children {
		if mine := r.children[name]; mine != nil {
			child = mine.merge(child)
		}
		r.children[name] = child
	}
	for _, child := range r.children {
		r.leaves += child.leaves
	}
	return r
}

// Type is the URN of the encoding.
func (Trie) Type() string { return urn.TypeBoundedTrie }

func (t Trie) merge(v Value) (Value, error) {
	o := v.(Trie)
	r := Trie{bound: max(t.bound, o.bound)}
	switch {
	case t.root == nil:
		r.root = o.root
	case o.root == nil:
		r.root = t.root
	default:
		r.root = t.root.merge(o.root)
	}
	return r.trimmed(), nil
}

func (t Trie) append(b []byte) ([]byte, error) {
	p := &pipepb.BoundedTrie{Bound: int32(t.bound)}
	if t.root != nil {
		p.Root = t.root.proto()
	}
	return proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, p)
}

func (n *node) proto() *pipepb.BoundedTrieNode {
	p := &pipepb.BoundedTrieNode{Truncated: n.cut}
	if len(n.children) > 0 {
		p.Children = make(map[string]*pipepb.BoundedTrieNode, len(n.children))
	}
	for name, child := range n.children {
		p.Children[name] = child.proto()
	}
	return p
}

// Paths are the set's members, in order. Cut says that more lie behind one.
func (t Trie) Paths() (all []Path) {
	if t.root == nil {
		return nil
	}
	var walk func(n *node, to []string)
	walk = func(n *node, to []string) {
		if len(n.children) == 0 {
			all = append(all, Path{slices.Clone(to), n.cut})
		}
		for _, name := range slices.Sorted(maps.Keys(n.children)) {
			walk(n.children[name], append(to, name))
		}
	}
	walk(t.root, nil)
	return all
}

// Path is a member of a Trie.
type Path struct {
	Names []string
	Cut   bool
}
