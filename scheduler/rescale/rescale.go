package rescale

import (
	"fmt"
	"math"
	"time"
)

// Load holds the metrics of one operator or chain over the interval of a sample.
type Load struct {
	ID string
	// Inputs lists the upstream loads, which must precede this one. A source has none.
	Inputs []string
	// Subtasks is the load's parallelism. Default 0: that of the job.
	Subtasks int
	// In and Out are records per second, summed over all subtasks. For a source, In is the read rate.
	In, Out float64
	// Busy is the mean share of time that the subtasks are busy, from 0 to 1. Busiest is the maximum.
	Busy, Busiest float64
	// Backpressured is the share of time that the subtasks wait for downstream operators.
	Backpressured float64
	// Backlog is the number of unread records at a source, and Growth its change per second. Known is true if the
	// source reports them.
	Backlog, Growth float64
	Known           bool
}

// Sample holds a job's metrics for one interval.
type Sample struct {
	At          int64 // microseconds; must increase from sample to sample
	Parallelism int
	Loads       []Load
}

// Options configure a Scaler.
type Options struct {
	// Min and Max bound the parallelism. Max is at least Min, and Min at least 1.
	Min, Max int
	// Utilisation is the target share of busy time. The remainder is headroom for bursts, and for catching up after a
	// restart. Default 0.7.
	Utilisation float64
	// UpAfter is how long the demand must be higher before scaling up, and DownAfter how long it must be lower before
	// scaling down. Defaults 15s, 5m.
	UpAfter, DownAfter time.Duration
	// Settle is the stabilization interval after a change. Its samples are ignored, because caches are cold and the job
	// is catching up. Default 30s.
	Settle time.Duration
	// CatchUp is the time within which a backlog should be processed. Default 5m.
	CatchUp time.Duration
	// Least is the smallest relative change that justifies a restart. Default 0.1.
	Least float64
	// Skew is the ratio of the busiest subtask to the mean above which more subtasks do not help. Default 1.75.
	Skew float64
	// MaxWait bounds the growth of DownAfter, and of the pause after an ineffective scale-up. Default 1h.
	MaxWait time.Duration
	// DryRun marks all decisions as advisory.
	DryRun bool
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	o.Min = max(o.Min, 1)
	for _, f := range []struct {
		v    *float64
		dflt float64
	}{{&o.Utilisation, 0.7}, {&o.Least, 0.1}, {&o.Skew, 1.75}} {
		if *f.v == 0 {
			*f.v = f.dflt
		}
	}
	for _, d := range []struct {
		v    *time.Duration
		dflt time.Duration
	}{{&o.UpAfter, 15 * time.Second}, {&o.DownAfter, 5 * time.Minute}, {&o.Settle, 30 * time.Second},
		{&o.CatchUp, 5 * time.Minute}, {&o.MaxWait, time.Hour}} {
		if *d.v == 0 {
			*d.v = d.dflt
		}
	}
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Max < o.Min:
		return fmt.Errorf("rescale: the maximum of %d subtasks is less than the minimum of %d", o.Max, o.Min)
	case !(o.Utilisation > 0 && o.Utilisation <= 1):
		return fmt.Errorf("rescale: utilisation %g must be above 0 and at most 1", o.Utilisation)
	case !(o.Least >= 0 && o.Least < 1):
		return fmt.Errorf("rescale: the minimum change %g must be at least 0 and below 1", o.Least)
	case !(o.Skew > 1):
		return fmt.Errorf("rescale: skew %g is not above 1", o.Skew)
	case min(o.UpAfter, o.DownAfter, o.Settle, o.CatchUp, o.MaxWait) < 0:
		return fmt.Errorf("rescale: a duration is negative")
	}
	return nil
}

// Decision is the result of a sample.
type Decision struct {
	// Parallelism is the recommended parallelism. It is the current one unless Change is true.
	Parallelism int
	Change      bool
	// DryRun is true if the change must not be applied.
	DryRun bool
	// Reason is a one-line explanation. Lines gives the supporting metrics, one line per load.
	Reason string
	Lines  []string
}

// String returns the decision and its reason.
func (d Decision) String() string {
	switch {
	case d.Change && d.DryRun:
		return fmt.Sprintf("would rescale to %d: %s", d.Parallelism, d.Reason)
	case d.Change:
		return fmt.Sprintf("rescale to %d: %s", d.Parallelism, d.Reason)
	}
	return fmt.Sprintf("stay at %d: %s", d.Parallelism, d.Reason)
}

// estimate is the parallelism that one sample calls for.
type estimate struct {
	subtasks int     // at least 1; not yet limited to Min and Max
	rate     float64 // records per second that the sources read
	load     string  // the load that needs the most subtasks
	skewed   string  // the explanation, if skew limits the job
	stuck    string  // the explanation, if there is backpressure but no busy operator
	lines    []string
}

