package scheduler

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/scheduler/job"
)

// settling is what the sources of an attempt want that go on when all that they have read
// has gone through the job.
type settling struct {
	// drivers are the source tasks that have ever asked, drained those that have read all.
	drivers, drained map[flow.TaskID]bool
	// wanted says that an epoch is to come, with the job's clock at clock from then on.
	wanted bool
	clock  flow.Time
}

func newSettling() settling {
	return settling{drivers: map[flow.TaskID]bool{}, drained: map[flow.TaskID]bool{}}
}

// Settle has an epoch go through the job behind what a source has read.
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

// settle starts the epoch that is wanted, when the other sources have read all they have:
// a split may be on its way to one of them, and the barrier would overtake it. Sources
// without end are not waited for.
func (s *Scheduler) settle() {
	w := &s.cur.settling
	if !w.wanted || !s.cur.running {
		return
	}
	for _, id := range s.heads {
		if !w.drivers[id] && !w.drained[id] && !s.cur.sources[flow.OperatorID(id.Chain)].op.Unbounded {
			return
		}
	}
	w.wanted = false
	if s.machine.State() != job.Running {
		return // The sources are being stopped, and nobody reads on.
	}
	acts, err := s.cur.epochs.Settle(w.clock, s.opt.Now())
	s.warn(err)
	s.do(acts)
}
