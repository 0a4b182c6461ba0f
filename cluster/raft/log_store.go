package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentSize is the size of a segment, and so the log's minimum size on disk. raft-wal's default is 64 MB.
const segmentSize = 8 << 20

// logStore is the Raft log on disk. It wraps raft-wal, which rejects all appends after one has failed, even when disk
// space is available again (raft-wal, segment/writer.go: Append; wal.go: runRotate). After an error logStore therefore
// reopens the log, as a restart would, and truncates the entries of the failed write, which were never acknowledged.
type logStore struct {
	dir     string
	files   types.SegmentFiler
	meta    types.MetaStore
	size    int
	retrier *retrier
	// running is true once Raft's goroutines read the log. applied returns the index of the last applied entry.
	running atomic.Bool
	applied func() uint64

	writing   sync.Mutex // held while changing the log; acquired before mu
	broken    bool       // the log must be reopened before the next write
	truncated bool       // the tail was truncated, and nothing has been appended since
	last      uint64     // the index of the last stored entry

	mu  sync.RWMutex // held to replace log
	log *wal.WAL
}

// openLogStore opens the log in an existing directory.
func openLogStore(dir string, o *Options, w *retrier) (*logStore, error) {
	var disk types.VFS = fs.New()
	j := &logStore{dir: dir, meta: &metadb.BoltMetaDB{}, size: o.testing.segment, retrier: w, applied: o.Registry.Applied}
	if j.size == 0 {
		j.size = segmentSize
	}
	if o.testing.disk != nil {
		disk, j.meta = o.testing.disk(disk, j.meta)
	}
	j.files = segments{segment.NewFiler(dir, disk)}
	log, err := j.open()
	if err != nil {
		return nil, errors.Join(err, j.meta.Close())
	}
	j.log = log
	if j.last, err = log.LastIndex(); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	return j, nil
}

func (j *logStore) open() (*wal.WAL, error) {
	if err := j.completeSeal(); err != nil {
		return nil, err
	}
	return wal.Open(j.dir, wal.WithMetaStore(j.meta), wal.WithSegmentSize(j.size), wal.WithSegmentFiler(j.files), wal.WithLogger(newLogger(j.retrier.log)))
}

// completeSeal adds a new segment if the last one is full. raft-wal rotates after the append that fills a segment, but
// not on opening (raft-wal, wal.go: Open). After a full disk or a power failure in between, the log would reject all
// appends for ever.
func (j *logStore) completeSeal() error {
	s, err := j.meta.Load(j.dir)
	if err != nil || len(s.Segments) == 0 {
		return err
	}
	tail := &s.Segments[len(s.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	w, err := j.files.RecoverTail(*tail)
	if errors.Is(err, os.ErrNotExist) {
		return nil // raft-wal creates it
	}
	if err != nil {
		return err
	}
	sealed, _, err := w.Sealed()
	last := w.LastIndex()
	if err = errors.Join(err, w.Close()); err != nil || !sealed {
		return err
	}
	next := *tail
	next.ID = s.NextSegmentID
	next.CreateTime = time.Now()
	s.NextSegmentID++
	if last == 0 { // none of the segment's entries was stored
		*tail = next
	} else {
		// With IndexStart 0, the segment's index is not trusted; see segments.
		tail.SealTime = next.CreateTime
		tail.MaxIndex = last
		tail.IndexStart = 0
		next.BaseIndex, next.MinIndex = last+1, last+1
		s.Segments = append(s.Segments, next)
	}
	return j.meta.CommitState(s)
}

// write applies one change to the log, reopening the log first if necessary.
func (j *logStore) write(do func(*wal.WAL) error) error {
	if err := j.reopen(); err != nil {
		return err
	}
	err := do(j.log)
	if errors.Is(err, types.ErrSealed) { // creating the next segment failed earlier; this call wrote nothing
		j.broken = true
		if err := j.reopen(); err != nil {
			return err
		}
		err = do(j.log)
	}
	if err != nil {
		j.broken = true
		return err
	}
	j.last, err = j.log.LastIndex()
	return err
}

// reopen reopens the log after an error. Until that succeeds, the old instance serves reads.
func (j *logStore) reopen() error {
	if !j.broken {
		return nil
	}
	reopened, err := j.open()
	if err != nil {
		return fmt.Errorf("reopening the log after an error: %w", err)
	}
	last, err := reopened.LastIndex()
	if err == nil && last > j.last {
		err = reopened.DeleteRange(j.last+1, last)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("reopening the log after an error: %w", err), reopened.Close())
	}
	j.mu.Lock()
	old := j.log
	j.log = reopened
	j.mu.Unlock()
	j.broken = false
	return old.Close()
}

// StoreLogs implements hraft.LogStore. After a truncation, hashicorp/raft assumes that the removed entries exist until
// their replacements are stored (raft.go: appendEntries), and would try to read them for ever. The first append after a
// truncation is therefore retried until it succeeds.
func (j *logStore) StoreLogs(logs []*hraft.Log) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	store := func() error { return j.write(func(l *wal.WAL) error { return l.StoreLogs(logs) }) }
	err := store()
	if err != nil && j.truncated {
		err = j.retrier.until("entries cannot be stored", err, store)
	}
	if err == nil {
		j.truncated = false
	}
	return err
}

