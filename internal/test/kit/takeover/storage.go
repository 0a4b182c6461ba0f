package takeover

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"path"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
)

// Fault is what happens to a request.
type Fault string

const (
	// Paused delays a request.
	Paused Fault = "paused"
	// Lost executes a write, and then returns an error.
	Lost Fault = "lost"
	// Late returns an error, and leaves the write to [Storage.Deliver].
	Late Fault = "late"
	// Killed fails the request and all later ones.
	Killed Fault = "killed"
)

var errNoResponse = fmt.Errorf("%w: no response", store.ErrTemporary)

// Storage executes one request at a time. That with the number At, from 1, has a fault, during which Meanwhile runs. For [Lost] and [Late],
// only writes are counted.
type Storage struct {
	store.Storage
	Fault     Fault
	At        int
	Meanwhile func()

	mu       sync.Mutex
	requests int
	late     func(context.Context) error
}

// Requests returns the number of requests so far.
func (s *Storage) Requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// Disarm prevents the fault, and reports whether it has already occurred.
func (s *Storage) Disarm() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	reached := s.requests >= s.At
	s.At = 0
	return reached
}

// Deliver executes the late write, if there is one.
func (s *Storage) Deliver() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.late != nil {
		_ = s.late(context.Background()) // Nobody receives the response.
	}
}

func (s *Storage) request(ctx context.Context, write bool, execute func(context.Context) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !write && (s.Fault == Lost || s.Fault == Late) {
		return execute(ctx)
	}
	s.requests++
	switch {
	case s.Fault == Killed && s.At > 0 && s.requests >= s.At:
		return context.Canceled
	case s.requests != s.At:
		return execute(ctx)
	case s.Fault == Paused:
		s.Meanwhile()
		return execute(ctx)
	case s.Fault == Lost:
		_ = execute(ctx)
	default:
		s.late = execute
	}
	s.Meanwhile()
	return errNoResponse
}

// Put implements [store.Storage].
func (s *Storage) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return s.request(ctx, true, func(ctx context.Context) error { return s.Storage.Put(ctx, key, bytes.NewReader(data), size) })
}

// PutFile implements [store.Storage].
func (s *Storage) PutFile(ctx context.Context, key, file string) error {
	return store.PutFile(ctx, s, vfs.Default, key, file)
}

// PutIfAbsent implements [store.Storage].
func (s *Storage) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	data = bytes.Clone(data)
	return s.request(ctx, true, func(ctx context.Context) error { return s.Storage.PutIfAbsent(ctx, key, data) })
}

// Get implements [store.Storage].
func (s *Storage) Get(ctx context.Context, key string) (r io.ReadCloser, err error) {
	err = s.request(ctx, false, func(ctx context.Context) (err error) {
		r, err = s.Storage.Get(ctx, key)
		return err
	})
	return r, err
}

// Fetch implements [store.Storage].
func (s *Storage) Fetch(ctx context.Context, key, file string) error {
	return s.request(ctx, false, func(ctx context.Context) error { return s.Storage.Fetch(ctx, key, file) })
}

// List implements [store.Storage].
func (s *Storage) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	if err := s.request(ctx, false, func(context.Context) error { return nil }); err != nil {
		return func(yield func(store.Info, error) bool) { yield(store.Info{}, err) }
	}
	return s.Storage.List(ctx, prefix)
}

// Delete implements [store.Storage].
func (s *Storage) Delete(ctx context.Context, key string) error {
	return s.request(ctx, true, func(ctx context.Context) error { return s.Storage.Delete(ctx, key) })
}

type appender struct{ *Storage }

// PutIfLast implements [store.Appender].
func (a appender) PutIfLast(ctx context.Context, key string, data []byte) error {
	st := a.Storage.Storage
	return a.request(ctx, true, func(ctx context.Context) error {
		for info, err := range st.List(ctx, path.Dir(key)+"/") {
			if err != nil {
				return err
			} else if info.Key > key {
				return store.ErrExists
			}
		}
		return st.PutIfAbsent(ctx, key, data)
	})
}

type unconditional struct{ store.Storage }

// PutIfAbsent ignores its condition.
func (u unconditional) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	return u.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

// Objects is the storage's interface, for packages that may not import checkpoint/store.
type Objects = store.Storage

// Read returns an object, if it exists.
func Read(ctx context.Context, st Objects, key string) (data []byte, found bool, _ error) {
	return store.FencedLog(st, "").Objects.Read(ctx, key)
}
