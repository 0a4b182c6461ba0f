package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
)

// Step tells a follower how far the writer has got.
type Step struct {
	From, To Position
	// Operations, unless nil, is the Pebble batch that leads from From to To.
	Operations []byte
	// Flush is the entry at which a base snapshot last became due. Followers flush their copies too, so that the log can be truncated.
	Flush uint64
}

// TakeStep returns the last commit. Its operations must not be modified.
func (s *Store) TakeStep() Step {
	step := s.step
	step.Flush = s.flushAt
	s.step.Operations = nil
	return step
}

// Continues reports whether [Store.Follow] would apply the operations of a step, and nothing else.
func (s *Store) Continues(step Step) bool {
	return s.db != nil && !s.unusable && step.Operations != nil && step.From == s.position
}

// Follow brings the local copy to the end of a step, and takes over its operations. What it lacks it reads from the storage. It reports
// whether a snapshot would now be exactly that of the step; the copy may be further. It can be called again after any error.
func (s *Store) Follow(ctx context.Context, step Step) (current bool, err error) {
	switch {
	case s.Continues(step):
		s.logLength += uint64(len(step.Operations))
		err = s.applyOperations(step.Operations, step.To, true)
	case s.db == nil || s.unusable || step.To.Writer != s.reached.Writer || s.position.before(step.To):
		err = s.classify(ctx, s.replayTo(ctx, step.To))
	}
	s.step.Operations = nil
	if err != nil || s.position != step.To || s.reached != step.To {
		return false, err
	}
	if (step.Flush > s.flushAt || s.unmarked) && s.persist() {
		s.flushAt = step.Flush
		s.records = 0
		s.logLength = 0
	}
	return true, nil
}

func (s *Store) replayTo(ctx context.Context, target Position) error {
	if err := s.beginReplay(ctx); err != nil || target.before(s.position) {
		return err
	}
	ahead := &readAhead{last: target.Sequence}
	for s.next <= target.Sequence {
		if _, err := s.replayNext(ctx, ahead); err != nil {
			return err
		}
	}
	if target.Offset > 0 && s.unsealed != nil {
		if err := s.replayTail(ctx, target.Offset); err != nil {
			return err
		}
	}
	if s.position != target {
		return fmt.Errorf("entry %d of the log is not the one that the primary has written; give all servers the same storage", target.Sequence)
	}
	return nil
}

// classify notes whether the error of a replay calls for another base snapshot.
func (s *Store) classify(ctx context.Context, err error) error {
	if errors.Is(err, store.ErrNotFound) && s.db != nil {
		if latest, failed := s.latestBase(ctx); failed == nil && latest.Sequence > s.position.Sequence {
			err = fmt.Errorf("%w: %w", errUnusable, err)
		}
	}
	if errors.Is(err, errUnusable) && !s.unusable {
		s.o.Log.Info("the local copy of the database is replaced by a base snapshot", "reason", err)
		s.unusable = true
	}
	return err
}

// beginReplay lets [Store.replayNext] continue at the position of the local copy.
func (s *Store) beginReplay(ctx context.Context) error {
	err := s.prepare(ctx)
	s.next = s.position.Sequence + 1
	s.unsealed = nil
	if s.position.Offset > 0 {
		s.unsealed = new(s.position)
	}
	return err
}

// replayNext reads and applies the next entry.
func (s *Store) replayNext(ctx context.Context, ahead *readAhead) (entry, error) {
	e, err := s.readNext(ctx, ahead)
	at := Position{Sequence: s.next, Writer: e.writer}
	switch {
	case err != nil:
	case e.kind == commitEntry:
		err = s.apply(ctx, s.next, &e)
	case e.kind == tailEntry:
		s.unsealed = &at
	case e.kind == claimEntry:
		err = s.replayClaim(ctx, at)
	case e.kind == sealEntry:
		err = s.replaySeal(ctx, at, e.parts)
	}
	s.logLength += uint64(len(e.operations))
	s.next++
	return e, err
}

// replayClaim also reads the latest base snapshot. After the store's own claim, no predecessor deletes the files of that one.
func (s *Store) replayClaim(ctx context.Context, at Position) error {
	latest, err := s.latestBase(ctx)
	if err != nil {
		return err
	}
	if at.Sequence <= latest.Sequence && !slices.Contains(latest.Claims, at.Sequence) { // It has taken the place of a deleted entry.
		return errUnusable
	}
	s.base = latest
	if err := s.recordClaim(at.Sequence); err != nil || s.unsealed != nil {
		return err
	}
	return s.applyOperations(nil, at, true)
}

func (s *Store) replaySeal(ctx context.Context, at Position, length uint32) error {
	if s.unsealed == nil || s.unsealed.Sequence == s.reached.Sequence && length < s.reached.Offset {
		return errUnusable
	}
	if err := s.replayTail(ctx, length); err != nil {
		return err
	}
	s.unsealed = nil
	return s.applyOperations(nil, at, true)
}

// apply writes a committed batch to Pebble.
func (s *Store) apply(ctx context.Context, sequence uint64, commit *entry) error {
	for at := sequence - uint64(commit.parts); at <= sequence; at++ {
		e := *commit
		if at < sequence {
			var err error
			if e, err = s.read(ctx, at); err != nil {
				return err
			} else if e.kind != partEntry { // A claim has taken its place.
				return errUnusable
			}
		}
		if err := s.applyOperations(e.operations, Position{Sequence: sequence, Writer: commit.writer}, at == sequence); err != nil {
			return fmt.Errorf("applying entry %d of the log: %w", at, err)
		}
	}
	if commit.parts > 0 {
		s.step.Operations = nil
	}
	return nil
}

// Claim replays the rest of the log, and becomes its only writer. It restores a base snapshot only if there is no usable local copy.
func (s *Store) Claim(ctx context.Context) error {
	const attempts = 6
	for attempt := 1; ; attempt++ {
		_, _ = rand.Read(s.writer[:]) // It never fails.
		err := s.classify(ctx, s.replayAndClaim(ctx))
		if err == nil {
			s.beginWriting()
			return nil
		}
		if attempt == attempts || !errors.Is(err, errUnusable) && !errors.Is(err, ErrFenced) && !errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("restoring the database at %s: %w", s.o.Prefix, err)
		}
		if err := s.fence(ctx); err != nil {
			return fmt.Errorf("stopping the previous writer of the database at %s: %w", s.o.Prefix, err)
		}
	}
}

func (s *Store) beginWriting() {
	s.reached = s.position // A copy of a storage in use may lack entries of which its base snapshot has a part.
	s.step = Step{To: s.position}
	s.applied.Store(s.position.Sequence)
	s.written.Store(0)
	s.attempted.Store(0)
	s.dueFrom = s.base.Sequence
	s.flushAt = s.base.Sequence
	s.smallCommits = 0
	s.retention = retention{bases: []baseMark{{bytes: s.committedBytes.Load()}}}
	s.truncated.Store(0)
	s.filesChecked = false
	if s.unmarked {
		s.persist()
	}
	s.running.Go(func() { s.takeBases(s.background) })
}

// Resign ends the background work of a writer. The store can then follow another, or claim the log again. No batch may be open.
func (s *Store) Resign() {
	s.stop()
	s.running.Wait()
	s.background, s.stop = context.WithCancel(context.Background())
	s.closeTail()
	s.tailsAllowed = false
}
