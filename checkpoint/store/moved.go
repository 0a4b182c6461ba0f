package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path"

	"github.com/weirflow/weir/checkpoint"
)

// MovedError is the error for data that package move has marked. It is also the stored form of the mark.
type MovedError struct {
	// ID is random, and the same in the marks of both locations.
	ID   string `json:"id" msgpack:"id"`
	From string `json:"from" msgpack:"from"`
	To   string `json:"to" msgpack:"to"`
	// Incomplete is set in the destination.
	Incomplete bool `json:"incomplete,omitempty" msgpack:"incomplete"`
}

// Error implements error.
func (e *MovedError) Error() string {
	if e.Incomplete {
		return fmt.Sprintf("the move from %s to %s is unfinished or cancelled; use %[1]s, or repeat `weir storage move`", e.From, e.To)
	}
	return fmt.Sprintf("the data has been moved from %s to %s; use that location", e.From, e.To)
}

// MarkNumber is the number of a mark that follows all entries of a log.
const MarkNumber = 9_000_000_000_000_000_000

// DeleteDurably deletes an object that must not return after a power failure.
func DeleteDurably(ctx context.Context, st Storage, key string) error {
	s, ok := st.(settler)
	if err := st.Delete(ctx, key); err != nil || !ok {
		return err
	}
	for folder := path.Dir(key); ; folder = path.Dir(folder) { // Empty directories are deleted too.
		if err := s.settle(folder); folder == "." || !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
}

// Prefix returns the prefix of all keys of the job.
func (j *Job) Prefix() string { return j.root }

// unreadableManifest stops earlier releases, which ignore [Entry.Moved]. If they could not read the entry itself, they would find no trace
// of the job's version, and might start it with empty state.
func unreadableManifest() []byte {
	b := checkpoint.AppendManifest(nil, &checkpoint.Manifest{})
	b = b[:len(b)-4]
	b[4] = math.MaxUint8
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// IncompleteMark returns an object whose presence prevents the job from starting.
func (j *Job) IncompleteMark(m *MovedError) (key string, data []byte) {
	return j.log.Key(MarkNumber), AppendEntry(nil, &Entry{Kind: Committed, Version: math.MaxInt64, Manifest: unreadableManifest(), Moved: m})
}

// Moved returns the mark in the job's log, or nil, and the number of its entry.
func (j *Job) Moved(ctx context.Context) (*MovedError, uint64, error) {
	v, _, err := j.viewMarked(ctx)
	if e, ok := v.mark(); ok {
		return e.Moved, e.Number, err
	}
	return nil, 0, err
}

func (v View) mark() (Numbered, bool) {
	for _, e := range v.Entries {
		if e.Moved != nil {
			return e, true
		}
	}
	return Numbered{}, false
}

// MarkMoved appends a claim, which fences the running attempt, and a mark, which prevents further ones. It does nothing if the log has a mark.
func (j *Job) MarkMoved(ctx context.Context, m *MovedError) error {
	for {
		_, _, err := j.Claim(ctx, 0)
		if _, marked := errors.AsType[*MovedError](err); marked {
			return nil
		}
		if err == nil {
			c := j.currentClaim()
			j.setClaim(nil)
			e := j.newEntry(Committed, c, c.epoch)
			e.Manifest = unreadableManifest()
			e.Moved = m
			err = j.appendEntry(ctx, c, e)
		}
		if !errors.Is(err, ErrFenced) {
			return err
		}
	}
}

// UnmarkMoved undoes [Job.MarkMoved] for the move with an id.
func (j *Job) UnmarkMoved(ctx context.Context, id string) error {
	v, _, err := j.viewMarked(ctx)
	e, ok := v.mark()
	if !ok || e.Moved.ID != id {
		return err
	}
	e.Kind = Removed
	e.Manifest = nil
	e.Moved = nil
	return j.put(ctx, j.log.Key(e.Number), AppendEntry(nil, e.Entry))
}
