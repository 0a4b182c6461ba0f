// Package dataflow connects the engine's jobs to a database. An [Input] pushes the changes of a stored relation into a job, and a
// [Collector] takes a job's changes out of it.
//
// A view's job follows each checkpoint of its database with a flush barrier, which stores nothing. The job's own checkpoints are
// rare, and record the database's checkpoint up to which it has consumed its inputs. Taking one for each transaction would cost a
// write several fsync calls in every view downstream.
//
// Invariants:
//
//  1. Barriers are requested only when all feeds are drained, and nothing is pushed until they have passed the feeds.
//  2. A job's checkpoint is never ahead of its database.
//  3. At a view's checkpoint, all that the job has emitted is the stored view plus [Collector.Restored].
//
// The methods of a [Job] belong to one goroutine at a time.
package dataflow

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// Job is the job of a view, a sink or some sources.
type Job struct {
	// Checkpointed, if set, is called when a checkpoint of the job is complete or was aborted. It must not block.
	Checkpointed func(complete bool)
	// Ended, if set, is called when the job has ended. It must not block.
	Ended func()
	// Snapshot tells the job's sink that a start from empty state writes the whole result; see operator.SourceInfo.
	Snapshot bool

	feeds []*feed
	job   host.Job
	stop  context.CancelFunc
	done  chan struct{}
	err   error

	// pending is the position of the checkpoint in progress plus 1, or 0. durable is that of the last complete one.
	pending, durable atomic.Uint64
	stateBytes       atomic.Int64
}

// Input returns in as a table of this job.
func (j *Job) Input(in Input) *Input {
	in.job = j
	return &in
}

// Columns returns the columns of a relation that the job reads. If j is nil, it returns nil, which stands for all.
func (j *Job) Columns(relation uint32) []int {
	if j == nil {
		return nil
	}
	columns := []int{}
	for _, f := range j.feeds {
		if f.input.Relation == relation {
			columns = append(columns, f.columns...)
		}
	}
	slices.Sort(columns)
	return slices.Compact(columns)
}

// errEnded is the error of a job whose input has ended.
var errEnded = errors.New("the job has ended")

// Start runs a plan whose tables are the job's inputs, and returns when they can be pushed to. After an error the job has ended.
func (j *Job) Start(ctx context.Context, h host.Host, p *graph.Plan, o host.Options) (err error) {
	o.Listener = o.Listener.And(scheduler.Listener{
		Acknowledged: func(_ flow.Barrier, tasks []checkpoint.TaskSnapshot) { j.stateBytes.Store(stateBytes(tasks)) },
		Committed: func(flow.Barrier) {
			j.durable.Store(j.pending.Load())
			j.pending.Store(0)
			if j.Checkpointed != nil {
				j.Checkpointed(true)
			}
		},
		Aborted: func(flow.Barrier, string) {
			j.pending.Store(0)
			if j.Checkpointed != nil {
				j.Checkpointed(false)
			}
		},
	})
	if j.job, err = h.NewJob(p, o); err != nil {
		return err
	}
	ctx, j.stop = context.WithCancel(ctx)
	j.done = make(chan struct{})
	go func() {
		j.err = j.job.Run(ctx)
		close(j.done)
		if j.Ended != nil {
			j.Ended()
		}
	}()
	for _, f := range j.feeds {
		if err := j.await(f.assigned); err != nil {
			return err
		}
		if f.restored {
			j.durable.Store(f.position.Load() + 1)
		}
	}
	return nil
}

func stateBytes(tasks []checkpoint.TaskSnapshot) (bytes int64) {
	for i := range tasks {
		if keyed := tasks[i].Keyed; keyed != nil {
			for _, f := range keyed.Files {
				bytes += f.Size
			}
		}
	}
	return bytes
}

// await waits for a channel, or for the end of the job.
func (j *Job) await(c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-j.done:
		return j.failure()
	}
}

func (j *Job) failure() error {
	if j.err == nil {
		return errEnded
	}
	return j.err
}

// Done is closed when the job has ended.
func (j *Job) Done() <-chan struct{} { return j.done }

// Err returns the error with which the job has ended, or nil.
func (j *Job) Err() error {
	select {
	case <-j.done:
		return j.err
	default:
		return nil
	}
}

// Durable returns the position of the job's latest checkpoint. ok is false if it has none. Any goroutine may call it.
func (j *Job) Durable() (position uint64, ok bool) {
	durable := j.durable.Load()
	return durable - 1, durable > 0
}

// StateBytes returns the size of the keyed state in the latest checkpoint. Any goroutine may call it.
func (j *Job) StateBytes() int64 { return j.stateBytes.Load() }

// Push passes a block of a relation's changes to the job, and then a watermark. It blocks while the job is busy.
func (j *Job) Push(relation uint32, block string, watermark flow.Time) error {
	return j.push(relation, item{block: block, watermark: watermark})
}

// PushChunks is like Push for insertions that have all columns of the relation. Each scan takes those that it needs, without a copy.
func (j *Job) PushChunks(relation uint32, chunks []table.Chunk) error {
	return j.push(relation, item{chunks: chunks, watermark: flow.MinTime})
}

func (j *Job) push(relation uint32, it item) error {
	for _, f := range j.feeds {
		if f.input.Relation != relation {
			continue
		}
		f.pushed = true
		if err := j.send(f, it); err != nil {
			return err
		}
	}
	return nil
}

func (j *Job) send(f *feed, it item) error {
	select {
	case f.queue <- it:
		f.wake()
		return nil
	case <-j.done:
		return j.failure()
	}
}

// Drain waits until the sources have emitted all that was pushed.
func (j *Job) Drain() error {
	for _, f := range j.feeds {
		if f.pushed {
			if err := j.send(f, item{drain: true, watermark: flow.MinTime}); err != nil {
				return err
			}
		}
	}
	for _, f := range j.feeds {
		if f.pushed {
			if err := j.await(f.passed); err != nil {
				return err
			}
			f.pushed = false
		}
	}
	return nil
}

// Flush returns what the job's collector has received since the last call, which includes the results of all that was pushed.
func (j *Job) Flush(c *Collector) (*zset.Changes, error) {
	if err := j.Drain(); err != nil {
		return nil, err
	}
	c.touched.Store(false)
	j.job.Flush()
	select {
	case changes := <-c.flushed:
		return changes, nil
	case <-j.done:
		return nil, j.failure()
	}
}

// Checkpointing reports whether a checkpoint is in progress.
func (j *Job) Checkpointing() bool { return j.pending.Load() != 0 }

// Checkpoint starts a checkpoint that records a position. No other may be in progress.
func (j *Job) Checkpoint(position uint64) error {
	if err := j.Drain(); err != nil {
		return err
	}
	for _, f := range j.feeds {
		f.position.Store(position)
	}
	j.pending.Store(position + 1)
	j.job.Checkpoint()
	for _, f := range j.feeds {
		if err := j.await(f.passed); err != nil {
			return err
		}
	}
	return nil
}

// Stop ends the job without waiting. Any goroutine may call it after Start has returned.
func (j *Job) Stop() {
	if j.stop != nil {
		j.stop()
	}
}

// Close ends the job, and waits for that.
func (j *Job) Close() {
	if j.stop != nil {
		j.stop()
		<-j.done
	}
}
