package delta

import (
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sinktest"
)

// TestLogCleanup ages the versions up to 5 beyond the default retention, while the job that wrote the first of them is stopped.
func TestLogCleanup(t *testing.T) {
	for _, c := range []struct {
		key, value string
		oldest     version
	}{
		{"comment", "the defaults", 4},
		{cleanupProperty, "", 0},
		{deltaCleanupProperty, "false", 0},
		{logRetentionProperty, "interval 32 days", 0},
		{"delta.checkpointInterval", "3", 0}, // There is no checkpoint of version 3.
	} {
		o, j := newOwner(t, t.TempDir()), &sinktest.Job[ride]{Name: "job"}
		sink := Sink[ride](o.location, Property("delta.checkpointInterval", "2"))
		no(t, j.Start(t.Context(), sink))
		write(t, j, 0, 2, 1)
		j.Stop()
		o.insert(2, 7)
		for v := range version(6) {
			no(t, os.Chtimes(o.entry(commitName(v)), time.Time{}, time.Now().AddDate(0, 0, -31)))
		}
		o.alter(func(m *metaData) {
			m.CreatedTime = new(int64)
			m.set(c.key, c.value)
		})
		o.insert(7, 10)
		no(t, j.Start(t.Context(), sink))
		write(t, j, 10, 11, 1)
		j.Stop()
		all, err := o.list(t.Context(), 0)
		no(t, err)
		_, err = o.load(t.Context(), c.oldest, time.Time{})
		no(t, err)
		commits := slices.Sorted(maps.Keys(all.commits))
		if commits[0] != c.oldest || all.checkpointFor(c.oldest-1) != newest || !slices.Equal(o.rows(), upTo(11)) {
			t.Errorf("%+v: the table has the commits %v, the checkpoints %v and the rows %v", c, commits, all.checkpoints, o.rows())
		}
	}
}
