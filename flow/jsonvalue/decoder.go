// Package jsonvalue decodes JSON values into Go values of one type, with the results of encoding/json.
//
// It is written by hand because it is 6 to 7 times as fast as encoding/json (BenchmarkDecode). goccy/go-json is as fast
// as this package in that benchmark, but the connectors also need the two invariants below, which it does not promise.
//
// A type is compiled once into a tree of nodes, which say where each field is and how it is read. A record is then read
// in one pass, without reflection and without a copy. The reader does not decide rare cases: it gives up, and
// encoding/json decodes the value again. So the reader need not know what is wrong with a value, only that it cannot be
// sure of the result. It gives up on duplicate keys, on invalid UTF-8, and on any value that does not fit its field.
//
// Invariants:
//
//  1. What the reader accepts, encoding/json accepts, with the same result; but for times, see [Decoder.Times].
//  2. A value holds no part of the bytes that it was read from. All strings of a value are
//     parts of one allocation, which is as large as they are together.
//
// What it does not know, encoding/json reads, value by value: types with an UnmarshalJSON, arrays,
// maps by anything but texts, types that hold themselves, and fields of odd tags.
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

// Decoder decodes values of one type. It is for one goroutine at a time.
type Decoder struct {
	typ     reflect.Type
	pointer reflect.Type // to typ
	root    *node        // nil: the whole value is read by encoding/json
	r       reader
	look    look
	sure    bool // of the last value: the reader has read it
}

// Times has f read the texts that stand for times, in place of encoding/json, which takes RFC 3339 only. What f refuses
// encoding/json decides. f keeps no part of the text. It is not asked for times within types that encoding/json reads.
func (d *Decoder) Times(f func(text string) (time.Time, bool)) { d.r.times = f }

// KnownOnly refuses objects with keys for which their struct has no field, as [json.Decoder.DisallowUnknownFields] does.
func (d *Decoder) KnownOnly() { d.r.strict = true }

// Text reports whether all that the last value was read from is sure to be UTF-8.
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

// Decode reads the JSON value that data is, with white space around it, into the zero value at
// v, a pointer to the decoder's type. After an error, which is one of encoding/json, the value
// holds anything.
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
