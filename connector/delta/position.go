package delta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
)

// position is a version of one particular table. The number alone does not suffice: a table that is recreated, or
// restored from a backup, uses the same numbers again, and after a log cleanup an absent commit is not one that is yet
// to be written. A position therefore has an anchor, the file from which the version was read. Cleanups delete the
// oldest commits first, so the commits after an unchanged anchor are its successors.
//
// The exported fields are stored in checkpoints; docs/format/file.md describes them. A restored position has no anchor.
type position struct {
	Version version `msgpack:"version"`
	// Table is the id in the table's metadata, and Hash that of the commit's contents. They are zero if unknown.
	Table string `msgpack:"table,omitempty"`
	Hash  uint64 `msgpack:"hash,omitempty"`

	anchor string
	stat   lake.Entry
}

// noPosition precedes the first version of every table.
var noPosition = position{Version: newest}

// ErrConflict is wrapped by the error for a change by another writer after which the job cannot continue.
var ErrConflict = errors.New("another writer has changed the table")

// changed returns an error that wraps ErrConflict.
func changed(table, format string, args ...any) error {
	return fmt.Errorf("delta: %w %s: %s", ErrConflict, table, fmt.Sprintf(format, args...))
}

// errStale reports a position whose successors cannot be found by their numbers. [log.reload] finds the cause.
var errStale = errors.New("delta: the table's log was cleaned up or replaced while it was in use")

// verify returns errStale unless the anchor of a position is unchanged.
func (l *log) verify(ctx context.Context, p position) error {
	if p.anchor == "" {
		return errStale
	}
	stat, err := l.Stat(ctx, l.entry(p.anchor))
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && !stat.Same(p.stat):
		return errStale
	case err != nil:
		return fmt.Errorf("delta: checking version %d of %s: %w", p.Version, l.at, err)
	}
	return nil
}

// advance passes all commits after a position to apply. After an error the caller must discard them: if it is errStale,
// they may belong to another table.
func (l *log) advance(ctx context.Context, from position, apply func(*commit) error) error {
	if from.anchor == "" {
		return errStale
	}
	checkpointed, err := l.lastCheckpoint(ctx)
	if err != nil {
		return err
	}
	for v := from.Version + 1; err == nil; v++ {
		var stat lake.Entry
		if stat, err = l.Stat(ctx, l.entry(commitName(v))); errors.Is(err, fs.ErrNotExist) {
			if v <= checkpointed { // An interrupted cleanup can leave the anchor and delete its successors.
				return errStale
			}
			return l.verify(ctx, from)
		} else if err != nil {
			return fmt.Errorf("delta: checking for version %d of %s: %w", v, l.at, err)
		}
		var c *commit
		if c, err = l.readCommit(ctx, v); err == nil {
			c.stat = stat
			err = apply(c)
		}
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(l.verify(ctx, from), errStale) {
		return errStale
	}
	return err
}

// reload returns the latest version of the table, which must descend from the given position. remedy completes the
// error if it does not.
func (l *log) reload(ctx context.Context, from position, remedy flow.Remedy) (*state, error) {
	s, err := l.load(ctx, newest, time.Time{})
	switch {
	case from.Version == newest:
		return s, err
	case errors.Is(err, ErrNoTable):
		return nil, flow.CodePositionLost.Wrap(changed(l.at, "it was dropped or moved"), remedy.Prefix("put it back, or "))
	case err != nil:
		return nil, err
	}
	var hash uint64
	if c, err := l.readCommit(ctx, from.Version); err == nil {
		hash = c.hash
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if cause := divergence(from, s.position, hash); cause != "" {
		return nil, flow.CodePositionLost.Wrap(changed(l.at, "%s", cause), remedy)
	}
	return s, nil
}

// divergence returns why the latest version does not descend from an earlier position, or "" if it does. hash is that
// of the commit that now has the position's number, or 0 if the log has none.
func divergence(from, latest position, hash uint64) string {
	switch {
	case hash != 0 && hash == from.Hash: // A commit that replaces the table within one log may change its id.
		return ""
	case from.Table != "" && from.Table != latest.Table:
		return fmt.Sprintf("it was dropped and recreated, so that its id is %s instead of %s", latest.Table, from.Table)
	case latest.Version < from.Version:
		return fmt.Sprintf("it was recreated or restored from a backup, so that its latest version is %d, "+
			"although the job has seen version %d", latest.Version, from.Version)
	case hash != 0 && from.Hash != 0:
		return fmt.Sprintf("it was restored from a backup and then modified, so that version %d is not the one that the job has seen",
			from.Version)
	}
	return ""
}
