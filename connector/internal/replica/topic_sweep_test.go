package replica

import (
	"context"
	"log/slog"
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

func TestSweepOfSharedTopicNeedsConsent(t *testing.T) {
	for _, first := range []memoryTopic{nil, {{"of another writer"}}} {
		j := testJob(t, Options{})
		j.Target.topics = &topicTarget{TopicReader: first}
		tracker, err := NewTracker(j, "", slog.New(slog.DiscardHandler))
		must(t, err)
		tracker.silenced = false // All rows have been committed.
		s := &stream{reading: &reading{}, tracker: tracker}
		c := &Captured{tracker: tracker, Name: Name{Table: "a"}, Pending: Reload, Muted: true, definition: &Definition{Key: []int{0}}}
		_, err = s.prepareSweep(t.Context(), c)
		must(t, err)
		j.Target.topics.TopicReader = memoryTopic{{"a", "b"}}
		c.Stale = true
		if _, err := s.prepareSweep(t.Context(), c); (err != nil) != (first != nil) {
			t.Errorf("after a first load into %q: %v", first, err)
		}
		j.Overwrite = true
		if _, err := s.prepareSweep(t.Context(), c); err != nil || !slices.Equal(c.Sweep, []int64{2}) {
			t.Errorf("with consent, the sweep ends at %v: %v", c.Sweep, err)
		}
	}
}
