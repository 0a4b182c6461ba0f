package scheduler

import (
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/batch"
)

// batchReports is the api.Scheduler to which one executor reports.
type batchReports struct {
	s  *Batch
	id batch.Executor
}

// on runs f on the event loop if the attempt is still running on this executor.
func (r *batchReports) on(at uint64, f func(batch.Deploy)) {
	r.s.post(func() {
		if d, ok := r.s.runs[flow.Attempt(at)]; ok && d.On == r.id && r.s.end == nil {
			f(d)
		}
	})
}

// TaskState records a task's new state.
func (r *batchReports) TaskState(m *api.TaskState) {
	s, at := r.s, flow.Attempt(m.Attempt)
	r.on(m.Attempt, func(d batch.Deploy) {
		switch m.State {
		case api.Finished:
			var bytes int64
			var written []batch.Written
			for _, o := range m.Outputs {
				bytes += o.Bytes
				written = append(written, batch.Written{Edge: edgeID(o.Edge), Sizes: o.Sizes})
			}
			if s.machine.Current(at) {
				s.emit("finished", d.Unit, at, s.executors[d.On], fmt.Sprintf("task %s has finished (attempt %d)", d.Unit, attemptInRun(at)))
			}
			s.removeRun(at, true)
			acts := s.machine.Done(at, bytes, written...)
			s.journalFinished(d.Unit, at)
			s.apply(acts)
		case api.Failed:
			f := failureOf(d.Unit, m.Failure)
			if l := m.Failure.Lost; l != nil {
				s.lostInput(at, l, f)
				return
			}
			s.failed(at, f)
		case api.Cancelled:
			s.removeRun(at, false)
			s.apply(s.machine.Cancelled(at))
		case api.Running, api.Drained:
		}
	})
}

// Ack records a task's pre-committed output.
func (r *batchReports) Ack(m *api.Ack) {
	all := committables(m)
	r.on(m.Attempt, func(batch.Deploy) {
		if r.s.machine.Current(flow.Attempt(m.Attempt)) {
			r.s.prepared[flow.Attempt(m.Attempt)] = all
		}
	})
}

// Decline fails the job, because the final checkpoint is the only one in batch mode.
func (r *batchReports) Decline(m *api.Decline) {
	r.on(m.Attempt, func(d batch.Deploy) {
		r.s.apply(r.s.machine.Fail(&flow.Failure{Task: d.Unit, Message: "the final checkpoint was declined: " + m.Reason,
			Explanation: &flow.Explanation{Code: flow.Code(m.Code)}}))
	})
}

// RequestSplit assigns another split to a subtask, as soon as one is available.
func (r *batchReports) RequestSplit(m *api.RequestSplit) {
	r.on(m.Attempt, func(d batch.Deploy) {
		if src := r.s.sources[flow.OperatorID(m.Operator)]; src != nil {
			src.request(d.Unit.Subtask)
		}
	})
}

// FinishedSplit records that a split was read to its end.
func (r *batchReports) FinishedSplit(m *api.FinishedSplit) {
	r.on(m.Attempt, func(batch.Deploy) {
		if src := r.s.sources[flow.OperatorID(m.Operator)]; src != nil {
			src.splitFinished(m.Split)
		}
	})
}

// SourceWatermark does nothing: batch mode cannot align sources, because they need not run at the same time.
func (r *batchReports) SourceWatermark(*api.SourceWatermark) {}

// Settle fails the job: in batch mode a source cannot wait for downstream tasks, which may run only after it has ended.
func (r *batchReports) Settle(m *api.Settle) {
	r.on(m.Attempt, func(d batch.Deploy) {
		r.s.apply(r.s.machine.Fail(&flow.Failure{Task: d.Unit, Domain: flow.DomainUser,
			Message: "a source that waits for its job, such as one that drives the job's clock, is supported only in streaming mode"}))
	})
}

var _ api.Scheduler = (*batchReports)(nil)
