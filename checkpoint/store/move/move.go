// Package move moves the data of a job, or of a SQL server, to another storage while it is in use. docs/format/moves.md specifies its
// objects. The steps are:
//
//  1. Mark the destination as incomplete.
//  2. Copy the immutable objects, until few are new.
//  3. Mark the source as moved, and stop its writer with a claim.
//  4. Copy the remainder.
//  5. Record the outcome in the source, with a conditional write. A cancellation competes for the same key.
//  6. Delete the mark of the destination.
//
// Invariants:
//
//  1. At most one of the two locations has data and no mark, and that one has every acknowledged commit.
//  2. The next step follows from the two storages alone, so a move can be repeated after a crash at any point.
//  3. Only objects that were listed before the outcome was recorded are copied or deleted. A process that was paused therefore does not
//     damage a destination that is in use.
//
// A [Move] belongs to one goroutine. Several processes may run the same move.
package move

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
)

// Data is what is moved.
type Data interface {
	fmt.Stringer
	// List returns the sizes of its objects.
	List(context.Context, store.Storage) (map[string]int64, error)
	// Outcomes returns the prefix of the outcomes of its moves.
	Outcomes() string
	// Immutable reports whether an object may be copied while the writer runs. The others must fit into memory.
	Immutable(key string, size int64) bool
	// Fences reports whether an object may be a mark or a claim, which remains when a source is deleted.
	Fences(key string, size int64) bool
	// IncompleteMark returns the mark of a destination.
	IncompleteMark(*store.MovedError) (key string, data []byte)
	// Mark returns the mark in a storage, or nil.
	Mark(context.Context, store.Storage) (*store.MovedError, error)
	// Stop marks a source and fences its writers, unless that has been done. It returns a test for the keys that must not be copied.
	Stop(context.Context, store.Storage, *store.MovedError) (omit func(key string) bool, _ error)
	// Unmark removes the marks that Stop has written for a move, and last the one that Mark returns.
	Unmark(ctx context.Context, st store.Storage, id string) error
}

// Location is a storage and its directory or URL, which must be spelled in the same way when a move is repeated.
type Location struct {
	store.Storage
	Name string
}

// Move describes a move.
type Move struct {
	Data     Data
	From, To Location
	// Progress, if set, is called after each object, by one goroutine at a time.
	Progress func(moves.Progress)
	Retry    store.RetryPolicy

	progress moves.Progress
}

var (
	// ErrCancelled is returned by [Move.Run] if another process has cancelled the move.
	ErrCancelled = errors.New("the move has been cancelled")
	// ErrNoData is wrapped by the error for an empty source.
	ErrNoData = errors.New("there is nothing to move")
	// ErrOccupied is wrapped by the error for a destination that has other data.
	ErrOccupied = errors.New("the destination is not empty")
)

// state is what the storages say about a move.
type state struct {
	// id is empty if the move has not begun, and outcome if it has not been decided.
	id      string
	outcome moves.Phase
	// source and destination are the marks.
	source, destination *store.MovedError
}

func (m *Move) withRetries() {
	m.From.Storage = store.Retry(m.From.Storage, m.Retry)
	m.To.Storage = store.Retry(m.To.Storage, m.Retry)
}

// owns reports whether a mark is that of this move's destination.
func (m *Move) owns(mark *store.MovedError) bool {
	return mark != nil && mark.Incomplete && mark.From == m.From.Name
}

func (m *Move) sourceMark(ctx context.Context) (*store.MovedError, error) {
	mark, err := m.Data.Mark(ctx, m.From.Storage)
	if mark != nil && (mark.Incomplete || mark.To != m.To.Name) {
		return nil, fmt.Errorf("%s: %w", m.Data, mark)
	}
	return mark, err
}

func (m *Move) read(ctx context.Context) (s state, err error) {
	if s.destination, err = m.Data.Mark(ctx, m.To.Storage); err != nil {
		return s, fmt.Errorf("reading %s: %w", m.To.Name, err)
	}
	switch s.source, err = m.sourceMark(ctx); {
	case err != nil:
		return s, err
	case s.source != nil:
		s.id = s.source.ID
	case m.owns(s.destination):
		s.id = s.destination.ID
	default:
		return s, nil
	}
	s.outcome, err = m.outcome(ctx, m.From, s.id)
	return s, err
}

func (m *Move) outcome(ctx context.Context, source Location, id string) (moves.Phase, error) {
	data, err := store.ReadAll(ctx, source, m.Data.Outcomes()+id)
	switch outcome := moves.Phase(data); {
	case errors.Is(err, store.ErrNotFound):
		return "", nil
	case err != nil || outcome == moves.Done || outcome == moves.Cancelled:
		return outcome, err
	}
	return "", fmt.Errorf("%s in %s is damaged; restore it from a backup", m.Data.Outcomes()+id, source.Name)
}

// create stores an object unless it exists.
func (m *Move) create(ctx context.Context, at Location, key string, data []byte) error {
	err := m.Retry.Do(ctx, int64(len(data)), func(ctx context.Context) error { return at.PutIfAbsent(ctx, key, data) })
	if errors.Is(err, store.ErrExists) {
		return nil
	}
	return err
}

// decide proposes an outcome, and returns the one that counts.
func (m *Move) decide(ctx context.Context, id string, proposed moves.Phase) (moves.Phase, error) {
	if err := m.create(ctx, m.From, m.Data.Outcomes()+id, []byte(proposed)); err != nil {
		return "", err
	}
	return m.outcome(ctx, m.From, id)
}

