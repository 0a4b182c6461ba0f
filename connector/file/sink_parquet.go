package file

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"runtime/debug"
	"sync"
	"time"
	"unsafe"

	"github.com/weirflow/weir/internal/format/parquet"
)

// ParquetSink writes structs to Parquet files in the directory dir. Fields are mapped as for [Parquet]. Pointers become
// nullable columns, and times become UTC timestamps in microseconds. Row groups are about 16 MB, and each open file
// buffers one row group in memory, so consider [MaxOpen] when you use [Sink.PartitionBy].
func ParquetSink[T any](dir string, opts ...SinkOption) *Sink[T] {
	set := sinkOptions(opts)
	s := newSink[T]("parquet", dir, ".parquet", set)
	if set.keepOpen && s.err == nil {
		s.err = errKeptOpen
	}
	fields, err := fieldsOf[T]("Parquet", "parquet")
	if err != nil {
		if s.err == nil {
			s.err = err
		}
		return s
	}
	var columns []parquet.Field
	var adders []columnAdder
	for _, f := range fields {
		column, add := adderOf(f)
		column.Name = f.name
		column.Optional = f.pointer
		if field := (parquet.Field{Schema: column}); set.ids.label(&field) {
			columns = append(columns, field)
			adders = append(adders, add)
		}
	}
	s.encoder = func(w io.Writer) (encoder[T], error) { return beginParquet[T](w, &s.set, columns, adders) }
	return s
}

// number gives a column its id, if columns have any, and reports whether it is written.
func (ids *columnIDs) number(column *parquet.Schema) bool {
	if ids == nil {
		return true
	}
	column.ID = ids.of[column.Name]
	if column.Meaning == parquet.Signed { // as Iceberg wants it, whose numbers have 32 or 64 bits
		column.Meaning = parquet.Plain
		column.Bits = 0
	}
	return column.ID != 0
}

var errKeptOpen = errors.New("file: KeepOpen is not supported for Parquet, whose files can be read only when they are finished; use a longer checkpoint interval (--checkpoint-interval 1m) to get fewer files")

func beginParquet[T any](w io.Writer, set *sinkSettings, columns []parquet.Field, adders []columnAdder) (*parquetEncoder[T], error) {
	codec := map[Codec]parquet.Codec{None: parquet.Snappy, Gzip: parquet.Gzip, Zstd: parquet.Zstd}[set.codec]
	pw, err := parquet.NewNestedWriter(w, columns, codec, createdBy())
	if err != nil {
		return nil, fmt.Errorf("starting a Parquet file: %w", err)
	}
	return &parquetEncoder[T]{w: pw, adders: adders, group: set.testing.rowGroup, some: 1}, nil
}

// createdBy names the version of Weir that the program was built with.
func createdBy() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(info.Deps, &info.Main) {
			if m.Path == "github.com/weirflow/weir" {
				return parquet.CreatedBy(m.Version, m.Sum)
			}
		}
	}
	return parquet.CreatedBy("", "")
}

type parquetEncoder[T any] struct {
	w      *parquet.Writer
	adders []columnAdder
	group  int64 // bytes of a row group
	held   int64 // of the one in hand
	some   int   // records that are taken at once
}

func (e *parquetEncoder[T]) encode(v *T) error { return e.add(unsafe.Pointer(v), 1) }

func (e *parquetEncoder[T]) atOnce() int { return e.some }

func (e *parquetEncoder[T]) encodeAll(vals []T) error {
	return e.add(unsafe.Pointer(unsafe.SliceData(vals)), len(vals))
}

const (
	// mostAtOnce is how many records are put into columns at once, and largeAtOnce how many bytes of them are too many.
	mostAtOnce  = 128
	largeAtOnce = 64 << 10
)

// add adds n records, column by column.
func (e *parquetEncoder[T]) add(p unsafe.Pointer, n int) error {
	for i, add := range e.adders {
		if err := add(e.w.Leaf(i), p, n, unsafe.Sizeof(*new(T))); err != nil {
			return err
		}
	}
	return e.added(largeAtOnce)
}

// added ends the row group if it is full. If the last rows had more than large bytes, fewer are taken next.
func (e *parquetEncoder[T]) added(large int64) error {
	before := e.held
	e.held = e.w.Buffered()
	if e.held-before > large {
		e.some = max(1, e.some/8)
	} else {
		e.some = min(2*e.some, mostAtOnce)
	}
	if e.held < e.group {
		return nil
	}
	e.held = 0
	return e.w.Flush()
}

func (e *parquetEncoder[T]) buffered() int64 { return e.held }

func (e *parquetEncoder[T]) pause() error { return errors.ErrUnsupported }

func (e *parquetEncoder[T]) finish() error { return e.w.Close() }

// columnAdder adds a field of n records, which lie stride bytes apart from p on, to its column.
type columnAdder func(c *parquet.ColumnWriter, p unsafe.Pointer, n int, stride uintptr) error

