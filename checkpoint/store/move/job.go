package move

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/flow"
)

// Job is the checkpoints of the job with a name.
type Job string

func (j Job) in(st store.Storage) *store.Job {
	return store.OpenJob(st, flow.JobID(j), store.JobOptions{})
}

// Sizes returns the sizes of the objects with some prefixes.
func Sizes(ctx context.Context, st store.Storage, prefixes ...string) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, prefix := range prefixes {
		for info, err := range st.List(ctx, prefix) {
			if err != nil {
				return nil, err
			}
			sizes[info.Key] = info.Size
		}
	}
	return sizes, nil
}

// SplitKey returns the second and third names of a key, such as a job and its directory "log".
func SplitKey(key string) (owner, directory string) {
	names := append(strings.SplitN(key, "/", 4), "", "")
	return names[1], names[2]
}

// String implements [Data].
func (j Job) String() string { return fmt.Sprintf("the checkpoints of job %q", string(j)) }

// List implements [Data].
func (j Job) List(ctx context.Context, st store.Storage) (map[string]int64, error) {
	return Sizes(ctx, st, j.in(st).Prefix())
}

// Outcomes implements [Data].
func (j Job) Outcomes() string { return j.in(nil).Prefix() + "moves/" }

// Immutable implements [Data].
func (Job) Immutable(key string, _ int64) bool {
	_, directory := SplitKey(key)
	return directory == "blobs" || directory == "staged"
}

// Fences implements [Data].
func (Job) Fences(key string, _ int64) bool {
	_, directory := SplitKey(key)
	return directory == "log"
}

// IncompleteMark implements [Data].
func (j Job) IncompleteMark(m *store.MovedError) (string, []byte) { return j.in(nil).IncompleteMark(m) }

// Mark implements [Data].
func (j Job) Mark(ctx context.Context, st store.Storage) (*store.MovedError, error) {
	mark, _, err := j.in(st).Moved(ctx)
	return mark, err
}

// Stop implements [Data]. The copy of the log ends before the claim that precedes the mark.
func (j Job) Stop(ctx context.Context, st store.Storage, m *store.MovedError) (func(string) bool, error) {
	job := j.in(st)
	log := store.FencedLog(st, job.Prefix()+"log/")
	for {
		switch mark, number, err := job.Moved(ctx); {
		case err != nil:
			return nil, err
		case mark != nil:
			return func(key string) bool {
				n, ok := log.Number(key)
				return ok && n >= number-1
			}, nil
		}
		if err := job.MarkMoved(ctx, m); err != nil {
			return nil, err
		}
	}
}

// Unmark implements [Data].
func (j Job) Unmark(ctx context.Context, st store.Storage, id string) error {
	return j.in(st).UnmarkMoved(ctx, id)
}

// StopJobs is [Job.Stop] for several jobs, whose names need no escaping in keys. It omits the logs of other jobs.
func StopJobs(ctx context.Context, st store.Storage, names map[string]bool, m *store.MovedError) (func(string) bool, error) {
	var stopped sync.Map
	err := each(ctx, names, func(ctx context.Context, name string) error {
		omit, err := Job(name).Stop(ctx, st, m)
		stopped.Store(name, omit)
		return err
	})
	return func(key string) bool {
		name, directory := SplitKey(key)
		omit, ok := stopped.Load(name)
		if !ok {
			return directory == "log"
		}
		return omit.(func(string) bool)(key)
	}, err
}
