// Package cron decides when the runs of a schedule are due. It is pure: the caller supplies the time and what the
// registry has recorded, and writes the decision to the Raft log.
//
// Invariants:
//
//  1. [Schedule.Due] returns only times after the one that was handled last, so a new leader neither repeats nor drops a
//     scheduled time.
//  2. Of several overdue times only the latest is run. The others are reported as missed.
//  3. An expression with fixed hours fires once for each matching local time, also on days with a daylight saving change.
//
// A Schedule is immutable and may be used from any goroutine.
package cron

import (
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // a schedule must work on every server that can become the leader

	robfig "github.com/robfig/cron/v3"
)

// Schedule is a cron expression in a time zone.
type Schedule struct {
	times robfig.Schedule
	zone  *time.Location
	// wall is true if the expression is evaluated on the wall clock. Otherwise it matches every hour, and follows
	// elapsed time through a daylight saving change, as in Vixie cron.
	wall bool
}

const everyHour = 1<<24 - 1

// Parse parses a cron expression with five fields, or a descriptor such as @daily. An empty zone means UTC.
func Parse(expression, zone string) (*Schedule, error) {
	location, err := time.LoadLocation(zone)
	if err != nil || zone == "Local" { // the servers' local zones may differ
		return nil, fmt.Errorf("unknown time zone %.100q: use an IANA name such as Europe/Berlin or UTC", zone)
	}
	times, err := parse(strings.TrimSpace(expression))
	if err != nil {
		return nil, fmt.Errorf("invalid cron expression %.100q: %w", expression, err)
	}
	s := &Schedule{times: times, zone: location}
	if spec, ok := times.(*robfig.SpecSchedule); ok {
		spec.Location = location
		if s.wall = spec.Hour&everyHour != everyHour; s.wall {
			spec.Location = time.UTC
		}
	}
	if s.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return nil, fmt.Errorf("invalid cron expression %.100q: it matches no date", expression)
	}
	return s, nil
}

func parse(expression string) (robfig.Schedule, error) {
	if strings.Contains(expression, "TZ=") {
		return nil, errors.New("set the time zone separately, not in the expression")
	}
	if text, ok := strings.CutPrefix(expression, "@every "); ok {
		// The library would round such an interval without an error.
		if d, err := time.ParseDuration(text); err == nil && (d < time.Second || d%time.Second != 0) {
			return nil, errors.New("the interval must be a positive whole number of seconds")
		}
	}
	times, err := robfig.ParseStandard(expression)
	if err != nil {
		return nil, fmt.Errorf("%w (the fields are minute, hour, day of month, month and day of week)", err)
	}
	return times, nil
}

// In returns t in the schedule's time zone.
func (s *Schedule) In(t time.Time) time.Time { return t.In(s.zone) }

// Next returns the first scheduled time after t, or the zero time if there is none in the next five years.
func (s *Schedule) Next(t time.Time) time.Time {
	if !s.wall {
		return s.In(s.times.Next(s.In(t)))
	}
	// The library alone would skip 02:30 on the day when clocks go forward, and fire twice when they go back.
	// Times in the gap are shifted forward. They can therefore be still to come although the wall clock has passed them,
	// and can come after times that follow them on the wall clock.
	var first time.Time
	from := t.UTC().Add(min(s.offset(t), s.offset(t.Add(-24*time.Hour))))
	for wall := s.times.Next(from); !wall.IsZero(); wall = s.times.Next(wall) {
		if !first.IsZero() && wall.After(first.Add(s.offset(first))) {
			break
		}
		if next := s.instant(wall); next.After(t) && (first.IsZero() || next.Before(first)) {
			first = next
		}
	}
	return s.In(first)
}

// instant converts a wall clock time, given as UTC, to an instant. A time that occurs twice maps to its first
// occurrence. A time that does not occur is shifted forward by the length of the gap.
func (s *Schedule) instant(wall time.Time) time.Time {
	before := s.offset(wall.Add(-24 * time.Hour))
	after := s.offset(wall.Add(24 * time.Hour))
	if t := wall.Add(-after); s.offset(wall.Add(-before)) != before && s.offset(t) == after {
		return t
	}
	return wall.Add(-before)
}

func (s *Schedule) offset(t time.Time) time.Duration {
	_, seconds := s.In(t).Zone()
	return time.Duration(seconds) * time.Second
}

// Decision says which scheduled times are due.
type Decision struct {
	// Run is the time to run, or the zero time.
	Run time.Time
	// Missed counts the due times before Run, from FirstMissed to LastMissed.
	Missed                  int
	FirstMissed, LastMissed time.Time
	// Next is the following scheduled time, or the zero time.
	Next time.Time
}

// maxMissed bounds the work of one call of Due.
const maxMissed = 100_000

// Due returns the scheduled times after handled, up to and including now. After a very long outage it returns only
// missed times and a Next that is already due; the caller records them and calls it again.
func (s *Schedule) Due(handled, now time.Time) (d Decision) {
	due := func(t time.Time) bool { return !t.IsZero() && !t.After(now) }
	for d.Next = s.Next(handled); due(d.Next) && d.Missed < maxMissed; {
		t := d.Next
		if d.Next = s.Next(t); !due(d.Next) {
			d.Run = t
			break
		}
		d.Missed++
		if d.Missed == 1 {
			d.FirstMissed = t
		}
		d.LastMissed = t
	}
	return d
}
