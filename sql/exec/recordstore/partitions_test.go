package recordstore

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/memory"
)

// A spilled partition can be read repeatedly and in order. If the disk returns other bytes, the read fails.
func TestPartitionCorruption(t *testing.T) {
	p := NewPartitions(&operator.Context{Batch: operator.Batch{FS: vfs.NewMem()}}, 0)
	defer p.Close()
	want := []rowenc.Encoded{{Key: "spilled", Row: strings.Repeat("r", PartitionBuffer)}, {Key: "buffered", Row: "r"}}
	for i := range want {
		if err := p.AddAll(want[i:i+1], []flow.Hash{0}, nil); err != nil {
			t.Fatal(err)
		}
	}
	read := func() (got []rowenc.Encoded, err error) {
		err = p.Read(t.Context(), 0, func(records []rowenc.Encoded) error { got = append(got, records...); return nil })
		return got, err
	}
	for range 2 {
		if got, err := read(); err != nil || !slices.Equal(got, want) || p.file.Size() == 0 {
			t.Fatalf("read %d records, of which %d bytes were spilled: %v", len(got), p.file.Size(), err)
		}
	}
	f, err := p.file.AsFS().Open("")
	if err == nil {
		_, err = f.WriteAt([]byte("x"), 100)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := read(); !errors.Is(err, spillfile.ErrCorrupt) || len(got) > 0 {
		t.Errorf("a modified byte gives %d records and %v", len(got), err)
	}
}

// The input log replays each record in the key group of its key, in the order of appending, whether it was flushed or not.
func TestInputLog(t *testing.T) {
	const groups, records = 16, 600
	owned := flow.KeyGroupRange{First: 4, End: 9}
	log, err := OpenInputLog(&operator.Context{Operator: "o", MaxParallelism: groups, KeyGroups: owned,
		State: memory.New(memory.Options{MaxParallelism: groups, KeyGroups: owned})}, true)
	if err != nil {
		t.Fatal(err)
	}
	want := make([][]string, log.KeyGroups())
	for i := range records {
		r := rowenc.Encoded{Key: strconv.Itoa(i % 50), Row: strconv.Itoa(i)}
		if g := flow.KeyGroupOf(base.HashKey(r.Key), groups); owned.Contains(g) {
			log.Append(i%2, []rowenc.Encoded{r}, []flow.Hash{base.HashKey(r.Key)})
			want[g-owned.First] = append(want[g-owned.First], strconv.Itoa(i%2)+" "+r.Key+" "+r.Row)
		}
		if i%250 == 0 {
			log.Flush()
		}
	}
	for g := range want {
		var got []string
		err := log.ReplayGroup(g, func(port int, records []rowenc.Encoded) error {
			for _, r := range records {
				got = append(got, strconv.Itoa(port)+" "+r.Key+" "+r.Row)
			}
			return nil
		})
		if err != nil || !slices.Equal(got, want[g]) {
			t.Errorf("key group %d has %q, want %q: %v", g, got, want[g], err)
		}
	}
	if n := len(slices.Concat(want...)); n < records/8 || log.blocks.Len() == 0 {
		t.Errorf("%d records were logged in %d values", n, log.blocks.Len())
	}
	log.Clear()
	if log.blocks.Len() > 0 || log.pending > 0 {
		t.Errorf("%d values and %d bytes are left", log.blocks.Len(), log.pending)
	}
}
