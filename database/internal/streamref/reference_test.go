package streamref

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/weirflow/weir/table"
)

func TestStoredForm(t *testing.T) {
	c := &table.Chunk{Rows: 5, Columns: []table.Vector{
		{Texts: []string{"a", "undefined", "skipped", "", "bc"}, Nulls: []bool{false, true, false, false, false}},
		{Integers: []int64{0, 0, 0, 0, 1}}, {Integers: []int64{5, 6, 7, 8, 2}}}}
	d := NewDigest([]table.Type{table.Text.Of()})
	r := &Reference{Decoding: 3, Checksums: d.Checksums}
	for _, c.Chosen = range [][]int32{{0}, {1, 3, 4}} {
		d.Add(c)
		r.Runs = AppendRuns(r.Runs, c)
	}
	checksum := crc32.Checksum([]byte("\x01\x01a\x00\x01\x00\x01\x02bc"), crc32.MakeTable(crc32.Castagnoli))
	want := "\x03\x01" + string(binary.BigEndian.AppendUint32(nil, checksum)) + "\x00\x0a\x02" + "\x00\x02\x01" + "\x01\x0d\x01"
	if got := r.Encode(); got != want || d.Rows != 4 || d.Size != 10 {
		t.Errorf("got %x for %d rows of %d bytes, want %x", got, d.Rows, d.Size, want)
	}
	if diff := cmp.Diff(r, Decode(want)); diff != "" {
		t.Error(diff)
	}
}