// Check returns the size of the data, or the reason why the move cannot begin. It changes nothing.
func (m *Move) Check(ctx context.Context) (size int64, _ error) {
	m.withRetries()
	s, err := m.read(ctx)
	if err != nil {
		return 0, err
	}
	return m.check(ctx, s)
}

func (m *Move) check(ctx context.Context, s state) (size int64, _ error) {
	objects, err := m.list(ctx, m.From)
	if err != nil {
		return 0, err
	} else if len(objects) == 0 {
		return 0, fmt.Errorf("%w: %s are not in %s", ErrNoData, m.Data, m.From.Name)
	}
	for _, n := range objects {
		size += n
	}
	if s.outcome != "" || m.owns(s.destination) {
		return size, nil
	}
	if s.destination != nil { // What has been moved away may be replaced.
		if outcome, err := m.outcome(ctx, m.To, s.destination.ID); err != nil || outcome == moves.Done {
			return size, err
		}
	}
	objects, err = m.list(ctx, m.To)
	if len(objects) > 0 {
		return 0, fmt.Errorf("%w: %s already exist in %s; delete them there, or choose another location", ErrOccupied, m.Data, m.To.Name)
	}
	return size, err
}

// Run begins or continues the move. When it has succeeded, the destination can be used.
func (m *Move) Run(ctx context.Context) error {
	m.withRetries()
	for first := true; ; first = false {
		s, err := m.read(ctx)
		switch {
		case err != nil:
		case s.outcome == moves.Done:
			return m.release(ctx, s)
		case s.outcome == moves.Cancelled:
			if err := m.Data.Unmark(ctx, m.From.Storage, s.id); err != nil || !first {
				return cmp.Or(err, ErrCancelled)
			}
			err = m.begin(ctx, state{destination: s.destination})
		case !m.owns(s.destination):
			err = m.begin(ctx, s)
		default:
			err = m.transfer(ctx, s)
		}
		if err != nil {
			return err
		}
	}
}

// begin marks the destination.
func (m *Move) begin(ctx context.Context, s state) error {
	if _, err := m.check(ctx, s); err != nil {
		return err
	}
	key, data := m.Data.IncompleteMark(&store.MovedError{ID: cmp.Or(s.id, rand.Text()), From: m.From.Name, To: m.To.Name, Incomplete: true})
	if s.destination == nil {
		return m.create(ctx, m.To, key, data)
	}
	if err := m.deleteMarked(ctx, m.To, s.destination.ID, m.Data.Fences); err != nil {
		return err
	}
	return m.To.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

// release makes the destination usable.
func (m *Move) release(ctx context.Context, s state) error {
	if m.owns(s.destination) {
		return store.DeleteDurably(ctx, m.To.Storage, m.markKey())
	}
	objects, err := m.list(ctx, m.To)
	if err == nil && len(objects) == 0 {
		return fmt.Errorf("%s have been moved to %s, but this host does not find them there; a directory must be shared by all hosts", m.Data, m.To.Name)
	}
	return err
}

func (m *Move) markKey() string {
	key, _ := m.Data.IncompleteMark(&store.MovedError{})
	return key
}

// clear deletes the copy that a cancelled move has left. The mark remains, because a paused process may still add to the copy.
func (m *Move) clear(ctx context.Context, id string) error {
	if mark, err := m.Data.Mark(ctx, m.To.Storage); mark == nil || mark.ID != id {
		return err
	}
	return m.deleteMarked(ctx, m.To, id, nil)
}

// Cancel makes the source usable again, even if the destination cannot be reached; the result's Error then says so. If the copy is already
// complete, Cancel finishes the move instead.
func (m *Move) Cancel(ctx context.Context) (moves.Progress, error) {
	m.withRetries()
	mark, err := m.sourceMark(ctx)
	if err != nil {
		return moves.Progress{}, err
	}
	if mark == nil {
		mark, err = m.Data.Mark(ctx, m.To.Storage)
		if !m.owns(mark) {
			return m.cancelled(err), ctx.Err()
		}
	}
	switch outcome, err := m.decide(ctx, mark.ID, moves.Cancelled); {
	case err != nil:
		return moves.Progress{}, err
	case outcome == moves.Done:
		return moves.Progress{Phase: moves.Done}, m.Run(ctx)
	}
	if err := m.Data.Unmark(ctx, m.From.Storage, mark.ID); err != nil {
		return moves.Progress{}, err
	}
	return m.cancelled(m.clear(ctx, mark.ID)), ctx.Err()
}

func (m *Move) cancelled(cleanup error) moves.Progress {
	p := moves.Progress{Phase: moves.Cancelled}
	if cleanup != nil {
		p.Error = fmt.Sprintf("an incomplete copy may remain in %s: %v", m.To.Name, cleanup)
	}
	return p
}

// DeleteSource finishes the move, and then deletes the source, except for what keeps it marked and fenced.
func (m *Move) DeleteSource(ctx context.Context) error {
	if err := m.Run(ctx); err != nil {
		return err
	}
	mark, err := m.sourceMark(ctx)
	if mark == nil {
		return err
	}
	m.progress.Phase = moves.Deleting
	m.report()
	return m.deleteMarked(ctx, m.From, mark.ID, m.Data.Fences)
}
