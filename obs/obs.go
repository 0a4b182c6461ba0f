// Package obs holds the metrics that a running job collects about itself.
//
// Each operator instance owns one [Operator], which it updates once per batch, never once per record. Any goroutine may
// read it at any time: the fields are atomics, so each value is accurate, but together they are not a consistent
// snapshot. A [Task] measures how a task spends its time.
package obs

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Operator holds the counters of one operator instance.
type Operator struct {
	ID      string
	Name    string
	Kind    string
	Subtask int
	// Task is the task that runs the instance.
	Task *Task

	RecordsIn  atomic.Int64
	RecordsOut atomic.Int64
	// Bytes counts the bytes that a source read or a sink wrote, in the external system's encoding.
	Bytes atomic.Int64
	// Late counts records that arrived after their window had expired.
	Late atomic.Int64
	// LastLateDeadline is the watermark from which the latest such record was late, and LastLateWatermark is the watermark at
	// its arrival. Both are 0 if the operator does not report them.
	LastLateDeadline, LastLateWatermark atomic.Int64
	// Bad counts records that could not be read or handled and were skipped or
	// sent to the dead-letter output.
	Bad atomic.Int64
	// LastBad has the position and the error of the latest such record. It may quote the record.
	LastBad atomic.Pointer[string]
	// Watermark is the operator's current watermark, in microseconds since the Unix epoch. It is math.MinInt64 before
	// the first watermark, and math.MaxInt64 at the end of the input.
	Watermark atomic.Int64
	// SlowestSplit is the id of the split with the lowest watermark, among those of a source that are neither idle nor a backfill.
	// Unless it is nil, SlowestWatermark is that watermark, and FastestWatermark is the highest one of those splits.
	SlowestSplit                       atomic.Pointer[string]
	SlowestWatermark, FastestWatermark atomic.Int64
	// Done and Total are a source's progress through bounded input, in units that the source chooses (bytes, offsets,
	// records). Total is 0 for unbounded input.
	Done  atomic.Int64
	Total atomic.Int64
	// Retries counts retried calls to external systems (async calls, brokers).
	Retries atomic.Int64
	// StateMemory and StateDisk are the size of the operator's keyed state at the last barrier, in bytes. Querying the
	// state backend costs more than updating a counter, so it is done once per checkpoint.
	StateMemory atomic.Int64
	StateDisk   atomic.Int64
	// Remarks are shared by all instances of the operator.
	Remarks *Remarks

	backlog backlogGauge
}

// Registry lists the operators of a process.
type Registry struct {
	counters atomic.Pointer[Counters]

	mu struct {
		sync.Mutex
		operators []*Operator
	}
}

// Operator registers an instance in a task and returns its counters, which are all 0. It replaces the same subtask of
// an earlier attempt. An instance from an earlier attempt whose subtask now runs in another process stays registered,
// and can be recognised by its task's attempt number.
func (r *Registry) Operator(t *Task, id, name, kind string, subtask int) *Operator {
	o := &Operator{ID: id, Name: name, Kind: kind, Subtask: subtask, Task: t}
	o.Watermark.Store(math.MinInt64)
	r.mu.Lock()
	defer r.mu.Unlock()
	at := -1
	for i, was := range r.mu.operators {
		if was.ID == id {
			o.Remarks = was.Remarks
			if was.Subtask == subtask {
				at = i
			}
		}
	}
	if o.Remarks == nil {
		o.Remarks = &Remarks{}
	}
	if at >= 0 {
		r.mu.operators[at] = o
	} else {
		r.mu.operators = append(r.mu.operators, o)
	}
	return o
}

// Newest returns the instances of the latest attempt, which is least or later, in registration order. Instances left
// over from earlier attempts are ignored.
func (r *Registry) Newest(least uint64) ([]*Operator, uint64) {
	all := r.Operators()
	for _, o := range all {
		least = max(least, o.Task.Attempt)
	}
	return slices.DeleteFunc(all, func(o *Operator) bool { return o.Task.Attempt != least }), least
}

// Operators returns the registered instances, oldest first.
func (r *Registry) Operators() []*Operator {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*Operator(nil), r.mu.operators...)
}
