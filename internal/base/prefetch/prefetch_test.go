package prefetch

import (
	"testing"
	"unsafe"
)

// TestAnyAddress: to ask for memory changes nothing of it, and there need be none.
func TestAnyAddress(t *testing.T) {
	b := make([]byte, 1000)
	at := [3]unsafe.Pointer{nil, unsafe.Pointer(&b[0]), unsafe.Pointer(&b[999])}
	for n := range len(at) + 1 {
		Lines(&at[0], n)
	}
	for i, x := range b {
		if x != 0 {
			t.Fatalf("byte %d is %d", i, x)
		}
	}
}
