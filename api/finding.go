package api

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Finding is a problem of a running job, with a remedy.
type Finding struct {
	// Kind is slow (a bottleneck), stalled (an operator is blocked), held (a source holds back the watermark), unsaved
	// (checkpoints do not complete) or restarts.
	Kind string `json:"kind"`
	// Text describes the problem and its cause, and Hint the remedy.
	Text string `json:"text"`
	Hint string `json:"hint"`
	// Operator is the ID of the operator that causes the problem, if that is known.
	Operator string `json:"operator,omitempty"`
}

// Durations are in microseconds.
const (
	// behind is the event-time lag from which a growing lag is reported.
	behind = 10e6
	// lately is the period over which a job is judged, and settled the least history that a judgement needs.
	lately  = 5 * 60e6
	settled = 25e6
	// heldBack is how far a source's watermark must be behind the others to be reported.
	heldBack = 60e6
	// stalledFor is how long an operator must have spent on one batch to be reported.
	stalledFor = 60e6
	// manyRestarts is the number of restarts within lately that is reported.
	manyRestarts = 3
	// A job is reported after fewCheckpoints of its usual intervals without a checkpoint, and not before noCheckpoint.
	fewCheckpoints = 5
	noCheckpoint   = 2 * 60e6
)

// Findings returns the problems of a job. s has its current statistics as marked by [JobGraph.Diagnose], and points its
// history, oldest first.
func Findings(s *JobStats, points []JobPoint) (all []Finding) {
	if len(points) == 0 {
		return nil
	}
	last := &points[len(points)-1]
	recent := points[slices.IndexFunc(points, func(p JobPoint) bool { return last.Time-p.Time <= lately }):]
	first := &recent[0]
	restarts := 0
	for i := 1; i < len(recent); i++ {
		restarts += max(0, recent[i].Restarts-recent[i-1].Restarts) // Each version of the job counts from 0.
	}
	if restarts >= manyRestarts {
		all = append(all, Finding{Kind: "restarts", Text: fmt.Sprintf("The job has restarted %d times in %s.", restarts, span(last.Time-first.Time)),
			Hint: "The job's events show the cause of each restart."})
	}
	// Each of these causes the symptoms of the following ones.
	if f := stalled(s, recent); f != nil {
		all = append(all, *f)
	} else if f := slow(s, recent); f != nil {
		all = append(all, *f)
	} else if f := heldByPartition(s); f != nil && last.Time-first.Time >= settled {
		all = append(all, *f)
	} else if f := heldUp(s); f != nil {
		all = append(all, *f)
	}
	if f := unsaved(s, points); f != nil {
		all = append(all, *f)
	}
	return all
}

// heldFor returns for how long the latest points, all of one attempt, have satisfied a condition.
func heldFor(points []JobPoint, holds func(*JobPoint) bool) (d int64) {
	last := &points[len(points)-1]
	for i := len(points) - 1; i >= 0 && points[i].Attempt == last.Attempt && holds(&points[i]); i-- {
		d = last.Time - points[i].Time
	}
	return d
}

// bottleneck returns the busiest marked operator and its name, or nil. If its whole chain is marked, the name lists the
// chain's operators.
func bottleneck(s *JobStats) (worst *OperatorStats, name string) {
	for i := range s.Operators {
		if o := &s.Operators[i]; o.Bottleneck {
			worst = busier(worst, o)
		}
	}
	var names []string
	for i := range s.Operators {
		if o := &s.Operators[i]; o.Bottleneck && o.Chain == worst.Chain {
			names = append(names, o.Name)
		}
	}
	return worst, strings.Join(names, " > ")
}

// stalled reports an operator that does not return. In batch mode one call may sort a whole input.
func stalled(s *JobStats, points []JobPoint) *Finding {
	if s.Mode == "batch" {
		return nil
	}
	const hint = "Its flame graph shows the call that it is in. Give calls to other systems a timeout."
	// Upstream tasks may be blocked in the middle of a batch too, so the search begins downstream.
	for i := range slices.Backward(s.Operators) {
		if o := &s.Operators[i]; o.InCall >= stalledFor && (o.RateOut == 0 || o.Parallelism > 1) {
			return &Finding{Kind: "stalled", Operator: o.ID, Hint: hint,
				Text: fmt.Sprintf("Operator %s is stalled: it has been processing one batch for %s.", o.Name, span(o.InCall))}
		}
	}
	// Programs built with older releases do not report their calls.
	last := &points[len(points)-1]
	d := heldFor(points, func(p *JobPoint) bool { return p.Busiest >= saturated && p.RateOut == 0 && p.Epoch == last.Epoch })
	if o, name := bottleneck(s); o != nil && o.SelfBusy == 0 && o.RateIn == 0 && d >= noCheckpoint {
		return &Finding{Kind: "stalled", Operator: o.ID, Hint: hint,
			Text: fmt.Sprintf("Operator %s is stalled: it is busy, but the job has had no output and no checkpoint for %s.", name, span(d))}
	}
	return nil
}

