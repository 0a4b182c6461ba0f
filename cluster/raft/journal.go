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

// segmentSize is what the log takes on disk at least; its library has 64 MB.
const segmentSize = 8 << 20

// journal is the log in a directory. Its library takes no entry any more once one could not be written, also when
// the disk has room again (raft-wal, segment/writer.go: Append; wal.go: runRotate). So the log is opened again after
// an error, as a restart would, and what the error was about is taken out of it: nobody has heard that it is stored.
type journal struct {
	dir   string
	files types.SegmentFiler
	meta  types.MetaStore
	size  int
	wait  *retrier
	// running says that the server does: its goroutines read the log. applied is the newest entry that it has done
	// with.
	running atomic.Bool
	applied func() uint64

	writing sync.Mutex // held by who changes the log; before mu
	broken  bool       // the library takes no more
	cut     bool       // entries were taken back, and none has come in their place
	last    uint64     // newest entry that was stored

	mu  sync.RWMutex // held to replace log
	log *wal.WAL
}

// openJournal opens the log in a directory, which is there.
func openJournal(dir string, o *Options, w *retrier) (*journal, error) {
	var disk types.VFS = fs.New()
	j := &journal{dir: dir, meta: &metadb.BoltMetaDB{}, size: o.testing.segment, wait: w, applied: o.Registry.Applied}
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

func (j *journal) open() (*wal.WAL, error) {
	if err := j.completeSeal(); err != nil {
		return nil, err
	}
	return wal.Open(j.dir, wal.WithMetaStore(j.meta), wal.WithSegmentSize(j.size), wal.WithSegmentFiler(j.files), wal.WithLogger(newLogger(j.wait.log)))
}

// completeSeal makes a new segment where the last one is full. The library does so after the entry that fills it, and not
// when it is opened (raft-wal, wal.go: Open): where there was no room for it, or power was cut in between, the log
// would take nothing for good.
func (j *journal) completeSeal() error {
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
		return nil // it is made by the library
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
	if last == 0 { // its only entries were never stored
		*tail = next
	} else {
		// Without IndexStart its index is not trusted: see segments.
		tail.SealTime = next.CreateTime
		tail.MaxIndex = last
		tail.IndexStart = 0
		next.BaseIndex, next.MinIndex = last+1, last+1
		s.Segments = append(s.Segments, next)
	}
	return j.meta.CommitState(s)
}

// change does one to the log.
func (j *journal) change(do func(*wal.WAL) error) error {
	if err := j.mend(); err != nil {
		return err
	}
	err := do(j.log)
	if errors.Is(err, types.ErrSealed) { // there was no room for the next segment; nothing was written now
		j.broken = true
		if err := j.mend(); err != nil {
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

// mend opens the log again after an error. Until that works the old one answers who reads.
func (j *journal) mend() error {
	if !j.broken {
		return nil
	}
	again, err := j.open()
	if err != nil {
		return fmt.Errorf("reopening the log after an error: %w", err)
	}
	last, err := again.LastIndex()
	if err == nil && last > j.last {
		err = again.DeleteRange(j.last+1, last)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("reopening the log after an error: %w", err), again.Close())
	}
	j.mu.Lock()
	old := j.log
	j.log = again
	j.mu.Unlock()
	j.broken = false
	return old.Close()
}

// StoreLogs implements hraft.LogStore. After entries were taken back the library believes until others are stored that
// they are there (raft.go: appendEntries), and would then ask for them for good: so these are stored, however long it takes.
func (j *journal) StoreLogs(logs []*hraft.Log) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	store := func() error { return j.change(func(l *wal.WAL) error { return l.StoreLogs(logs) }) }
	err := store()
	if err != nil && j.cut {
		err = j.wait.until("entries cannot be stored", err, store)
	}
	if err == nil {
		j.cut = false
	}
	return err
}

// StoreLog implements hraft.LogStore.
func (j *journal) StoreLog(l *hraft.Log) error { return j.StoreLogs([]*hraft.Log{l}) }

// DeleteRange implements hraft.LogStore. To take back the newest entries is tried until it works, as the library can't
// know how much of it an error has left undone.
func (j *journal) DeleteRange(from, to uint64) error {
	j.writing.Lock()
	defer j.writing.Unlock()
	if j.last > 0 && !j.broken {
		// The library doesn't wait here until it is done with a new segment, and would end that one in place of the old
		// one. It does before it refuses an entry behind a gap (raft-wal, wal.go: DeleteRange, StoreLogs).
		_ = j.log.StoreLogs([]*hraft.Log{{Index: j.last + 2}})
	}
	newest := to >= j.last && j.last > 0
	remove := func() error { return j.change(func(l *wal.WAL) error { return l.DeleteRange(from, to) }) }
	err := remove()
	if err != nil && newest {
		err = j.wait.until("entries cannot be truncated", err, remove)
	}
	j.cut = j.cut || newest && err == nil
	return err
}

// GetLog implements hraft.LogStore. An entry that the server has yet to apply and can't read would end the process
// (hashicorp/raft, raft.go: processLogs panics). Instead the goroutine that has asked ends, and with it the server's part
// in raft: others go on, and it can be closed.
func (j *journal) GetLog(index uint64, l *hraft.Log) error {
	j.mu.RLock()
	err := j.log.GetLog(index, l)
	j.mu.RUnlock()
	if err == nil || errors.Is(err, hraft.ErrLogNotFound) {
		return err
	}
	err = fmt.Errorf("entry %d of the log cannot be read from %s: %w", index, j.fileOf(index), err)
	if j.running.Load() && index > j.applied() {
		j.wait.log.Error("raft: this server has stopped participating until its agent is restarted", "error", err)
		runtime.Goexit()
	}
	return err
}

// fileOf is where an entry is: in the newest segment that begins with it or before.
func (j *journal) fileOf(index uint64) string {
	var base, id uint64
	all, _ := j.files.List()
	for i, b := range all {
		if b <= index && (b > base || b == base && i > id) {
			base, id = b, i
		}
	}
	return filepath.Join(j.dir, segment.FileName(types.SegmentInfo{BaseIndex: base, ID: id}))
}

// now is the log as it is, for calls that only look, or change what is beside entries.
func (j *journal) now() *wal.WAL {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log
}

// FirstIndex implements hraft.LogStore.
func (j *journal) FirstIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log.FirstIndex()
}

// LastIndex implements hraft.LogStore.
func (j *journal) LastIndex() (uint64, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return j.log.LastIndex()
}

// IsMonotonic implements hraft.MonotonicLogStore: there are no gaps.
func (j *journal) IsMonotonic() bool { return true }

// Close ends the log. Its own Close leaves the file of metadata open, with a lock on it.
func (j *journal) Close() error { return errors.Join(j.now().Close(), j.meta.Close()) }

// segments are the files of the log. When a server takes back entries that were not decided, the
// library ends the segment that they are in without the index of a segment that has ended. While the
// server runs it knows where entries are; once started again it would find none of
// that segment, and panic. So such a segment is read through, as the last one is.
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
