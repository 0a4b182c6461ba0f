// Package hybrid provides a source that reads several sources in sequence, for example a backfill from files followed
// by the live topic.
//
// Each of the sources is a phase, numbered from 0. All phases except the last must be bounded. A switch starts the next
// phase once all splits of the previous phase have been read to the end.
//
// Invariants:
//
//  1. No subtask reads a record of a phase before all records of the earlier phases have been read.
//  2. The source of a phase is created at the switch and not earlier, so it may start at a position that is known only
//     then, such as the end of the backfill.
//  3. The id of a split is "phase:id", where id is assigned by the phase's source, and the enumerator's snapshot
//     includes the phase. A restored job therefore resumes in the phase that it was in.
//  4. The source holds back the watermark during a switch, however long the switch takes.
//  5. A bounded phase whose splits are assigned on demand, such as a set of files, is a backfill: its records are in no
//     particular order, so it does not advance the watermark while it is read (see [operator.BackfillReader]).
//
// Records that are in two phases are read twice, unless the later phase starts after them (see [After]) or
// [Source.SkipOverlap] removes them.
//
// The enumerator must be notified of every split that has been read to the end, including those that ended between the
// enumerator's snapshot and the readers' snapshots. On restore, the job notifies it of the splits that are in no
// reader's snapshot. A repeated notification is harmless.
//
// Splits are distributed evenly as soon as they are discovered ([operator.AssignSpread]), because a phase may have
// unbounded splits. If a phase reads one split at a time, its splits wait in the subtask to which they were assigned.
package hybrid

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Next creates the source of a phase. It is called at the switch, and again in any other process that needs the source
// for reading, such as a remote subtask or a restored job. The start position of the source is used only at the switch.
type Next[T any] func(ctx context.Context) (operator.Source[T], error)

// Versioned is implemented by enumerators whose splits make up a version of a table, and which therefore know where the
// next phase starts. Version is called after all splits have been discovered.
type Versioned interface{ Version() table.Version }

// After returns a Next that continues where the previous phase ended, if the enumerator of that phase is [Versioned].
// The version is preserved across restarts. It is empty when follow is called only to create a reader, whose splits
// already contain their start positions.
func After[T any](follow func(ctx context.Context, read table.Version) (operator.Source[T], error)) Next[T] {
	return func(ctx context.Context) (operator.Source[T], error) {
		read, _ := ctx.Value(readKey{}).(table.Version)
		return follow(ctx, read)
	}
}

// readKey is the key of the version in the context of a [Next].
type readKey struct{}

// Source is an operator.Source with several phases.
type Source[T any] struct {
	first   operator.Source[T]
	next    []Next[T]
	bounded bool
	overlap *Overlap[T] // nil unless SkipOverlap was called
	mu      struct {
		sync.Mutex
		made map[int]operator.Source[T] // the newest of each phase
	}
}

var _ operator.Source[int] = (*Source[int])(nil)

// New returns a source that reads first to its end, and then the source that each next creates, in order.
func New[T any](first operator.Source[T], next ...Next[T]) *Source[T] {
	s := &Source[T]{first: first, next: next}
	s.mu.made = map[int]operator.Source[T]{0: first}
	return s
}

// Then returns a Next for a source that is known in advance.
func Then[T any](src operator.Source[T]) Next[T] {
	return func(context.Context) (operator.Source[T], error) { return src, nil }
}

// Bounded declares that the last phase is bounded too. Otherwise the source is treated as unbounded, because the last
// phase is not known in advance. It modifies and returns s.
func (s *Source[T]) Bounded() *Source[T] {
	s.bounded = true
	return s
}

// Info describes the source.
func (s *Source[T]) Info() operator.SourceInfo {
	info := operator.SourceInfo{Kind: "hybrid", Unbounded: !s.bounded, Assign: operator.AssignSpread}
	info.Attrs = append(info.Attrs, graph.Attr{Key: "phases", Value: strconv.Itoa(1 + len(s.next))})
	if s.first != nil {
		first := s.first.Info()
		info.Transactional = first.Transactional
		info.Attrs = append(info.Attrs, graph.Attr{Key: "first", Value: first.Kind})
		for _, a := range first.Attrs {
			info.Attrs = append(info.Attrs, graph.Attr{Key: "first " + a.Key, Value: a.Value})
		}
	}
	return info
}

// Validate checks the first source, as far as that is possible before the job runs.
func (s *Source[T]) Validate() error {
	if v, ok := s.first.(interface{ Validate() error }); ok {
		return v.Validate()
	}
	return nil
}

// last is the number of the last phase.
func (s *Source[T]) last() int { return len(s.next) }

// enter creates a new source for a phase.
func (s *Source[T]) enter(ctx context.Context, phase int) (operator.Source[T], error) {
	if phase < 0 || phase > s.last() {
		return nil, fmt.Errorf("hybrid: there is no phase %d, the phases are 0 to %d; a job can resume only with the phases that it started with", phase, s.last())
	}
	src := s.first
	if phase > 0 {
		var err error
		if src, err = s.next[phase-1](ctx); err != nil {
			return nil, fmt.Errorf("hybrid: creating the source of phase %d: %w", phase, err)
		}
	}
	if src == nil {
		return nil, fmt.Errorf("hybrid: the source of phase %d is nil", phase)
	}
	if info := src.Info(); info.Unbounded && (phase < s.last() || s.bounded) {
		if s.bounded && phase == s.last() {
			return nil, fmt.Errorf("hybrid: phase %d (%s) is unbounded, but the source was declared as bounded", phase, info.Kind)
		}
		return nil, fmt.Errorf("hybrid: phase %d (%s) is unbounded, so phase %d would never start; make it bounded", phase, info.Kind, phase+1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.made[phase] = src
	return src, nil
}

// source returns a source of a phase for a reader, which needs no start position.
func (s *Source[T]) source(ctx context.Context, phase int) (operator.Source[T], error) {
	s.mu.Lock()
	src := s.mu.made[phase]
	s.mu.Unlock()
	if src != nil {
		return src, nil
	}
	return s.enter(ctx, phase)
}

// Enumerator creates the job's split enumerator.
func (s *Source[T]) Enumerator() (operator.Enumerator, error) {
	if s.first == nil {
		return nil, errors.New("hybrid: the first source is nil")
	}
	e := &enumerator[T]{source: s, unfinished: map[string]bool{}}
	if s.overlap != nil {
		if s.overlap.Identify == nil {
			return nil, errors.New("hybrid: SkipOverlap requires the function Identify")
		}
		e.tail = newTail()
	}
	return e, nil
}

// Reader creates the reader of one subtask.
func (s *Source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	r := &reader[T]{source: s, ctx: ctx, phases: map[int]*phase[T]{}}
	if s.overlap != nil && s.overlap.Identify != nil {
		r.trimmer = trimmer[T]{Overlap: s.overlap, log: ctx.Log, identify: s.overlap.Identify(), boundaries: map[string]*boundary{}}
	}
	return r, nil
}

// splitID is the id of a phase's split.
func splitID(phase int, id string) string { return strconv.Itoa(phase) + ":" + id }

func parseID(s string) (phase int, id string, err error) {
	number, id, ok := strings.Cut(s, ":")
	phase, err = strconv.Atoi(number)
	if !ok || err != nil || phase < 0 {
		return 0, "", fmt.Errorf("hybrid: split %q names no phase", s)
	}
	return phase, id, nil
}

// inPhase adds the number of a phase to an error of its source.
func inPhase(phase int, err error) error {
	return flow.During(fmt.Sprintf("hybrid: phase %d", phase), err)
}
