package rescale

import (
	"fmt"
	"slices"
	"time"
)

// maxObservations bounds the samples that a Scaler retains. If more arrive within its longest window, the oldest are
// dropped, which delays a scale-down.
const maxObservations = 4096

// observation is the retained summary of a sample.
type observation struct {
	at   int64
	want int
}

// Scaler is the autoscaler of one job. Every change restarts the job, so it acts only on sustained demand, and backs
// off after a change that was ineffective or soon reverted. It detects changes from the samples, so it stays correct if
// a decision is not applied or a user rescales the job.
type Scaler struct {
	o Options
	// parallelism is that of the last sample, or 0 before the first. since is when it changed, and last the time of the
	// last sample.
	parallelism int
	since, last int64
	window      []observation // samples since the last stabilization interval

	lastUp    step // the last scale-up
	ups       int  // scale-ups in close succession
	upAt      int64
	downAt    int64 // the time of the last scale-down, or 0
	downAfter time.Duration
	noUpUntil int64
	upWait    time.Duration
	noUpWhy   string
}

// step is a change of parallelism.
type step struct {
	from, to int
	rate     float64 // the throughput before the change
}

// New makes a Scaler.
func New(o Options) (*Scaler, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, err
	}
	return &Scaler{o: o, downAfter: o.DownAfter, upWait: 2 * o.DownAfter}, nil
}

// Observe adds a sample and returns a decision, which the caller applies. The Scaler learns of a change, by anyone,
// from the parallelism of a later sample.
func (s *Scaler) Observe(sample Sample) Decision {
	d := Decision{Parallelism: sample.Parallelism, DryRun: s.o.DryRun}
	if err := check(&sample); err != nil {
		d.Reason = err.Error()
		return d
	}
	if sample.At <= s.last && s.parallelism > 0 {
		d.Reason = "the sample is older than the previous one"
		return d
	}
	s.last = sample.At
	n := measure(&sample, &s.o)
	d.Lines = n.lines
	if sample.Parallelism != s.parallelism {
		s.changed(&sample)
	}
	switch p := sample.Parallelism; {
	case p < s.o.Min:
		return s.change(d, n, s.o.Min, fmt.Sprintf("the minimum is %d", s.o.Min))
	case p > s.o.Max:
		return s.change(d, n, s.o.Max, fmt.Sprintf("the maximum is %d", s.o.Max))
	}
	if settled := s.since + s.o.Settle.Microseconds(); sample.At < settled {
		d.Reason = fmt.Sprintf("the job has run at parallelism %d for %s, and is evaluated after %s",
			s.parallelism, ago(sample.At-s.since), s.o.Settle)
		return d
	}
	s.record(observation{sample.At, n.subtasks})
	return s.decide(d, n, sample.At)
}

// changed starts a new window after the parallelism has changed.
func (s *Scaler) changed(sample *Sample) {
	if s.parallelism > 0 {
		s.countUps(sample)
		if sample.Parallelism < s.parallelism {
			s.downAt = sample.At
			s.lastUp = step{}
		} else if s.downAt > 0 {
			// A scale-up soon after a scale-down shows that the scale-down was premature.
			if soon := 2 * s.downAfter.Microseconds(); sample.At-s.downAt < soon {
				s.downAfter = min(2*s.downAfter, max(s.o.MaxWait, s.o.DownAfter))
			} else {
				s.downAfter = s.o.DownAfter
			}
			s.downAt = 0
		}
		if sample.Parallelism != s.lastUp.to {
			s.lastUp = step{} // this Scaler did not make the change
		}
	}
	s.parallelism = sample.Parallelism
	s.since = sample.At
	s.window = s.window[:0]
}

// countUps counts scale-ups in close succession, which indicate a growing load.
func (s *Scaler) countUps(sample *Sample) {
	switch {
	case sample.Parallelism < s.parallelism:
		s.ups = 0
	case s.ups > 0 && sample.At-s.upAt > 2*s.o.DownAfter.Microseconds():
		s.ups = 1
	default:
		s.ups++
	}
	s.upAt = sample.At
}

