package artifact

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// Source provides programs, such as from a server. The Store verifies the content. A read must end when ctx ends or the
// reader is closed.
type Source interface {
	Get(context.Context, Hash) (io.ReadCloser, error)
}

// Use returns the path of a program's file, and pins it until release is called. A missing program is fetched from the
// sources, in order; a corrupt one is removed and fetched again. The content is verified only once in each process.
func (s *Store) Use(ctx context.Context, h Hash, from ...Source) (path string, release func(), err error) {
	s.mu.Lock()
	s.mu.pins[h]++ // before the fetch, so that the program cannot be collected in between
	s.mu.Unlock()
	release = sync.OnceFunc(func() { s.unpin(h) })
	for range 2 { // retry once if the local copy is corrupt
		if err = s.Fetch(ctx, h, from...); err != nil {
			break
		}
		if err = s.verify(ctx, h); err == nil {
			s.touch(h)
			return s.path(h), release, nil
		}
		if !errors.Is(err, ErrCorrupt) || len(from) == 0 {
			break
		}
	}
	release()
	return "", nil, err
}

func (s *Store) unpin(h Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.pins[h]--
	if s.mu.pins[h] == 0 {
		delete(s.mu.pins, h)
	}
	if e := s.mu.entries[h]; e != nil {
		e.used = s.o.testing.now()
	}
}

// touch records a use, also in the file's modification time, so that the LRU order survives a restart.
func (s *Store) touch(h Hash) {
	now := s.o.testing.now()
	s.mu.Lock()
	if e := s.mu.entries[h]; e != nil {
		e.used = now
	}
	s.mu.Unlock()
	if s.onOSFilesystem() {
		// The time is only a hint: at worst, the program is collected too early and fetched again.
		_ = os.Chtimes(s.path(h), now, now)
	}
}

// verify hashes a program once in each process. It removes a corrupt one even if it is pinned, because no caller has
// received its path yet.
func (s *Store) verify(ctx context.Context, h Hash) error {
	s.mu.Lock()
	e := s.mu.entries[h]
	known := e != nil && e.verified
	s.mu.Unlock()
	if known {
		return nil
	}
	return s.singleFlight(ctx, flightKey{h, true}, func(ctx context.Context) error {
		s.mu.Lock()
		e := s.mu.entries[h]
		known := e != nil && e.verified
		s.mu.Unlock()
		if known {
			return nil
		}
		f, err := s.o.FS.Open(s.path(h))
		if errors.Is(err, os.ErrNotExist) {
			s.drop(h, e)
			return fmt.Errorf("artifact: %v: %w: its file is missing", h, ErrCorrupt)
		}
		if err != nil {
			return fmt.Errorf("artifact: verify %v: %w", h, err)
		}
		sum := sha256.New()
		n, err := io.Copy(sum, &contextReader{ctx, f})
		if cerr := f.Close(); err == nil {
			err = cerr
		}
		if err != nil {
			return fmt.Errorf("artifact: verify %v: %w", h, err)
		}
		if got := Hash(sum.Sum(nil)); got != h {
			s.drop(h, e)
			return fmt.Errorf("artifact: %v: %w: its file had %d bytes with the hash %v, and was removed", h, ErrCorrupt, n, got)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.mu.entries[h] == e && e != nil {
			e.verified = true
		}
		return nil
	})
}

// drop removes a corrupt file, unless it has been replaced in the meantime.
func (s *Store) drop(h Hash, bad *entry) {
	s.files.Lock()
	defer s.files.Unlock()
	s.mu.Lock()
	e := s.mu.entries[h]
	drop := e == bad && e != nil && !e.verified
	if drop {
		s.mu.total -= e.size
		delete(s.mu.entries, h)
	}
	s.mu.Unlock()
	if drop {
		// The entry is gone. If the file remains, the next process verifies it.
		_ = s.o.FS.Remove(s.path(h))
	}
}

// contextReader fails once ctx has ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (e *contextReader) Read(p []byte) (int, error) {
	if e.ctx.Err() != nil {
		return 0, context.Cause(e.ctx)
	}
	return e.r.Read(p)
}

// Fetch fetches a program unless the store has it. Concurrent callers share one transfer, which uses the sources of the
// first.
func (s *Store) Fetch(ctx context.Context, h Hash, from ...Source) error {
	if s.Has(h) {
		return nil
	}
	if len(from) == 0 {
		return fmt.Errorf("artifact: %v: %w here, and there is no server to fetch it from", h, ErrNotFound)
	}
	return s.singleFlight(ctx, flightKey{h, false}, func(ctx context.Context) error {
		if s.Has(h) {
			return nil
		}
		select {
		case s.slots <- struct{}{}:
			defer func() { <-s.slots }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		var errs []error
		for _, src := range from {
			err := s.fetch(ctx, h, src)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
			if ctx.Err() != nil || errors.Is(err, ErrNoRoom) {
				break
			}
		}
		return fmt.Errorf("artifact: fetch %v: %w", h, errors.Join(errs...))
	})
}

func (s *Store) fetch(ctx context.Context, h Hash, src Source) error {
	r, err := src.Get(ctx, h)
	if err != nil {
		return err
	}
	closer := sync.OnceValue(r.Close)
	stop := context.AfterFunc(ctx, func() { _ = closer() }) // interrupts a blocked Read
	defer stop()
	_, _, err = s.put(ctx, r, s.o.MaxSize, &h)
	if cerr := closer(); err == nil && cerr != nil {
		err = fmt.Errorf("end the transfer: %w", cerr)
	}
	return err
}

type flightKey struct {
	hash   Hash
	verify bool
}

// flight is an operation that concurrent callers share.
type flight struct {
	done    chan struct{}
	err     error // valid once done is closed
	cancel  context.CancelFunc
	waiters int // guarded by the Store's mu
}

// singleFlight runs do on a goroutine of the Store, once for all concurrent callers with the same key. It cancels do
// when the last caller stops waiting.
func (s *Store) singleFlight(ctx context.Context, key flightKey, do func(context.Context) error) error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return ErrClosed
	}
	f := s.mu.flights[key]
	if f == nil {
		var fctx context.Context
		f = &flight{done: make(chan struct{})}
		fctx, f.cancel = context.WithCancel(s.ctx)
		s.mu.flights[key] = f
		s.wg.Go(func() {
			err := do(fctx)
			f.cancel()
			s.mu.Lock()
			defer s.mu.Unlock()
			f.err = err
			if s.mu.flights[key] == f {
				delete(s.mu.flights, key)
			}
			close(f.done)
		})
	}
	f.waiters++
	s.mu.Unlock()
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.waiters--
	if f.waiters == 0 {
		f.cancel()
		if s.mu.flights[key] == f {
			delete(s.mu.flights, key) // a later caller must not join a cancelled flight
		}
	}
	return context.Cause(ctx)
}
