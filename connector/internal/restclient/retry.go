package restclient

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/retry"
)

// RetryAfter returns the delay that the catalog requested with an error, or 0.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*StatusError](err); ok {
		return e.retryAfter
	}
	return 0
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

// WithLog makes the retries of a catalog's requests appear in a log, which may be nil.
func WithLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// Retry runs an idempotent request about a table, and repeats it after temporary errors.
func (c *Client) Retry(ctx context.Context, table string, request func(context.Context) error) error {
	log, _ := ctx.Value(logKey{}).(*slog.Logger)
	return store.RetryPolicy{Timeout: c.HTTP.Timeout + maxRetryAfter}.Do(ctx, 0, func(ctx context.Context) error {
		err := request(ctx)
		if !errors.Is(err, store.ErrTemporary) || ctx.Err() != nil {
			return err
		}
		if log != nil {
			log.Warn("a request to the catalog failed; retrying", "table", table, "retry-after", RetryAfter(err), "err", err)
		}
		_ = retry.Sleep(ctx, RetryAfter(err)) // The policy notices that ctx has ended.
		return err
	})
}
