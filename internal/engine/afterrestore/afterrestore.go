// Package afterrestore tells the committers of a job that its state comes from a backup of the cluster. The original job may have gone on
// writing to an external system, which is then ahead of that state. A sink would repeat rows there, or leave rows that the job no longer
// has, so it stops until the user has decided.
package afterrestore

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/weirflow/weir/flow"
)

// Notice belongs to one run of a job.
type Notice struct {
	// Pending is set until all sinks have started once.
	Pending atomic.Bool
	// Resume is how the user lets the job continue nevertheless.
	Resume flow.Remedy
}

type contextKey struct{}

// With returns the context in which the job's committers are called. A nil notice hides an earlier one.
func With(ctx context.Context, n *Notice) context.Context {
	return context.WithValue(ctx, contextKey{}, n)
}

// Check returns an error if the job has just been restored, and the commit marker in a target is beyond the restored checkpoint. It must
// precede any change of the marker.
func Check(ctx context.Context, target string, marked, restored flow.Epoch) error {
	if marked <= restored {
		return nil
	}
	return stop(ctx, fmt.Errorf("%s is ahead of the backup that was restored: it has the output up to checkpoint %d, and the backup has checkpoint %d",
		target, marked, restored))
}

// CheckUnmarked is [Check] for a target without a commit marker, which may always be ahead.
func CheckUnmarked(ctx context.Context, target string) error {
	if !Pending(ctx) {
		return nil
	}
	return stop(ctx, fmt.Errorf("%s may be ahead of the backup that was restored, and has no commit marker that would show it", target))
}

// Pending reports whether the job has just been restored.
func Pending(ctx context.Context) bool { return pending(ctx) != nil }

func pending(ctx context.Context) *Notice {
	if n, _ := ctx.Value(contextKey{}).(*Notice); n != nil && n.Pending.Load() {
		return n
	}
	return nil
}

func stop(ctx context.Context, cause error) error {
	n := pending(ctx)
	if n == nil {
		return nil
	}
	return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeTargetDiverged.Wrap(cause,
		n.Resume.Prefix("to continue, remove the later output from the target or accept it, and "),
		flow.StartFresh.Remedy().Prefix("to write the whole result again, empty the target and "))}
}
