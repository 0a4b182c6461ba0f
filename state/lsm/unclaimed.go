package lsm

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// unclaimed returns the restored state with a name, or nil if there is none or it has been registered.
func (s *Store) unclaimed(d state.Descriptor) *held {
	for _, h := range s.states {
		if h.paged == nil && sameState(h.stored.Descriptor, d) {
			return h
		}
	}
	return nil
}

// rewrite moves the entries of a restored state that has another schema into a registered one.
func (s *Store) rewrite(from *held, to state.Paged) error {
	l, err := to.Loader(s.opts.MaxParallelism, from.stored.Schema)
	if err != nil {
		return err
	}
	if err := s.readAll(from, l.Load); err != nil {
		return err
	}
	l.Done()
	return s.drop(from)
}

// Consume implements [state.Consumer].
func (s *Store) Consume(d state.Descriptor, f func(key, value []byte) error) error {
	h := s.unclaimed(d)
	if h == nil {
		return s.Err()
	}
	if err := s.readAll(h, func(_ flow.KeyGroup, key, value []byte) error { return f(key, value) }); err != nil {
		return s.fail(err)
	}
	return s.drop(h)
}

// readAll passes the entries of an unclaimed state to f, and keeps the states that f modifies within the memory budget.
func (s *Store) readAll(h *held, f func(g flow.KeyGroup, key, value []byte) error) error {
	const relieveAfter = 16 << 10 // bytes
	var end []byte
	read := 0
	for g := s.opts.KeyGroups.First; g < s.opts.KeyGroups.End; g++ {
		var failed error
		err := scan(s.db, appendPrefix(nil, g, h.id), &end, nil, func(key, value []byte) bool {
			failed = f(g, key, value)
			read += max(len(key)+len(value), 64)
			if read >= relieveAfter && failed == nil {
				read = 0
				failed = s.relieve()
			}
			return failed == nil
		})
		if err := errors.Join(failed, err); err != nil {
			return err
		}
	}
	return s.Err()
}

// Drop forgets a state that is unclaimed.
func (s *Store) Drop(d state.Descriptor) error {
	if h := s.unclaimed(d); h != nil {
		return s.drop(h)
	}
	return nil
}

func (s *Store) drop(h *held) error {
	s.states = slices.DeleteFunc(s.states, func(other *held) bool { return other == h })
	s.diverged = true
	if h.rows != nil {
		h.rows.Close()
	}
	gone := disk{s: s, id: h.id}
	if err := gone.clear(); err != nil {
		return s.fail(s.wrap("dropping a state", err))
	}
	return nil
}

// clear deletes all entries.
func (d *disk) clear() error {
	defer d.s.points.stale.Store(true)
	b := d.s.db.NewBatch()
	for g := d.s.opts.KeyGroups.First; g < d.s.opts.KeyGroups.End; g++ {
		from := appendPrefix(nil, g, d.id)
		if err := b.DeleteRange(from, appendEnd(nil, from), nil); err != nil {
			return errors.Join(err, b.Close())
		}
	}
	return d.s.guarded(func() error { return errors.Join(b.Commit(pebble.NoSync), d.s.db.Flush()) })
}

// Unclaimed is what was restored and is of no registered state.
func (s *Store) Unclaimed() []state.Descriptor {
	var all []state.Descriptor
	for _, h := range s.states {
		if h.paged == nil {
			all = append(all, h.stored.Descriptor)
		}
	}
	return all
}
