package retry

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimit(t *testing.T) {
	for _, c := range []struct {
		backoff  Backoff
		failures int
		want     time.Duration
	}{
		{Backoff{Min: 10, Max: 100}, 0, 10},
		{Backoff{Min: 10, Max: 100}, 1, 10},
		{Backoff{Min: 10, Max: 100}, 4, 80},
		{Backoff{Min: 10, Max: 100}, 5, 100},
		{Backoff{Min: 10, Max: 100}, 1000, 100},
		{Backoff{Min: 10}, 3, 10},
		{Backoff{Max: 100}, 1000, 0},
		{Backoff{Min: time.Hour, Max: math.MaxInt64}, 60, math.MaxInt64},
	} {
		if got := c.backoff.Limit(c.failures); got != c.want {
			t.Errorf("%+v after %d failures: got %d, want %d", c.backoff, c.failures, got, c.want)
		}
	}
}

func TestJitter(t *testing.T) {
	b := Backoff{Min: time.Second, Max: time.Minute}
	seen := map[time.Duration]bool{}
	for range 100 {
		b.Reset()
		b.Next()
		d := b.Next()
		if d < time.Second || d > 2*time.Second {
			t.Fatalf("the second delay is %v, want 1 to 2 s", d)
		}
		seen[d] = true
	}
	if len(seen) < 50 {
		t.Errorf("only %d of 100 delays differ", len(seen))
	}
}

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := errors.New("stopped")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Minute, cause)
		defer cancel()
		b := Backoff{Min: time.Second, Max: time.Hour}
		start := time.Now()
		var err error
		for err == nil {
			err = b.Wait(ctx)
		}
		if err != cause || time.Since(start) != time.Minute || b.Failures() < 6 || b.Failures() > 7 {
			t.Errorf("got %v after %v and %d failures", err, time.Since(start), b.Failures())
		}
	})
}
