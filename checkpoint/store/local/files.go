package local

import (
	"cmp"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

// DefaultBudget is the default disk budget of a process: 16 GiB.
const DefaultBudget = 16 << 30

// Options specify where local copies are kept.
type Options struct {
	// Dir is the job's directory on this host.
	Dir string
	// Name is the subdirectory of this process. It must be unique among running processes.
	Name string
	// Budget is the maximum number of bytes that this process keeps. Default DefaultBudget.
	Budget int64
	// FS is the local disk. Default: that of the operating system.
	FS  vfs.FS
	Log *slog.Logger
}

// Files manages the local copies of one process, and reads those of other processes. A nil *Files keeps nothing and
// finds nothing.
type Files struct {
	o     Options
	own   string // folder
	temp  atomic.Uint64
	found folders
	mu    struct {
		sync.Mutex
		books references
		made  bool // the folder is there
		stats Stats
	}
}

// Stats holds statistics about local copies.
type Stats struct {
	// Bytes and Kept are the size and number of the files that are currently kept.
	Bytes int64
	Kept  int
	// LeftOut counts files that did not fit in the budget, and Damaged those that did not match the manifest.
	LeftOut, Damaged int64
}

// New returns a Files. It does no I/O: the directory is created with the first file.
func New(o Options) *Files {
	o.Budget = cmp.Or(o.Budget, DefaultBudget)
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	f := &Files{o: o, own: o.FS.PathJoin(o.Dir, o.Name)}
	f.mu.books.init()
	return f
}

// Active reports whether any file has been kept.
func (f *Files) Active() bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.made
}

// Stats returns the current statistics.
func (f *Files) Stats() Stats {
	if f == nil {
		return Stats{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.mu.stats
	s.Bytes = f.mu.books.bytes
	s.Kept = len(f.mu.books.entries)
	return s
}

// Link is a pending local copy: a hard link that does not have its final name yet.
type Link struct {
	f        *Files
	done     bool
	path     string
	size     int64
	modified time.Time
}

// Link creates a hard link to an immutable file that may be deleted later. The result is nil, which is safe to use, if
// the budget is exhausted or no link can be created. Finish it with Keep or Drop; its methods must be called from one
// goroutine.
func (f *Files) Link(path string) *Link {
	if f == nil {
		return nil
	}
	info, err := f.o.FS.Stat(path)
	if err != nil || !f.room(info.Size()) {
		return nil
	}
	l := &Link{f: f, path: f.tempPath(), size: info.Size(), modified: info.ModTime()}
	if err := f.o.FS.Link(path, l.path); err != nil {
		f.o.Log.Debug("cannot keep a local copy of a checkpoint file", "file", path, "err", err)
		f.release(l.size)
		return nil
	}
	return l
}

// Keep gives the link its final name, as the local copy of file.
func (l *Link) Keep(file checkpoint.File) {
	if l == nil || l.done {
		return
	}
	if file.Size != l.size {
		l.Drop()
		return
	}
	f := l.f
	name := nameOf(file, l.modified)
	if err := f.o.FS.Rename(l.path, f.o.FS.PathJoin(f.own, name.String())); err != nil {
		f.o.Log.Debug("cannot keep a local copy of a checkpoint file", "file", file.Name, "err", err)
		l.Drop()
		return
	}
	l.done = true
	f.mu.Lock()
	is, kept := f.mu.books.keep(name)
	f.mu.Unlock()
	if kept {
		return
	}
	// By two at once, which takes the room of one.
	f.release(l.size)
	if is != name {
		f.remove([]fileName{name})
	}
}

// Drop removes the link, unless Keep has been called.
func (l *Link) Drop() {
	if l == nil || l.done {
		return
	}
	l.done = true
	_ = l.f.o.FS.Remove(l.path) // Or it goes with the folder.
	l.f.release(l.size)
}

// Adopt keeps the file that was fetched to path as the local copy of file.
func (f *Files) Adopt(file checkpoint.File, path string) {
	if f != nil && !f.Has(file) {
		f.Link(path).Keep(file)
	}
}

// Put keeps a small file whose contents are in memory.
func (f *Files) Put(file checkpoint.File, data []byte) {
	if f == nil || f.Has(file) || !f.room(int64(len(data))) {
		return
	}
	l := &Link{f: f, path: f.tempPath(), size: int64(len(data))}
	err := f.write(l.path, data)
	if err == nil {
		var info vfs.FileInfo
		if info, err = f.o.FS.Stat(l.path); err == nil {
			l.modified = info.ModTime()
			l.Keep(file)
			return
		}
	}
	f.o.Log.Debug("cannot keep a local copy of a checkpoint file", "file", file.Name, "err", err)
	l.Drop()
}

func (f *Files) write(path string, data []byte) error {
	w, err := f.o.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = w.Write(append([]byte(nil), data...)) // A vfs.FS may change what it is given.
	if cerr := w.Close(); err == nil {
		err = cerr
	}
	return err
}

// Has reports whether this process keeps the file.
func (f *Files) Has(file checkpoint.File) bool {
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.books.has(keyOf(file))
}

// Snapshot records the files that a completed snapshot references.
func (f *Files) Snapshot(e flow.Epoch, files []checkpoint.File) {
	if f == nil {
		return
	}
	keys := make([]key, len(files))
	for i, file := range files {
		keys[i] = keyOf(file)
	}
	f.mu.Lock()
	gone := f.mu.books.snapshot(e, keys)
	f.mu.Unlock()
	f.remove(gone)
}

// Committed records that a checkpoint is committed, so that older snapshots are no longer needed.
func (f *Files) Committed(e flow.Epoch) {
	if f == nil {
		return
	}
	f.mu.Lock()
	gone := f.mu.books.committed(e)
	f.mu.Unlock()
	f.remove(gone)
}

func (f *Files) remove(gone []fileName) {
	for _, n := range gone {
		_ = f.o.FS.Remove(f.o.FS.PathJoin(f.own, n.String())) // What stays goes with the folder.
	}
}

// forget removes a kept file that is not there or is not what it should be.
func (f *Files) forget(n fileName) {
	f.mu.Lock()
	gone := f.mu.books.forget(n)
	f.mu.Unlock()
	if gone {
		f.remove([]fileName{n})
	}
}

// room takes bytes from the budget, and makes the folder if it is not there.
func (f *Files) room(size int64) bool {
	f.mu.Lock()
	if f.mu.books.bytes+size > f.o.Budget {
		f.mu.stats.LeftOut++
		first := f.mu.stats.LeftOut == 1
		f.mu.Unlock()
		if first {
			f.o.Log.Warn("some checkpoint files have no local copy on this host; they are fetched from storage after a failure",
				"budget", f.o.Budget)
		}
		return false
	}
	f.mu.books.bytes += size
	made := f.mu.made
	f.mu.Unlock()
	if made {
		return true
	}
	if err := f.o.FS.MkdirAll(f.own, 0o750); err != nil {
		f.o.Log.Warn("cannot keep local copies of checkpoint files on this host", "err", err)
		f.release(size)
		return false
	}
	f.mu.Lock()
	f.mu.made = true
	f.mu.Unlock()
	return true
}

func (f *Files) release(size int64) {
	f.mu.Lock()
	f.mu.books.bytes -= size
	f.mu.Unlock()
}

func (f *Files) tempPath() string {
	return f.o.FS.PathJoin(f.own, tempPrefix+strconv.FormatUint(f.temp.Add(1), 10))
}

// tempPrefix is that of files without a name of their own.
const tempPrefix = "new-"
