package recordstore

import (
	"slices"
	"strconv"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/memory"
)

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
