package unpack

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

func TestUnmarshalRejectsCorruptInput(t *testing.T) {
	for want, data := range map[string][]byte{
		"truncated":     {0xdd, 0xff, 0xff, 0xff, 0xff},
		"nested deeper": bytes.Repeat([]byte{0x91}, 1<<20),
		"type code":     {0x91, 0xc1},
	} {
		var v []struct{ Large [1024]int64 }
		if err := Unmarshal(data, &v); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestLimits(t *testing.T) {
	// The value has 3 levels and 12 values.
	data, err := msgpack.Marshal([]any{nil, -200, uint64(1) << 40, 1.5, strings.Repeat("x", 300), []byte{1}, time.Unix(1, 2), []int{}, map[string]bool{"a": true}})
	if err != nil {
		t.Fatal(err)
	}
	exact := Limits{Depth: 3, Values: 12, Extensions: true}
	var got []any
	if err := exact.Unmarshal(data, &got); err != nil || len(got) != 9 {
		t.Fatalf("got %v, %v", got, err)
	}
	for _, l := range []Limits{{Depth: 2, Extensions: true}, {Depth: 3, Values: 11, Extensions: true}, {Depth: 3}} {
		if l.Check(data) == nil {
			t.Errorf("%+v accepts the value", l)
		}
	}
	for n := range data {
		if exact.Check(data[:n]) == nil {
			t.Errorf("the first %d bytes are accepted", n)
		}
	}
	if exact.Check(append(data, 0)) == nil {
		t.Error("a trailing byte is accepted")
	}
}
