package file

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// columnTest is a condition on a column of a file.
type columnTest struct {
	condition table.Condition
	// null is what it says of rows without a value.
	null bool
	// holds tells of n values, which are no rows, whether they meet it. They are read as the column's field reads them.
	holds func(v *parquet.Slices, n int, to []bool)
	// may reports whether a value between two may meet it; it is nil where they are not in order.
	may func(b *parquet.Slices) bool

	entries *parquet.Slices // the dictionary that known is of
	known   []bool
	flat    []bool
	before  []bool
	passed  []int32
}

// keep clears what rows have in keep if they do not meet the condition.
func (t *columnTest) keep(v *parquet.Values, keep []bool) {
	if v.Entries != nil {
		t.keepCodes(v.At[:len(keep)], t.ofEntries(v.Entries), keep)
		return
	}
	if cap(t.flat) < len(keep) {
		t.flat = make([]bool, rowsPerLook)
	}
	flat := t.flat[:len(keep)]
	t.holds(&v.Slices, len(flat), flat)
	for i, ok := range flat {
		if v.Nulls != nil && v.Nulls[i] {
			ok = t.null
		}
		keep[i] = keep[i] && ok
	}
}

// keepCodes is keep for the rows of a dictionary page. It costs little for the rows that fail.
func (t *columnTest) keepCodes(codes []uint32, known, keep []bool) {
	t.passed = slices.Grow(t.passed[:0], len(codes))[:len(codes)]
	t.before = append(t.before[:0], keep...)
	clear(keep)
	for _, row := range t.passed[:kernel.SelectCodes(t.passed, codes, known)] {
		keep[row] = t.before[row]
	}
}

// ofEntries asks about a dictionary, once. Its last entry stands for rows without a value.
func (t *columnTest) ofEntries(entries *parquet.Slices) []bool {
	if t.entries != entries {
		n := entries.Len()
		t.entries = entries
		t.known = make([]bool, n)
		if n > 1 {
			t.holds(entries, n-1, t.known[:n-1])
		}
		t.known[n-1] = t.null
	}
	return t.known
}

// wants reports whether one of so many rows with such bounds may meet the condition.
func (t *columnTest) wants(b *parquet.Bounds, rows int64) bool {
	switch {
	case t.null && b.Nulls != 0:
		return true
	case b.Nulls == rows:
		return false
	case b.Entries != nil:
		return slices.Contains(t.ofEntries(b.Entries)[:b.Entries.Len()-1], true)
	case t.condition.Relation == table.IsNull:
		return false
	}
	return t.may == nil || b.Slices.Len() != 2 || t.may(&b.Slices)
}

// may reports whether a row may meet all conditions on the column.
func (c *parquetColumn) may(b *parquet.Bounds, rows int64) bool {
	for _, t := range c.tests {
		if !t.wants(b, rows) {
			return false
		}
	}
	return true
}

// may reports whether a row group may have a row that is wanted.
func (c *parquetRows) may(group int) bool {
	for _, col := range c.columns {
		if len(col.tests) > 0 {
			if b := c.footer.Bounds(group, col.index); !col.may(&b, c.footer.Groups[group].Rows) {
				return false
			}
		}
	}
	return true
}

// matchConditions gives the columns their conditions.
func (c *parquetRows) matchConditions(names []string, fields []field) error {
	for _, w := range c.env.set.where {
		f := fieldOf(fields, w.Column)
		i := c.column(names, w.Column)
		switch {
		case i < 0 && c.isPartition(w.Column):
			continue
		case i < 0 && !c.d.Named && (f == nil || !f.pointer):
			return refused(c.d.Path, "has no column %q, which Where refers to; its columns are %q", w.Column, names)
		case i >= 0 && !c.footer.Columns[i].Flat:
			return refused(c.d.Path, "has nested values (lists or groups) in the column %q, which Where cannot compare", w.Column)
		case i < 0 || c.footer.Columns[i].Meaning == parquet.Null:
			// No row has a value. So f is a pointer, or the column has no field.
			if w.Relation != table.IsNull && (f == nil || f.pointer || !zeroMeets(w, f)) {
				c.nothing = true
			}
			continue
		}
		s := &c.footer.Columns[i]
		if f == nil {
			f = &field{name: s.Name, typ: naturalType(s, w), pointer: true}
		}
		if f.typ == durationType {
			s = c.footer.Span(i)
		}
		t, err := newColumnTest(w, f, s)
		if err != nil {
			return refused(c.d.Path, "has the column %q of type %s: %v", s.Name, s.Type(), err)
		}
		at := slices.IndexFunc(c.columns, func(col *parquetColumn) bool { return col.index == i })
		if at < 0 {
			at = len(c.columns)
			if err := c.add(&parquetColumn{name: s.Name, index: i}); err != nil {
				return err
			}
		}
		c.columns[at].tests = append(c.columns[at].tests, t)
		c.tested = true
	}
	return nil
}

