// Package retry has the delays between the attempts of an operation: exponential backoff with jitter, and a sleep that
// a context ends. The caller owns the loop, because only the caller knows which errors are temporary, when to give up
// and how to report the wait.
//
//	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second}
//	for err := attempt(); temporary(err); err = attempt() {
//		if cause := backoff.Wait(ctx); cause != nil {
//			return errors.Join(cause, err)
//		}
//	}
//
// Invariant: a delay is between half of its limit and all of it, so clients that failed together do not retry together.
//
// A [Backoff] belongs to one goroutine.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff counts consecutive failures. The limit of its delay is Min after the first failure, and doubles up to Max.
type Backoff struct {
	Min, Max time.Duration
	failures int
}

// Limit returns the longest delay after the given number of consecutive failures. It has no jitter, so state machines
// that must be deterministic can use it.
func (b Backoff) Limit(failures int) time.Duration {
	longest := max(b.Min, b.Max)
	doublings := max(failures, 1) - 1
	if b.Min > longest>>doublings {
		return longest
	}
	return max(b.Min, 0) << doublings
}

// Delay returns the delay after the given number of consecutive failures, with jitter.
func (b Backoff) Delay(failures int) time.Duration {
	limit := b.Limit(failures)
	return limit - rand.N(limit/2+1)
}

// Next counts a failure and returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.failures++
	return b.Delay(b.failures)
}

// Wait counts a failure and sleeps until the next attempt is due. If ctx ends first, Wait returns its cause.
func (b *Backoff) Wait(ctx context.Context) error { return Sleep(ctx, b.Next()) }

// Failures returns the number of failures since the last Reset.
func (b *Backoff) Failures() int { return b.failures }

// Reset records a success.
func (b *Backoff) Reset() { b.failures = 0 }

// Sleep waits for d. If ctx ends first, Sleep returns its cause.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
