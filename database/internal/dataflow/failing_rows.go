package dataflow

import (
	"slices"
	"sync"

	"github.com/weirflow/weir/flow"
)

// maxCauses bounds [FailingRows.Causes].
const maxCauses = 100

// FailingRows describes the rows that a view lacks because an expression fails for them.
type FailingRows struct {
	// Count is exact. Causes has the errors of some of those rows, the oldest first.
	Count  int64   `msgpack:"count"`
	Causes []Cause `msgpack:"causes"`
}

// Cause is an error with the values that cause it, and the number of such rows. Message is empty if the error was not recorded.
type Cause struct {
	SQLState string `msgpack:"sqlstate"`
	Message  string `msgpack:"message"`
	Row      string `msgpack:"row"`
	Rows     int64  `msgpack:"rows"`
}

// with returns the rows after some changes. It does not modify f.
func (f FailingRows) with(changes []Cause) FailingRows {
	if len(changes) == 0 {
		return f
	}
	causes := slices.Clone(f.Causes)
	for _, change := range changes {
		f.Count += change.Rows
		if i := slices.IndexFunc(causes, func(c Cause) bool { return c.Message == change.Message && c.Row == change.Row }); i >= 0 {
			causes[i].Rows += change.Rows
		} else if change.Message != "" {
			causes = append(causes, change)
		}
	}
	causes = slices.DeleteFunc(causes, func(c Cause) bool { return c.Rows <= 0 || f.Count == 0 })
	f.Causes = causes[:min(len(causes), maxCauses)]
	return f
}

// failureLedger sums what the operators of a job report at barriers. A flush barrier may pass an operator before an earlier checkpoint
// barrier has reached the sink, so the reports wait by the kind of their barrier. At most one barrier of each kind is in flight.
type failureLedger struct {
	sync.Mutex
	atCheckpoint, atFlush []Cause
	// settled is the sum at the last barrier that has reached the sink, and flushed that at the last flush barrier.
	settled, flushed FailingRows
}

// settle adds the reports up to a barrier that has reached the sink.
func (l *failureLedger) settle(b flow.Barrier) FailingRows {
	l.Lock()
	defer l.Unlock()
	l.settled = l.settled.with(l.atCheckpoint)
	l.atCheckpoint = nil
	if b.Kind == flow.BarrierFlush {
		l.settled = l.settled.with(l.atFlush)
		l.atFlush = nil
		l.flushed = l.settled
	}
	return l.settled
}

func (l *failureLedger) restore(rows FailingRows) {
	l.Lock()
	defer l.Unlock()
	l.settled = rows
	l.flushed = rows
}

// ReportFailing records a change of the failing rows that precedes a barrier. Any goroutine may call it.
func (c *Collector) ReportFailing(b flow.Barrier, change Cause) {
	l := &c.failures
	l.Lock()
	defer l.Unlock()
	if b.Kind == flow.BarrierFlush {
		l.atFlush = append(l.atFlush, change)
	} else {
		l.atCheckpoint = append(l.atCheckpoint, change)
	}
}

// Failing returns the failing rows at the last flush. Any goroutine may call it.
func (c *Collector) Failing() FailingRows {
	c.failures.Lock()
	defer c.failures.Unlock()
	return c.failures.flushed
}
