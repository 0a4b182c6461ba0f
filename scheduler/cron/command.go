package cron

import (
	"time"

	"github.com/weirflow/weir/cluster/registry"
)

// Decide returns the commands for the scheduled times that are due at now, and the time at which to decide again. That
// time is zero if no schedule has a future time. A schedule that cannot be parsed is reported in invalid, by name.
func Decide(v *registry.View, now time.Time) (due []*registry.RunSchedule, next time.Time, invalid map[string]error) {
	for _, x := range v.Schedules() {
		if x.Paused {
			continue
		}
		s, err := Parse(x.Spec.Cron, x.Spec.TimeZone)
		if err != nil {
			if invalid == nil {
				invalid = map[string]error{}
			}
			invalid[x.Name()] = err
			continue
		}
		d := s.Due(time.UnixMicro(x.Handled), now)
		if !d.Next.IsZero() && (next.IsZero() || d.Next.Before(next)) {
			next = d.Next
		}
		c := &registry.RunSchedule{Name: x.Name(), At: v.Index()}
		if !d.Run.IsZero() {
			c.Time = d.Run.UnixMicro()
			c.Local = d.Run.Format(time.RFC3339)
		}
		if d.Missed > 0 {
			c.Missed = registry.Times{Count: d.Missed, First: d.FirstMissed.UnixMicro(), Last: d.LastMissed.UnixMicro()}
		}
		if c.Time != 0 || d.Missed > 0 {
			due = append(due, c)
		}
	}
	return due, next, invalid
}
