package codec

import (
	"reflect"
	"runtime"
	"sync"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
)

// Type is the non-generic form of [Codec]: it encodes and decodes values through their addresses, for code that does
// not know their type at compile time. It behaves exactly like Codec.
type Type struct {
	root   *node
	layout *layout.Type
}

// types holds *Type by reflect.Type.
var types sync.Map

// Of returns the Type of a Go type, which is compiled on the first call and cached. The error is a [*TypeError].
func Of(t reflect.Type) (*Type, error) {
	if known, ok := types.Load(t); ok {
		return known.(*Type), nil
	}
	c := compiler{root: t, nodes: map[reflect.Type]*node{}}
	root, err := c.compile(t, "")
	if err != nil {
		return nil, err
	}
	c.measure()
	known, _ := types.LoadOrStore(t, &Type{root, layout.Of(t)})
	return known.(*Type), nil
}

// Go returns the Go type.
func (t *Type) Go() reflect.Type { return t.root.typ }

// Layout returns the memory layout of the type.
func (t *Type) Layout() *layout.Type { return t.layout }

// Append appends the value at v. See [Codec.Append].
func (t *Type) Append(dst []byte, v unsafe.Pointer) []byte {
	if t.root.op == opStruct {
		dst = t.root.appendStruct(dst, layout.NoEscape(v), walk{})
	} else {
		dst = t.root.append(dst, layout.NoEscape(v), walk{})
	}
	runtime.KeepAlive(v)
	return dst
}

// AppendNamed appends the value at v with structs in named form. See [Codec.AppendNamed].
func (t *Type) AppendNamed(dst []byte, v unsafe.Pointer) []byte {
	dst = t.root.append(dst, layout.NoEscape(v), walk{named: true})
	runtime.KeepAlive(v)
	return dst
}

// AppendStable appends the value at v with maps in order. See [Codec.AppendStable].
func (t *Type) AppendStable(dst []byte, v unsafe.Pointer) []byte {
	dst = t.root.append(dst, layout.NoEscape(v), walk{sorted: true})
	runtime.KeepAlive(v)
	return dst
}

// TryAppend is Append that does not panic. See [Codec.TryAppend].
func (t *Type) TryAppend(dst []byte, v unsafe.Pointer) (out []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(*EncodeError)
			if !ok {
				// Not one of ours: a user's marshaler has panicked.
				panic(r)
			}
			out = dst
			err = e
		}
	}()
	return t.Append(dst, v), nil
}

// Decode decodes one value into the variable at v. See [Codec.Decode].
func (t *Type) Decode(src []byte, v unsafe.Pointer) (rest []byte, err error) {
	r := reader{src: src}
	i := t.root.decode(&r, 0, layout.NoEscape(v))
	runtime.KeepAlive(v)
	if i < 0 {
		return src, r.err
	}
	return src[i:], nil
}

// AppendValues appends the n values at vals as one array. See [Codec.AppendValues].
func (t *Type) AppendValues(dst []byte, vals unsafe.Pointer, n int) []byte {
	dst = appendArrayHead(dst, n)
	dst = t.root.appendAll(dst, layout.NoEscape(vals), n, walk{})
	runtime.KeepAlive(vals)
	return dst
}

// DecodeValues reads an array of values and appends them to vals. See [Codec.DecodeValues].
func (t *Type) DecodeValues(src []byte, vals *layout.Slice) (rest []byte, err error) {
	r := reader{src: src}
	count, i := readArrayHead(src, 0)
	if i < 0 {
		r.fail(0, "an array of "+t.root.want)
		return src, r.err
	}
	old := vals.Len
	for left := count; left > 0; {
		// Grown in steps, so that a false count cannot ask for more than a few times
		// the memory of what has been decoded.
		n := min(left, max(vals.Cap-vals.Len, vals.Len, 1+atOnce/max(1, int(t.layout.Size))))
		t.layout.Grow(vals, n)
		i = t.root.decodeAll(&r, i, t.layout.At(vals.Data, vals.Len), n) // What is there is overwritten.
		vals.Len += n
		if i < 0 {
			t.layout.Clear(t.layout.At(vals.Data, old), vals.Len-old)
			vals.Len = old
			return src, r.err
		}
		left -= n
	}
	return src[i:], nil
}

// Pointerless reports whether a value holds no pointers for the garbage collector to follow.
func (t *Type) Pointerless() bool { return t.root.pointerless }

// Schema returns the schema of the type.
func (t *Type) Schema() Schema { return schemaOf(t.root) }

// MemSize estimates the memory of the n values at vals. See [Codec.MemSize].
func (t *Type) MemSize(vals unsafe.Pointer, n int) int {
	size := n * int(t.root.size)
	if len(t.root.inMem) == 0 {
		return size
	}
	m := measurer{size: size}
	p := layout.NoEscape(vals)
	for k := range n {
		m.fields(t.root.inMem, at(p, k, t.root.size), 0)
	}
	runtime.KeepAlive(vals)
	return m.size
}
