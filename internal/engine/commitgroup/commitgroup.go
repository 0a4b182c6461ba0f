// Package commitgroup lets several sinks of a job publish a checkpoint in one transaction.
package commitgroup

import (
	"context"
	"errors"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Committer is implemented by the committers of such sinks.
type Committer interface {
	// CommitGroup describes the target. The committers of a job that return the same text form a group.
	CommitGroup() string
	// CommitTogether is called on the first committer of a group, instead of Commit on each. Like Commit, it must be idempotent.
	CommitTogether(ctx context.Context, members []Member) error
}

// Recoverer is implemented by a [Committer] whose group also recovers in one transaction.
type Recoverer interface {
	Committer
	// RecoverTogether is called on the first committer of a group, instead of Recover on each.
	RecoverTogether(ctx context.Context, members []Member, restored flow.Epoch) error
}

// Member is one sink of a group.
type Member struct {
	Committer Committer
	// Committables are in ascending order of their checkpoints. A sink without output has none.
	Committables []operator.Committable
}

// Error attributes an error to one of several sinks, so that the job's failure names that sink.
type Error struct {
	Index int
	Err   error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Attribute attributes an error to a sink. If it wraps the error of another sink, that error is returned instead.
func Attribute(index int, err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{index, err}
}

// IndexOf returns the sink to which an error is attributed, or otherwise.
func IndexOf(err error, otherwise int) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Index
	}
	return otherwise
}

// Renumber converts an error of [Write] for some members of a group to an error of the group.
func Renumber(err error, members []int) error {
	if e, ok := errors.AsType[*Error](err); ok {
		return &Error{members[e.Index], e.Err}
	}
	return err
}
