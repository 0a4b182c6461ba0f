package stateview

import (
	"testing"

	"github.com/weirflow/weir/table"
)

func TestSlice(t *testing.T) {
	bigint := *TypeOf(table.Int64.Of())
	l := layoutOf(t, Layout{Form: Page, Order: BySlice, Columns: []Column{
		{Name: "slice_start", Type: bigint}, {Name: "distinct", Type: bigint}, {Name: "count", Type: bigint, Function: "count"}}})
	got, err := l.decodeMember("\x80\x00\x00\x00\x00\x00\x00\x05" + "\x00\x00\x00\x00" + "\x00" + "\x00" + "\x60")
	if want := `{"slice_start":5,"count":3}`; err != nil || string(got) != want {
		t.Errorf("the slice is shown as %s (%v), want %s", got, err, want)
	}
}
