// Package ahead tests a sink whose job is restored from a backup of the cluster.
package ahead

import (
	"testing"

	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/operator"
)

// Stops checks that a sink keeps stopping while its target has later output than the backup, whether or not that has a checkpoint. A sink
// with a commit marker must continue if the target has none.
func Stops[T any](t *testing.T, sink operator.Sink[T], hasMarker bool, record func(n int) T) {
	t.Helper()
	notice := &afterrestore.Notice{Resume: flow.Remedy{Before: "resume it"}}
	notice.Pending.Store(true)
	restore := func(j sinktest.Job[T]) error {
		defer j.Stop()
		return j.Start(afterrestore.With(t.Context(), notice), sink)
	}
	j := &sinktest.Job[T]{Name: "ahead", Staging: &sinktest.Staging{}}
	defer j.Stop()
	var backups []sinktest.Job[T]
	for err := j.Start(t.Context(), sink); len(backups) < 3; {
		if err == nil && len(backups) > 0 {
			if err = j.Write(record(9_000_000 + len(backups))); err == nil {
				_, err = j.End(t.Context())
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		backups = append(backups, sinktest.Job[T]{Name: j.Name, Staging: j.Staging, Attempt: j.Attempt, Epoch: j.Epoch, Prepared: j.Prepared, Total: j.Total})
	}
	j.Stop()
	for _, old := range []int{1, 1, 0, 0} {
		if err := restore(backups[old]); flow.CodeOf(err) != flow.CodeTargetDiverged || flow.FailureOf(err).Retryable {
			t.Errorf("the restore of checkpoint %d of 2 returned %v", old, err)
		}
	}
	if err := restore(backups[2]); (err == nil) != hasMarker {
		t.Errorf("the restore of the latest checkpoint returned %v", err)
	}
}
