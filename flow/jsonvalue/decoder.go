// Package jsonvalue decodes JSON values into Go values of one type, with the results of encoding/json.
//
// It is written by hand because it is 6 to 7 times as fast as encoding/json (BenchmarkDecode). goccy/go-json is as fast
// as this package in that benchmark, but the connectors also need the two invariants below, which it does not promise.
//
// A type is compiled once into a tree of nodes, which hold each field's offset and how to read it. A record is then
// read in one pass, without reflection and without a copy. In rare cases the reader falls back to encoding/json, which
// decodes the value again, so the reader never has to diagnose an error. It falls back on duplicate keys, on invalid
// UTF-8, and on any value that does not fit its field.
//
// Invariants:
//
//  1. encoding/json accepts all input that the reader accepts, with the same result, except for times; see
//     [Decoder.Times].
//  2. A value does not reference the input bytes. All strings of a value share one allocation of exactly their total
//     size.
//
// encoding/json also decodes the individual values of unsupported types: types with an UnmarshalJSON method, arrays,
// maps whose keys are not strings, recursive types, and fields with unusual tags.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"
)

// Decoder decodes values of one type. It is not safe for concurrent use.
type Decoder struct {
	typ     reflect.Type
	pointer reflect.Type // to typ
	root    *node        // nil: the whole value is read by encoding/json
	r       reader
	look    look
	sure    bool // of the last value: the reader has read it
}

// Times sets f as the parser of timestamps, instead of encoding/json, which accepts only RFC 3339. Strings that f
// rejects are passed to encoding/json. f must not retain the string. It is not called for times inside types that
// encoding/json decodes.
func (d *Decoder) Times(f func(text string) (time.Time, bool)) { d.r.times = f }

// KnownOnly makes the decoder reject objects with keys that match no struct field, as
// [json.Decoder.DisallowUnknownFields] does.
func (d *Decoder) KnownOnly() { d.r.strict = true }

// Text reports whether the input of the last value is known to be valid UTF-8.
func (d *Decoder) Text() bool { return d.sure }

// New makes a decoder of values of type t.
func New(t reflect.Type) *Decoder {
	d := &Decoder{typ: t, pointer: reflect.PointerTo(t)}
	if root := (compiler{}).node(t); root.op != opOther {
		d.root = &root
	}
	d.look.begin(t, d.root)
	return d
}

// Decode decodes data, one JSON value with optional surrounding whitespace, into the zero value at v, which must be a
// pointer to the decoder's type. Errors are those of encoding/json. After an error, the value is unspecified.
func (d *Decoder) Decode(data []byte, v any) error {
	p := reflect.ValueOf(v)
	if p.Type() != d.pointer {
		panic(fmt.Sprintf("jsonvalue: a decoder of %s was given a %s", d.typ, p.Type()))
	}
	d.sure = d.root != nil && d.r.read(d.root, data, p.UnsafePointer())
	if d.sure {
		return nil
	}
	p.Elem().SetZero()
	decode := json.Unmarshal
	if d.r.strict {
		decode = known
	}
	err := decode(data, v)
	if err == nil {
		d.look.at(data)
	}
	return err
}

// known decodes a value, and refuses fields that v lacks.
func known(data []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return errors.New("unexpected end of JSON input")
		}
		return err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return errors.New("unexpected data after the value")
	}
	return nil
}
