package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/weirflow/weir/operator"
)

// tails holds a copy of the positions in followed files for Backlog, which runs on another goroutine. The task updates
// it once per batch.
type tails struct {
	mu struct {
		sync.Mutex
		bySplit map[string]tail
	}
}

// tail is the position in a followed file, and the file's size when the reader last checked it.
type tail struct {
	path         string
	node         uint64
	offset, size int64
}

func (t *tails) publish(split string, d *splitData) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.bySplit == nil {
		t.mu.bySplit = map[string]tail{}
	}
	t.mu.bySplit[split] = tail{d.Path, d.File.Node, d.At.Offset, d.Size}
}

func (t *tails) remove(split string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.bySplit, split)
}

// Backlog returns the number of unread bytes in the subtask's files. It implements [operator.BacklogReader].
func (r *followReader[T]) Backlog(ctx context.Context) (operator.Backlog, error) {
	r.tails.mu.Lock()
	all := slices.Collect(maps.Values(r.tails.mu.bySplit))
	r.tails.mu.Unlock()
	var unread int64
	for _, t := range all {
		if ctx.Err() != nil {
			return operator.Backlog{}, context.Cause(ctx)
		}
		// A file that was rotated or removed keeps the size that the reader last saw.
		switch info, err := r.env.set.fs.Stat(t.path); {
		case err == nil:
			if node, _ := nodeOf(info); node == t.node {
				t.size = info.Size()
			}
		case !errors.Is(err, fs.ErrNotExist):
			return operator.Backlog{}, fmt.Errorf("file: reading the size of %s: %w", t.path, err)
		}
		unread += max(t.size-t.offset, 0)
	}
	return operator.BacklogBytes(unread), nil
}
