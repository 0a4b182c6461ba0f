package lake

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/internal/format/parquet"
)

// Entry is a file in a directory.
type Entry struct {
	Name     string // relative to the directory
	Size     int64
	Modified time.Time
	// Version is the entity tag or generation of an object, and "" on a disk.
	Version string
}

// Same reports whether two results of Stat describe the same contents of a file.
func (e Entry) Same(other Entry) bool {
	return e.Size == other.Size && e.Version == other.Version && e.Modified.Equal(other.Modified)
}

// Store is the storage that holds tables. Its errors wrap fs.ErrNotExist and fs.ErrExist.
type Store interface {
	// List returns the files of a directory whose names sort after a given one, in sorted order. A directory that does not
	// exist has no files.
	List(ctx context.Context, folder, after string) ([]Entry, error)
	// Walk calls visit for each file below a directory, except for those below its subdirectory skip. The entry's name is
	// the relative path, with forward slashes.
	Walk(ctx context.Context, folder, skip string, visit func(Entry)) error
	// Stat describes one file. The entry has no name.
	Stat(ctx context.Context, path string) (Entry, error)
	Read(ctx context.Context, path string) ([]byte, error)
	// Add stores a small file if the path does not exist. After any error other than fs.ErrExist it is unknown whether
	// the file was stored. store.ErrUnconditional reports a store that does not support conditional writes.
	Add(ctx context.Context, path string, data []byte) error
	// Set stores a file, replacing any existing one.
	Set(ctx context.Context, path string, data []byte) error
	// Remove deletes a file. A file that does not exist is not an error.
	Remove(ctx context.Context, path string) error
	// File opens a file whose size is known.
	File(ctx context.Context, path string, size int64) (File, error)
	Close() error
}

// Lister adapts a store for packages that do not import this one.
type Lister struct{ Store }

// Names returns the names of the files of a directory.
func (l Lister) Names(ctx context.Context, folder string) ([]string, error) {
	entries, err := l.List(ctx, folder, "")
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name
	}
	return names, err
}

// File is a file that supports random access.
type File interface {
	io.ReaderAt
	io.Closer
}

// Open opens the store of a path or URL. root is the path without the URL's parameters.
func Open(ctx context.Context, location string) (s Store, root string, err error) {
	location = strings.TrimPrefix(location, "file://")
	if !object.IsURL(location) {
		return disk{}, filepath.Clean(location), nil
	}
	b, bucket, err := confine.OpenBucket(ctx, location)
	if err != nil {
		return nil, "", err
	}
	_, name, _, err := object.Split(location)
	if err != nil {
		return nil, "", errors.Join(err, b.Close())
	}
	return &inBucket{Bucket: b, root: bucket + "/"}, strings.TrimRight(bucket+"/"+strings.Trim(name, "/"), "/"), nil
}

// OpenParquet opens a data file, and reads its footer.
func OpenParquet(ctx context.Context, s Store, path string, size int64) (File, *parquet.Footer, error) {
	f, err := s.File(ctx, path, size)
	if err != nil {
		return nil, nil, err
	}
	footer, err := parquet.ReadFooter(f, size)
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, footer, nil
}

// Writable returns an error for a location where concurrent writers could not detect each other.
func Writable(kind, location string) error {
	if strings.HasPrefix(location, "hdfs://") {
		return fmt.Errorf("%s: %s is on HDFS, which lacks the conditional writes that a commit requires, so tables there are read-only: write to a bucket or a local disk", kind, location)
	}
	return nil
}

// NewID returns a new UUID for a table.
func NewID() string {
	return fmt.Sprintf("%08x-%04x-4%03x-8%03x-%012x", rand.Uint32(), rand.Uint32N(1<<16), rand.Uint32N(1<<12), rand.Uint32N(1<<12), rand.Uint64N(1<<48))
}

// Offer adds a file and returns the contents that end up at the path: either data or the file of another writer. The
// result is correct even if a response was lost.
func Offer(ctx context.Context, s Store, path string, data []byte) (there []byte, err error) {
	err = store.RetryPolicy{}.Do(ctx, int64(len(data)), func(ctx context.Context) error {
		err := s.Add(ctx, path, data)
		if err == nil || errors.Is(err, store.ErrUnconditional) {
			there = data
			return err
		}
		var rerr error
		if there, rerr = s.Read(ctx, path); errors.Is(rerr, fs.ErrNotExist) {
			return err
		}
		return rerr
	})
	return there, err
}

// inBucket is a store of objects.
type inBucket struct {
	object.Bucket
	root  string // s3://bucket/
	tried bool   // the store keeps the condition of Add
}

func (s *inBucket) name(path string) (string, error) {
	name, ok := strings.CutPrefix(path, s.root)
	if !ok {
		return "", fmt.Errorf("%s is not in %s: %w", path, s.root, errors.ErrUnsupported)
	}
	return name, nil
}

func (s *inBucket) List(ctx context.Context, folder, after string) ([]Entry, error) {
	prefix, err := s.name(folder + "/")
	if err != nil {
		return nil, err
	}
	if after != "" {
		after = prefix + after
	}
	var all []Entry
	for o, err := range s.Bucket.List(ctx, prefix, after, true) {
		if err != nil {
			return nil, err
		}
		if !o.Folder && o.Name > after {
			all = append(all, Entry{strings.TrimPrefix(o.Name, prefix), o.Size, o.Modified, o.Version})
		}
	}
	return all, nil
}

