// Package teststore provides the state backends of a simulated job for operator tests: one store per subtask, with
// checkpoints, restores and rescaling.
package teststore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/memory"
	"github.com/weirflow/weir/state/statetest"
)

// MaxParallelism is the number of key groups.
const MaxParallelism = 8

// Job holds the stores of a job's subtasks. They are closed at the end of the test.
type Job struct {
	Stores []state.Store
	// ExportRows makes LSM stores write their checkpoints with the states of release 0.3.0.
	ExportRows bool
	t          testing.TB
	env        *lsm.Env // nil for the memory backend
}

// Backends runs a subtest for the memory backend, and one for the LSM backend with so little memory that it evicts.
func Backends(t *testing.T, test func(t *testing.T, job func() *Job)) {
	t.Run("memory", func(t *testing.T) { test(t, func() *Job { return New(t, 0) }) })
	t.Run("lsm", func(t *testing.T) { test(t, func() *Job { return New(t, 32<<10) }) })
}

// New returns a job with one empty store: an LSM store with the given memory budget, or a memory store if that is 0.
func New(t testing.TB, budget int64) *Job {
	j := &Job{t: t}
	if budget > 0 {
		var err error
		j.env, err = lsm.NewEnv(lsm.EnvOptions{Memory: budget})
		j.check(err)
	}
	t.Cleanup(func() {
		j.close()
		if j.env != nil {
			j.check(j.env.Close())
		}
	})
	j.Restore(nil, 1)
	return j
}

func (j *Job) check(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *Job) close() {
	for _, s := range j.Stores {
		j.check(s.Close())
	}
	j.Stores = nil
}

// Subtask returns the index of the store that owns a hash.
func (j *Job) Subtask(h flow.Hash) (i int) {
	for !j.Stores[i].KeyGroups().Contains(flow.KeyGroupOf(h, MaxParallelism)) {
		i++
	}
	return i
}

// Step lets the stores flush and evict, as a task does between batches.
func (j *Job) Step() {
	for _, s := range j.Stores {
		s.Step()
		j.check(s.Err())
	}
}

// Checkpoint takes a snapshot of all stores.
func (j *Job) Checkpoint() (checkpoint []state.Saved) {
	form := state.FormPortable
	if j.env != nil {
		form = state.FormLSM
	}
	for _, s := range j.Stores {
		saved, err := statetest.Save(s, form)
		j.check(err)
		checkpoint = append(checkpoint, saved)
	}
	return checkpoint
}

// Restore replaces the stores by new ones that are restored from a checkpoint. States must be declared again.
func (j *Job) Restore(checkpoint []state.Saved, parallelism int) {
	j.close()
	for i := range parallelism {
		groups := flow.RangeOf(MaxParallelism, parallelism, i)
		var s state.Store = memory.New(memory.Options{MaxParallelism: MaxParallelism, KeyGroups: groups})
		if j.env != nil {
			var err error
			s, err = j.env.Open(lsm.Options{Dir: "state", FS: vfs.NewMem(), MaxParallelism: MaxParallelism, KeyGroups: groups,
				ExportRows: func() bool { return j.ExportRows }})
			j.check(err)
		}
		j.Stores = append(j.Stores, s)
		if checkpoint != nil {
			j.check(s.Restore(j.t.Context(), checkpoint))
		}
	}
}
