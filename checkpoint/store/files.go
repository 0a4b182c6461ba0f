package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store/local"
)

// Files reads stored files.
//
// Data is verified against its length and checksum while it is read. Fetch creates hard links if storage is on the same
// disk, and reading ten gigabytes to verify a link would make restarts too slow. For a linked file, the length is
// therefore always verified, and so is the checksum, unless the file is at least 1 MiB and has not been modified since
// a manifest that the Job has read or committed; in that case it still has the contents that were checksummed. Silent
// corruption on disk is detected by the block checksums of the LSM tree when a block is read, and by [Job.Verify].
type Files struct {
	names  []string
	byName map[string]checkpoint.File
	where  func(blob string) (st Storage, key string, err error)
	fs     vfs.FS
	// trusted is the newest time at which files were as they should be.
	trusted func() time.Time
	local   *local.Files // nil: nothing is kept on this host
	// Bytes of files that were given back.
	near, far atomic.Int64
}

// Read returns the number of bytes that f has provided so far: near from local copies on this host, and far from
// storage.
func (f *Files) Read() (near, far int64) { return f.near.Load(), f.far.Load() }

// alwaysSummed is below which a linked file is read at once.
const alwaysSummed = 1 << 20

// Files returns a reader for files that the job's manifests reference, including those of a savepoint that
// [LoadSavepoint] has read.
func (j *Job) Files(files []checkpoint.File) *Files {
	f := newFiles(files, j.where, j.opts.FS, func() time.Time {
		j.mu.Lock()
		defer j.mu.Unlock()
		return j.mu.trusted
	})
	f.local = j.opts.Local
	return f
}

// FilesIn returns a reader for files in st: those of a savepoint, with the storage that [LoadSavepoint] returned. All
// checksums are verified.
func FilesIn(st Storage, files []checkpoint.File) *Files {
	st = Retry(st, RetryPolicy{})
	return newFiles(files, func(blob string) (Storage, string, error) {
		return st, blob[strings.LastIndexByte(blob, '#')+1:], nil
	}, vfs.Default, func() time.Time { return time.Time{} })
}

func newFiles(files []checkpoint.File, where func(string) (Storage, string, error), fs vfs.FS, trusted func() time.Time) *Files {
	f := &Files{byName: make(map[string]checkpoint.File, len(files)), where: where, fs: fs, trusted: trusted}
	for _, file := range files {
		f.names = append(f.names, file.Name)
		f.byName[file.Name] = file
	}
	return f
}

// where finds the storage and key of a blob: the job's own, or, for "URL#key", another.
func (j *Job) where(blob string) (Storage, string, error) {
	i := strings.LastIndexByte(blob, '#')
	if i < 0 {
		return j.st, blob, nil
	}
	location, key := blob[:i], blob[i+1:]
	j.mu.Lock()
	defer j.mu.Unlock()
	st := j.mu.foreign[location]
	if st == nil {
		opened, err := Open(context.Background(), location)
		if err != nil {
			return nil, "", err
		}
		st = Retry(opened, j.opts.Retry)
		if j.mu.foreign == nil {
			j.mu.foreign = map[string]Storage{}
		}
		j.mu.foreign[location] = st
	}
	return st, key, nil
}

// Names returns the file names, in order.
func (f *Files) Names() []string { return f.names }

func (f *Files) find(name string) (checkpoint.File, Storage, string, error) {
	file, ok := f.byName[name]
	if !ok {
		return file, nil, "", fmt.Errorf("%w: the snapshot has no file %q", ErrNotFound, name)
	}
	st, key, err := f.where(file.Blob)
	return file, st, key, err
}

// lost makes an error that says which file is gone.
func lost(file checkpoint.File, err error) error {
	if errors.Is(err, ErrNotFound) {
		return fmt.Errorf("store: file %s of a checkpoint is missing from storage: %w", file.Name, err)
	}
	return err
}

// Open opens a file for reading. If the contents differ from what was stored, the reader returns an error that wraps
// checkpoint.ErrCorrupt instead of io.EOF.
func (f *Files) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	file, st, key, err := f.find(name)
	if err != nil {
		return nil, err
	}
	if r, ok := f.local.Open(ctx, file); ok {
		f.near.Add(file.Size)
		return verify(file, r), nil
	}
	r, err := f.get(ctx, file, st, key)
	if err != nil {
		return nil, err
	}
	if file.Size > keptOpened || f.local == nil || linksTo(st) {
		return r, nil
	}
	// It is read whole, so that it can be kept: what is linked alone would be of no use.
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	f.local.Put(file, data)
	return io.NopCloser(bytes.NewReader(data)), nil
}

// keptOpened is up to which size a file that is read, and not fetched, is kept.
const keptOpened = 1 << 20

// get reads a file out of storage.
func (f *Files) get(ctx context.Context, file checkpoint.File, st Storage, key string) (io.ReadCloser, error) {
	r, err := st.Get(ctx, key)
	if err != nil {
		return nil, lost(file, err)
	}
	f.far.Add(file.Size)
	return verify(file, r), nil
}

// Fetch places a file at path, which must not exist. The file must not be modified, because it may be a hard link to
// the stored file.
func (f *Files) Fetch(ctx context.Context, name, path string) error {
	file, st, key, err := f.find(name)
	if err != nil {
		return err
	}
	if f.local.Fetch(ctx, file, path) {
		f.near.Add(file.Size)
		return nil
	}
	info, err := Info{}, errors.ErrUnsupported
	if s, ok := st.(Stamper); ok {
		info, err = s.Stat(ctx, key)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		r, err := f.get(ctx, file, st, key)
		if err != nil {
			return err
		}
		if err := WriteFile(f.fs, path, r); err != nil {
			return err
		}
		f.local.Adopt(file, path)
		return nil
	}
	if err != nil {
		return lost(file, err)
	}
	if info.Size != file.Size {
		return fmt.Errorf("%w: %s (%s) has %d bytes, expected %d", checkpoint.ErrCorrupt, name, file.Blob, info.Size, file.Size)
	}
	linked, err := fetch(ctx, st, key, path)
	if err != nil {
		return lost(file, err)
	}
	f.far.Add(file.Size)
	if linked && file.Size >= alwaysSummed && !info.Modified.After(f.trusted()) {
		return nil
	}
	size, crc, err := sumFile(ctx, f.fs, path)
	if err == nil && (size != file.Size || crc != file.CRC) {
		err = fmt.Errorf("%w: %s (%s) has %d bytes with checksum %08x, expected %d with %08x", checkpoint.ErrCorrupt,
			name, file.Blob, size, crc, file.Size, file.CRC)
	}
	if err != nil {
		_ = f.fs.Remove(path) // It is of no use to anybody; the error says why.
		return err
	}
	if !linked {
		f.local.Adopt(file, path)
	}
	return nil
}

// linker is implemented by storages that may be on this disk: fetch says whether the file
// is a link.
type linker interface {
	fetch(ctx context.Context, key, path string) (linked bool, err error)
}

func fetch(ctx context.Context, st Storage, key, path string) (linked bool, err error) {
	if l, ok := st.(linker); ok {
		return l.fetch(ctx, key, path)
	}
	return false, st.Fetch(ctx, key, path)
}

// linksTo reports whether files of a storage may be links to it.
func linksTo(st Storage) bool {
	if r, ok := st.(*retrying); ok {
		st = r.Storage
	}
	_, ok := st.(linker)
	return ok
}
