package file

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/weirflow/weir/internal/base/kernel"
)

// validText reports whether a text is in UTF-8. Most are ASCII, which is told sooner.
func validText(s string) bool { return kernel.ASCII(s) || utf8.ValidString(s) }

// texts finds what is not in UTF-8 in records of one type. A Go string may hold any bytes; those of CSV, JSON, Avro
// and Parquet are UTF-8, and whoever reads a file with another one refuses all of it, or shows something else
// (RFC 8259, 8.1; Avro's specification, "Primitive Types"; parquet-format's LogicalTypes.md, "STRING").
type texts struct {
	tag    string // the key of the tags that leave fields out
	fields []textField
}

// textField is a part of a record that is a text, or may hold some.
type textField struct {
	name    string
	offset  uintptr
	pointer bool         // to a string
	rest    reflect.Type // of what is neither that nor a string
}

func textsOf(t reflect.Type, tag string) *texts {
	x := &texts{tag: tag}
	x.add(t, "", 0)
	return x
}

func (x *texts) add(t reflect.Type, name string, offset uintptr) {
	switch {
	case x.isText(t):
		x.fields = append(x.fields, textField{name: name, offset: offset})
	case t.Kind() == reflect.Pointer && x.isText(t.Elem()):
		x.fields = append(x.fields, textField{name: name, offset: offset, pointer: true})
	case !x.mayHold(t):
	case t.Kind() != reflect.Struct:
		x.fields = append(x.fields, textField{name: name, offset: offset, rest: t})
	default:
		for i := range t.NumField() {
			if f := t.Field(i); x.written(f) {
				x.add(f.Type, strings.TrimPrefix(name+"."+f.Name, "."), offset+f.Offset)
			}
		}
	}
}

// check is the error of the record at p if a text of it is not in UTF-8.
func (x *texts) check(p unsafe.Pointer) error {
	for i := range x.fields {
		f := &x.fields[i]
		at := unsafe.Add(p, f.offset)
		if f.rest != nil {
			if text, bad := x.search(reflect.NewAt(f.rest, at).Elem(), 0); bad {
				return f.refuse(text)
			}
			continue
		}
		if f.pointer {
			if at = *(*unsafe.Pointer)(at); at == nil {
				continue
			}
		}
		if text := *(*string)(at); !validText(text) { // a json.RawMessage begins as a string does
			return f.refuse(text)
		}
	}
	return nil
}

func (f *textField) refuse(text string) error {
	of := ""
	if f.name != "" {
		of = " in the field " + f.name
	}
	return fmt.Errorf("the string %q%s is not valid UTF-8; convert it upstream of the sink, from its encoding or with strings.ToValidUTF8, or use a []byte",
		text[:min(len(text), 40)], of)
}

var (
	rawJSON       = reflect.TypeFor[json.RawMessage]()
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

// isText reports whether values of t are written as texts.
func (x *texts) isText(t reflect.Type) bool {
	return t.Kind() == reflect.String && !x.marshals(t) || x.tag == "json" && t == rawJSON
}

// marshals reports whether a type spells its values itself, as time.Time does.
func (x *texts) marshals(t reflect.Type) bool {
	if t.PkgPath() == "" || x.tag != "json" && x.tag != "avro" {
		return false
	}
	p := reflect.PointerTo(t)
	return p.Implements(textMarshaler) || x.tag == "json" && p.Implements(jsonMarshaler)
}

// mayHold is false where no value of t holds a text.
func (x *texts) mayHold(t reflect.Type) bool {
	if x.isText(t) {
		return true
	}
	if x.marshals(t) {
		return false
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return t.Elem().Kind() > reflect.Complex128 && !x.marshals(t.Elem())
	case reflect.Struct, reflect.Interface, reflect.Map:
		return true
	}
	return false
}

// written reports whether a field goes to files.
func (x *texts) written(f reflect.StructField) bool {
	return f.Tag.Get(x.tag) != "-" && (f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct)
}

// search looks for a text that is not in UTF-8 where a value may hold any number of them.
func (x *texts) search(v reflect.Value, depth int) (text string, bad bool) {
	if !v.IsValid() || depth > maxDepth || !x.mayHold(v.Type()) {
		return "", false
	}
	switch t := v.Type(); t.Kind() {
	case reflect.String:
		return v.String(), !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return x.search(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		if t == rawJSON {
			return string(v.Bytes()), !utf8.Valid(v.Bytes())
		}
		for i := 0; i < v.Len() && !bad; i++ {
			text, bad = x.search(v.Index(i), depth+1)
		}
	case reflect.Map:
		for it := v.MapRange(); !bad && it.Next(); {
			if text, bad = x.search(it.Key(), depth+1); !bad {
				text, bad = x.search(it.Value(), depth+1)
			}
		}
	case reflect.Struct:
		for i := 0; i < v.NumField() && !bad; i++ {
			if x.written(t.Field(i)) {
				text, bad = x.search(v.Field(i), depth+1)
			}
		}
	}
	return text, bad
}

// maxDepth is where encoders refuse a value that goes round in a circle.
const maxDepth = 1000
