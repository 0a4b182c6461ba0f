package scheduler

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// settling tracks the sources that pause until their records have passed through the whole job, such as a source that
// drives the job's clock.
type settling struct {
	// drivers holds the source tasks that have sent Settle, and drained those that have reached the end of their input.
	drivers, drained map[flow.TaskID]bool
	// wanted is true while a checkpoint is requested. It sets the job's clock to clock.
	wanted bool
	clock  flow.Time
}

func newSettling() settling {
	return settling{drivers: map[flow.TaskID]bool{}, drained: map[flow.TaskID]bool{}}
}

// Settle requests a checkpoint that follows all records that a source has read.
func (s *Scheduler) Settle(m *api.Settle) {
	s.post(func() {
		if !s.current(m.Attempt) {
			return
		}
		w := &s.cur.settling
		w.drivers[taskID(m.Task)] = true
		w.wanted = true
		w.clock = flow.Time(m.Clock)
		s.settle()
	})
}

// settle triggers the requested checkpoint once the other bounded sources are drained. Until then a split may be in
// flight to one of them, and its records would follow the barrier. Unbounded sources are not waited for.
func (s *Scheduler) settle() {
	w := &s.cur.settling
	if !w.wanted || !s.cur.running {
		return
	}
	for _, id := range s.sourceTasks {
		if !w.drivers[id] && !w.drained[id] && !s.cur.sources[flow.OperatorID(id.Chain)].op.Unbounded {
			return
		}
	}
	w.wanted = false
	if s.machine.State() != job.Running {
		return // The sources are being stopped, so none is waiting to continue.
	}
	acts, err := s.cur.epochs.Settle(w.clock, s.opt.Now())
	s.warn(err)
	s.applyEpochActions(acts)
}
