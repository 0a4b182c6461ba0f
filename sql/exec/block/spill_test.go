package block

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/table"
)

// A spilled partition can be read repeatedly. If the disk returns other bytes, the read fails.
func TestPartitionCorruption(t *testing.T) {
	types := []table.Type{table.Text.Of()}
	p := NewPartitions(spillfile.Dir{Path: t.TempDir()}, types, 0)
	defer p.Close()
	columns := []table.Vector{{Texts: []string{strings.Repeat("r", spillBytes)}}}
	if err := errors.Join(p.Add(columns, []int32{0}, []uint64{0}), p.Flush()); err != nil {
		t.Fatal(err)
	}
	rows := 0
	read := func() error {
		return p.Read(t.Context(), 0, NewDecoder(types), func(c *table.Chunk) error {
			rows += c.Rows
			return nil
		})
	}
	if err := errors.Join(read(), read()); err != nil || rows != 2 {
		t.Fatalf("two reads return %d rows: %v", rows, err)
	}
	f, err := p.store.file.AsFS().Open("")
	if err == nil {
		_, err = f.WriteAt([]byte("x"), 100)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := read(); !errors.Is(err, spillfile.ErrCorrupt) || rows != 2 {
		t.Errorf("a modified byte gives %d rows and %v", rows-2, err)
	}
}
