package session

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
)

// droppedReportInterval is the minimum time between two reports of a running job.
const droppedReportInterval = 10 * time.Second

// droppedRows reports the rows that the operators of a local job drop: those that arrive after the watermark, and the
// bad records that a table skips. It also reports the declared columns that no record has, once each.
type droppedRows struct {
	registry  *obs.Registry
	operators []*physical.Operator // those that can drop rows
	say       func(format string, args ...any)
	// counters has the counters of all attempts of the job, and reported the total of each operator in the last report.
	counters map[*obs.Operator]struct{}
	reported map[string]int64
	missing  []string
}

// reportDroppedRows reports the newly dropped rows of a job periodically. The returned function stops that, and reports the
// totals.
func (n *Session) reportDroppedRows(p *physical.Plan, registry *obs.Registry, interval time.Duration) (finish func()) {
	l := &droppedRows{registry: registry, say: n.say, counters: map[*obs.Operator]struct{}{}, reported: map[string]int64{}}
	for _, o := range p.Operators {
		if o.DropsLateRows() && p.Unbounded() || skippingScan(o) != nil {
			l.operators = append(l.operators, o)
		}
	}
	if len(l.operators) == 0 && !p.Unbounded() {
		return l.reportMissingColumns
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
func (l *droppedRows) report(final bool) {
	for _, counter := range l.registry.Operators() {
		l.counters[counter] = struct{}{}
	}
	totals := map[string]int64{}
	for counter := range l.counters {
		totals[counter.ID] += counter.Late.Load() + counter.Bad.Load() // no operator has both
	}
	for _, o := range l.operators {
		total, when := totals[o.StateID], "so far"
		if final {
			when = "in this run"
		}
		switch scan := skippingScan(o); {
		case total == 0 || !final && total == l.reported[o.StateID]:
		case scan != nil:
			l.say("%s of table %s skipped %s", counted(total, "bad record"), scan.TableName(), when)
		default:
			l.say("%s dropped %s; to keep such rows, increase the delay in WATERMARK FOR: %s", counted(total, "late row"), when, o.Describe())
		}
	}
	l.reported = totals
	l.reportMissingColumns()
}

func (l *droppedRows) reportMissingColumns() {
	missing := jsonrow.MissingColumns(l.registry)
	for _, text := range missing {
		if !slices.Contains(l.missing, text) {
			l.say("%s", text)
		}
	}
	l.missing = missing
}

// skippingScan returns the scan of an operator if its table skips bad records, and otherwise nil.
func skippingScan(o *physical.Operator) *logical.Scan {
	if scan, ok := o.Node.(*logical.Scan); ok {
		if t, ok := scan.Table.(exec.BadRecordTable); ok && t.BadRecords().Policy.Mode != operator.BadFail {
			return scan
		}
	}
	return nil
}

func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
