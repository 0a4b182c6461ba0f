package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// snapshot is the task's part of a checkpoint, while it is being written.
type snapshot struct {
	barrier  flow.Barrier
	began    time.Time
	prepared []checkpoint.Committable
	result   checkpoint.TaskSnapshot
	frozen   state.Snapshot // nil if the keyed state is that of the last snapshot
	inFlight *inFlight      // nil for an aligned checkpoint

	ctx    context.Context
	cancel context.CancelCauseFunc
	closed sync.Once
}

// drop cancels the snapshot. A write in progress fails.
func (s *snapshot) drop(why error) {
	if s.cancel != nil {
		s.cancel(why)
	}
	s.closed.Do(s.frozen.Close)
}

// errAborted cancels the snapshot of an aborted checkpoint.
var errAborted = errors.New("task: the checkpoint was aborted")

// snapshotWriter runs the asynchronous phase of checkpoints. It writes snapshots one at a time, so they are
// acknowledged in order, and only once they are durable. Its goroutine runs only while the queue is not empty.
type snapshotWriter struct {
	t       *Task
	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		queue []*snapshot // the first is being written
		// stored indicates that the last snapshot was written completely, and is not a savepoint. keyed is its keyed state.
		stored bool
		keyed  *checkpoint.Keyed
	}
}

// add queues a snapshot.
func (v *snapshotWriter) add(s *snapshot) {
	s.ctx, s.cancel = context.WithCancelCause(v.t.ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.queue = append(v.mu.queue, s)
	if len(v.mu.queue) == 1 {
		v.running.Go(v.run)
	}
}

// reusable returns the keyed state of the last snapshot, if its files are still in storage and no write is pending.
func (v *snapshotWriter) reusable() (*checkpoint.Keyed, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.keyed, v.mu.stored && len(v.mu.queue) == 0
}

// drop cancels an unacknowledged snapshot. A write that has just completed is still acknowledged; the coordinator
// ignores that.
func (v *snapshotWriter) drop(e flow.Epoch, why error) {
	v.mu.Lock()
	var s *snapshot
	for _, q := range v.mu.queue {
		if q.barrier.Epoch == e {
			s = q
		}
	}
	v.mu.Unlock()
	if s != nil {
		s.drop(why)
	}
}

// close cancels the queued snapshots, and waits for the goroutine. add must not be called afterwards.
func (v *snapshotWriter) close() {
	v.mu.Lock()
	queue := slices.Clone(v.mu.queue)
	v.mu.Unlock()
	for _, s := range queue {
		s.drop(context.Canceled)
	}
	v.running.Wait()
}

func (v *snapshotWriter) run() {
	for s := v.first(); s != nil; s = v.next() {
		v.save(s)
	}
}

func (v *snapshotWriter) first() *snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mu.queue[0]
}

func (v *snapshotWriter) next() *snapshot {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.queue[0] = nil
	v.mu.queue = v.mu.queue[1:]
	if len(v.mu.queue) == 0 {
		v.mu.queue = nil
		return nil
	}
	return v.mu.queue[0]
}

// save writes a snapshot and acknowledges it. If the write fails, it declines the checkpoint, because a job tolerates
// some failed checkpoints. An error of the state backend itself fails the task.
func (v *snapshotWriter) save(s *snapshot) {
	t := v.t
	err := v.guard(s)
	s.closed.Do(s.frozen.Close)
	cancelled := s.ctx.Err() != nil
	s.cancel(nil)
	v.mu.Lock()
	v.mu.keyed = s.result.Keyed
	v.mu.stored = err == nil && s.barrier.Kind != flow.BarrierSavepoint
	v.mu.Unlock()
	switch {
	case err == nil:
		s.result.Took = time.Since(s.began).Microseconds()
		t.cfg.Listener.Ack(s.barrier.Epoch, s.prepared, &s.result)
	case cancelled:
		// The checkpoint was aborted or the task has ended, so there is nothing to report.
	default:
		t.command(func() error {
			if err := t.stateErr(); err != nil {
				return err
			}
			if f := (*flow.Failure)(nil); errors.As(err, &f) {
				return t.failed(f)
			}
			t.cfg.Log.Warn("snapshot was not saved", "epoch", uint64(s.barrier.Epoch), "err", err)
			t.cfg.Listener.Decline(s.barrier.Epoch, fmt.Errorf("task %s: saving its snapshot: %w", t.cfg.ID, err))
			return nil
		})
	}
}

