package database

import (
	"context"
	"io"
	"strings"
	"sync"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/internal/base/gate"
	"github.com/weirflow/weir/internal/engine/weirstore"
)

const (
	databasesPrefix = "databases/"
	// maxPostponed bounds the deletions that wait for a backup. Later collections find the other files.
	maxPostponed = 500_000
)

// backupState lets a backup list the storage as it was at a cut, while commits continue. Values are immutable, except for tails. So the
// image is what the storage has if nothing is deleted, without the keys whose writes have begun since. A crash could have kept or lost a
// write that is in progress at the cut.
type backupState struct {
	// session admits one backup at a time.
	session sync.Mutex
	// commits is entered by the commits of the databases, and jobs by the changes to the commit logs of their jobs.
	commits, jobs gate.Gate

	mu struct {
		sync.Mutex
		// tails has the open tail of each database.
		tails map[metadata.ID]store.Info
		// written is nil except between a cut and its listing.
		written map[string]bool
		// isPostponed is nil unless deletions are postponed. postponed has its keys in order.
		isPostponed map[string]bool
		postponed   []string
	}
}

// commitBatch commits a batch, but not during the pause of a backup.
func (d *database) commitBatch(batch *storage.Batch) error {
	b := &d.server.backup
	if err := b.commits.Enter(d.ctx); err != nil {
		return err
	}
	defer b.commits.Leave()
	err := batch.Commit()
	key, length := d.store.OpenTail()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.tails == nil {
		b.mu.tails = map[metadata.ID]store.Info{}
	}
	b.mu.tails[d.id] = store.Info{Key: key, Size: length}
	if err != nil || key == "" { // After an error, the next writer decides the length.
		delete(b.mu.tails, d.id)
	}
	return err
}

func (b *backupState) postponeDeletions() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.isPostponed = map[string]bool{}
}

// cut returns the lengths of the open tails. No commit may be in progress.
func (b *backupState) cut() map[string]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.written = map[string]bool{}
	lengths := map[string]int64{}
	for _, tail := range b.mu.tails {
		lengths[tail.Key] = tail.Size
	}
	return lengths
}

// writtenSinceCut also stops recording the keys.
func (b *backupState) writtenSinceCut() map[string]bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	written := b.mu.written
	b.mu.written = nil
	return written
}

// finish returns the keys whose deletion was postponed.
func (b *backupState) finish() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	keys := b.mu.postponed
	b.mu.written = nil
	b.mu.isPostponed = nil
	b.mu.postponed = nil
	return keys
}

func (b *backupState) beginWrite(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.written != nil {
		b.mu.written[key] = true
	}
}

// postpones reports whether a deletion must wait. That of a job's commit log must not, because another job may take the name.
func (b *backupState) postpones(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.isPostponed == nil || !strings.HasPrefix(key, databasesPrefix) && !strings.Contains(key, "/blobs/") && !strings.Contains(key, "/staged/") {
		return false
	}
	if !b.mu.isPostponed[key] && len(b.mu.postponed) < maxPostponed {
		b.mu.isPostponed[key] = true
		b.mu.postponed = append(b.mu.postponed, key)
	}
	return true
}

// watch returns the storage through which the server must write. On weir://, a backup needs nothing of the server.
func (b *backupState) watch(st store.Storage, location string) store.Storage {
	if weirstore.Is(location) {
		return st
	}
	return watchedStorage{st, b}
}

type watchedStorage struct {
	store.Storage
	backup *backupState
}

func (s watchedStorage) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	s.backup.beginWrite(key)
	return s.Storage.Put(ctx, key, r, size)
}

func (s watchedStorage) PutFile(ctx context.Context, key, path string) error {
	s.backup.beginWrite(key)
	return s.Storage.PutFile(ctx, key, path)
}

func (s watchedStorage) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	s.backup.beginWrite(key)
	return s.Storage.PutIfAbsent(ctx, key, data)
}

func (s watchedStorage) Delete(ctx context.Context, key string) error {
	if s.backup.postpones(key) {
		return nil
	}
	return s.Storage.Delete(ctx, key)
}
