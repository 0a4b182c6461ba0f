package lake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

const (
	// MaxAttempts is the number of attempts after which a commit fails.
	MaxAttempts = 12

	firstBackoff = 50 * time.Millisecond
	maxBackoff   = 5 * time.Second
	// maxRetryAfter bounds the delay that a server can request.
	maxRetryAfter = 2 * time.Minute
)

// Retry paces the attempts of one commit, with exponential backoff and jitter.
type Retry struct {
	// Log receives a message for each retry. It may be nil.
	Log *slog.Logger
	// Table names the table in messages.
	Table string
	// Pause is the backoff after the first attempt. Default 50 ms.
	Pause time.Duration

	failed int
}

// Wait logs an attempt that failed with cause, and waits until the next one is due. retryAfter is the delay that the
// server requested, or 0. Wait returns an error if ctx has ended, or a retryable failure after [MaxAttempts].
func (r *Retry) Wait(ctx context.Context, cause error, retryAfter time.Duration) error {
	r.failed++
	if r.failed >= MaxAttempts {
		return &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Cause: cause, Message: fmt.Sprintf(
			"committing to the table %s failed %d times: %v; if other writers commit continuously, make them commit less often",
			r.Table, r.failed, cause)}
	}
	delay := max(backoff(cmp.Or(r.Pause, firstBackoff)).Delay(r.failed), min(retryAfter, maxRetryAfter))
	if r.Log != nil {
		level := slog.LevelWarn
		if r.failed == 1 && retryAfter == 0 { // One conflict is routine in a table with several writers.
			level = slog.LevelInfo
		}
		r.Log.Log(ctx, level, "a commit failed; retrying", "table", r.Table, "attempt", r.failed,
			"after", delay.Round(time.Millisecond), "err", cause)
	}
	if err := retry.Sleep(ctx, delay); err != nil {
		return errors.Join(err, cause)
	}
	return nil
}

// backoff returns the delays that follow a first one.
func backoff(first time.Duration) retry.Backoff {
	return retry.Backoff{Min: min(first, maxBackoff), Max: min(100*first, maxBackoff)}
}
