package lake

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
)

func TestRetryIsBoundedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		conflict := errors.New("conflict")
		r := Retry{Log: slog.New(slog.NewTextHandler(&log, nil)), Table: "rides"}
		for failed := 1; failed < MaxAttempts; failed++ {
			start := time.Now()
			if err := r.Wait(t.Context(), conflict, 0); err != nil {
				t.Fatal(err)
			}
			if got, limit := time.Since(start), min(firstBackoff<<(failed-1), maxBackoff); got < limit/2 || got > limit {
				t.Errorf("the delay after attempt %d is %v, want %v to %v", failed, got, limit/2, limit)
			}
		}
		err := r.Wait(t.Context(), conflict, 0)
		if !errors.Is(err, conflict) || !flow.FailureOf(err).Retryable || !strings.Contains(err.Error(), "rides failed 12 times") {
			t.Errorf("the last attempt returns %v", err)
		}
		if n := strings.Count(log.String(), "retrying"); n != MaxAttempts-1 {
			t.Errorf("%d retries are logged:\n%s", n, &log)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Retry
		for requested, want := range map[time.Duration]time.Duration{7 * time.Second: 7 * time.Second, time.Hour: maxRetryAfter} {
			start := time.Now()
			if err := r.Wait(t.Context(), errors.New("busy"), requested); err != nil || time.Since(start) != want {
				t.Errorf("a requested delay of %v takes %v, want %v: %v", requested, time.Since(start), want, err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.Wait(ctx, errors.New("busy"), time.Minute); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an ended context returns %v", err)
		}
	})
}
