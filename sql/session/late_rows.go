package session

import (
	"fmt"
	"sync"
	"time"

	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/internal/physical"
)

// lateReportInterval is the minimum time between two reports of a running job.
const lateReportInterval = 10 * time.Second

// lateRows reports the rows that the operators of a local job drop because they arrive after the watermark.
type lateRows struct {
	registry  *obs.Registry
	operators []*physical.Operator // those that can drop rows
	say       func(format string, args ...any)
	// counters has the counters of all attempts of the job, and reported the total of each operator in the last report.
	counters map[*obs.Operator]struct{}
	reported map[string]int64
}

// reportLateRows reports the new late rows of a job periodically. The returned function stops that, and reports the
// totals.
func (n *Session) reportLateRows(p *physical.Plan, registry *obs.Registry, interval time.Duration) (finish func()) {
	l := &lateRows{registry: registry, say: n.say, counters: map[*obs.Operator]struct{}{}, reported: map[string]int64{}}
	for _, o := range p.Operators {
		if o.DropsLateRows() {
			l.operators = append(l.operators, o)
		}
	}
	if len(l.operators) == 0 || !p.Unbounded() {
		return func() {}
	}
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
				l.report(false)
			}
		}
	})
	return func() {
		close(done)
		running.Wait()
		l.report(true)
	}
}

// report prints a line for each operator whose count has grown or, in the final report, is not zero.
func (l *lateRows) report(final bool) {
	for _, counter := range l.registry.Operators() {
		l.counters[counter] = struct{}{}
	}
	totals := map[string]int64{}
	for counter := range l.counters {
		totals[counter.ID] += counter.Late.Load()
	}
	for _, o := range l.operators {
		total, when := totals[o.StateID], "so far"
		if final {
			when = "in this run"
		}
		if total > l.reported[o.StateID] || final && total > 0 {
			l.say("%s dropped %s; to keep such rows, increase the delay in WATERMARK FOR: %s", lateCount(total), when, o.Describe())
		}
	}
	l.reported = totals
}

func lateCount(n int64) string {
	if n == 1 {
		return "1 late row"
	}
	return fmt.Sprintf("%d late rows", n)
}
