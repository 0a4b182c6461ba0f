package metric

import (
	"fmt"
	"maps"
	"slices"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Trie is Beam's bounded trie: a set of paths, some of which are truncated to prefixes when there are too many.
type Trie struct {
	bound int
	root  *node // nil for an empty set
}

// node is immutable once it is in a Trie, because tries share subtrees.
type node struct {
	truncated bool // the paths below this node were dropped
	leaves    int  // in this subtree, including truncated ones
	children  map[string]*node
}

// The bound of a trie that specifies none, and the largest bound that is accepted.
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
		return &node{truncated: p.GetTruncated(), leaves: 1}
	}
	n := &node{children: make(map[string]*node, len(p.GetChildren()))}
	for name, child := range p.GetChildren() {
		c := fromProto(child)
		n.children[name] = c
		n.leaves += c.leaves
	}
	return n
}

// trimmed truncates subtrees until the number of leaves is within the bound.
func (t Trie) trimmed() Trie {
	for t.root != nil && t.root.leaves > t.bound {
		t.root = t.root.trim()
	}
	return t
}

// trim truncates one subtree. It descends into the largest child, breaking ties by name, until it reaches a node that
// has only leaves below it, and makes that node a leaf.
func (n *node) trim() *node {
	var largest string
	limit := 0
	for _, name := range slices.Sorted(maps.Keys(n.children)) {
		if size := n.children[name].leaves; size > limit {
			largest = name
			limit = size
		}
	}
	if limit <= 1 {
		return &node{truncated: true, leaves: 1}
	}
	r := &node{children: maps.Clone(n.children)}
	child := r.children[largest].trim()
	r.children[largest] = child
	r.leaves = n.leaves - limit + child.leaves
	return r
}

// merge returns the union of two subtrees. A path that is a prefix of another is not a leaf.
func (n *node) merge(o *node) *node {
	switch {
	case n.truncated || len(o.children) == 0 && !o.truncated:
		return n
	case o.truncated || len(n.children) == 0:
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
	p := &pipepb.BoundedTrieNode{Truncated: n.truncated}
	if len(n.children) > 0 {
		p.Children = make(map[string]*pipepb.BoundedTrieNode, len(n.children))
	}
	for name, child := range n.children {
		p.Children[name] = child.proto()
	}
	return p
}
