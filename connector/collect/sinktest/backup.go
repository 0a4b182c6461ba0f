package sinktest

import (
	"context"

	"github.com/weirflow/weir/operator"
)

// TB is the part of a test that this package needs. *testing.T and *rapid.T implement it.
type TB interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Backup tests a sink after the state of its job has been restored from a backup, so that the job reuses checkpoint
// numbers and the target is ahead of it. It writes one record in each of several checkpoints, goes back to an early
// checkpoint, and writes different records. has reports whether the target contains a record.
//
// The test fails if a record that was written after the restore is missing although the sink returned no error. A
// committer that skips all checkpoints up to its commit marker must reset the marker in Recover; see
// [operator.Committer]. A sink may also refuse to resume, in which case Backup returns its error.
func Backup[T any](t TB, sink operator.Sink[T], record func(n int) T, has func(T) bool) error {
	t.Helper()
	const saved, lost, again = 2, 5, 2 // epochs
	ctx := context.Background()
	n := 0
	epoch := func(j *Job[T]) error {
		n++
		if err := j.Write(record(n)); err != nil {
			return err
		}
		_, err := j.End(ctx)
		return err
	}
	j := &Job[T]{Name: "backup", Staging: &Staging{}}
	if err := j.Start(ctx, sink); err != nil {
		t.Fatalf("starting: %v", err)
	}
	var backup Job[T]
	for range saved + lost {
		if err := epoch(j); err != nil {
			t.Fatalf("checkpoint %d: %v", j.Epoch, err)
		}
		if j.Epoch == saved {
			backup = j.backup()
		}
	}
	j.Stop()
	defer backup.Stop()
	if err := backup.Start(ctx, sink); err != nil {
		return err
	}
	for range again {
		if err := epoch(&backup); err != nil {
			return err
		}
		if v := record(n); !has(v) {
			t.Errorf("record %v is not in the target: the job's state was restored from a backup of checkpoint %d, and checkpoint %d was committed after that; "+
				"does Commit skip it because of a commit marker that Recover did not reset?", v, saved, backup.Epoch)
		}
	}
	return nil
}
