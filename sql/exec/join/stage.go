package join

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// buildStage connects the tasks of one process to the hash table of a build stage.
//
//	input ─► buildSender ═broadcast═► buildReceiver ─► buildStage ◄─ joins, runtime filters, subquery values
//	                                                       └─► opens the gatedSource and rowBuffer upstream of them
//
// The receiver has the job's parallelism, so every executor runs at least one subtask of it, and all executors get the
// same rows. The table is not checkpointed. The sender logs its input and broadcasts it again after a restore.
//
// Invariants:
//
//  1. No row is sent towards a reader of the stage before the table is complete in the sending process. Sources wait
//     without blocking their task, so checkpoints proceed.
//  2. Once the table is complete in one process, all its rows are on their way to the others. A reader that receives a
//     row early therefore blocks only briefly, and cannot deadlock.
//  3. No row that depends on the table precedes a barrier at which a sender's log was incomplete. A checkpoint
//     therefore never contains the effects of a table that a restore would compute again, perhaps differently.
//  4. A worker creates all operators of an attempt before it opens one, and closes all before the next attempt.
type buildStage struct {
	node *logical.HashBuild
	// joined has the columns that joins need, apart from the key, and filtered reports that the stage has a runtime filter.
	// Both are complete when the graph has been built.
	joined   []int
	filtered atomic.Bool
	mu       struct {
		sync.Mutex
		run     *buildRun // nil unless an operator is open
		open    int
		readers int // created and not finished
	}
}

// buildRun is a stage during one attempt of the job. The stage's mutex guards it.
type buildRun struct {
	done     chan struct{} // closed when result is set or the job was stopped
	result   *buildResult
	receiver bool // one of the receivers builds the table
	wake     []func()
}

// buildResult is the output of a stage. It is immutable until it is released, and only the tableBuilder changes then.
type buildResult struct {
	// The tableBuilder has the rows, unless the stage is only for runtime filters.
	tableBuilder
	// filter is nil if it is not needed, or if the keys did not fit in memory.
	filter *keyFilter
	// values is the row of a scalar subquery, or nil if it has none.
	values []table.Vector
	// checkpoint is the last checkpoint whose barrier reached a sender before the end of its input.
	checkpoint flow.Epoch
}

func (r *buildResult) release() {
	if r != nil {
		r.tableBuilder.release()
	}
}

var errBuildIncomplete = errors.New("the job was stopped before the build side of a join was complete")

// enter registers an open operator. wake, which may be nil, is called when the stage ends.
func (s *buildStage) enter(wake func()) *buildRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.open++
	if s.mu.run == nil {
		s.mu.run = &buildRun{done: make(chan struct{})}
	}
	if wake != nil {
		s.mu.run.wake = append(s.mu.run.wake, wake)
	}
	return s.mu.run
}

func (s *buildStage) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.open--
	if s.mu.open == 0 {
		s.mu.run.result.release()
		s.mu.run = nil
	}
}

// claim reports whether the caller is the first receiver of this process.
func (s *buildStage) claim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := !s.mu.run.receiver
	s.mu.run.receiver = true
	return first
}

// publish ends the stage. result is nil if the job was stopped before the input was complete.
func (s *buildStage) publish(result *buildResult) {
	s.mu.Lock()
	run := s.mu.run
	run.result = result
	close(run.done)
	wake := run.wake
	s.mu.Unlock()
	for _, f := range wake {
		f()
	}
}

// result returns nil unless the stage is complete and has readers.
func (s *buildStage) result() *buildResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.run == nil {
		return nil
	}
	return s.mu.run.result
}

// addReaders counts readers. The table is released as soon as the last one has finished, so that a query needs memory
// only for the stages that are in use.
func (s *buildStage) addReaders(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.readers += n
	if s.mu.readers == 0 && s.mu.run != nil {
		s.mu.run.result.release()
		s.mu.run.result = nil
	}
}

// stageReader is an operator instance's claim on the stages that it waits for or reads.
type stageReader struct {
	stages   []*buildStage
	runs     []*buildRun
	finished bool
}

// read must be called when the operator is created.
func (r *stageReader) read(stages []*buildStage) {
	r.stages = stages
	for _, s := range stages {
		s.addReaders(1)
	}
}

func (r *stageReader) open(wake func()) {
	for _, s := range r.stages {
		r.runs = append(r.runs, s.enter(wake))
	}
}

// ready reports whether a task whose last barrier was that of a checkpoint may emit rows that depend on the stages.
func (r *stageReader) ready(checkpoint flow.Epoch) bool {
	for _, s := range r.stages {
		if result := s.result(); result == nil || result.checkpoint > checkpoint {
			return false
		}
	}
	return true
}

// wait blocks until the stages are complete.
func (r *stageReader) wait(ctx context.Context) error {
	for i, run := range r.runs {
		select {
		case <-run.done:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if r.stages[i].result() == nil {
			return errBuildIncomplete
		}
	}
	return nil
}

// finish declares that the operator will not use the stages again.
func (r *stageReader) finish() {
	if !r.finished {
		r.finished = true
		for _, s := range r.stages {
			s.addReaders(-1)
		}
	}
}

func (r *stageReader) close() {
	r.finish()
	for i := range r.runs {
		r.stages[i].leave()
	}
	r.runs = nil
}