func (s *inBucket) Walk(ctx context.Context, folder, skip string, visit func(Entry)) error {
	prefix, err := s.name(folder + "/")
	if err != nil {
		return err
	}
	for o, err := range s.Bucket.List(ctx, prefix, "", false) {
		if err != nil {
			return err
		}
		if name := strings.TrimPrefix(o.Name, prefix); !o.Folder && !strings.HasPrefix(name, skip+"/") {
			visit(Entry{name, o.Size, o.Modified, o.Version})
		}
	}
	return nil
}

func (s *inBucket) Stat(ctx context.Context, path string) (Entry, error) {
	name, err := s.name(path)
	if err != nil {
		return Entry{}, err
	}
	info, err := s.Bucket.Stat(ctx, name)
	return Entry{Size: info.Size, Modified: info.Modified, Version: info.Version}, like(err)
}

func (s *inBucket) Read(ctx context.Context, path string) ([]byte, error) {
	name, err := s.name(path)
	if err != nil {
		return nil, err
	}
	for {
		info, err := s.Bucket.Stat(ctx, name)
		if err != nil {
			return nil, like(err)
		}
		data := make([]byte, info.Size)
		if err = s.Bucket.Read(ctx, name, info.Version, data, 0); !errors.Is(err, object.ErrChanged) { // Otherwise another writer has replaced it between the two.
			return data, like(err)
		}
	}
}

func (s *inBucket) Add(ctx context.Context, path string, data []byte) error {
	name, err := s.name(path)
	if err == nil {
		err = like(s.Put(ctx, name, data, true))
	}
	if err != nil || s.tried {
		return err
	}
	// Once more: where the condition is ignored writers would replace each other's files, and nobody would notice.
	if err = like(s.Put(ctx, name, data, true)); err == nil {
		return fmt.Errorf("%w: %s was written twice; use a server that supports If-None-Match", store.ErrUnconditional, path)
	}
	s.tried = errors.Is(err, fs.ErrExist)
	return nil
}

func (s *inBucket) Set(ctx context.Context, path string, data []byte) error {
	name, err := s.name(path)
	if err != nil {
		return err
	}
	return s.Put(ctx, name, data, false)
}

func (s *inBucket) Remove(ctx context.Context, path string) error {
	name, err := s.name(path)
	if err != nil {
		return err
	}
	return s.Delete(ctx, name)
}

func (s *inBucket) File(ctx context.Context, path string, size int64) (File, error) {
	name, err := s.name(path)
	if err != nil {
		return nil, err
	}
	return object.OpenFile(ctx, s.Bucket, object.Info{Name: name, Size: size}), nil
}

// like makes a store's errors those of a file system.
func like(err error) error {
	switch {
	case errors.Is(err, store.ErrNotFound):
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	case errors.Is(err, store.ErrExists):
		return fmt.Errorf("%w: %w", fs.ErrExist, err)
	}
	return err
}

// disk is that of this machine.
type disk struct{}

func (disk) List(_ context.Context, folder, after string) ([]Entry, error) {
	if err := confine.Check(folder); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(folder) // in order
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var all []Entry
	for _, f := range files {
		if f.IsDir() || f.Name() <= after {
			continue
		}
		info, ierr := f.Info()
		if errors.Is(ierr, fs.ErrNotExist) {
			continue
		}
		if ierr != nil {
			return nil, ierr
		}
		all = append(all, Entry{Name: f.Name(), Size: info.Size(), Modified: info.ModTime()})
	}
	return all, err
}

func (disk) Walk(ctx context.Context, folder, skip string, visit func(Entry)) error {
	for queue := []string{"."}; len(queue) > 0; queue = queue[1:] {
		dir := filepath.Join(folder, queue[0])
		if err := cmp.Or(ctx.Err(), confine.Check(dir)); err != nil {
			return err
		}
		files, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, f := range files {
			name := filepath.ToSlash(filepath.Join(queue[0], f.Name()))
			info, err := os.Stat(filepath.Join(dir, f.Name())) // It follows symbolic links, and fails on a loop.
			switch {
			case errors.Is(err, fs.ErrNotExist), name == skip:
			case err != nil:
				return err
			case info.IsDir():
				queue = append(queue, name)
			default:
				visit(Entry{Name: name, Size: info.Size(), Modified: info.ModTime()})
			}
		}
	}
	return nil
}

func (disk) Stat(_ context.Context, path string) (Entry, error) {
	if err := confine.Check(path); err != nil {
		return Entry{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return Entry{}, err
	}
	return Entry{Size: info.Size(), Modified: info.ModTime()}, nil
}

func (disk) Read(_ context.Context, path string) ([]byte, error) { return confine.ReadFile(path) }

func (disk) Add(_ context.Context, path string, data []byte) error { return put(path, data, os.Link) }

func (disk) Set(_ context.Context, path string, data []byte) error {
	return put(path, data, os.Rename)
}

// put writes a file under a hidden name, and gives it its own when it is safe.
func put(path string, data []byte, show func(from, to string) error) error {
	folder, name := filepath.Split(path)
	if err := cmp.Or(confine.Check(folder), confine.Check(path)); err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, "."+name+".*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	if _, err = bytes.NewReader(data).WriteTo(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
		return err
	}
	if err := show(f.Name(), path); err != nil {
		return err
	}
	return atomicfile.SyncDir(os.Open, folder)
}

func (disk) Remove(_ context.Context, path string) error {
	if err := confine.Check(path); err != nil {
		return err
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (disk) File(_ context.Context, path string, _ int64) (File, error) { return confine.Open(path) }
func (disk) Close() error                                               { return nil }
