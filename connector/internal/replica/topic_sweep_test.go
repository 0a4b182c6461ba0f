package replica

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// memoryTopic has the keys of each partition. One that ends in "-" stands for a tombstone. A key may be followed by "@" and
// another writer.
type memoryTopic [][]string

func (memoryTopic) Limit(context.Context, string) int { return 0 }

func (m memoryTopic) Ranges(context.Context, string) (all []Range, _ error) {
	for p, keys := range m {
		all = append(all, Range{int32(p), 0, int64(len(keys))})
	}
	return all, nil
}

func (m memoryTopic) Read(_ context.Context, _ string, r Range, visit func(key, value, writer []byte) error) error {
	for _, text := range m[r.Partition][r.Start:r.End] {
		value := []byte("row")
		key, deleted := strings.CutSuffix(text, "-")
		if deleted {
			value = nil
		}
		key, writer, _ := strings.Cut(key, "@")
		if err := visit([]byte(key), value, []byte(writer)); err != nil {
			return err
		}
	}
	return nil
}

func TestSweepDeletesOnlyStaleKeys(t *testing.T) {
	for sole, want := range map[bool][]string{false: {"stale", "won"}, true: {"lost", "stale", "theirs", "won"}} {
		j := testJob(t, Options{Overwrite: sole})
		j.Target.topics = &topicTarget{TopicReader: memoryTopic{
			{"stale", "kept", "gone", "gone-", "kept", "moved"},
			{"moved", "added", "theirs@b", "lost", "lost@b", "won@b", "won"},
			{"added"},
		}}
		tracker, err := NewTracker(j, "", nil)
		must(t, err)
		w := &sweep{table: &Captured{tracker: tracker, Table: &Table{}, Sweep: []int64{4, 7}}}
		must(t, w.plan(t.Context()))
		w.keys.Reserve = func(int64) bool { return sole } // One of the sweeps spills.
		for len(w.unread) > 0 {
			must(t, w.read(t.Context()))
		}
		must(t, w.emit(t.Context()))
		must(t, w.keys.Close())
		var got []string
		for _, r := range tracker.records {
			got = append(got, string(r.Data))
		}
		if !slices.Equal(got, want) || w.spared != 4-len(want) {
			t.Errorf("the tombstones are %q, want %q; %d keys were spared", got, want, w.spared)
		}
	}
}
