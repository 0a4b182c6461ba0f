package vector_test

import (
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

func TestRepeatedLongStringsAreCopiedOnce(t *testing.T) {
	long := strings.Repeat("x", vector.LongTexts)
	texts := []string{long, long[:1], long[1:], long, "", long[1:]}
	rows := []int32{0, 1, 2, 3, 4, 5}
	coded := vector.Coded(vector.NewDictionary(table.Vector{Texts: texts}, len(texts)), []int32{0, 1, 2, 0, 4, 2}, nil)
	for _, v := range []table.Vector{{Texts: texts}, coded} {
		got := vector.Copy(&v, rows).Texts
		if !slices.Equal(got, texts) || unsafe.StringData(got[0]) == unsafe.StringData(long) {
			t.Error("the result is not a copy")
		}
		if unsafe.StringData(got[0]) != unsafe.StringData(got[3]) || unsafe.StringData(got[2]) != unsafe.StringData(got[5]) {
			t.Error("a string was copied twice")
		}
	}
}