// guard turns a panic into a failure of the task: it must not end the process.
func (v *snapshotWriter) guard(s *snapshot) (err error) {
	defer func() {
		if p := recover(); p != nil {
			f := &flow.Failure{Task: v.t.cfg.ID, Message: fmt.Sprintf("panic while saving checkpoint %d: %v", s.barrier.Epoch, p), Stack: string(debug.Stack())}
			f.Cause, _ = p.(error)
			err = f
		}
	}()
	return v.write(s)
}

// write writes a snapshot's files to storage, and records them in its result.
func (v *snapshotWriter) write(s *snapshot) error {
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	states := s.frozen.States()
	if len(states) == 0 && s.inFlight == nil {
		return nil
	}
	files := v.t.cfg.Snapshots.Begin(s.ctx, s.barrier.Epoch)
	whole := false
	defer func() {
		if !whole {
			files.Abort()
		}
	}()
	if len(states) > 0 {
		if err := s.writeKeyed(states, files, &v.t.views); err != nil {
			return err
		}
	}
	if s.inFlight != nil {
		// Release the frozen state before waiting for the in-flight records.
		s.closed.Do(s.frozen.Close)
		if err := s.writeInFlight(files); err != nil {
			return err
		}
	}
	if err := context.Cause(s.ctx); err != nil {
		return err
	}
	all, bytes, err := files.Done()
	if err != nil {
		return err
	}
	whole = true
	if keyed := s.result.Keyed; keyed != nil && state.Form(keyed.Form) == state.FormPortable && s.barrier.Kind != flow.BarrierSavepoint {
		v.t.cfg.Snapshots.Forget()
	}
	s.result.Bytes = bytes
	if len(s.result.Channels) > 0 {
		last := len(all) - 1
		s.result.InFlight = &all[last]
		all = all[:last:last]
	}
	if s.result.Keyed != nil {
		s.result.Keyed.Files = all
	}
	return nil
}

// writeKeyed writes the keyed state, and retains a view of it if there are state queries.
func (s *snapshot) writeKeyed(states []state.Stored, to SnapshotFiles, views *epochViews) error {
	keyed := &checkpoint.Keyed{Form: uint8(s.frozen.Form())}
	for _, st := range states {
		schema, err := json.Marshal(st.Schema)
		if err != nil {
			return fmt.Errorf("the schema of %s: %w", st.Descriptor, err)
		}
		keyed.States = append(keyed.States, checkpoint.StateRef{Operator: string(st.Descriptor.Operator), Name: st.Descriptor.Name,
			Kind: uint8(st.Descriptor.Kind), Schema: schema})
	}
	s.result.Keyed = keyed
	var view state.View
	if v, ok := s.frozen.(state.Viewer); ok && views.wanted() {
		view = v.View()
	}
	err := s.frozen.Write(s.ctx, to)
	switch {
	case view == nil:
	case err != nil:
		view.Close()
	default:
		views.add(s.barrier.Epoch, view)
	}
	return err
}

// writeInFlight waits until all in-flight records are captured, and writes them as the snapshot's last file.
func (s *snapshot) writeInFlight(to SnapshotFiles) error {
	f := s.inFlight
	select {
	case <-f.done:
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	}
	s.result.Pause += f.pause.Microseconds()
	s.result.Books = append(s.result.Books, f.counts...)
	s.result.Channels = f.channels
	if len(f.channels) == 0 {
		return nil
	}
	return f.write(s.ctx, to)
}
