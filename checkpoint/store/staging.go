package store

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// Staging stores the files of sinks with the checkpoints. Its methods may be called from any goroutine.
//
// A staged file is retained while its attempt runs, because only the sink's task knows whether it will become part of a
// checkpoint. Once a manifest references it, it is retained as long as a retained manifest does.
type Staging struct {
	j      *Job
	prefix string
	next   atomic.Uint64
}

// Staging returns the staging area for the sinks of an attempt.
func (j *Job) Staging(at flow.Attempt) *Staging {
	return &Staging{j: j, prefix: fmt.Sprintf("%sstaged/%08d/%s-", j.root, at, strconv.FormatUint(rand.Uint64(), 36))}
}

// Create creates a file. name is only descriptive, and ctx applies until the file is completely written.
func (s *Staging) Create(ctx context.Context, name string) (*Staged, error) {
	key := fmt.Sprintf("%s%d-%s", s.prefix, s.next.Add(1), shortName(name))
	w, err := s.j.newBlob(key)
	if err != nil {
		return nil, fmt.Errorf("store: stage %s: %w", name, err)
	}
	return &Staged{summed: summed{blobWriter: w}, ctx: ctx, name: name, key: key}, nil
}

// Open opens a staged file for reading. If the contents differ from what was written, the reader returns an error that
// wraps checkpoint.ErrCorrupt instead of io.EOF.
func (s *Staging) Open(ctx context.Context, f checkpoint.File) (io.ReadCloser, error) {
	st, key, err := s.j.where(f.Blob)
	if err != nil {
		return nil, err
	}
	r, err := st.Get(ctx, key)
	if err != nil {
		return nil, lost(f, err)
	}
	return verify(f, r), nil
}

// Staged writes one staged file. It is not safe for concurrent use.
type Staged struct {
	summed
	ctx       context.Context
	name, key string
	ended     bool
}

// Write implements [io.Writer].
func (w *Staged) Write(p []byte) (int, error) {
	if w.ended {
		return 0, fmt.Errorf("store: stage %s: write after Commit or Abort", w.name)
	}
	if err := context.Cause(w.ctx); err != nil {
		return 0, err
	}
	return w.summed.Write(p)
}

// Commit makes the file durable and returns the handle that Open needs.
func (w *Staged) Commit() (checkpoint.File, error) {
	if w.ended {
		return checkpoint.File{}, fmt.Errorf("store: stage %s: Commit after Commit or Abort", w.name)
	}
	w.ended = true
	defer w.drop()
	if err := w.commit(w.ctx); err != nil {
		return checkpoint.File{}, fmt.Errorf("store: stage %s: %w", w.name, err)
	}
	return w.file(w.name, w.key), nil
}

// Abort drops the file. After Commit it does nothing.
func (w *Staged) Abort() {
	if !w.ended {
		w.ended = true
		w.drop()
	}
}