// StoreLog implements hraft.LogStore.
func (j *logStore) StoreLog(l *hraft.Log) error { return j.StoreLogs([]*hraft.Log{l}) }

// DeleteRange implements hraft.LogStore. A truncation of the tail is retried until it succeeds, because hashicorp/raft
// cannot know how much of a failed one took effect.
func (j *logStore) DeleteRange(from, to uint64) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.last > 0 && !j.broken {
		// raft-wal's DeleteRange does not wait for a pending rotation, which would then seal the wrong segment.
		// StoreLogs does wait, and then rejects this entry because of the gap (raft-wal, wal.go: DeleteRange,
		// StoreLogs).
		_ = j.log.StoreLogs([]*hraft.Log{{Index: j.last + 2}})
	}
	newest := to >= j.last && j.last > 0
	remove := func() error { return j.write(func(l *wal.WAL) error { return l.DeleteRange(from, to) }) }
	err := remove()
	if err != nil && newest {
		err = j.retrier.until("entries cannot be truncated", err, remove)
	}
	j.truncated = j.truncated || newest && err == nil
	return err
}

// GetLog implements hraft.LogStore. hashicorp/raft panics if it cannot read an entry that it has yet to apply (raft.go:
// processLogs). GetLog ends the calling goroutine instead. The server then stops participating in Raft, but the process
// survives and the server can be closed.
func (j *logStore) GetLog(index uint64, l *hraft.Log) error {
	j.mu.RLock()
	err := j.log.GetLog(index, l)
	j.mu.RUnlock()
	if err == nil || errors.Is(err, hraft.ErrLogNotFound) {
		return err
	}
	err = fmt.Errorf("entry %d of the log cannot be read from %s: %w", index, j.fileOf(index), err)
	if j.running.Load() && index > j.applied() {
		j.retrier.log.Error("raft: this server has stopped participating until its agent is restarted", "error", err)
		runtime.Goexit()
	}
	return err
}

// fileOf returns the file of an entry: the latest segment whose base index is not above it.
func (j *logStore) fileOf(index uint64) string {
	var base, id uint64
	all, _ := j.files.List()
	for i, b := range all {
		if b <= index && (b > base || b == base && i > id) {
			base, id = b, i
		}
	}
	return filepath.Join(j.dir, segment.FileName(types.SegmentInfo{BaseIndex: base, ID: id}))
}

// current returns the open log, for calls that do not change entries.
func (j *logStore) current() *wal.WAL {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log
}

// FirstIndex implements hraft.LogStore.
func (j *logStore) FirstIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log.FirstIndex()
}

// LastIndex implements hraft.LogStore.
func (j *logStore) LastIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log.LastIndex()
}

// IsMonotonic implements hraft.MonotonicLogStore: there are no gaps.
func (j *logStore) IsMonotonic() bool { return true }

// Close closes the log and the metadata file, which raft-wal's Close leaves open and locked.
func (j *logStore) Close() error { return errors.Join(j.current().Close(), j.meta.Close()) }

// segments opens the log's files. When uncommitted entries are truncated, raft-wal seals their segment without writing
// its index. The offsets stay in memory, but after a restart the library would find no entry in that segment, and
// panic. Such a segment is therefore scanned, like the tail.
type segments struct{ types.SegmentFiler }

func (s segments) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	if info.IndexStart != 0 {
		return s.SegmentFiler.Open(info)
	}
	w, err := s.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	return w, nil
}
