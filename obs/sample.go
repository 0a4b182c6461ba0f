package obs

import (
	"context"
	"errors"
	"time"
)

// Sampling is a request to sample records: which records, and the limits per task.
type Sampling struct {
	// Operator is the operator that emits the records, and Output is the index of its output.
	Operator string
	Output   int
	Records  int
	Bytes    int // limit on the total size of their JSON
	// Over is the sampling period; 0 samples until the context ends. A backpressured or slow task may send only one batch
	// in several seconds. If such a task has sent nothing in the period, sampling continues until its next batch.
	Over time.Duration
}

// Sampled holds the records that were sampled from a task.
type Sampled struct {
	// Type is the Go type of the records.
	Type string
	// Passed counts all records that were emitted during the sampling, including those that are not shown.
	Passed  int64
	Records []Record
}

// Record is one sampled record, formatted for display.
type Record struct {
	// Time is its event time in microseconds since 1970, or math.MinInt64 if it has none.
	Time int64
	// JSON is nil if the record is too long to be shown. Start then holds a prefix of it, if available.
	JSON  []byte
	Start string
	Bytes int // size of its JSON, or its size in memory if it is too large to convert
}

// Sampler samples a task's output until ctx is done or the requested limits are reached.
type Sampler func(ctx context.Context, s Sampling) (Sampled, error)

// Shows sets the sampler for the task's records. It must be called before Begin.
func (t *Task) Shows(s Sampler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.sampler = s
}

// ErrNotRunning is returned when sampling a task that has not started or has ended.
var ErrNotRunning = errors.New("the task is not running")

// Sample samples the output of an operator of the task. When ctx is done, it returns the records sampled so far without
// an error.
func (t *Task) Sample(ctx context.Context, s Sampling) (Sampled, error) {
	t.mu.Lock()
	look := t.mu.sampler
	t.mu.Unlock()
	if look == nil {
		return Sampled{}, ErrNotRunning
	}
	return look(ctx, s)
}
