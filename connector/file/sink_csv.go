package file

import (
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/internal/format/csv"
)

// CSVSink writes structs as comma-separated values, with a header row, to files in the directory dir. Fields are mapped
// as for [CSV], which can read the files back. A nil pointer is written as an empty field and an empty string as "", as
// in PostgreSQL, DuckDB and Spark. Times are written in UTC, in RFC 3339 unless their tag has a layout.
func CSVSink[T any](dir string, opts ...CSVSinkOption) *Sink[T] {
	var set sinkSettings
	for _, o := range opts {
		o.csvSink(&set)
	}
	s := newSink[T]("csv", dir, ".csv"+packedSuffix(set.codec), set)
	fields, err := fieldsOf[T]("CSV", "csv")
	if err != nil {
		if s.err == nil {
			s.err = err
		}
		return s
	}
	columns := make([]appender, len(fields))
	for i, f := range fields {
		columns[i] = appenderOf(f, s.set.comma)
	}
	s.encoder = func(w io.Writer) (encoder[T], error) {
		e := &csvEncoder[T]{lineBuffer: newLineBuffer(w), columns: columns, comma: s.set.comma, marked: marked(fields)}
		if set.noHeader {
			return e, nil
		}
		var line []byte
		for i, f := range fields {
			if i > 0 {
				line = append(line, e.comma)
			}
			line = csv.AppendQuoted(line, f.name, e.comma)
		}
		_, err := e.Write(append(line, '\n'))
		return e, err
	}
	return s
}

type csvEncoder[T any] struct {
	lineBuffer
	columns []appender
	comma   byte
	marked  int // see there
	line    []byte
}

// marked is the column in which a record without any value has empty quotes: readers pass over rows that have nothing. In all
// but a text they mean no value.
func marked(fields []field) int {
	return max(0, slices.IndexFunc(fields, func(f field) bool { return !f.text() }))
}

// appender appends a field of the record at p.
type appender func(dst []byte, p unsafe.Pointer) []byte

func (e *csvEncoder[T]) encode(v *T) error {
	line, p := e.line[:0], unsafe.Pointer(v)
	for i, add := range e.columns {
		if i > 0 {
			line = append(line, e.comma)
		}
		line = add(line, p)
	}
	if len(line) == len(e.columns)-1 { // nothing but separators
		line = slices.Insert(line, e.marked, '"', '"')
	}
	e.line = append(line, '\n')
	_, err := e.Write(e.line)
	return err
}

func appenderOf(f field, comma byte) appender {
	off := f.offset
	if f.pointer {
		inner := f
		inner.pointer = false
		inner.offset = 0
		add := appenderOf(inner, comma)
		return func(dst []byte, p unsafe.Pointer) []byte {
			if v := *(*unsafe.Pointer)(unsafe.Add(p, off)); v != nil {
				return add(dst, v)
			}
			return dst
		}
	}
	switch f.typ {
	case timeType:
		layout, _ := strings.CutPrefix(f.options, "layout=")
		if layout == "" {
			layout = time.RFC3339Nano
		}
		return func(dst []byte, p unsafe.Pointer) []byte {
			start := len(dst)
			dst = (*time.Time)(unsafe.Add(p, off)).UTC().AppendFormat(dst, layout)
			if v := stringOf(dst[start:]); csv.NeedsQuotes(v, comma) {
				return csv.AppendQuoted(dst[:start], strings.Clone(v), comma)
			}
			return dst
		}
	case bytesType:
		return func(dst []byte, p unsafe.Pointer) []byte {
			if b := *(*[]byte)(unsafe.Add(p, off)); b != nil {
				return csv.AppendQuoted(dst, stringOf(b), comma)
			}
			return dst
		}
	}
	switch kindOf(f.typ) {
	case reflect.String:
		return func(dst []byte, p unsafe.Pointer) []byte {
			return csv.AppendQuoted(dst, *(*string)(unsafe.Add(p, off)), comma)
		}
	case reflect.Bool:
		return func(dst []byte, p unsafe.Pointer) []byte {
			return strconv.AppendBool(dst, *(*bool)(unsafe.Add(p, off)))
		}
	case reflect.Int64:
		return appendSigned[int64](off)
	case reflect.Int32:
		return appendSigned[int32](off)
	case reflect.Int16:
		return appendSigned[int16](off)
	case reflect.Int8:
		return appendSigned[int8](off)
	case reflect.Uint64:
		return appendUnsigned[uint64](off)
	case reflect.Uint32:
		return appendUnsigned[uint32](off)
	case reflect.Uint16:
		return appendUnsigned[uint16](off)
	case reflect.Uint8:
		return appendUnsigned[uint8](off)
	case reflect.Float64:
		return func(dst []byte, p unsafe.Pointer) []byte {
			return strconv.AppendFloat(dst, *(*float64)(unsafe.Add(p, off)), 'g', -1, 64)
		}
	case reflect.Float32:
		return func(dst []byte, p unsafe.Pointer) []byte {
			return strconv.AppendFloat(dst, float64(*(*float32)(unsafe.Add(p, off))), 'g', -1, 32)
		}
	}
	panic("file: no appender for " + f.typ.String() + ", which flat accepts")
}

func appendSigned[N int8 | int16 | int32 | int64](off uintptr) appender {
	return func(dst []byte, p unsafe.Pointer) []byte {
		return strconv.AppendInt(dst, int64(*(*N)(unsafe.Add(p, off))), 10)
	}
}

func appendUnsigned[N uint8 | uint16 | uint32 | uint64](off uintptr) appender {
	return func(dst []byte, p unsafe.Pointer) []byte {
		return strconv.AppendUint(dst, uint64(*(*N)(unsafe.Add(p, off))), 10)
	}
}
