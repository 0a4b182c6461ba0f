package connector

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// How long to wait before a call is tried again: from shortPause on, twice as long each time, up to longPause.
const (
	shortPause = 100 * time.Millisecond
	longPause  = 10 * time.Second
	// firstContact is how long the very first call is tried: an address that is wrong should be told soon.
	firstContact = 15 * time.Second
)

// RetryAfter wraps an error to say that the call must not be retried before d has passed. The other calls of the
// subtask wait for the same time, because a server that asks for this delay is receiving too many requests.
func RetryAfter(d time.Duration, err error) error {
	if err == nil || d <= 0 {
		return err
	}
	return &later{err, d}
}

type later struct {
	error
	after time.Duration
}

func (l *later) Unwrap() error { return l.error }

func pauseOf(err error) time.Duration {
	if l, ok := errors.AsType[*later](err); ok {
		return l.after
	}
	return 0
}

// Lost wraps an error to say that the data behind a split no longer exists, so that reading cannot continue from the
// current position. An example is a database snapshot that ended with its connection. The call is not retried: the task
// fails, and the job restarts from its latest checkpoint.
func Lost(err error) error { return &lost{err} }

type lost struct{ error }

func (l *lost) Unwrap() error { return l.error }

// StatusError returns nil if the HTTP response reports success. Otherwise it reads the beginning of the response body
// and returns an error that includes it. The error is retryable if the server is overloaded or has failed, and not
// retryable if the server rejects the request.
func StatusError(res *http.Response) error {
	if res.StatusCode < 400 {
		return nil
	}
	said, _ := io.ReadAll(io.LimitReader(res.Body, 500))
	where := ""
	if res.Request != nil {
		u := *res.Request.URL
		u.RawQuery = "" // it may have a token, as the user may have a password
		where = fmt.Sprintf("%s %s: ", res.Request.Method, u.Redacted())
	}
	f := &flow.Failure{Domain: flow.DomainExternal, Message: strings.TrimSpace(fmt.Sprintf("%sthe server responded with %s %s", where, res.Status, said))}
	switch res.StatusCode {
	case http.StatusTooManyRequests, http.StatusRequestTimeout, http.StatusTooEarly:
		f.Retryable = true
	default:
		f.Retryable = res.StatusCode >= 500 && res.StatusCode != http.StatusNotImplemented
	}
	if !f.Retryable {
		return f
	}
	after := res.Header.Get("Retry-After")
	if seconds, err := strconv.Atoi(after); err == nil {
		return RetryAfter(time.Duration(seconds)*time.Second, f)
	}
	if at, err := http.ParseTime(after); err == nil {
		return RetryAfter(time.Until(at), f)
	}
	return f
}

// mends reports whether another try can be better. Of an error that does not say so it is believed.
func mends(err error) bool { return flow.FailureOf(err).Retryable }

// trouble is a run of failures.
type trouble struct {
	since time.Time
	tries int
}

// pause is how long to wait after one more failure, or false where it has lasted for longer than patience.
func (t *trouble) pause(err error, patience time.Duration) (time.Duration, bool) {
	now := time.Now()
	t.tries++
	if t.tries == 1 {
		t.since = now
	}
	d := max(retry.Backoff{Min: shortPause, Max: longPause}.Delay(t.tries), pauseOf(err))
	_, gone := errors.AsType[*lost](err)
	return d, !gone && mends(err) && now.Sub(t.since) < patience
}

// call calls a function of a connector's author: with a deadline, and as if a panic were an error.
func call[R any](ctx context.Context, name string, timeout time.Duration, f func(context.Context) (R, error)) (r R, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("%s panicked: %v", name, p), Stack: string(debug.Stack())}
		}
	}()
	limited := ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	r, err = f(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("%s did not return within %v (Timeout): %w", name, timeout, err)
	}
	return r, err
}

// do is call for functions that return an error only.
func do(ctx context.Context, name string, timeout time.Duration, f func(context.Context) error) error {
	_, err := call(ctx, name, timeout, func(ctx context.Context) (struct{}, error) { return struct{}{}, f(ctx) })
	return err
}

// begin calls a function whose result lives on under the context that it was given: the deadline is for the call alone. What
// it returns beside the result ends that context.
func begin[R any](ctx context.Context, name string, timeout time.Duration, f func(context.Context) (R, error)) (R, func(), error) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(timeout, func() {
		cancel(fmt.Errorf("%s did not return within %v (Timeout): %w", name, timeout, context.DeadlineExceeded))
	})
	r, err := call(ctx, name, 0, f)
	if !late.Stop() && err != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return r, func() { cancel(nil) }, err
}

// stubborn is how long to wait for functions that do not heed their context.
const stubborn = 10 * time.Second

// await waits for goroutines whose context has ended.
func await(work *sync.WaitGroup, log *slog.Logger, kind string) {
	ended := make(chan struct{})
	go func() { work.Wait(); close(ended) }()
	timer := time.NewTimer(stubborn)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
		log.Error(kind + ": a call is still running 10 s after its context ended; the connector's functions must return when their context ends")
	}
}
