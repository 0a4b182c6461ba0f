package move

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/api/moves"
	"github.com/weirflow/weir/checkpoint/store"
)

const (
	// concurrency is the number of objects that are copied or deleted at a time.
	concurrency = 8
	// objectCost is the number of bytes that take as long to copy as an empty object.
	objectCost = 64 << 10
	// smallPass is the cost of a pass after which the writer is stopped.
	smallPass = 2 << 20
	// maxPasses applies before the writer is stopped, and again after that.
	maxPasses = 20
)

// errSuperseded means that another process has taken the move further.
var errSuperseded = errors.New("the move has advanced")

// list omits the outcomes and the mark of a destination.
func (m *Move) list(ctx context.Context, at Location) (map[string]int64, error) {
	objects, err := m.Data.List(ctx, at.Storage)
	if err != nil {
		return nil, fmt.Errorf("listing %s: %w", at.Name, err)
	}
	delete(objects, m.markKey())
	outcomes := m.Data.Outcomes()
	maps.DeleteFunc(objects, func(key string, _ int64) bool { return strings.HasPrefix(key, outcomes) })
	return objects, nil
}

func (m *Move) report() {
	if m.Progress != nil {
		m.Progress(m.progress)
	}
}

// transfer copies the data, and records the outcome.
func (m *Move) transfer(ctx context.Context, s state) (err error) {
	if s.source == nil {
		err = m.copyRunning(ctx, s.id)
	}
	if err == nil {
		err = m.copyStopped(ctx, s.id)
	}
	if !errors.Is(err, errSuperseded) {
		return err
	}
	outcome, err := m.outcome(ctx, m.From, s.id)
	if outcome == moves.Cancelled { // This process may have marked the source since.
		return cmp.Or(m.Data.Unmark(ctx, m.From.Storage, s.id), ErrCancelled)
	}
	return err
}

// copyRunning ends when little is left, or when the copy no longer gains on the writer.
func (m *Move) copyRunning(ctx context.Context, id string) error {
	previous := int64(math.MaxInt64)
	for range maxPasses {
		cost, err := m.pass(ctx, id, moves.Copying, func(key string, size int64) bool { return !m.Data.Immutable(key, size) })
		if err != nil || cost <= smallPass || cost >= previous {
			return err
		}
		previous = cost
	}
	return nil
}

// copyStopped ends after a pass without changes, because a listing is not atomic, and a fenced writer may finish what it has begun.
func (m *Move) copyStopped(ctx context.Context, id string) error {
	for range maxPasses {
		omit, err := m.Data.Stop(ctx, m.From.Storage, &store.MovedError{ID: id, From: m.From.Name, To: m.To.Name})
		if err != nil {
			return fmt.Errorf("stopping the writer of %s: %w", m.Data, err)
		}
		cost, err := m.pass(ctx, id, moves.Finishing, func(key string, _ int64) bool { return omit(key) })
		if err != nil {
			return err
		}
		if cost == 0 {
			outcome, err := m.decide(ctx, id, moves.Done)
			if outcome == moves.Cancelled {
				return errSuperseded
			}
			return err
		}
	}
	return fmt.Errorf("%s keep changing in %s; stop the process that writes them, and repeat the move", m.Data, m.From.Name)
}

// pass makes the destination equal to a listing of the source, and returns the cost of that.
func (m *Move) pass(ctx context.Context, id string, phase moves.Phase, omit func(string, int64) bool) (cost int64, _ error) {
	present, err := m.list(ctx, m.To)
	if err != nil {
		return 0, err
	}
	wanted, err := m.list(ctx, m.From)
	if err != nil {
		return 0, err
	}
	switch s, err := m.read(ctx); {
	case err != nil:
		return 0, err
	case s.id != id || s.outcome != "" || !m.owns(s.destination) || (s.source == nil) != (phase == moves.Copying):
		return 0, errSuperseded
	}
	maps.DeleteFunc(wanted, omit)
	m.progress = moves.Progress{Phase: phase}
	for key, size := range wanted {
		m.progress.Total += size
		// The first copy of a mutable object is final: what a fenced writer adds to it was not acknowledged.
		if has, ok := present[key]; ok && (has == size || !m.Data.Immutable(key, size)) {
			m.progress.Bytes += size
			delete(wanted, key)
		}
		delete(present, key)
	}
	m.report()
	cost = m.progress.Total - m.progress.Bytes + int64(len(wanted)+len(present))*objectCost
	if err := each(ctx, present, m.To.Delete); err != nil {
		return 0, fmt.Errorf("deleting from %s: %w", m.To.Name, err)
	}
	return cost, m.copyAll(ctx, wanted)
}

func (m *Move) copyAll(ctx context.Context, objects map[string]int64) error {
	var reporting sync.Mutex
	return each(ctx, objects, func(ctx context.Context, key string) error {
		// The writer may have deleted the object. Otherwise the next pass finds it again.
		if err := m.copy(ctx, key, objects[key]); err != nil && !errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("copying %s from %s to %s: %w", key, m.From.Name, m.To.Name, err)
		}
		reporting.Lock()
		defer reporting.Unlock()
		m.progress.Bytes += objects[key]
		m.report()
		return nil
	})
}

func (m *Move) copy(ctx context.Context, key string, size int64) error {
	if !m.Data.Immutable(key, size) {
		data, err := store.ReadAll(ctx, m.From, key)
		if err != nil {
			return err
		}
		return m.create(ctx, m.To, key, data)
	}
	return m.Retry.Do(ctx, size*concurrency, func(ctx context.Context) error {
		r, err := m.From.Get(ctx, key)
		if err != nil {
			return err
		}
		defer r.Close()
		return m.To.Put(ctx, key, r, size)
	})
}

// deleteMarked deletes the objects at a location, provided that it has the mark of a move. keep may be nil.
func (m *Move) deleteMarked(ctx context.Context, at Location, id string, keep func(string, int64) bool) error {
	objects, err := m.list(ctx, at)
	if err != nil {
		return err
	}
	if mark, err := m.Data.Mark(ctx, at.Storage); mark == nil || mark.ID != id {
		return cmp.Or(err, fmt.Errorf("another move has changed %s; repeat the command", at.Name))
	}
	if keep != nil {
		maps.DeleteFunc(objects, keep)
	}
	return each(ctx, objects, at.Delete)
}

// each calls a function concurrently for all keys.
func each[V any](ctx context.Context, objects map[string]V, do func(context.Context, string) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		if running.Err() != nil {
			break
		}
		group.Go(func() error { return do(running, key) })
	}
	return cmp.Or(group.Wait(), context.Cause(ctx))
}
