package journal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/internal/base/atomicfile"
)

// Dir is a [Store] in a directory of one machine.
type Dir struct {
	FS   vfs.FS
	Path string
	Log  *slog.Logger
}

// LockFile is the name of the file that [Dir.Lock] creates.
const LockFile = "LOCK"

// TemporaryName returns the name that a file of a [Dir] has until its first entry is durable.
func TemporaryName(name string) string {
	stem, _, _ := strings.Cut(name, ".")
	return stem + ".tmp"
}

// Join returns the path of a file.
func (d Dir) Join(name string) string { return d.FS.PathJoin(d.Path, name) }

// Lock creates the directory if necessary, and reserves it for this process.
func (d Dir) Lock() (io.Closer, error) {
	if err := d.FS.MkdirAll(d.Path, 0o700); err != nil {
		return nil, err
	}
	lock, err := d.FS.Lock(d.Join(LockFile))
	if err != nil {
		return nil, fmt.Errorf("locking the directory, which another process may be using: %w", err)
	}
	// A process that was killed may have created the directory, or renamed a file, without syncing that.
	if err := errors.Join(Dir{FS: d.FS, Path: d.FS.PathDir(d.Path)}.Sync(), d.Sync()); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// Sync makes the names of the files durable.
func (d Dir) Sync() error { return atomicfile.SyncDir(d.FS.OpenDir, d.Path) }

// List implements [Store].
func (d Dir) List() ([]string, error) { return d.FS.List(d.Path) }

// Open implements [Store].
func (d Dir) Open(name string) (Handle, error) { return d.FS.Open(d.Join(name)) }

// Remove implements [Store].
func (d Dir) Remove(name string) error {
	if err := d.FS.Remove(d.Join(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Free implements [Store]. If the file system cannot tell, a full disk appears as a failed write.
func (d Dir) Free() int64 {
	usage, err := d.FS.GetDiskUsage(d.Path)
	if err != nil {
		return math.MaxInt64
	}
	return int64(min(usage.AvailBytes, math.MaxInt64))
}

// Confirm implements [Store]. The lock excludes any other leader.
func (Dir) Confirm(context.Context) error { return nil }

// ReadFile returns the metadata of the first entry of a file.
func (d Dir) ReadFile(name string) ([]byte, error) {
	handle, err := d.FS.Open(d.Join(name))
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return nil, err
	}
	return ReadMetadata(handle, info.Size(), 0)
}

// Create implements [Store]. It syncs each entry in any case, because one large sync would delay those of other files.
func (d Dir) Create(name string, _ Durability) Appender {
	return &dirFile{Writer: new(Writer), dir: d, name: name}
}

// Resume implements [Store].
func (d Dir) Resume(name string, apply func(position int64, metadata []byte) error) (Appender, error) {
	info, err := d.FS.Stat(d.Join(name))
	if err != nil {
		return nil, err
	}
	handle, err := d.FS.OpenReadWrite(d.Join(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	w, torn, err := Replay(handle, info.Size(), apply)
	if err != nil {
		return nil, errors.Join(err, handle.Close())
	}
	if torn {
		d.Log.Warn("the stream journal ends with an incomplete write", "file", d.Join(name), "position", w.Size())
	}
	return &dirFile{Writer: w, handle: handle}, nil
}

type dirFile struct {
	*Writer
	dir  Dir
	name string
	// handle is nil until the file has an entry.
	handle vfs.File
}

func (f *dirFile) Append(e *Entry) error {
	if f.handle != nil || e.Size() == 0 {
		return f.Writer.Append(e)
	}
	d := f.dir
	temporary := d.Join(TemporaryName(f.name))
	handle, err := d.FS.Create(temporary, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	w := NewWriter(handle, 0)
	if err := errors.Join(w.Append(e), handle.Close()); err != nil {
		return err
	}
	if err := d.FS.Rename(temporary, d.Join(f.name)); err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		return err
	}
	if handle, err = d.FS.OpenReadWrite(d.Join(f.name), vfs.WriteCategoryUnspecified); err == nil {
		f.handle, f.Writer = handle, NewWriter(handle, w.Size())
	}
	return err
}

func (f *dirFile) Close() error {
	if f.handle == nil {
		return nil
	}
	return errors.Join(f.handle.SyncData(), f.handle.Close()) // the sync is for the end marker
}
