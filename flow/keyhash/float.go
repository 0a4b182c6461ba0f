package keyhash

import (
	"math"
	"reflect"
	"unsafe"
)

// A float key has two zeros that are equal, and NaNs that == takes for different keys each time
// they are looked for. Here all NaNs are one key, as they are for SQL. What compares keys by ==
// asks Floats, and after a miss Equal; what stores keys by their bytes calls Settle first.

// Floats reports whether there are floats in keys of the type.
func (t *Type) Floats() bool { return t.floats }

// Settle normalises the floats in the key at p, so that equal floats have identical bits.
func (t *Type) Settle(p unsafe.Pointer) {
	if t.floats {
		settle(t.leaves, p)
	}
}

func anyFloat(leaves []leaf) bool {
	for i := range leaves {
		if k := leaves[i].kind; k == reflect.Float32 || k == reflect.Float64 || anyFloat(leaves[i].parts) {
			return true
		}
	}
	return false
}

func settle(leaves []leaf, p unsafe.Pointer) {
	for i := range leaves {
		l := &leaves[i]
		q := unsafe.Add(p, l.off)
		switch l.kind {
		case reflect.Float32:
			switch f := (*float32)(q); {
			case *f == 0:
				*f = 0
			case *f != *f:
				*f = float32(math.NaN())
			}
		case reflect.Float64:
			switch f := (*float64)(q); {
			case *f == 0:
				*f = 0
			case *f != *f:
				*f = math.NaN()
			}
		case reflect.Array:
			for k := range l.count {
				if l.parts == nil {
					break
				}
				settle(l.parts, unsafe.Add(q, uintptr(k)*l.stride))
			}
		}
	}
}

func equalFloats(a, b float64) bool { return a == b || a != a && b != b }
