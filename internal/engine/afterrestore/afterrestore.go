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

type suspectKey struct{}

// Suspect returns the context for a job that never returns to an earlier checkpoint on purpose. A commit marker that is ahead then reveals
// a restore that has left no notice, such as that of a copied directory.
func Suspect(ctx context.Context) context.Context { return context.WithValue(ctx, suspectKey{}, true) }

// Check returns an error if the job may have been restored, and the commit marker in a target is beyond the restored checkpoint. It must
// precede any change of the marker.
func Check(ctx context.Context, target string, marked, restored flow.Epoch) error {
	n := noticeOf(ctx)
	suspected := n != nil && restored > 0 && ctx.Value(suspectKey{}) != nil
	if marked <= restored || !suspected && !Pending(ctx) {
		return nil
	}
	return n.stop(fmt.Errorf("%s is ahead of the backup that was restored: it has the output up to checkpoint %d, and the backup has checkpoint %d",
		target, marked, restored))
}

// CheckUnmarked is [Check] for a target without a commit marker, which may always be ahead.
func CheckUnmarked(ctx context.Context, target string) error {
	if !Pending(ctx) {
		return nil
	}
	return noticeOf(ctx).stop(fmt.Errorf("%s may be ahead of the backup that was restored, and has no commit marker that would show it", target))
}

// Pending reports whether the job has just been restored.
func Pending(ctx context.Context) bool {
	n := noticeOf(ctx)
	return n != nil && n.Pending.Load()
}

func noticeOf(ctx context.Context) *Notice {
	n, _ := ctx.Value(contextKey{}).(*Notice)
	return n
}

func (n *Notice) stop(cause error) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeTargetDiverged.Wrap(cause,
		n.Resume.Prefix("to continue, remove the later output from the target or accept it, and "),
		flow.StartFresh.Remedy().Prefix("to write the whole result again, empty the target and "))}
}
