package codec

import "github.com/weirflow/weir/flow/layout"

// Leaf is a part of a value that is not encoded as a struct.
type Leaf struct {
	// Offset is its distance from the start of the value, in bytes.
	Offset uintptr
	// Type encodes it exactly as it is encoded within the value.
	Type *Type
}

// Leaves returns the encoded fields of a struct in the order of the array form, with nested structs replaced by their
// own leaves. Any other type, including a struct with a custom encoding, is its own only leaf.
func (t *Type) Leaves() []Leaf { return t.root.appendLeaves(nil, 0) }

func (n *node) appendLeaves(leaves []Leaf, offset uintptr) []Leaf {
	if n.op != opStruct {
		return append(leaves, Leaf{Offset: offset, Type: &Type{root: n, layout: layout.Of(n.typ)}})
	}
	for _, f := range n.fields {
		leaves = f.node.appendLeaves(leaves, offset+f.off)
	}
	return leaves
}
