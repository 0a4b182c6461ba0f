package jsonvalue

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/internal/base/octets"
)

// reader reads one value. Its methods report false where they give up.
type reader struct {
	data []byte
	at   int
	// texts are the strings that were set. They are parts of data or of spare until all is read.
	texts []*string
	size  int    // bytes of texts
	spare []byte // strings that were written with escapes, without them
	apart int    // maps around the value in hand: its strings are allocated one by one
	names map[string]string
	// objects counts those that were begun.
	objects uint64

	times  func(text string) (time.Time, bool) // see Decoder.Times
	strict bool                                // see Decoder.KnownOnly
}

func (r *reader) read(n *node, data []byte, p unsafe.Pointer) bool {
	r.data = data
	r.at = 0
	r.size = 0
	r.spare = r.spare[:0]
	r.apart = 0
	r.space()
	ok := r.value(n, p)
	r.space()
	ok = ok && r.at == len(data)
	if ok && r.size > 0 {
		r.keep()
	}
	clear(r.texts)
	r.data = nil
	r.texts = r.texts[:0]
	return ok
}

// keep moves the strings to memory of their own.
func (r *reader) keep() {
	var b strings.Builder // which does not clear its memory first
	b.Grow(r.size)
	for _, s := range r.texts {
		b.WriteString(*s)
	}
	all, at := b.String(), 0
	for _, s := range r.texts {
		end := at + len(*s)
		*s, at = all[at:end], end
	}
}

func stringOf(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// space passes over white space, of which there mostly is none.
func (r *reader) space() {
	if r.at < len(r.data) && r.data[r.at] <= ' ' {
		r.spaces()
	}
}

func (r *reader) spaces() {
	for r.at < len(r.data) {
		switch r.data[r.at] {
		case ' ', '\t', '\r', '\n':
			r.at++
		default:
			return
		}
	}
}

// next is the byte at which the reader stands, 0 at the end.
func (r *reader) next() byte {
	if r.at < len(r.data) {
		return r.data[r.at]
	}
	return 0
}

func (r *reader) literal(s string) bool {
	if len(r.data)-r.at < len(s) || string(r.data[r.at:r.at+len(s)]) != s {
		return false
	}
	r.at += len(s)
	return true
}

// value reads into the zero value at p.
func (r *reader) value(n *node, p unsafe.Pointer) bool {
	switch {
	case n.op == opOther:
		return r.other(n, p)
	case n.op == opRaw && !n.pointer: // also null
		return r.raw((*[]byte)(p))
	}
	if r.next() == 'n' { // which leaves all that is read here as it is
		return r.literal("null")
	}
	if n.pointer {
		v := reflect.New(n.typ).UnsafePointer()
		*(*unsafe.Pointer)(p) = v
		p = v
	}
	switch n.op {
	case opString:
		return r.text((*string)(p))
	case opInt, opUint:
		return r.integer(n, p)
	case opStruct:
		return r.object(n.fields, p)
	case opSlice:
		return r.list(n.elements, (*layout.Slice)(p))
	case opFloat:
		return r.float(n.size, p)
	case opBool:
		if r.next() == 't' {
			*(*bool)(p) = true
			return r.literal("true")
		}
		return r.literal("false")
	case opTime:
		return r.time((*time.Time)(p))
	case opAny:
		v, ok := r.anything(0)
		*(*any)(p) = v
		return ok
	case opMap:
		return r.table(n, p)
	case opBytes:
		return r.bytes((*[]byte)(p))
	case opRaw:
		return r.raw((*[]byte)(p))
	case opNumber:
		return r.figure((*string)(p))
	case opText:
		s, ok := r.quoted()
		return ok && reflect.NewAt(n.typ, p).Interface().(encoding.TextUnmarshaler).UnmarshalText(s) == nil
	}
	panic(fmt.Sprintf("jsonvalue: %s has the unknown op %d", n.typ, n.op))
}

// other has encoding/json read a value.
func (r *reader) other(n *node, p unsafe.Pointer) bool {
	from, decode := r.at, json.Unmarshal
	if r.strict {
		decode = known
	}
	return r.skip(0) && decode(r.data[from:r.at], reflect.NewAt(n.typ, p).Interface()) == nil
}

func (r *reader) object(s *fields, p unsafe.Pointer) bool {
	if r.next() != '{' {
		return false
	}
	r.at++
	r.space()
	if r.next() == '}' {
		r.at++
		return true
	}
	r.objects++
	object := r.objects
	for i := 0; ; i++ {
		f, ok := r.key(s, i)
		if !ok {
			return false
		}
		r.space()
		if f == nil {
			if r.strict {
				return false
			}
			if _, ok := r.short(math.MaxUint64); !ok && !r.skip(0) {
				return false
			}
		} else {
			if f.object == object {
				return false // it comes twice
			}
			f.object = object
			at := unsafe.Add(p, f.offset)
			if v, ok := r.short(f.most); ok {
				f.put(v, at)
			} else if !r.value(&f.node, at) {
				return false
			}
		}
		if more, ok := r.more('}'); !more {
			return ok
		}
	}
}

// more passes over what is behind an element or a field: a comma, or the end of them all.
func (r *reader) more(end byte) (more, ok bool) {
	r.space()
	switch r.next() {
	case ',':
		r.at++
		r.space()
		return true, true
	case end:
		r.at++
		return false, true
	}
	return false, false
}

// key reads the i-th key of an object, and the colon behind it.
func (r *reader) key(s *fields, i int) (f *field, ok bool) {
	if i < len(s.order) {
		k := s.order[i]
		if k.bits != 0 && len(r.data)-r.at >= 8 {
			if (octets.Word(r.data, r.at)^k.word)&k.bits == 0 {
				r.at += len(k.text)
				return k.field, true
			}
		} else if r.literal(k.text) {
			return k.field, true
		}
	}
	from := r.at
	if r.next() != '"' {
		return nil, false
	}
	end, escaped, ok := stringEnd(r.data, r.at+1)
	if !ok {
		return nil, false
	}
	r.at = end + 1
	name := r.data[from+1 : end]
	if escaped {
		if name, ok = r.unescape(name); !ok {
			return nil, false
		}
	}
	r.space()
	if r.next() != ':' {
		return nil, false
	}
	r.at++
	if escaped { // it is not learnt, since it can be written in several ways
		if f = s.find(string(name)); f != nil {
			f.had = true
		}
		return f, true
	}
	k := s.known[string(name)]
	if k == nil {
		k = &key{text: `"` + string(name) + `":`}
		if n := len(k.text); n <= 8 {
			k.word = octets.Word(append([]byte(k.text), make([]byte, 8)...), 0)
			k.bits = 1<<(8*n) - 1
		}
		if k.field = s.find(k.text[1 : len(k.text)-2]); k.field != nil {
			k.field.had = true
		}
		if len(s.known) == maxKnown || len(name) > maxName {
			return k.field, true
		}
		s.known[k.text[1:len(k.text)-2]] = k
	}
	switch {
	case i < len(s.order):
		s.order[i] = k
	case i == len(s.order):
		s.order = append(s.order, k)
	}
	return k.field, true
}

// maxKnown and maxName bound what is learnt: some objects have ever new keys.
const (
	maxKnown = 1024
	maxName  = 128
)