// record adds an observation to the window, and drops those that are too old to matter.
func (s *Scaler) record(now observation) {
	s.window = append(s.window, now)
	old := now.at - max(s.downAfter, s.o.UpAfter).Microseconds()
	drop := max(0, len(s.window)-maxObservations)
	// Keep one older sample, as evidence that the window is full.
	for drop+1 < len(s.window) && s.window[drop+1].at <= old {
		drop++
	}
	s.window = slices.Delete(s.window, 0, drop)
}

// wants returns the parallelisms needed during the last d. full is true if the samples cover that whole interval.
func (s *Scaler) wants(now int64, d time.Duration) (wants []int, full bool) {
	from := now - d.Microseconds()
	for i := len(s.window) - 1; i >= 0; i-- {
		wants = append(wants, s.window[i].want)
		if s.window[i].at <= from {
			return wants, true
		}
	}
	return wants, false
}

func (s *Scaler) decide(d Decision, n estimate, now int64) Decision {
	p := s.parallelism
	up, upFull := s.wants(now, s.o.UpAfter)
	down, downFull := s.wants(now, s.downAfter)
	minChange := max(1, int(s.o.Least*float64(p)+0.5))
	slices.Sort(up)
	switch most := slices.Max(down); {
	case n.subtasks >= p+minChange:
		if p == s.o.Max {
			d.Reason = fmt.Sprintf("%s needs %d, but the maximum is %d", n.load, n.subtasks, s.o.Max)
			return d
		}
		if now < s.noUpUntil {
			d.Reason = s.noUpWhy
			return d
		}
		if !upFull || up[0] < p+minChange {
			d.Reason = fmt.Sprintf("%s needs %d, but has not done so for %s yet", n.load, n.subtasks, s.o.UpAfter)
			return d
		}
		if b := s.lastUp; b.to == p && n.rate < b.rate*(1+0.2*(float64(b.to)/float64(b.from)-1)) {
			// The last scale-up achieved less than a fifth of the expected gain.
			s.noUpUntil = now + s.upWait.Microseconds()
			s.noUpWhy = fmt.Sprintf("rescaling from %d to %d only changed the throughput from %s to %s: the bottleneck is elsewhere, "+
				"so scaling up is paused for %s", b.from, b.to, rate(b.rate), rate(n.rate), s.upWait)
			s.upWait = min(2*s.upWait, max(s.o.MaxWait, s.upWait))
			s.lastUp = step{}
			d.Reason = s.noUpWhy
			return d
		}
		// Use the median, because single samples are noisy.
		to := max(p+minChange, up[len(up)/2])
		why := fmt.Sprintf("%s has needed %s or more for %s", n.load, subtasks(up[0]), s.o.UpAfter)
		if more := p + (p+3)/4; s.ups >= 2 && more > to {
			to = more
			why = why + ", and the load is still growing"
		}
		if to > s.o.Max {
			why += fmt.Sprintf("; the maximum is %d", s.o.Max)
		}
		return s.change(d, n, min(to, s.o.Max), why)
	case n.skewed != "":
		d.Reason = n.skewed
	case n.stuck != "":
		d.Reason = n.stuck
	case n.subtasks > p:
		d.Reason = fmt.Sprintf("%s needs %d, which is not worth a restart", n.load, n.subtasks)
	case n.subtasks == p:
		d.Reason = "the parallelism matches the load"
	case p == s.o.Min:
		d.Reason = fmt.Sprintf("%d would be enough, but the minimum is %d", n.subtasks, s.o.Min)
	case most > p-minChange:
		d.Reason = fmt.Sprintf("%d would be enough now, but %d were needed within the last %s", n.subtasks, most, s.downAfter)
		if n.subtasks > p-minChange {
			d.Reason = fmt.Sprintf("%d would be enough, which is not worth a restart", n.subtasks)
		}
	case !downFull:
		d.Reason = fmt.Sprintf("%d would be enough, but has not been for %s yet", most, s.downAfter)
	default:
		return s.change(d, n, max(most, s.o.Min), fmt.Sprintf("%s would have been enough for %s", subtasks(most), s.downAfter))
	}
	return d
}

// change turns d into a decision to rescale.
func (s *Scaler) change(d Decision, n estimate, to int, why string) Decision {
	d.Change = true
	d.Parallelism = to
	d.Reason = why
	if to > s.parallelism {
		s.lastUp = step{s.parallelism, to, n.rate}
	}
	return d
}

func ago(us int64) time.Duration { return (time.Duration(us) * time.Microsecond).Round(time.Second) }
