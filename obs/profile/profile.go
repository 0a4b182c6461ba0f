// Package profile takes profiles of this process in the format of go tool pprof.
//
// A kind is a profile type, such as cpu, heap or goroutine. Sampled kinds record for a duration; the others are
// snapshots.
//
// Invariants:
//
//  1. A profile has at most [Most] bytes and takes at most [Longest].
//  2. A process takes one CPU profile or trace at a time, and rejects a concurrent request.
//
// All functions may be called from any goroutine.
package profile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"runtime/trace"
	"slices"
	"strings"
	"time"
)

const (
	// Most is the maximum size of a profile, in bytes.
	Most = 64 << 20
	// Longest is the maximum sampling duration.
	Longest = 2 * time.Minute
)

// Kinds lists the supported profile types, the sampled ones first.
var Kinds = []string{"cpu", "trace", "heap", "allocs", "goroutine", "mutex", "block", "threadcreate"}

// Sampled reports whether a profile type records for a duration.
func Sampled(kind string) bool { return kind == "cpu" || kind == "trace" }

// Check returns an error if the profile type or duration is invalid.
func Check(kind string, over time.Duration) error {
	switch {
	case !slices.Contains(Kinds, kind):
		return fmt.Errorf("unknown profile type %.40q: the supported types are %s", kind, strings.Join(Kinds, ", "))
	case Sampled(kind) && (over <= 0 || over > Longest):
		return fmt.Errorf("a profile duration of %s is not valid: it must be positive and at most %s", over, Longest)
	}
	return nil
}

// errLong ends what writes too much.
var errLong = fmt.Errorf("the profile is larger than %d bytes: use a shorter duration", Most)

// Write takes a profile and returns its size in bytes. It stops early if ctx is cancelled.
func Write(ctx context.Context, w io.Writer, kind string, over time.Duration) (int64, error) {
	if err := Check(kind, over); err != nil {
		return 0, err
	}
	to := &bounded{to: w}
	var start func(io.Writer) error
	var stop func()
	switch kind {
	case "cpu":
		start = pprof.StartCPUProfile
		stop = pprof.StopCPUProfile
	case "trace":
		start = trace.Start
		stop = trace.Stop
	default:
		err := pprof.Lookup(kind).WriteTo(to, 0)
		return to.size, errors.Join(err, to.err)
	}
	if err := start(to); err != nil {
		return 0, fmt.Errorf("taking a profile of %s: %w", kind, err)
	}
	t := time.NewTimer(over)
	defer t.Stop()
	var err error
	select {
	case <-t.C:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	stop()
	return to.size, errors.Join(err, to.err)
}

// bounded writes no more than Most.
type bounded struct {
	to   io.Writer
	size int64
	err  error
}

func (b *bounded) Write(p []byte) (int, error) {
	if b.err == nil && b.size+int64(len(p)) > Most {
		b.err = errLong
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.to.Write(p)
	b.size += int64(n)
	b.err = err
	return n, err
}
