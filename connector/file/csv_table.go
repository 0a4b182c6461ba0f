package file

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/weirflow/weir/internal/format/csv"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// csvTable says which column goes to which field.
type csvTable struct {
	names  []string
	set1   []setter // by column; nil where the column is passed over
	empty  []setter // of fields that tell an empty text from none; nil elsewhere
	fields []*field // by column
	least  int      // a row may lack the columns behind, which have no name
	values values
	wanted []wanted // all fields, and whether they have a column
	sql    bool     // see csvSettings
	wide   bool     // the last row was rejected because it has too many fields
}

// setter sets a field of the record at p.
type setter func(p unsafe.Pointer, value string) error

// newCSVTable matches columns and fields. from says who named the columns.
func newCSVTable(fields []field, names []string, from string, set *csvSettings) (*csvTable, error) {
	t := &csvTable{
		names: make([]string, len(names)), set1: make([]setter, len(names)), empty: make([]setter, len(names)), fields: make([]*field, len(names)),
		values: values{numerals: numerals{decimal: set.decimal}, nulls: set.nulls}, sql: set.sql,
	}
	for i, n := range names {
		// The header's memory is not kept for the whole split.
		t.names[i] = strings.Clone(strings.TrimSpace(n))
		if t.names[i] != "" {
			t.least = i + 1
		}
	}
	fit := 0
	for i := range fields {
		f := &fields[i]
		i := column(t.names, f.name)
		t.wanted = append(t.wanted, wanted{Name: f.name, Optional: f.pointer, Had: i >= 0})
		if i < 0 {
			if f.pointer {
				continue
			}
			return nil, fmt.Errorf("file: no column %q for the field %s: %s names %s; map the column with a `csv:\"...\"` tag, make the field a pointer if some files lack the column, %s",
				f.name, f.goName, from, listed(t.names), otherHeader)
		}
		if t.set1[i] != nil {
			return nil, fmt.Errorf("file: the column %q is mapped to two fields, one of which is %s", t.names[i], f.goName)
		}
		t.set1[i] = t.values.setterOf(*f)
		t.fields[i] = f
		if f.pointer && f.text() && !slices.Contains(set.nulls, "") {
			t.empty[i] = present(*f)
		}
		fit++
	}
	if fit == 0 {
		names := make([]string, len(fields))
		for i, f := range fields {
			names[i] = f.name
		}
		return nil, fmt.Errorf("file: no column matches a field: %s names %s, and the fields are %s; map the columns with `csv:\"...\"` tags, %s",
			from, listed(t.names), listed(names), otherHeader)
	}
	for i, n := range t.names {
		for _, m := range t.names[:i] {
			if n == m && n != "" && t.set1[column(t.names, n)] != nil {
				return nil, fmt.Errorf("file: %s names the column %q twice", from, n)
			}
		}
	}
	return t, nil
}

// otherHeader is the advice for a header that is none.
const otherHeader = "set Columns if the file has no header row, SkipRows if the header row comes later, or Comma if the delimiter is not one of , ; | and the tab"

// listed are names for a message, in quotes. There may be thousands.
func listed(names []string) string {
	const most = 30
	if len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}

// set sets the fields of the record at p to the values of a row.
func (t *csvTable) set(c *csv.Cells, p unsafe.Pointer, padding bool) string {
	for i, v := range c.Values {
		if i >= len(t.set1) {
			if v == "" {
				continue // separators behind the last column
			}
			return t.count(len(c.Values), "")
		}
		if set := t.set1[i]; set != nil {
			if err := set(p, v); err != nil {
				return t.complain(i, v, err)
			}
		}
	}
	for _, i := range c.Empty {
		if i < len(t.empty) && t.empty[i] != nil {
			if err := t.empty[i](p, ""); err != nil {
				return t.complain(i, "", err)
			}
		}
	}
	return t.pad(len(c.Values), p, padding)
}

// pad ends a row of n values.
func (t *csvTable) pad(n int, p unsafe.Pointer, padding bool) string {
	if n >= t.least {
		return ""
	}
	if !padding {
		return t.count(n, "; set "+term(t.sql, "NullPadding", "null_padding = true")+" if rows may omit trailing values")
	}
	for i := n; i < t.least; i++ {
		if set := t.set1[i]; set != nil {
			if err := set(p, ""); err != nil {
				return t.complain(i, "", err)
			}
		}
	}
	return ""
}

func (t *csvTable) count(n int, advice string) string {
	t.wide = n > len(t.set1)
	fields := "fields"
	if n == 1 {
		fields = "field"
	}
	return fmt.Sprintf("it has %d %s, but there are %d columns%s", n, fields, len(t.set1), advice)
}

// complain says what is wrong with the value of a column, and what to do about it.
func (t *csvTable) complain(i int, v string, err error) string {
	text := fmt.Sprintf("column %q: %v", t.names[i], err)
	if t.fields[i] == nil { // The column of a table, whose error has the remedy.
		return text
	}
	if advice := t.values.advice(t.fields[i], v); advice != "" {
		text += "; " + advice
	}
	return text
}

// values makes fields of the values of a file.
type values struct {
	numerals
	nulls []string
}

