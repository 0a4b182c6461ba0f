package worker

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/runtime/task"
	"github.com/weirflow/weir/state"
)

// Stored returns the Storage for a job whose checkpoints are in j.
func Stored(j *store.Job) Storage { return stored{j} }

type stored struct{ j *store.Job }

func (s stored) Snapshots(id flow.TaskID, at flow.Attempt, base func() []checkpoint.File) task.Snapshots {
	return &storedTask{job: s.j, id: id, attempt: at, base: base}
}

func (s stored) Files(files []checkpoint.File) state.SavedFiles { return s.j.Files(files) }

func (s stored) Committed(e flow.Epoch) { s.j.Committed(e) }

// storedTask is initialised at the first snapshot, when the task's state is open.
type storedTask struct {
	job     *store.Job
	id      flow.TaskID
	attempt flow.Attempt
	base    func() []checkpoint.File
	current atomic.Pointer[store.Task]
}

func (s *storedTask) t() *store.Task {
	if s.current.Load() == nil {
		s.current.CompareAndSwap(nil, s.job.Task(s.id, s.attempt, s.base()))
	}
	return s.current.Load()
}

func (s *storedTask) Forget() { s.current.Store(s.job.Task(s.id, s.attempt, nil)) }

func (s *storedTask) Begin(ctx context.Context, e flow.Epoch) task.SnapshotFiles {
	return s.t().Begin(ctx, e)
}

func (s *storedTask) Reuse(e flow.Epoch, files []checkpoint.File) { s.t().Reuse(e, files) }

// Staged returns the operator.Staging of each attempt of a job whose checkpoints are in j. Both committers and tasks
// use it.
func Staged(j *store.Job) func(flow.Attempt) operator.Staging {
	return func(at flow.Attempt) operator.Staging { return staging{j.Staging(at)} }
}

type staging struct{ s *store.Staging }

func (g staging) Create(ctx context.Context, name string) (operator.StagedWriter, error) {
	w, err := g.s.Create(ctx, name)
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (g staging) Open(ctx context.Context, f checkpoint.File) (io.ReadCloser, error) {
	return g.s.Open(ctx, f)
}
