package dbrow

import (
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Shape is a struct type that is built at run time for the columns of a table, so that SQL can use the same sources and
// sinks as programs. Each field is a pointer, because a database may return NULL regardless of the table definition.
type Shape struct {
	Columns []table.Column
	Row     reflect.Type
	// Record is the equivalent of flow.Change for the type Row.
	Record reflect.Type

	// provider is the table that a source reads; it is nil for a sink.
	provider *Provider
	// emitted is the number of leading columns that a source emits. It reads the others only to check their values or
	// to identify a row in a message.
	emitted int
}

// ShapeOf returns a shape whose field tags name the columns. Values without a corresponding Go type are strings.
func ShapeOf(columns []table.Column, tag string) *Shape {
	fields := make([]reflect.StructField, len(columns))
	for i, c := range columns {
		t := goTypes[c.Type.Kind]
		if t == nil {
			t = goTypes[table.Text]
		}
		fields[i] = reflect.StructField{Name: "C" + strconv.Itoa(i), Type: reflect.PointerTo(t), Tag: reflect.StructTag(tag + ":" + strconv.Quote(c.Name))}
	}
	row := reflect.StructOf(fields)
	record := reflect.StructOf([]reflect.StructField{{Name: "Row", Type: row}, {Name: "Kind", Type: reflect.TypeFor[flow.ChangeKind]()}})
	return &Shape{Columns: columns, Row: row, Record: record}
}

var goTypes = map[table.Kind]reflect.Type{table.Bool: reflect.TypeFor[bool](), table.Int16: reflect.TypeFor[int16](), table.Int32: reflect.TypeFor[int32](),
	table.Int64: reflect.TypeFor[int64](), table.Float32: reflect.TypeFor[float32](), table.Float64: reflect.TypeFor[float64](), table.Text: reflect.TypeFor[string](),
	table.Bytes: reflect.TypeFor[[]byte](), table.Date: reflect.TypeFor[time.Time](), table.Timestamp: reflect.TypeFor[time.Time](), table.Instant: reflect.TypeFor[time.Time]()}

const secondsPerDay = 24 * 60 * 60

// Held is the record type of a source whose rows have a shape.
type Held struct {
	row unsafe.Pointer
	bad *badValue // the values that their fields cannot hold
	// These are for change data capture.
	table     int32       // the index among the tables of the source
	unchanged *columnList // the values that the log omits
	event     *Event      // instead of a row
	position  string      // of the transaction, or ""
}

// fields are the pointers of a row.
func (s *Shape) fields(row unsafe.Pointer) []unsafe.Pointer {
	return unsafe.Slice((*unsafe.Pointer)(row), len(s.Columns))
}

// Table describes how a [Held] holds its row.
func (s *Shape) Table() Table {
	t := Table{Row: s.Row, Declared: s.Columns, discovered: s.provider != nil && s.provider.Discovered}
	for i, c := range s.Columns {
		t.Fields = append(t.Fields, Field{c.Name, []int{i}})
	}
	return t
}

// converter converts the records of one reader to chunks.
type converter struct {
	*Shape
	task   *operator.ReaderContext
	warned map[int]bool // the columns in which a bad value has been logged
	// reject, if set, receives the rows that would fail the job. They are skipped.
	reject func(c *table.Chunk, row int, cause func() error)
}

// chunk converts n rows.
func (s *converter) chunk(n int, record func(i int) Held) (table.Chunk, error) {
	c, skipped, err := s.fill(n, nil, record)
	if err != nil {
		return table.Chunk{}, err
	}
	c.Columns = c.Columns[:s.emitted]
	return without(c, skipped), nil
}

// fill converts all columns of n records, and returns the rows that their bad values exclude. gone holds the retraction
// flags, and may be nil.
func (s *converter) fill(n int, gone []bool, record func(i int) Held) (c table.Chunk, skipped []int, _ error) {
	c = table.Chunk{Rows: n, Columns: make([]table.Vector, len(s.Columns)), Gone: gone}
	for j, of := range s.Columns {
		c.Columns[j] = table.NewVector(of.Type.Kind.Store(), n)
	}
	for i := range n {
		h := record(i)
		for j, p := range s.fields(h.row) {
			if p == nil {
				c.Columns[j].SetNull(i, n)
			} else if !put(&c.Columns[j], s.Columns[j].Type, i, p) {
				h.bad = &badValue{column: j, text: *(*string)(p), next: h.bad}
			} else if s.provider.Discovered {
				if text := rounded(&s.Columns[j].Type, p); text != "" {
					h.bad = &badValue{column: j, text: text, next: h.bad}
				}
			}
		}
		if h.bad == nil {
			continue
		}
		skip, err := s.handle(&c, i, h.bad)
		if err != nil {
			return c, nil, err
		}
		if skip {
			skipped = append(skipped, i)
		}
	}
	return c, skipped, nil
}

// put stores a value in row i, and reports whether the type can hold it. Only a value that is a string can be invalid.
func put(to *table.Vector, t table.Type, i int, p unsafe.Pointer) bool {
	switch t.Kind {
	case table.Bool:
		to.Bools[i] = *(*bool)(p)
	case table.Int16:
		to.Integers[i] = int64(*(*int16)(p))
	case table.Int32:
		to.Integers[i] = int64(*(*int32)(p))
	case table.Int64:
		to.Integers[i] = *(*int64)(p)
	case table.Float32:
		to.Floats[i] = float64(*(*float32)(p))
	case table.Float64:
		to.Floats[i] = *(*float64)(p)
	case table.Bytes:
		to.Texts[i] = string(*(*[]byte)(p))
	case table.Date:
		to.Integers[i] = (*time.Time)(p).Truncate(secondsPerDay*time.Second).Unix() / secondsPerDay
	case table.Timestamp, table.Instant:
		to.Integers[i] = (*time.Time)(p).UnixMicro()
	case table.Text:
		to.Texts[i] = *(*string)(p)
		return utf8.ValidString(to.Texts[i])
	default:
		return to.SetText(t, i, *(*string)(p)) == nil
	}
	return true
}

// rounded returns the text of a value if [put] has rounded it, and otherwise "".
func rounded(t *table.Type, p unsafe.Pointer) string {
	if t.Kind == table.Decimal && t.Digits > 0 {
		if _, fraction, _ := strings.Cut(*(*string)(p), "."); len(strings.TrimRight(fraction, "0")) > t.Scale {
			return *(*string)(p)
		}
	} else if t.Kind == table.Date {
		if at := (*time.Time)(p); at.Unix()%secondsPerDay != 0 || at.Nanosecond() != 0 {
			return at.UTC().Format("2006-01-02 15:04:05.999999")
		}
	}
	return ""
}

// Rows converts the records of a source to chunks.
func (s *Shape) Rows(from operator.Source[Held]) operator.Source[table.Chunk] {
	type records = operator.Records[Held]
	return connector.Convert(from, func(task *operator.ReaderContext) func(*records, *operator.Records[table.Chunk]) error {
		to := &converter{s, task, map[int]bool{}, nil}
		return func(read *records, into *operator.Records[table.Chunk]) error {
			c, err := to.chunk(len(read.Values), func(i int) Held { return read.Values[i] })
			if c.Rows > 0 {
				into.Values = append(into.Values, c)
			}
			return err
		}
	})
}

// Loader converts changes to records of a shape. It belongs to one goroutine.
type Loader struct {
	*Shape
	records reflect.Value
	values  []unsafe.Pointer // what the fields point to that have a value, record by record
}

// Load returns a slice of records that is valid until the next call.
func (l *Loader) Load(changes []flow.Change[connector.Row]) reflect.Value {
	if !l.records.IsValid() || l.records.Len() < len(changes) {
		l.records = reflect.MakeSlice(reflect.SliceOf(l.Record), len(changes), len(changes))
	}
	for len(l.values) < len(changes)*len(l.Columns) {
		l.values = append(l.values, reflect.New(l.Row.Field(len(l.values)%len(l.Columns)).Type.Elem()).UnsafePointer())
	}
	for i := range changes {
		record := l.records.Index(i)
		record.Field(1).SetUint(uint64(changes[i].Kind))
		fields := l.fields(record.Addr().UnsafePointer())
		for j := range fields {
			if v := &changes[i].Row[j]; v.Null {
				fields[j] = nil
			} else {
				fields[j] = l.values[i*len(fields)+j]
				set(fields[j], l.Columns[j].Type.Kind, v)
			}
		}
	}
	return l.records.Slice(0, len(changes))
}

func set(p unsafe.Pointer, k table.Kind, v *connector.Value) {
	switch k {
	case table.Bool:
		*(*bool)(p) = v.Integer != 0
	case table.Int16:
		*(*int16)(p) = int16(v.Integer)
	case table.Int32:
		*(*int32)(p) = int32(v.Integer)
	case table.Int64:
		*(*int64)(p) = v.Integer
	case table.Float32:
		*(*float32)(p) = float32(v.Float)
	case table.Float64:
		*(*float64)(p) = v.Float
	case table.Bytes:
		b := (*[]byte)(p)
		if *b = append((*b)[:0], v.Text...); *b == nil {
			*b = []byte{} // nil would be NULL
		}
	case table.Date:
		*(*time.Time)(p) = time.Unix(v.Integer*secondsPerDay, 0).UTC()
	case table.Timestamp, table.Instant:
		*(*time.Time)(p) = time.UnixMicro(v.Integer).UTC()
	default:
		*(*string)(p) = v.Text
	}
}
