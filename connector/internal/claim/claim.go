// Package claim decides which checkpoints a sink's committer still has to write. It uses the commit marker that the
// target stores in the same transaction as the rows.
//
// A [Mark] records the last checkpoint that was written, and an [Origin] identifies the job and the sink that it
// belongs to. A committer claims the sink by setting the marker to the checkpoint that its job resumes from, with its
// own run id. This fences an older committer that is still running. Each connector decides how markers are stored.
package claim

import (
	"errors"

	"github.com/weirflow/weir/flow"
)

// ErrReplaced reports that another run of the same job has started to write to the sink.
var ErrReplaced = errors.New("another run of the job has taken over")

// ErrUnknown reports that the commit marker is missing from the target, so that it is unknown whether the rows of the
// checkpoint were written.
var ErrUnknown = errors.New("the commit marker is missing")

// Mark is a commit marker: it records the last checkpoint that a sink has written. It includes the attempt, because a
// run that goes back to an older checkpoint reuses the numbers after it. It includes the run id, because all runs
// without a checkpoint directory have attempt 1.
type Mark struct {
	Attempt flow.Attempt
	Epoch   flow.Epoch
	Run     string
}

// covers reports whether an epoch has been written, or never will have to be.
func (m Mark) covers(e Mark) bool {
	if m.Attempt != e.Attempt {
		return m.Attempt > e.Attempt
	}
	return m.Epoch >= e.Epoch
}

// Origin identifies the job and the sink whose checkpoints are written. A job that starts from another job's savepoint
// commits the pre-committed data of that job under that job's marker.
type Origin struct{ Job, Operator string }

func (o Origin) String() string { return o.Job + "/" + o.Operator }

// Claim is a committer's view of whether it owns the sink.
type Claim struct {
	Own     Origin
	Attempt flow.Attempt
	Run     string
	Claimed bool // the marker in the target has this run's id
}

func (c *Claim) holds(o Origin) bool { return o == c.Own && c.Claimed }

// Written reports whether the checkpoint at of an origin has already been written, according to the marker in the
// target, if there is one. The error is ErrReplaced or ErrUnknown.
func (c *Claim) Written(o Origin, now Mark, there bool, at Mark) (bool, error) {
	switch {
	case c.holds(o) && (!there || now.Run != c.Run):
		return false, ErrReplaced
	case there:
		return now.covers(at), nil
	case o != c.Own || at.Attempt != c.Attempt:
		return false, ErrUnknown
	}
	return false, nil
}

// Next returns the marker for the checkpoint that is being written. The marker of another origin keeps its run id.
func (c *Claim) Next(o Origin, now, at Mark) Mark {
	at.Run = now.Run
	if at.Run == "" {
		at.Run = "-"
	}
	if c.holds(o) {
		at.Run = c.Run
	}
	return at
}