// setterOf makes the setter of a field.
func (c *values) setterOf(f field) setter {
	set := c.typed(f)
	if len(c.nulls) > 0 {
		inner := set
		set = func(p unsafe.Pointer, v string) error {
			if c.null(v) {
				v = ""
			}
			return inner(p, v)
		}
	}
	return set
}

// null reports whether a value stands for none.
func (c *values) null(v string) bool {
	for _, n := range c.nulls {
		if len(n) == len(v) && n == v || len(n) < len(v) && n == csv.TrimBlanks(v) {
			return true
		}
	}
	return false
}

// present makes the setter of an empty text that is there.
func present(f field) setter {
	f.pointer = false
	return func(p unsafe.Pointer, _ string) error {
		*(*unsafe.Pointer)(unsafe.Add(p, f.offset)) = reflect.New(f.typ).UnsafePointer()
		return nil
	}
}

// typed makes the setter of a field's type.
func (c *values) typed(f field) setter {
	if f.pointer {
		inner := f
		inner.pointer = false
		inner.offset = 0
		set, typ, off, text := c.typed(inner), f.typ, f.offset, f.text()
		return func(p unsafe.Pointer, v string) error {
			if !text {
				v = csv.TrimBlanks(v)
			}
			if v == "" {
				return nil
			}
			x := reflect.New(typ).UnsafePointer()
			*(*unsafe.Pointer)(unsafe.Add(p, off)) = x
			return set(x, v)
		}
	}
	off := f.offset
	switch f.typ {
	case timeType:
		layout := f.layout()
		return func(p unsafe.Pointer, v string) error {
			t, err := parseTime(layout, v)
			*(*time.Time)(unsafe.Add(p, off)) = t
			return err
		}
	case bytesType:
		return func(p unsafe.Pointer, v string) error {
			*(*[]byte)(unsafe.Add(p, off)) = []byte(v)
			return nil
		}
	}
	switch kindOf(f.typ) {
	case reflect.Array: // a UUID, which is a string only as a partition value
		parsed := table.NewVector(table.UUID.Store(), 1)
		return func(p unsafe.Pointer, v string) error {
			err := parsed.SetText(table.UUID.Of(), 0, v)
			copy((*[16]byte)(unsafe.Add(p, off))[:], parsed.Texts[0])
			return err
		}
	case reflect.String:
		return func(p unsafe.Pointer, v string) error {
			*(*string)(unsafe.Add(p, off)) = v
			return nil
		}
	case reflect.Bool:
		return func(p unsafe.Pointer, v string) error {
			b, err := strconv.ParseBool(csv.TrimBlanks(v))
			if err != nil {
				return unlike(v, "true or false", err)
			}
			*(*bool)(unsafe.Add(p, off)) = b
			return nil
		}
	case reflect.Int64:
		return signed[int64](&c.numerals, off, 64)
	case reflect.Int32:
		return signed[int32](&c.numerals, off, 32)
	case reflect.Int16:
		return signed[int16](&c.numerals, off, 16)
	case reflect.Int8:
		return signed[int8](&c.numerals, off, 8)
	case reflect.Uint64:
		return unsigned[uint64](&c.numerals, off, 64)
	case reflect.Uint32:
		return unsigned[uint32](&c.numerals, off, 32)
	case reflect.Uint16:
		return unsigned[uint16](&c.numerals, off, 16)
	case reflect.Uint8:
		return unsigned[uint8](&c.numerals, off, 8)
	case reflect.Float64:
		return float[float64](&c.numerals, off, 64)
	case reflect.Float32:
		return float[float32](&c.numerals, off, 32)
	}
	panic("file: no setter for " + f.typ.String() + ", which flat accepts")
}

func signed[N int8 | int16 | int32 | int64](c *numerals, off uintptr, bits int) setter {
	return func(p unsafe.Pointer, v string) error {
		if n := digits(v); n >= 0 && n>>(bits-1) == 0 {
			*(*N)(unsafe.Add(p, off)) = N(n)
			return nil
		}
		n, err := strconv.ParseInt(c.whole(v), 10, bits)
		if err != nil {
			return unlike(v, fmt.Sprintf("an integer of %d bits", bits), err)
		}
		*(*N)(unsafe.Add(p, off)) = N(n)
		return nil
	}
}

func unsigned[N uint8 | uint16 | uint32 | uint64](c *numerals, off uintptr, bits int) setter {
	return func(p unsafe.Pointer, v string) error {
		n, err := strconv.ParseUint(c.whole(v), 10, bits)
		if err != nil {
			return unlike(v, fmt.Sprintf("an unsigned integer of %d bits", bits), err)
		}
		*(*N)(unsafe.Add(p, off)) = N(n)
		return nil
	}
}

func float[N float32 | float64](c *numerals, off uintptr, bits int) setter {
	return func(p unsafe.Pointer, v string) error {
		n, err := strconv.ParseFloat(c.plain(v), bits)
		if err != nil {
			return unlike(v, "a number", err)
		}
		if c.doubt {
			c.look(v)
		}
		*(*N)(unsafe.Add(p, off)) = N(n)
		return nil
	}
}

// unlike is the error of a value that is not what its field wants.
func unlike(v, want string, err error) error {
	if errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("%q is out of range for %s", operator.Excerpt(v, 40), want)
	}
	return fmt.Errorf("%q is not %s", operator.Excerpt(v, 40), want)
}
