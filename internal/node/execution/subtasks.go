package execution

import (
	"math"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs"
)

// longWindow is the least period over which an operator's self time and the rates of subtasks are measured. A slow
// chain spends seconds in each operator for a single batch, so a shorter period would name each of them in turn.
const longWindow = 5 * time.Second

// window holds two earlier readings of all counters, of which the older one is at least longWindow old.
type window struct {
	at           time.Time // of newer
	older, newer map[*obs.Operator]figure
}

// advance records a reading, and returns the reading to compare it with. A subtask that is missing from it has started
// since.
func (w *window) advance(now time.Time, is map[*obs.Operator]figure) map[*obs.Operator]figure {
	if now.Sub(w.at) >= longWindow {
		w.at = now
		w.older = w.newer
		w.newer = is
	}
	return w.older
}

// read returns the counters of the given subtasks.
func read(all []*obs.Operator, now time.Time) map[*obs.Operator]figure {
	is := make(map[*obs.Operator]figure, len(all))
	for _, o := range all {
		is[o] = figure{in: o.RecordsIn.Load(), out: o.RecordsOut.Load(), times: o.Task.Times(now), self: o.Task.SelfTime(o, now)}
	}
	return is
}

// addSelfTime adds a subtask's self time and current call to the statistics of its operator.
func addSelfTime(s *api.OperatorStats, o *obs.Operator, is, was figure, now time.Time) {
	if t := is.times.Sub(was.times).All(); t > 0 {
		s.SelfBusy += min(1, max(0, (is.self-was.self).Seconds()/t.Seconds()))
	}
	if in, d := o.Task.Call(now); in == o && d >= time.Second {
		s.InCall = max(s.InCall, d.Microseconds())
	}
}

// subtasks returns the metrics of an operator's subtasks that run in this process.
func (a *askable) subtasks(operator string, now time.Time) *api.SubtaskList {
	l := &api.SubtaskList{Job: a.job, Operator: operator, Items: []api.SubtaskStats{}}
	if r := a.report.Load(); r != nil {
		l.Attempt = r.Attempt
	}
	var all []*obs.Operator
	all, l.Attempt = a.figures.registry.Newest(l.Attempt)
	counted := read(all, now)
	before := a.figures.long.advance(now, counted)
	for _, o := range all {
		if o.ID != operator {
			continue
		}
		is, was := counted[o], before[o]
		s := api.SubtaskStats{Subtask: o.Subtask, RecordsIn: is.in, RecordsOut: is.out, StateBytes: o.StateMemory.Load() + o.StateDisk.Load()}
		if spent := is.times.Sub(was.times); spent.All() > 0 {
			t := spent.All().Seconds()
			s.RateIn, s.RateOut = float64(is.in-was.in)/t, float64(is.out-was.out)/t
			s.Busy, s.Backpressured = spent.Busy.Seconds()/t, spent.Backpressured.Seconds()/t
		}
		if w := o.Watermark.Load(); w != math.MinInt64 {
			s.Watermark = &w
		}
		l.Items = append(l.Items, s)
	}
	return l
}
