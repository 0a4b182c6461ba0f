package table

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unsafe"
)

// Binding copies values between a Go type and the vectors of a column. A nil pointer is NULL, and NULL is read as the
// zero value into a non-pointer type.
type Binding struct {
	Column
	index []int // of the field; nil where the value is all
	put   func(to *Vector, i int, v reflect.Value)
	get   func(from *Vector, i int, v reflect.Value) error
}

// Bind returns one binding for each column of a struct: see [FieldsOf]. For any other type that a column can hold, it
// returns a single unnamed binding.
func Bind(t reflect.Type) (Schema, []Binding, error) {
	if b, ok := bindingOf(t); ok {
		return Schema{Columns: []Column{b.Column}}, []Binding{b}, nil
	}
	s, fields, err := FieldsOf(t)
	all := make([]Binding, len(fields))
	for i, f := range fields {
		b, ok := bindingOf(t.FieldByIndex(f.Index).Type)
		if !ok {
			return s, nil, fmt.Errorf("table: the column %q of %s is an array of arrays, which is not supported", f.Name, t)
		}
		b.Name = f.Name
		b.index = f.Index
		all[i] = b
	}
	return s, all, err
}

// Put sets row i of n to the column's value in a record, which must be addressable.
func (b *Binding) Put(to *Vector, i, n int, record reflect.Value) {
	v := b.in(record)
	if b.Optional {
		if v.IsNil() {
			to.SetNull(i, n)
			return
		}
		v = v.Elem()
	}
	b.put(to, i, v)
}

// PutAll calls Put for all rows. Fields with the same representation as the vector are copied directly from memory.
func PutAll[R any](b *Binding, to *Vector, records []*R) {
	t, offset := reflect.TypeFor[R](), uintptr(0)
	for _, i := range b.index {
		t, offset = t.Field(i).Type, offset+t.Field(i).Offset
	}
	switch {
	case b.Type.Kind == Int64 && t.Kind() == reflect.Int64:
		copyField(to.Integers, records, offset)
	case b.Type.Kind == Float64 && t.Kind() == reflect.Float64:
		copyField(to.Floats, records, offset)
	case b.Type.Kind == Text && t.Kind() == reflect.String:
		copyField(to.Texts, records, offset)
	default:
		for i, r := range records {
			b.Put(to, i, len(records), reflect.ValueOf(r).Elem())
		}
	}
}

func copyField[V, R any](to []V, records []*R, offset uintptr) {
	for i, r := range records {
		to[i] = *(*V)(unsafe.Add(unsafe.Pointer(r), offset))
	}
}

