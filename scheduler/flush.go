package scheduler

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// Flush sends a [flow.BarrierFlush] through the current attempt, as soon as its tasks run and its bounded sources have been
// read. The caller learns of its arrival from the job's sinks. All tasks must be in this process.
func (s *Scheduler) Flush() {
	s.post(func() {
		s.cur.flushWanted = true
		s.injectWanted()
	})
}

// Checkpoint requests a checkpoint of the current attempt, as soon as its tasks run.
func (s *Scheduler) Checkpoint() {
	s.post(func() {
		s.cur.checkpointWanted = true
		s.injectWanted()
	})
}

// injectWanted sends the requested barriers for which the attempt is ready.
func (s *Scheduler) injectWanted() {
	a := s.cur
	if !a.running || a.closed || s.machine.State() != job.Running {
		return
	}
	if a.checkpointWanted {
		a.checkpointWanted = false
		s.trigger(flow.BarrierCheckpoint)
	}
	if !a.flushWanted {
		return
	}
	m := &api.InjectBarrier{Attempt: a.id(), Kind: uint8(flow.BarrierFlush)}
	for _, id := range s.sourceTasks {
		if !a.settling.drained[id] && !a.sources[flow.OperatorID(id.Chain)].op.Unbounded {
			return
		}
		m.Tasks = append(m.Tasks, apiTask(id))
	}
	if b, ok := a.epochs.Flush(); ok {
		a.flushWanted = false
		m.Epoch = uint64(b.Epoch)
		m.Clock = int64(b.Clock)
		s.worker.InjectBarrier(m)
	}
}
