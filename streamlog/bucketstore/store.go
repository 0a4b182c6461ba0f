// Package bucketstore stores the files of a log in object storage alone. A directory, which need not be durable, holds a
// copy of each file for reading. docs/format/streams.md specifies the objects.
//
// A leader claims the next epoch by creating an object that must not exist, and then lists the bucket. A writer uploads
// an entry, and then checks that the next epoch has not been claimed. One of the two therefore sees the other's object.
//
// Invariants:
//
//  1. Every acknowledged entry is in the listing of the next leader.
//  2. A leader records what it has adopted in a manifest before it serves anything, so a late upload is never adopted
//     after its successor has begun to serve.
//  3. The object of an epoch is never deleted, so a paused leader stays fenced.
//
// A Store is safe for concurrent use.
package bucketstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/internal/base/fencedlog"
	"github.com/weirflow/weir/streamlog/journal"
)

// Bucket is a directory in object storage with strongly consistent reads and listings. An error about a missing object
// wraps fs.ErrNotExist.
type Bucket interface {
	// Put stores an object. With absent, it fails if the object exists.
	Put(ctx context.Context, name string, data []byte, absent bool) error
	// Get fills p with the start of an object.
	Get(ctx context.Context, name string, p []byte) error
	Size(ctx context.Context, name string) (int64, error)
	// List returns the sizes of the objects whose names have a prefix.
	List(ctx context.Context, prefix string) (map[string]int64, error)
	// Delete removes an object. A missing object is no error.
	Delete(ctx context.Context, name string) error
}

// Settings for a log in a bucket, where each entry costs a request when it is written and again after a failover.
const (
	CommitInterval = 100 * time.Millisecond
	ExtentEntries  = 256
)

const (
	requestTimeout = 30 * time.Second
	// partSize is the size of the objects of a file that need not be durable until it is closed.
	partSize = 8 << 20
	// maxRequests is the number of concurrent downloads or deletions, and downloadMemory the memory of the downloads.
	maxRequests    = 32
	downloadMemory = 64 << 20
)

// Store is the [journal.Store] of one epoch.
type Store struct {
	ctx    context.Context
	resign context.CancelCauseFunc
	bucket Bucket
	cache  journal.Dir
	epoch  uint64
	// concurrency is 1 in simulations.
	concurrency int
	created     atomic.Uint64
	mu          struct {
		sync.Mutex
		files map[string]*file
	}
}

// each runs functions concurrently, each with the time limit of a request, and returns the first error.
func (s *Store) each(requests ...func(context.Context) error) error {
	var group errgroup.Group
	var failed atomic.Bool
	group.SetLimit(s.concurrency)
	for _, request := range requests {
		group.Go(func() error {
			if failed.Load() {
				return nil
			}
			ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
			defer cancel()
			err := request(ctx)
			failed.CompareAndSwap(false, err != nil)
			return err
		})
	}
	return s.classify(group.Wait())
}

func (s *Store) classify(err error) error {
	switch {
	case err == nil, errors.Is(err, journal.ErrFenced), errors.Is(err, journal.ErrUnreachable):
		return err
	case errors.Is(err, fencedlog.ErrUnconditional):
		return fmt.Errorf("%w: streams.bucket: %w", journal.ErrUnreachable, err)
	case s.ctx.Err() != nil:
		return journal.ErrFenced
	}
	return fmt.Errorf("%w: %s; check the agent's access to streams.bucket", journal.ErrUnreachable, err.Error())
}

// put returns nil if the object is stored, and every later leader will find it.
func (s *Store) put(name string, data []byte) error {
	if err := s.each(func(ctx context.Context) error { return s.bucket.Put(ctx, name, data, false) }); err != nil {
		return err
	}
	return s.each(s.Confirm, func(ctx context.Context) error {
		size, err := s.bucket.Size(ctx, name)
		if err == nil && size != int64(len(data)) {
			err = fmt.Errorf("the object %s has %d bytes after an upload of %d", name, size, len(data))
		}
		return err
	})
}

func (s *Store) delete(names []string) error {
	var requests []func(context.Context) error
	for _, name := range names {
		requests = append(requests, func(ctx context.Context) error { return s.bucket.Delete(ctx, name) })
	}
	return s.each(requests...)
}

// lookup returns a copy of a file's record. That of a missing file has no parts.
func (s *Store) lookup(name string) file {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.mu.files[name]; f != nil {
		return *f
	}
	return file{missing: fs.ErrNotExist}
}

// List implements [journal.Store].
func (s *Store) List() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.mu.files)), nil
}

// Open implements [journal.Store].
func (s *Store) Open(name string) (journal.Handle, error) {
	if err := s.lookup(name).missing; err != nil {
		return nil, err
	}
	return s.cache.Open(name)
}

// Remove implements [journal.Store].
func (s *Store) Remove(name string) error {
	f := s.lookup(name)
	if err := errors.Join(s.cache.Remove(name), s.delete(f.names())); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.files, name)
	return nil
}

// Free implements [journal.Store].
func (s *Store) Free() int64 { return s.cache.Free() }