// slow reports a bottleneck. A job that is catching up on a backlog runs as fast as its slowest operator allows, which
// is no problem. Event-time lag or the sources' backlog tell the two cases apart; without them, only the load is known.
func slow(s *JobStats, points []JobPoint) *Finding {
	if s.Mode == "batch" {
		return nil
	}
	o, name := bottleneck(s)
	last := &points[len(points)-1]
	var symptom string
	if last.Lag != nil {
		first := &points[slices.IndexFunc(points, func(p JobPoint) bool { return p.Lag != nil })]
		took, grown := last.Time-first.Time, *last.Lag-*first.Lag
		if took < settled || *last.Lag < behind || grown < took/10 {
			return nil
		}
		if o == nil {
			o, name = saturatedSource(s)
		}
		symptom = fmt.Sprintf("The job is falling behind: its event-time lag is %s, %s more than %s ago.", span(*last.Lag), span(grown), span(took))
	} else {
		d := heldFor(points, func(p *JobPoint) bool { return p.Busiest >= saturated })
		since := &points[slices.IndexFunc(points, func(p JobPoint) bool { return last.Time-p.Time <= d })]
		if d < settled || shrinks(since.BacklogRecords, last.BacklogRecords) || shrinks(since.BacklogBytes, last.BacklogBytes) {
			return nil
		}
		symptom = fmt.Sprintf("The job has been running at its maximum throughput for at least %s, and falls behind if its input is faster.", span(d))
	}
	if o == nil {
		return nil
	}
	f := &Finding{Kind: "slow", Operator: o.ID, Text: fmt.Sprintf("Bottleneck: %s. %s", name, symptom),
		Hint: "Increase the job's parallelism, or find the slow code in the operator's flame graph."}
	if o.Parallelism > 1 && o.Busiest >= busy && o.Busy < o.Busiest*0.6 {
		f.Hint = fmt.Sprintf("The load on its %d subtasks is skewed, so a higher parallelism will not help: a few hot keys or partitions have most of the records. "+
			"Split them, or pre-aggregate upstream.", o.Parallelism)
	}
	return f
}

func shrinks(before, now *int64) bool { return before != nil && now != nil && *now < *before }

// saturatedSource returns a source that is busy all the time and its name, or nil.
func saturatedSource(s *JobStats) (*OperatorStats, string) {
	for i := range s.Operators {
		if o := &s.Operators[i]; o.Kind == "source" && isSaturated(o) && o.RateOut > 0 {
			return o, o.Name
		}
	}
	return nil, ""
}

// heldUp reports a source that holds back the watermark of operators that other sources feed too.
func heldUp(s *JobStats) *Finding {
	at := map[string]*OperatorStats{}
	newest := int64(0)
	for i := range s.Operators {
		o := &s.Operators[i]
		at[o.ID] = o
		if o.Watermark != nil && *o.Watermark != endOfTime {
			newest = max(newest, *o.Watermark)
		}
	}
	for i := range s.Operators {
		from := at[s.Operators[i].HeldBy]
		if from == nil || newest == 0 || from.Watermark != nil && newest-*from.Watermark < heldBack {
			continue
		}
		f := &Finding{Kind: "held", Operator: from.ID, Text: fmt.Sprintf("Source %s holds back the watermark: it has not emitted one yet.", from.Name),
			Hint: "If the source can be idle, " + idleTimeoutHint}
		if from.Watermark != nil {
			f.Text = fmt.Sprintf("Source %s holds back the watermark: its event time is %s behind that of other sources.", from.Name, span(newest-*from.Watermark))
		}
		return f
	}
	return nil
}

// unsaved reports a checkpoint that has been pending for long, or a job that has stopped completing checkpoints.
func unsaved(s *JobStats, points []JobPoint) *Finding {
	const hint = "Sinks commit nothing until a checkpoint completes. The checkpoint history shows which tasks have not acknowledged it."
	if s.CheckpointPending >= noCheckpoint {
		return &Finding{Kind: "unsaved", Text: fmt.Sprintf("A checkpoint has been pending for %s.", span(s.CheckpointPending)), Hint: hint}
	}
	last := &points[len(points)-1]
	var begun, newest int64 // when the first and the latest checkpoint were seen
	taken := uint64(0)
	for i := 1; i < len(points); i++ {
		if p, before := &points[i], &points[i-1]; p.Epoch > before.Epoch {
			if begun == 0 {
				begun = p.Time
			} else {
				taken += p.Epoch - before.Epoch
			}
			newest = p.Time
		}
	}
	since := last.Time - newest
	if taken == 0 || since < noCheckpoint || since < fewCheckpoints*(newest-begun)/int64(taken) {
		return nil
	}
	return &Finding{Kind: "unsaved", Text: fmt.Sprintf("No checkpoint has completed for %s.", span(since)), Hint: hint}
}

// span formats a duration in microseconds.
func span(micro int64) string {
	switch d := time.Duration(micro) * time.Microsecond; {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Round(time.Second).Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	default:
		return fmt.Sprintf("%d days", int(d.Hours()/24))
	}
}
