package block

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

func TestFrameHasRepeatedLongStringOnce(t *testing.T) {
	long := strings.Repeat("x", vector.LongTexts/2)
	types := []table.Type{table.Text.Of()}
	c := table.Chunk{Rows: 6, Chosen: []int32{1, 2, 3, 4, 5}, Columns: []table.Vector{{
		Texts: []string{long[1:], long, "short", long, long[2:], long}, Nulls: []bool{4: true, 5: false}}}}
	frame := NewEncoder(types).Frames(&c)
	if len(frame) > len(long)+100 {
		t.Errorf("the frame has %d bytes", len(frame))
	}
	decoded, _ := NewDecoder(types).Decode(frame)
	got := vector.Own(&decoded).Columns[0]
	if !slices.Equal(got.Texts, []string{long, "short", long, "", long}) || !slices.Equal(got.Nulls, c.Columns[0].Nulls[1:]) {
		t.Error("the frame has other rows")
	}
}
