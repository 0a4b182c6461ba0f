package invariants

import (
	"bytes"
	"testing"
)

func TestMangleReachesCapacity(t *testing.T) {
	b := append(make([]byte, 0, 8), "abcdefgh"...)
	Bytes(b[:2])
	if got := bytes.Equal(b, []byte("abcdefgh")); got == Enabled {
		t.Fatalf("Enabled=%t, bytes %q", Enabled, b)
	}
	v := []int{1, 2, 3}
	Values(v[:1], -1)
	if (v[2] == -1) != Enabled {
		t.Fatalf("Enabled=%t, values %v", Enabled, v)
	}
}

func TestOrdinaryBuildCostsNothing(t *testing.T) {
	if Enabled || Race {
		t.Skip("only an ordinary build is free of cost")
	}
	b := []byte("record")
	if n := testing.AllocsPerRun(100, func() { Bytes(b) }); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}
