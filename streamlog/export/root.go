package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/streamlog"
)

// The requests of an exporter to the root. A repetition of claimMethod only skips a serial number.
const (
	claimMethod   streamlog.Method[claim, int64]      = "export.claim"
	outcomeMethod streamlog.Method[outcome, struct{}] = "export.outcome"
)

// claim precedes a change to a table.
type claim struct {
	Stream streamlog.Stream
	By     streamlog.Shard
	// Commits is 1 before a commit, and 0 after the creation of the table.
	Commits int64
}

// outcome reports a round. Failure is empty if it has succeeded.
type outcome struct {
	Stream  streamlog.Stream
	By      streamlog.Shard
	Failure string
	// Diverged means that the failure is a [streamlog.ErrConflict], after which the table must not be read as the stream's history.
	Diverged bool
}

// reportedError is the failure of another shard's exporter.
type reportedError struct{ *outcome }

func (e reportedError) Error() string { return e.Failure }

// Is implements the interface of errors.Is.
func (e reportedError) Is(target error) bool { return e.Diverged && target == streamlog.ErrConflict }

func (e *Exporter) isRoot() bool { return e.log.Shard() == streamlog.Root }

// claim stores the location of the table, and returns the serial number for the next commit.
func (x *export) claim(ctx context.Context, commits int64) (int64, error) {
	c := claim{x.stream, x.log.Shard(), commits}
	if x.isRoot() {
		return x.grant(ctx, c)
	}
	return claimMethod.Call(ctx, x.log, streamlog.Root, c)
}

func (e *Exporter) grant(ctx context.Context, c claim) (int64, error) {
	e.recording.Lock()
	defer e.recording.Unlock()
	if err := e.checkExporter(c.Stream, c.By); err != nil {
		return 0, err
	}
	next := record{c.Stream.Config[streamlog.IcebergLocation], e.recordOf(idOf(c.Stream)).Serial + c.Commits}
	return next.Serial, e.store(ctx, idOf(c.Stream), &next)
}

// checkExporter refuses an exporter that has not yet noticed a move, or a change of the location.
func (e *Exporter) checkExporter(of streamlog.Stream, by streamlog.Shard) error {
	st, err := e.log.Stream(of.Name)
	if err != nil || st.ID != of.ID || st.Config[streamlog.IcebergLocation] != of.Config[streamlog.IcebergLocation] {
		return fmt.Errorf("stream %q has been deleted, or has another %s", of.Name, streamlog.IcebergLocation)
	}
	leader, err := e.log.Leader(streamlog.Partition{Stream: of.Name})
	if err == nil && leader.Shard != by {
		return fmt.Errorf("%w: the export of stream %q has moved with its first partition", streamlog.ErrNotLeader, of.Name)
	}
	return err
}

// report tells the root how a round has ended, unless it and the one before have succeeded.
func (x *export) report(ctx context.Context, failure error) error {
	if x.isRoot() || failure == nil && x.healthy {
		return nil
	}
	o := outcome{Stream: x.stream, By: x.log.Shard()}
	if failure != nil {
		o.Failure = failure.Error()
		o.Diverged = errors.Is(failure, streamlog.ErrConflict)
	}
	_, err := outcomeMethod.Call(ctx, x.log, streamlog.Root, o)
	x.healthy = failure == nil && err == nil
	return err
}

func (e *Exporter) noteOutcome(_ context.Context, o outcome) (struct{}, error) {
	err := e.checkExporter(o.Stream, o.By)
	if err == nil && o.Failure == "" {
		e.failures.Delete(o.Stream.ID)
	} else if err == nil {
		e.failures.Store(o.Stream.ID, reportedError{&o})
	}
	return struct{}{}, err
}
