package scheduler

import (
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
)

// alignment is a watermark alignment group: sources that must not drift apart in event time.
type alignment struct {
	times    map[api.Task]flow.Time // each subtask's watermark; MinTime until it reports
	reported flow.Time
}

// SourceWatermark records the watermark of a source subtask.
func (s *Scheduler) SourceWatermark(m *api.SourceWatermark) {
	s.post(func() {
		if s.current(m.Attempt) {
			s.updateAlignment(m.Task, flow.Time(m.Time))
		}
	})
}

// updateAlignment records a subtask's watermark, and broadcasts the minimum of its group if that has changed.
func (s *Scheduler) updateAlignment(t api.Task, at flow.Time) {
	for group, al := range s.cur.alignments {
		if _, member := al.times[t]; !member {
			continue
		}
		al.times[t] = at
		least := flow.MaxTime
		for _, other := range al.times {
			least = min(least, other)
		}
		if least != al.reported {
			al.reported = least
			s.worker.Align(&api.Align{Attempt: s.cur.id(), Group: group, Time: int64(least)})
		}
	}
}