// zeroMeets reports whether a field without a value meets the condition.
func zeroMeets(w table.Condition, f *field) bool {
	t, err := newColumnTest(w, f, nil)
	return err == nil && t.null
}

// naturalType is that of a field which would take all values of a column.
func naturalType(s *parquet.Schema, w table.Condition) reflect.Type {
	types := []reflect.Type{reflect.TypeFor[bool](), reflect.TypeFor[int64](), reflect.TypeFor[uint64](), reflect.TypeFor[float32](), reflect.TypeFor[float64](),
		timeType, durationType, reflect.TypeFor[string](), bytesType}
	if s.Meaning == parquet.Decimal {
		types = slices.Insert(types, 0, reflect.TypeFor[float64]())
	}
	if len(w.Values) > 0 { // decimals and UUIDs are texts too, if that is what they are compared with
		switch typ := reflect.TypeOf(w.Values[0]); {
		case typ == nil:
		case typ.Kind() == reflect.String, typ == bytesType, isUUID(typ):
			types = slices.Insert(types, 0, typ)
		}
	}
	for _, typ := range types {
		if fillerOf(&field{typ: typ}, s, nil) != nil {
			return typ
		}
	}
	return reflect.TypeFor[string]()
}

// newColumnTest has a condition compare a column's values as its field f has them. Without a schema it can only tell of null,
// and whether the condition fits the field.
func newColumnTest(w table.Condition, f *field, s *parquet.Schema) (*columnTest, error) {
	switch {
	case f.typ == timeType:
		return testOf(w, f, s, instantOf, func(a, b time.Time) table.Order { return table.Order(a.Compare(b)) })
	case f.typ == ticksType:
		return testOf(w, f, s, func(v any) (flow.Time, bool) {
			at, ok := instantOf(v)
			return flow.TimeOf(at), ok
		}, table.OrderOf[flow.Time])
	case f.typ == bytesType || isUUID(f.typ) || f.typ.Kind() == reflect.String:
		return testOf(w, f, s, func(v any) (string, bool) { return textOf(v, f.typ) }, table.OrderOf[string])
	case f.typ.Kind() == reflect.Bool:
		return testOf(w, f, s, boolOf, func(a, b bool) table.Order { return table.OrderOf(numberOf(a), numberOf(b)) })
	case f.typ.Kind() == reflect.Float32:
		return testOf(w, f, s, func(v any) (float64, bool) {
			x, ok := floatOf(v)
			return float64(float32(x)), ok // as a constant that is compared with the field
		}, table.OrderOf[float64])
	case f.typ.Kind() == reflect.Float64:
		return testOf(w, f, s, floatOf, table.OrderOf[float64])
	}
	switch kindOf(f.typ) {
	case reflect.Uint64, reflect.Uint32, reflect.Uint16, reflect.Uint8:
		return testOf(w, f, s, uintOf, table.OrderOf[uint64])
	}
	return testOf(w, f, s, intOf, table.OrderOf[int64])
}

// testOf compares values as V.
func testOf[V any](w table.Condition, f *field, s *parquet.Schema, constant func(any) (V, bool), order func(a, b V) table.Order) (*columnTest, error) {
	values := make([]V, len(w.Values))
	for i, v := range w.Values {
		var ok bool
		if values[i], ok = constant(v); !ok {
			return nil, fmt.Errorf("the condition %s compares values of type %s with %v, which has the incompatible type %T", w, goName(f.typ), v, v)
		}
	}
	test := table.NewTest(w.Relation, values, order)
	t := &columnTest{condition: w, null: w.Relation == table.IsNull}
	if !f.pointer && w.Relation != table.IsNull && w.Relation != table.IsNotNull {
		var zero V
		if isUUID(f.typ) {
			zero, _ = constant([16]byte{})
		}
		t.null = test.Holds(zero)
	}
	if s == nil {
		return t, nil
	}
	read := readerOf[V](f, s)
	if read == nil {
		return nil, fmt.Errorf("it cannot be converted to the type %s, which the condition %s requires", goName(f.typ), w)
	}
	t.holds = func(v *parquet.Slices, n int, to []bool) {
		got, unfit := read(v, n)
		for i, x := range got {
			to[i] = test.Holds(x)
		}
		for _, i := range unfit { // the row is chosen, so that its field says what is wrong
			to[i] = true
		}
	}
	if inOrder(f, s) && !(w.Relation == table.IsNotEqual && (s.Physical == parquet.Float || s.Physical == parquet.Double)) { // there may be NaN
		t.may = func(b *parquet.Slices) bool {
			got, unfit := read(b, 2)
			return len(unfit) > 0 || test.May(got[0], got[1])
		}
	}
	return t, nil
}

