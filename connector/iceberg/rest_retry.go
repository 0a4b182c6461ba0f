package iceberg

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
)

// statusError is the error for a response whose status is not a success.
type statusError struct {
	error
	status     int
	retryAfter time.Duration // 0 without the header
}

func (e *statusError) Unwrap() error { return e.error }

// retryAfter returns the delay that the catalog requested with an error, or 0.
func retryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.retryAfter
	}
	return 0
}

// throttled reports whether the catalog has rejected a request because of its rate limit, without processing it.
func throttled(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == http.StatusTooManyRequests
}

// maxRetryAfter bounds the delay that a catalog can request.
const maxRetryAfter = 2 * time.Minute

// parseRetryAfter parses the header Retry-After, which holds seconds or a date (RFC 9110, section 10.2.3).
func parseRetryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 31); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if at, err := http.ParseTime(header); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

type logKey struct{}

// withLog makes the retries of a catalog's requests appear in a log, which may be nil.
func withLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// get sends a GET request, and retries it after temporary errors.
func (t *restTable) get(ctx context.Context, path string, to any) (status int, err error) {
	log, _ := ctx.Value(logKey{}).(*slog.Logger)
	err = store.RetryPolicy{Timeout: t.client.Timeout + maxRetryAfter}.Do(ctx, 0, func(ctx context.Context) (err error) {
		if status, err = t.ask(ctx, http.MethodGet, path, nil, to); !errors.Is(err, store.ErrTemporary) || ctx.Err() != nil {
			return err
		}
		if log != nil {
			log.Warn("a request to the catalog failed; retrying", "table", t.name, "retry-after", retryAfter(err), "err", err)
		}
		select {
		case <-time.After(retryAfter(err)):
		case <-ctx.Done():
		}
		return err
	})
	return status, err
}
