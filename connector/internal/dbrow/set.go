package dbrow

import (
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Texts is a string arena: it stores the strings of many rows in one allocation.
type Texts struct {
	free []byte
	// Scratch is a reusable buffer in which a string can be formatted before it is kept.
	Scratch []byte
}

// textsAtOnce is how much is allocated for them. A row that is kept keeps as much.
const textsAtOnce = 16 << 10

// Keep copies b into the arena and returns it as a string.
func (t *Texts) Keep(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	if len(b) > textsAtOnce/16 {
		return string(b)
	}
	if len(b) > cap(t.free)-len(t.free) {
		t.free = make([]byte, 0, textsAtOnce)
	}
	n := len(t.free)
	t.free = append(t.free, b...)
	return unsafe.String(&t.free[n], len(b))
}

// Signed returns a function that stores signed integers in fields of type t, or nil if t cannot hold integers. A value
// that is out of range is an error.
func Signed(t reflect.Type) func(p unsafe.Pointer, v int64) error {
	switch t.Kind() {
	case reflect.Int64:
		return func(p unsafe.Pointer, v int64) error { *(*int64)(p) = v; return nil }
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32:
		return func(p unsafe.Pointer, v int64) error {
			f := reflect.NewAt(t, p).Elem()
			if f.OverflowInt(v) {
				return fmt.Errorf("%d is too large for a field of type %s", v, t)
			}
			f.SetInt(v)
			return nil
		}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		set := Unsigned(t)
		return func(p unsafe.Pointer, v int64) error {
			if v < 0 {
				return fmt.Errorf("%d does not fit a field of type %s", v, t)
			}
			return set(p, uint64(v))
		}
	}
	return nil
}

// Unsigned is like [Signed] for unsigned integers.
func Unsigned(t reflect.Type) func(p unsafe.Pointer, v uint64) error {
	switch t.Kind() {
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return func(p unsafe.Pointer, v uint64) error {
			f := reflect.NewAt(t, p).Elem()
			if int64(v) < 0 || f.OverflowInt(int64(v)) {
				return fmt.Errorf("%d is too large for a field of type %s", v, t)
			}
			f.SetInt(int64(v))
			return nil
		}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return func(p unsafe.Pointer, v uint64) error {
			f := reflect.NewAt(t, p).Elem()
			if f.OverflowUint(v) {
				return fmt.Errorf("%d is too large for a field of type %s", v, t)
			}
			f.SetUint(v)
			return nil
		}
	}
	return nil
}

// Float returns a function that stores floating-point numbers in fields of type t, or nil if t cannot hold them.
func Float(t reflect.Type) func(p unsafe.Pointer, v float64) {
	switch t.Kind() {
	case reflect.Float64:
		return func(p unsafe.Pointer, v float64) { *(*float64)(p) = v }
	case reflect.Float32:
		return func(p unsafe.Pointer, v float64) { *(*float32)(p) = float32(v) }
	}
	return nil
}

// Time returns a function that stores times, given in microseconds since 1970, in fields of type t, or nil if t cannot
// hold them.
func Time(t reflect.Type) func(p unsafe.Pointer, micros int64) {
	switch t {
	case reflect.TypeFor[time.Time]():
		return func(p unsafe.Pointer, micros int64) { *(*time.Time)(p) = time.UnixMicro(micros).UTC() }
	case reflect.TypeFor[flow.Time]():
		return func(p unsafe.Pointer, micros int64) { *(*int64)(p) = micros }
	}
	return nil
}
