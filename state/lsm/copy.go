package lsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/portable"
)

// intake finds, or adds, the state that entries of a snapshot are for.
func (s *Store) intake(stored state.Stored) (*held, error) {
	for _, h := range s.states {
		if !sameState(h.stored.Descriptor, stored.Descriptor) {
			continue
		}
		if !h.stored.Schema.Holds(stored.Schema) {
			return nil, fmt.Errorf("%w: two snapshots that are restored together hold %s with different types", state.ErrIncompatible, stored.Descriptor)
		}
		return h, nil
	}
	h, err := s.hold(stored)
	if err == nil {
		h.from = make([]int, s.opts.KeyGroups.Len())
	}
	return h, err
}

// takes counts an entry from snapshot number n, and refuses it if another one had
// entries of the state in the key group.
func (h *held) takes(g, first flow.KeyGroup, n int) error {
	if f := &h.from[g-first]; *f == 0 {
		*f = n
	} else if *f != n {
		return fmt.Errorf("%w: %s: two snapshots hold entries of key group %d: %w", state.ErrCorrupt, h.stored.Descriptor, g, errTwice)
	}
	h.count++
	if h.counts != nil {
		h.counts[g-first]++
	}
	return nil
}

// copyPortable takes entries from snapshot number n.
func (s *Store) copyPortable(ctx context.Context, n int, from *state.Saved) error {
	for _, name := range from.Files.Names() {
		r, err := from.Files.Open(ctx, name)
		if err == nil {
			err = errors.Join(s.copyStream(ctx, n, r, from.Takes), r.Close())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (s *Store) copyStream(ctx context.Context, n int, r io.Reader, takes func(flow.OperatorID) bool) error {
	in, err := portable.NewReader(r)
	if err != nil {
		return err
	}
	if err := in.Header().Check(s.opts.MaxParallelism); err != nil {
		return err
	}
	to := map[uint16]*held{}
	for _, st := range in.Header().States {
		if takes(st.Descriptor.Operator) {
			if to[st.ID], err = s.intake(st.Stored); err != nil {
				return err
			}
		}
	}
	p := s.newPart()
	flush := func() error {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		err := s.guarded(func() error { return s.writePart(p, true) })
		p.reset()
		return err
	}
	for {
		e, err := in.Next()
		if errors.Is(err, io.EOF) {
			return flush()
		}
		if err != nil {
			return err
		}
		h := to[e.ID]
		if h == nil || !s.opts.KeyGroups.Contains(e.Group) {
			continue
		}
		if err := h.takes(e.Group, s.opts.KeyGroups.First, n); err != nil {
			return err
		}
		p.add(e.Group, h.id, e.Key, e.Value)
		if p.full() {
			if err := flush(); err != nil {
				return err
			}
		}
	}
}

// copyLSM takes ranges from snapshot number n.
func (s *Store) copyLSM(ctx context.Context, n int, from *state.Saved, m *meta) error {
	dir := s.fs.PathJoin(s.dirFrom, fmt.Sprint(n))
	if err := s.fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := s.fetch(ctx, s.whole(from, m, dir)); err != nil {
		return err
	}
	o := s.pebbleOptions()
	o.ReadOnly = len(m.Changelog) == 0
	o.ErrorIfNotExists = true
	err := s.guarded(func() error {
		db, err := pebble.Open(dir, o)
		if err != nil {
			return damaged(err)
		}
		err = s.replay(ctx, db, from, m)
		if errors.Is(err, errAbandoned) {
			return err
		}
		if err == nil {
			err = s.copyRanges(ctx, n, db, m, from.Takes)
		}
		return errors.Join(err, db.Close())
	})
	return errors.Join(err, s.fs.RemoveAll(dir))
}

func (s *Store) copyRanges(ctx context.Context, n int, db *pebble.DB, m *meta, takes func(flow.OperatorID) bool) error {
	type origin struct {
		id uint16
		to *held
	}
	var states []origin
	for _, st := range m.States {
		if takes(st.Descriptor.Operator) {
			h, err := s.intake(st.Stored)
			if err != nil {
				return err
			}
			states = append(states, origin{st.ID, h})
		}
	}
	slices.SortFunc(states, func(a, b origin) int { return int(a.to.id) - int(b.to.id) }) // the order of what is written
	t := &tables{s: s, db: s.db}
	var end []byte
	first := max(m.KeyGroups.First, s.opts.KeyGroups.First)
	for g := first; g < min(m.KeyGroups.End, s.opts.KeyGroups.End); g++ {
		if ctx.Err() != nil {
			t.discard()
			return context.Cause(ctx)
		}
		for _, st := range states {
			var failed error
			err := scan(db, appendPrefix(nil, g, st.id), &end, nil, func(key, value []byte) bool {
				if failed = st.to.takes(g, s.opts.KeyGroups.First, n); failed == nil {
					failed = t.add(g, st.to.id, key, value)
				}
				return failed == nil
			})
			if err != nil {
				err = damaged(err)
			}
			if err := errors.Join(failed, err); err != nil {
				t.discard()
				return err
			}
		}
	}
	return t.finish(ctx)
}
