package async

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Options configure the calls. The zero value is valid.
type Options struct {
	// Ordered emits records in input order. By default, only the order of records relative to watermarks is preserved.
	Ordered bool
	// Capacity is the maximum number of in-flight records per subtask. When it is reached, the input is backpressured.
	// Default 100.
	Capacity int
	// Timeout is the time after which the context of an attempt is cancelled. The attempt fails when the function
	// returns, unless the function returns a result anyway. Default 1 minute.
	Timeout time.Duration
	// Retry is the retry policy for failed calls. Default: no retries.
	Retry Retry
	// Bad is the policy for records whose call has failed permanently. Default: the job fails.
	Bad operator.BadPolicy
}

// Retry specifies how failed calls are retried. The zero value disables retries.
type Retry struct {
	// Attempts is the maximum number of attempts, including the first. Default 1.
	Attempts int
	// Backoff is the delay before the second attempt. It doubles with each further attempt, up to MaxBackoff. The
	// actual delay is chosen at random between half of this value and all of it, so that calls that failed together are
	// not retried together. Default 100 ms.
	Backoff time.Duration
	// MaxBackoff is the maximum delay. Default 10 s, or Backoff if that is longer.
	MaxBackoff time.Duration
	// Retryable reports whether an error is transient. It may be called from any goroutine. By default, every error is
	// retried.
	Retryable func(error) bool
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	if o.Capacity == 0 {
		o.Capacity = 100
	}
	if o.Timeout == 0 {
		o.Timeout = time.Minute
	}
	r := &o.Retry
	if r.Attempts == 0 {
		r.Attempts = 1
	}
	if r.Backoff == 0 {
		r.Backoff = 100 * time.Millisecond
	}
	if r.MaxBackoff == 0 {
		r.MaxBackoff = max(10*time.Second, r.Backoff)
	}
}

// Validate returns an error if the options are invalid. Call it after EnsureDefaults.
func (o *Options) Validate() error {
	switch {
	case o.Capacity < 1:
		return fmt.Errorf("the capacity is %d; it must be at least 1", o.Capacity)
	case o.Timeout < 0:
		return fmt.Errorf("the timeout is %v; it must be positive", o.Timeout)
	case o.Retry.Attempts < 1:
		return fmt.Errorf("the number of attempts is %d; it must be at least 1", o.Retry.Attempts)
	case o.Retry.Backoff < 0 || o.Retry.MaxBackoff < o.Retry.Backoff:
		return fmt.Errorf("the backoff is %v and its maximum is %v; it must be positive and not exceed the maximum", o.Retry.Backoff, o.Retry.MaxBackoff)
	}
	return nil
}

// Attrs describes the options for explain, after EnsureDefaults.
func (o *Options) Attrs() []graph.Attr {
	attrs := []graph.Attr{
		{Key: "order", Value: map[bool]string{false: "unordered", true: "ordered"}[o.Ordered]},
		{Key: "capacity", Value: fmt.Sprint(o.Capacity)},
		{Key: "timeout", Value: o.Timeout.String()},
	}
	if o.Retry.Attempts > 1 {
		attrs = append(attrs, graph.Attr{Key: "attempts", Value: fmt.Sprint(o.Retry.Attempts)})
	}
	return attrs
}

func (r *Retry) retryable(err error) bool { return r.Retryable == nil || r.Retryable(err) }
