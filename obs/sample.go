package obs

import (
	"context"
	"errors"
	"time"
)

// Sampling says which records somebody wants to see, and how many of one task at most.
type Sampling struct {
	// Operator is who sends them, Output on which of its outputs.
	Operator string
	Output   int
	Records  int
	Bytes    int // of their JSON, all together
	// Over is the sampling period; 0 samples until the context ends. A backpressured or slow task may send only one batch
	// in several seconds. If such a task has sent nothing in the period, sampling continues until its next batch.
	Over time.Duration
}

// Sampled is what a task has sent while somebody looked.
type Sampled struct {
	// Type is the records' type in Go.
	Type string
	// Passed counts all records that were sent, those that are not shown too.
	Passed  int64
	Records []Record
}

// Record is one record for people.
type Record struct {
	// Time is its event time in microseconds since 1970, math.MinInt64 without one.
	Time int64
	// JSON is nil where it is too long to be shown, and then Start is how it begins, if that is known.
	JSON  []byte
	Start string
	Bytes int // of its JSON, or of the memory that it takes where that is too much
}

// Sampler looks at what a task sends until ctx ends, or as much was seen as is wanted.
type Sampler func(ctx context.Context, s Sampling) (Sampled, error)

// Shows says how the task's records can be looked at while it runs. It is called before Begin.
func (t *Task) Shows(s Sampler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.sampler = s
}

// ErrNotRunning is the error of a look at a task that has not begun, or has ended.
var ErrNotRunning = errors.New("the task does not run")

// Sample looks at what an operator of the task sends. What was seen when ctx ends is no error.
func (t *Task) Sample(ctx context.Context, s Sampling) (Sampled, error) {
	t.mu.Lock()
	look := t.mu.sampler
	t.mu.Unlock()
	if look == nil {
		return Sampled{}, ErrNotRunning
	}
	return look(ctx, s)
}