// Get sets the column's value in a record to the value of row i. It rejects a value that the Go type cannot represent.
func (b *Binding) Get(from *Vector, i int, record reflect.Value) error {
	v := b.in(record)
	if from.Null(i) {
		v.SetZero()
		return nil
	}
	if b.Optional {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	return b.get(from, i, v)
}

func (b *Binding) in(record reflect.Value) reflect.Value {
	for _, i := range b.index {
		record = record.Field(i)
	}
	return record
}

func bindingOf(t reflect.Type) (b Binding, ok bool) {
	if t.Kind() == reflect.Pointer {
		b.Optional = true
		t = t.Elem()
	}
	if b.Type, ok = typeOf(t); !ok {
		return b, false
	}
	beyond := func(from *Vector, i int) error {
		return fmt.Errorf("the value %.40s does not fit into a %s", from.Text(b.Type, i), t)
	}
	switch b.Type.Kind {
	case Bool:
		b.put = func(to *Vector, i int, v reflect.Value) { to.Bools[i] = v.Bool() }
		b.get = func(from *Vector, i int, v reflect.Value) error { v.SetBool(from.Bools[i]); return nil }
	case Float32, Float64:
		b.put = func(to *Vector, i int, v reflect.Value) { to.Floats[i] = v.Float() }
		b.get = func(from *Vector, i int, v reflect.Value) error { v.SetFloat(from.Floats[i]); return nil }
	case Int16, Int32, Int64, Decimal:
		b.integers(t, beyond)
	case Instant, Interval:
		b.times(t, beyond)
	case Array:
		ok = b.arrays(t)
	default:
		b.texts(t)
	}
	return b, ok
}

func (b *Binding) integers(t reflect.Type, beyond func(*Vector, int) error) {
	switch {
	case b.Type.Kind == Decimal: // of 64 bits without a sign
		b.put = func(to *Vector, i int, v reflect.Value) { to.Numbers[i] = Number{Low: v.Uint()} }
		b.get = func(from *Vector, i int, v reflect.Value) error {
			n, err := strconv.ParseUint(from.Numbers[i].Plain().String(), 10, t.Bits())
			if err != nil {
				return beyond(from, i)
			}
			v.SetUint(n)
			return nil
		}
	case reflect.Zero(t).CanUint():
		b.put = func(to *Vector, i int, v reflect.Value) { to.Integers[i] = int64(v.Uint()) }
		b.get = func(from *Vector, i int, v reflect.Value) error {
			n := from.Integers[i]
			if n < 0 || v.OverflowUint(uint64(n)) {
				return beyond(from, i)
			}
			v.SetUint(uint64(n))
			return nil
		}
	default:
		b.put = func(to *Vector, i int, v reflect.Value) { to.Integers[i] = v.Int() }
		b.get = func(from *Vector, i int, v reflect.Value) error {
			if v.OverflowInt(from.Integers[i]) {
				return beyond(from, i)
			}
			v.SetInt(from.Integers[i])
			return nil
		}
	}
}

func (b *Binding) times(t reflect.Type, beyond func(*Vector, int) error) {
	switch {
	case b.Type.Kind == Interval:
		b.put = func(to *Vector, i int, v reflect.Value) {
			to.Intervals[i] = Span{Micros: time.Duration(v.Int()).Microseconds()}
		}
		b.get = func(from *Vector, i int, v reflect.Value) error {
			s := from.Intervals[i]
			d := time.Duration(s.Order()) * time.Microsecond
			if s.Months != 0 || d.Microseconds() != s.Order() {
				return beyond(from, i)
			}
			v.SetInt(int64(d))
			return nil
		}
	case t == timeType:
		b.put = func(to *Vector, i int, v reflect.Value) {
			to.Integers[i] = v.Addr().Interface().(*time.Time).UnixMicro()
		}
		b.get = func(from *Vector, i int, v reflect.Value) error {
			*v.Addr().Interface().(*time.Time) = time.UnixMicro(from.Integers[i]).UTC()
			return nil
		}
	default: // It tells its time, and can be made of one if it counts microseconds.
		micros := func(v reflect.Value) int64 {
			return v.Addr().Interface().(interface{ Std() time.Time }).Std().UnixMicro()
		}
		b.put = func(to *Vector, i int, v reflect.Value) { to.Integers[i] = micros(v) }
		b.get = func(from *Vector, i int, v reflect.Value) error {
			if v.CanInt() {
				v.SetInt(from.Integers[i])
			}
			if micros(v) != from.Integers[i] {
				return beyond(from, i)
			}
			return nil
		}
	}
}

func (b *Binding) texts(t reflect.Type) {
	b.put = func(to *Vector, i int, v reflect.Value) { to.Texts[i] = string(v.Bytes()) }
	switch {
	case t.Kind() == reflect.String:
		b.put = func(to *Vector, i int, v reflect.Value) { to.Texts[i] = v.String() }
		b.get = func(from *Vector, i int, v reflect.Value) error { v.SetString(from.Texts[i]); return nil }
	case t.Kind() == reflect.Array:
		b.get = func(from *Vector, i int, v reflect.Value) error { copy(v.Bytes(), from.Texts[i]); return nil }
	case b.Type.Kind == JSON:
		b.put = func(to *Vector, i int, v reflect.Value) {
			to.Texts[i] = "null"
			if v.Len() > 0 { // as encoding/json writes an empty one
				to.Texts[i] = string(v.Bytes())
			}
		}
		fallthrough
	default:
		b.get = func(from *Vector, i int, v reflect.Value) error { v.SetBytes([]byte(from.Texts[i])); return nil }
	}
}

// arrays reports false for slices of slices.
func (b *Binding) arrays(t reflect.Type) bool {
	e, ok := bindingOf(t.Elem())
	store := e.Type.Kind.Store()
	b.put = func(to *Vector, i int, v reflect.Value) {
		n := v.Len()
		all, values := make([]Element, n), NewVector(store, n)
		for j := range all {
			e.Put(&values, j, n, v.Index(j))
			if values.Null(j) {
				all[j].Null = true
			} else {
				all[j].Text = values.ElementText(e.Type, j)
			}
		}
		to.Texts[i] = ArrayText(all)
	}
	b.get = func(from *Vector, i int, v reflect.Value) error {
		all, err := Elements(from.Texts[i])
		if err != nil {
			return err
		}
		v.Set(reflect.MakeSlice(t, len(all), len(all)))
		one := NewVector(store, 1)
		for j := range all {
			if all[j].Null {
				continue
			}
			if err := one.SetText(e.Type, 0, all[j].Text); err != nil {
				return err
			}
			if err := e.Get(&one, 0, v.Index(j)); err != nil {
				return err
			}
		}
		return nil
	}
	return ok && e.Type.Kind != Array
}