// check rejects invalid samples.
func check(s *Sample) error {
	if s.Parallelism < 1 || len(s.Loads) == 0 {
		return fmt.Errorf("a sample of %d loads at parallelism %d", len(s.Loads), s.Parallelism)
	}
	seen := make(map[string]bool, len(s.Loads))
	for i := range s.Loads {
		l := &s.Loads[i]
		if seen[l.ID] {
			return fmt.Errorf("two loads are called %s", l.ID)
		}
		for _, in := range l.Inputs {
			if !seen[in] {
				return fmt.Errorf("load %s has the input %s, which does not precede it", l.ID, in)
			}
		}
		seen[l.ID] = true
		for _, v := range []float64{l.In, l.Out, l.Busy, l.Busiest, l.Backpressured, l.Backlog} {
			if math.IsNaN(v) || math.IsInf(v, 0) || v < 0 {
				return fmt.Errorf("load %s has the invalid measurement %g", l.ID, v)
			}
		}
		if math.IsNaN(l.Growth) || math.IsInf(l.Growth, 0) || l.Subtasks < 0 {
			return fmt.Errorf("load %s has a growth of %g and %d subtasks", l.ID, l.Growth, l.Subtasks)
		}
	}
	return nil
}

// measure estimates the subtasks that each load needs if no other load is a bottleneck.
func measure(s *Sample, o *Options) estimate {
	n := estimate{subtasks: 1}
	busiest := 0.0 // among the loads with inputs
	for i := range s.Loads {
		if len(s.Loads[i].Inputs) > 0 {
			busiest = max(busiest, s.Loads[i].Busy, s.Loads[i].Busiest)
		}
	}
	factor := make(map[string]float64, len(s.Loads)) // the ratio of demand to current rate
	out := make(map[string]float64, len(s.Loads))
	for i := range s.Loads {
		l := &s.Loads[i]
		f := 1.0
		if len(l.Inputs) == 0 {
			n.rate += l.In
			f = sourceFactor(l, o)
			if f > 1 && l.Backpressured > 0.1 && busiest < 0.5 {
				f = 1
				n.stuck = fmt.Sprintf("%s is backpressured %.0f%% of the time, but no downstream operator is busy: the bottleneck is elsewhere",
					l.ID, 100*min(l.Backpressured, 1))
			}
		} else {
			sum, wanted := 0.0, 0.0
			for _, in := range l.Inputs {
				sum += out[in]
				wanted += out[in] * factor[in]
			}
			if sum > 0 {
				f = wanted / sum
			}
		}
		factor[l.ID], out[l.ID] = f, l.Out
		p := s.Parallelism
		if l.Subtasks > 0 {
			p = min(p, l.Subtasks)
		}
		busy, most := min(l.Busy, 1), min(max(l.Busiest, l.Busy), 1)
		line := fmt.Sprintf("%s: %s in, busy %.0f%%", l.ID, rate(l.In), 100*busy)
		if l.In == 0 || busy < 0.001 {
			n.lines = append(n.lines, line+": nothing to measure")
			continue
		}
		// With skew, the busiest subtask limits the throughput, whatever capacity the others have.
		useful := f
		if p > 1 && most > o.Skew*busy {
			line += fmt.Sprintf(", its busiest subtask %.0f%%", 100*most)
			if f*most > o.Utilisation {
				useful = min(f, 1/most)
				n.skewed = fmt.Sprintf("one subtask of %s is busy %.0f%% of the time, and the average is %.0f%%: "+
					"a few hot keys have most of the records, so more subtasks would not help", l.ID, 100*most, 100*busy)
			}
		}
		load := float64(p) * busy * useful / o.Utilisation
		wants := s.Parallelism
		if load < float64(math.MaxInt32) {
			wants = max(1, int(math.Ceil(load-1e-9)))
		}
		n.lines = append(n.lines, fmt.Sprintf("%s: %s up to %s; the target of %s needs %d at %.0f%%",
			line, subtasksHandle(p), rate(l.In/busy), rate(l.In*f), wants, 100*o.Utilisation))
		// A load with fewer subtasks than the job has a fixed parallelism, so rescaling would not affect it.
		if (l.Subtasks == 0 || l.Subtasks >= s.Parallelism) && wants > n.subtasks {
			n.subtasks = wants
			n.load = l.ID
		}
	}
	return n
}

// sourceFactor returns the ratio of a source's demand to its current rate.
func sourceFactor(l *Load, o *Options) float64 {
	if l.In <= 0 {
		return 1
	}
	if l.Known {
		return max(0, l.In+l.Growth+l.Backlog/max(1, o.CatchUp.Seconds())) / l.In
	}
	// The backlog is unknown, so estimate the rate without backpressure. Above 75% the extrapolation is unreliable, so
	// the share is capped there.
	return 1 / (1 - min(l.Backpressured, 0.75))
}

func subtasksHandle(n int) string {
	if n == 1 {
		return "1 subtask handles"
	}
	return fmt.Sprintf("%d subtasks handle", n)
}

func subtasks(n int) string {
	if n == 1 {
		return "1 subtask"
	}
	return fmt.Sprintf("%d subtasks", n)
}

// rate formats a rate for messages.
func rate(v float64) string {
	switch {
	case v >= 10e6:
		return fmt.Sprintf("%.0f M/s", v/1e6)
	case v >= 10e3:
		return fmt.Sprintf("%.0f k/s", v/1e3)
	}
	return fmt.Sprintf("%.0f/s", v)
}