// inOrder reports whether values of the field are in the order in which the file has its least and greatest ones. NaN is
// not among these, and different from all.
func inOrder(f *field, s *parquet.Schema) bool {
	switch s.Meaning {
	case parquet.Decimal, parquet.Half, parquet.Interval, parquet.Unknown:
		return false
	case parquet.UUID, parquet.TimeOfDay:
		return f.typ.Kind() != reflect.String
	}
	return true
}

// readerOf reads values as the field has them, but numbers as the widest type of their kind. It also tells which do not fit.
func readerOf[V any](f *field, s *parquet.Schema) func(v *parquet.Slices, n int) (values []V, unfit []int) {
	as := *f
	as.offset = 0
	as.pointer = false
	if wide := reflect.TypeFor[V](); f.typ != durationType && wide.Kind() != reflect.String && wide != timeType {
		as.typ = wide
	}
	var values []V
	var unfit []int
	fill := fillerOf(&as, s, func(i int, _ *field, _ any) { unfit = append(unfit, i) })
	if fill == nil {
		return nil
	}
	texts, raw := any(&values).(*[]string)
	raw = raw && (as.typ == bytesType || isUUID(as.typ) || s.Physical == parquet.Bytes && s.Meaning != parquet.Decimal)
	return func(v *parquet.Slices, n int) ([]V, []int) {
		unfit = unfit[:0]
		if raw {
			*texts = v.Texts[:n]
			return values, unfit
		}
		if cap(values) < n {
			values = make([]V, max(n, rowsPerLook))
		}
		values = values[:n]
		clear(values)
		fill(&parquet.Values{Slices: *v}, n, unsafe.Pointer(unsafe.SliceData(values)), unsafe.Sizeof(values[0]))
		return values, unfit
	}
}

// The constants of conditions are converted as those of Go are: to the type that they are compared with, if it has them exactly.

func intOf(v any) (int64, bool) {
	switch x := reflect.ValueOf(v); {
	case x.CanInt():
		return x.Int(), true
	case x.CanUint():
		return int64(x.Uint()), x.Uint() <= math.MaxInt64
	case x.CanFloat():
		f := x.Float()
		return int64(f), f == math.Trunc(f) && f >= -1<<63 && f < 1<<63
	}
	return 0, false
}

func uintOf(v any) (uint64, bool) {
	if x := reflect.ValueOf(v); x.CanUint() {
		return x.Uint(), true
	}
	n, ok := intOf(v)
	return uint64(n), ok && n >= 0
}

func floatOf(v any) (float64, bool) {
	switch x := reflect.ValueOf(v); {
	case x.CanFloat():
		return x.Float(), true
	case x.CanInt():
		return float64(x.Int()), exact(magnitude(x.Int()))
	case x.CanUint():
		return float64(x.Uint()), exact(x.Uint())
	}
	return 0, false
}

// textOf is for all that is stored as bytes.
func textOf(v any, typ reflect.Type) (string, bool) {
	x := reflect.ValueOf(v)
	switch {
	case isUUID(typ):
		if !x.IsValid() || !isUUID(x.Type()) {
			return "", false
		}
		var id [16]byte
		reflect.Copy(reflect.ValueOf(id[:]), x)
		return string(id[:]), true
	case typ == bytesType:
		if b, ok := v.([]byte); ok {
			return string(b), true
		}
	}
	return x.String(), x.Kind() == reflect.String
}

func boolOf(v any) (is, ok bool) {
	x := reflect.ValueOf(v)
	return x.Kind() == reflect.Bool && x.Bool(), x.Kind() == reflect.Bool
}

func numberOf(b bool) int {
	if b {
		return 1
	}
	return 0
}

func instantOf(v any) (time.Time, bool) {
	switch v := v.(type) {
	case time.Time:
		return v, true
	case flow.Time:
		return v.Std(), true
	}
	return time.Time{}, false
}
