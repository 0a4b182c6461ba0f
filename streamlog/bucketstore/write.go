package bucketstore

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/streamlog/journal"
)

// Create implements [journal.Store].
func (s *Store) Create(name string, durability journal.Durability) journal.Appender {
	next := part{file: name, generation: fmt.Sprintf("%012d-%012d", s.epoch, s.created.Add(1)), epoch: s.epoch}
	return &appender{Appender: s.cache.Create(name, durability), store: s, next: next, durability: durability}
}

// Resume implements [journal.Store].
func (s *Store) Resume(name string, apply func(position int64, metadata []byte) error) (journal.Appender, error) {
	f := s.lookup(name)
	if f.missing != nil {
		return nil, f.missing
	}
	local, err := s.cache.Resume(name, apply)
	if err != nil {
		return nil, err
	}
	if local.Size() != f.size() { // unlike a write to a disk, an upload is atomic
		return nil, errors.Join(fmt.Errorf("%w: the entry at byte %d is invalid", journal.ErrCorrupt, local.Size()), local.Close())
	}
	next := part{file: name, generation: f.parts[0].generation, position: f.size(), epoch: s.epoch}
	return &appender{Appender: local, store: s, next: next, registered: true}, nil
}

// appender writes each entry to the bucket and to the local copy.
type appender struct {
	journal.Appender
	store      *Store
	durability journal.Durability
	registered bool
	// next is the object that will hold the bytes in pending.
	next    part
	pending []byte
}

func (a *appender) Append(e *journal.Entry) error {
	if e.Size() == 0 {
		return nil
	}
	if err := a.register(); err != nil {
		return err
	}
	if a.next.position <= a.Size() { // otherwise this is a retry, and only the local write has failed
		a.pending = append(a.pending[:a.Size()-a.next.position], e.Encode(a.Size())...)
	}
	if a.durability == journal.OnAppend || len(a.pending) >= partSize {
		if err := a.upload(); err != nil {
			return err
		}
	}
	return a.Appender.Append(e)
}

// register replaces any earlier file with the name.
func (a *appender) register() error {
	if a.registered {
		return nil
	}
	s := a.store
	if err := s.Remove(a.next.file); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.files[a.next.file] = new(file)
	a.registered = true
	return nil
}

func (a *appender) upload() error {
	if len(a.pending) == 0 {
		return nil
	}
	s := a.store
	a.next.size = int64(len(a.pending))
	s.mu.Lock()
	if f := s.mu.files[a.next.file]; f != nil && f.size() == a.next.position { // even a failed upload may need a deletion
		f.parts = append(f.parts, a.next)
	}
	s.mu.Unlock()
	if err := s.put(a.next.name(), a.pending); err != nil {
		a.pending = slices.Clone(a.pending) // the request may still be reading it
		return err
	}
	a.next.position += a.next.size
	a.pending = a.pending[:0]
	return nil
}

func (a *appender) Close() (err error) {
	if a.durability == journal.OnClose {
		err = a.upload()
	}
	return errors.Join(err, a.Appender.Close())
}
