package replica

import (
	"context"
	"slices"
	"strings"
	"testing"
)

// memoryTopic has the keys of each partition. One that ends in "-" stands for a tombstone.
type memoryTopic [][]string

func (memoryTopic) Limit(context.Context, string) int { return 0 }

func (m memoryTopic) Ranges(context.Context, string) (all []Range, _ error) {
	for p, keys := range m {
		all = append(all, Range{int32(p), 0, int64(len(keys))})
	}
	return all, nil
}

func (m memoryTopic) Read(_ context.Context, _ string, r Range, visit func(key, value []byte) error) error {
	for _, text := range m[r.Partition][r.Start:r.End] {
		value := []byte("row")
		key, deleted := strings.CutSuffix(text, "-")
		if deleted {
			value = nil
		}
		if err := visit([]byte(key), value); err != nil {
			return err
		}
	}
	return nil
}

func TestSweepDeletesOnlyStaleKeys(t *testing.T) {
	spilled := strings.Repeat("x", bucketBytes)
	j := testJob(t, Options{})
	j.Target.topics = &topicTarget{TopicReader: memoryTopic{
		{"stale", "kept", "gone", "gone-", "kept", "moved"},
		{"moved", "added", spilled, spilled + "kept", spilled + "kept"},
		{"added"},
	}}
	tracker, err := NewTracker(j, "", nil)
	must(t, err)
	w := &sweep{table: &Captured{tracker: tracker, Table: &Table{}, Sweep: []int64{4, 4}}}
	must(t, w.plan(t.Context()))
	for len(w.unread) > 0 {
		must(t, w.read(t.Context()))
	}
	must(t, w.emit())
	must(t, w.spill.Close())
	var got []string
	for _, r := range tracker.records {
		got = append(got, string(r.Data))
	}
	slices.Sort(got)
	if !slices.Equal(got, []string{"stale", spilled}) {
		t.Errorf("the tombstones are %.20q", got)
	}
}
