package postgres

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"testing"
)

func TestCompareKeys(t *testing.T) {
	numbers := []int64{math.MinInt64, -100, -99, -10, -9, -1, 0, 1, 9, 10, 99, 100, math.MaxInt64}
	const id = "00ff0000-1111-2222-3333-44444444444a"
	first := value{'b', []byte("\x00\xff\x00\x00\x11\x11\x22\x22\x33\x33\x44\x44\x44\x44\x44\x4a")}
	for _, a := range numbers {
		for _, b := range numbers {
			for _, v := range []value{{'t', fmt.Append(nil, a)}, {'b', binary.BigEndian.AppendUint64(nil, uint64(a))}} {
				if got := compareKeys([]value{v, first}, []int{1, 0}, [][]byte{[]byte(id), fmt.Append(nil, b)}); got != cmp.Compare(a, b) {
					t.Errorf("%d in the format %c compares with %d as %d", a, v.kind, b, got)
				}
			}
		}
	}
}