// adderOf is the column type of a field, and what adds to it.
func adderOf(f field) (parquet.Schema, columnAdder) {
	if isUUID(f.typ) {
		return parquet.Schema{Physical: parquet.Fixed, Length: 16, Meaning: parquet.UUID},
			adder(f, func(c *parquet.ColumnWriter, v *[16]byte) error { return c.Text(unsafe.String(&v[0], len(v))) })
	}
	switch f.typ {
	case timeType:
		return parquet.Schema{Physical: parquet.Int64, Meaning: parquet.Timestamp, Unit: parquet.Micros},
			adder(f, func(c *parquet.ColumnWriter, v *time.Time) error { return c.Int64(v.UnixMicro()) })
	case bytesType:
		return parquet.Schema{Physical: parquet.Bytes},
			adder(f, func(c *parquet.ColumnWriter, v *[]byte) error {
				return c.Text(unsafe.String(unsafe.SliceData(*v), len(*v)))
			})
	}
	switch kindOf(f.typ) {
	case reflect.String:
		return parquet.Schema{Physical: parquet.Bytes, Meaning: parquet.Text},
			gathered(f, (*parquet.ColumnWriter).Texts, func(c *parquet.ColumnWriter, v *string) error { return c.Text(*v) })
	case reflect.Bool:
		return parquet.Schema{Physical: parquet.Bool}, adder(f, func(c *parquet.ColumnWriter, v *bool) error { return c.Bool(*v) })
	case reflect.Int64:
		return parquet.Schema{Physical: parquet.Int64},
			gathered(f, (*parquet.ColumnWriter).Numbers, func(c *parquet.ColumnWriter, v *int64) error { return c.Int64(*v) })
	case reflect.Int32:
		return parquet.Schema{Physical: parquet.Int32}, adder(f, func(c *parquet.ColumnWriter, v *int32) error { return c.Int32(*v) })
	case reflect.Int16:
		return integer[int16](f, parquet.Signed, 16)
	case reflect.Int8:
		return integer[int8](f, parquet.Signed, 8)
	case reflect.Uint64:
		return parquet.Schema{Physical: parquet.Int64, Meaning: parquet.Unsigned, Bits: 64},
			adder(f, func(c *parquet.ColumnWriter, v *uint64) error { return c.Int64(int64(*v)) })
	case reflect.Uint32:
		return integer[uint32](f, parquet.Unsigned, 32)
	case reflect.Uint16:
		return integer[uint16](f, parquet.Unsigned, 16)
	case reflect.Uint8:
		return integer[uint8](f, parquet.Unsigned, 8)
	case reflect.Float64:
		return parquet.Schema{Physical: parquet.Double}, adder(f, func(c *parquet.ColumnWriter, v *float64) error { return c.Double(*v) })
	case reflect.Float32:
		return parquet.Schema{Physical: parquet.Float}, adder(f, func(c *parquet.ColumnWriter, v *float32) error { return c.Float(*v) })
	}
	panic("file: no column type for " + f.typ.String() + ", which flat accepts")
}

// integer is for types that are stored in 32 bits.
func integer[N int8 | int16 | uint8 | uint16 | uint32](f field, m parquet.Meaning, bits int) (parquet.Schema, columnAdder) {
	return parquet.Schema{Physical: parquet.Int32, Meaning: m, Bits: bits}, adder(f, func(c *parquet.ColumnWriter, v *N) error { return c.Int32(int32(*v)) })
}

// gathered is like adder, but passes the values of many records to addAll at once.
func gathered[V any](f field, addAll func(*parquet.ColumnWriter, []V, []bool) error, add func(*parquet.ColumnWriter, *V) error) columnAdder {
	each := adder(f, add)
	scratch := &sync.Pool{New: func() any { return new([mostAtOnce]V) }} // Subtasks share the adder.
	return func(c *parquet.ColumnWriter, p unsafe.Pointer, n int, stride uintptr) error {
		if f.pointer || n < 8 {
			return each(c, p, n, stride)
		}
		values := scratch.Get().(*[mostAtOnce]V)
		defer scratch.Put(values)
		for i := range values[:n] {
			values[i] = *(*V)(f.at(p, i, stride))
		}
		return addAll(c, values[:n], nil)
	}
}

func adder[V any](f field, add func(*parquet.ColumnWriter, *V) error) columnAdder {
	if !f.pointer {
		return func(c *parquet.ColumnWriter, p unsafe.Pointer, n int, stride uintptr) error {
			for i := range n {
				if err := add(c, (*V)(f.at(p, i, stride))); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return func(c *parquet.ColumnWriter, p unsafe.Pointer, n int, stride uintptr) (err error) {
		for i := 0; i < n && err == nil; i++ {
			if v := *(**V)(f.at(p, i, stride)); v != nil {
				err = add(c, v)
			} else {
				err = c.Null()
			}
		}
		return err
	}
}
