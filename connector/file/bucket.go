package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/object"
)

// bucket is a fileSystem of objects. A folder is there while something is in it.
//
// What sinks write to it with createPart appears when it is completed, and not when it is renamed. Create is for the small
// files by which they remember things.
type bucket struct {
	b    object.Bucket
	root string // s3://bucket, which paths begin with
	ctx  context.Context
}

// name is that of a path's object.
func (b *bucket) name(path string) string {
	return strings.TrimPrefix(strings.TrimPrefix(path, b.root), "/")
}

func (b *bucket) path(name string) string { return b.root + "/" + name }

// told makes errors those of a file system, and says whether a repeat may help.
func (b *bucket) told(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, object.ErrChanged):
		err = fmt.Errorf("%w: %s was overwritten after it was discovered; write new data under new names, "+
			"or set %s to continue reading if the size is unchanged", ErrChanged, path, ignoreChangedOption)
	case errors.Is(err, store.ErrNotFound):
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	case errors.Is(err, store.ErrExists):
		return fmt.Errorf("%w: %w", fs.ErrExist, err)
	case errors.Is(err, store.ErrTemporary), b.ctx.Err() != nil:
		return err
	}
	return external(false, err)
}

// Open looks at the object.
func (b *bucket) Open(path string) (inFile, error) {
	info, err := b.b.Stat(b.ctx, b.name(path))
	if err != nil {
		return nil, b.told(path, err)
	}
	return b.open(path, info), nil
}

func (b *bucket) open(path string, info object.Info) inFile {
	return &bucketFile{File: object.OpenFile(b.ctx, b.b, info), b: b, path: path}
}

// openFound opens a file as it was when it was found. Of an object nothing is asked for that.
func openFound(fsys fileSystem, f found) (_ inFile, err error) {
	if s, ok := fsys.(*stores); ok {
		if fsys, err = s.of(f); err != nil {
			return nil, err
		}
	}
	if b, ok := fsys.(*bucket); ok && (f.version != "" || f.named) {
		return b.open(f.path, object.Info{Name: b.name(f.path), Size: f.size, Modified: time.Unix(0, f.modTime), Version: f.version}), nil
	}
	return fsys.Open(f.path)
}

// openVersion opens a split's file: of an object the version that was found, unless another one will do.
func openVersion(fsys fileSystem, d *splitData) (inFile, error) {
	f := found{path: d.Path, size: d.Size, modTime: d.ModTime, version: d.Version, named: d.Named, note: d.Note}
	if d.trusted {
		f.version = ""
		f.named = false
	}
	return openFound(fsys, f)
}

// ahead says which bytes will be read soon, from each range's beginning on.
func (in *input) ahead(ranges ...object.Range) {
	if f, ok := in.inFile.(*bucketFile); ok {
		f.Expect(ranges...)
	}
}

// bucketFile is an object open for reading.
type bucketFile struct {
	*object.File
	b    *bucket
	path string
}

func (f *bucketFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	return n, f.told(err)
}

func (f *bucketFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	return n, f.told(err)
}

func (f *bucketFile) told(err error) error {
	if err == nil || err == io.EOF { //nolint:errorlint // io.Reader's contract
		return err
	}
	if errors.Is(err, store.ErrNotFound) {
		return external(false, fmt.Errorf("%w: %s was listed but no longer exists: %w; keep objects in place until the job has read them", ErrVanished, f.path, err))
	}
	return f.b.told(f.path, err)
}

func (f *bucketFile) Stat() (fs.FileInfo, error) { return objectInfo{f.Info}, nil }

// objectInfo is what a file system says of an object.
type objectInfo struct{ object.Info }

func (i objectInfo) Name() string       { return path.Base(i.Info.Name) }
func (i objectInfo) Size() int64        { return i.Info.Size }
func (i objectInfo) ModTime() time.Time { return i.Modified }
func (i objectInfo) IsDir() bool        { return i.Folder }
func (i objectInfo) Sys() any           { return nil }

func (i objectInfo) Mode() fs.FileMode {
	if i.Folder {
		return fs.ModeDir
	}
	return 0
}

// Stat looks for an object, and then for a folder.
func (b *bucket) Stat(path string) (fs.FileInfo, error) {
	name := b.name(path)
	if name != "" && !strings.HasSuffix(name, "/") {
		info, err := b.b.Stat(b.ctx, name)
		if err == nil {
			return objectInfo{info}, nil
		}
		if !errors.Is(err, store.ErrNotFound) {
			return nil, b.told(path, err)
		}
	}
	for _, err := range b.b.List(b.ctx, folderName(name), "", true) {
		if err != nil {
			return nil, b.told(path, err)
		}
		return objectInfo{object.Info{Name: name, Folder: true}}, nil
	}
	return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
}

// folderName is what the names in a folder begin with.
func folderName(name string) string {
	if name == "" || strings.HasSuffix(name, "/") {
		return name
	}
	return name + "/"
}

// List implements fileSystem.
func (b *bucket) List(dir string) ([]string, error) {
	var names []string
	prefix := folderName(b.name(dir))
	for info, err := range b.b.List(b.ctx, prefix, "", true) {
		if err != nil {
			return nil, b.told(dir, err)
		}
		if name := strings.Trim(info.Name[len(prefix):], "/"); name != "" {
			names = append(names, name)
		}
	}
	return names, nil
}

// MkdirAll does nothing.
func (b *bucket) MkdirAll(string) error { return nil }

// SyncDir does nothing: what a store has acknowledged is safe.
func (b *bucket) SyncDir(string) error { return nil }

// Lock is not there: a bucket does not know who lives.
func (b *bucket) Lock(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

// Remove implements fileSystem.
func (b *bucket) Remove(path string) error { return b.told(path, b.b.Delete(b.ctx, b.name(path))) }

// Rename is for empty files: marks, whose names say it all. It may be cut off between its two steps.
func (b *bucket) Rename(from, to string) error {
	if err := b.b.Put(b.ctx, b.name(to), nil, false); err != nil {
		return b.told(to, err)
	}
	return b.Remove(from)
}

// Create makes a small file, which is there once it is synced.
func (b *bucket) Create(path string) (outFile, error) { return &note{b: b, path: path}, nil }

type note struct {
	bytes.Buffer
	b    *bucket
	path string
	put  bool
}

func (n *note) Sync() error {
	n.put = true
	return n.b.told(n.path, n.b.b.Put(n.b.ctx, n.b.name(n.path), n.Bytes(), false))
}

func (n *note) Close() error {
	if n.put {
		return nil
	}
	return n.Sync()
}

// appearing reports whether files appear by themselves when they are complete, under their final names.
func appearing(fsys fileSystem) bool {
	_, ok := fsys.(*bucket)
	return ok
}

// createPart begins a file that no reader takes before its epoch is committed.
func createPart(fsys fileSystem, path string) (outFile, error) {
	if b, ok := fsys.(*bucket); ok {
		return &sent{Writer: object.Create(b.ctx, b.b, b.name(path)), b: b, path: path}, nil
	}
	return fsys.Create(path)
}

// sent is an object that is being sent.
type sent struct {
	*object.Writer
	b      *bucket
	path   string
	upload *object.Upload
}

func (s *sent) Write(p []byte) (int, error) {
	n, err := s.Writer.Write(p)
	return n, s.b.told(s.path, err)
}

// Sync sends the rest. Nothing may follow.
func (s *sent) Sync() error {
	u, err := s.Finish()
	if err == nil {
		s.upload = u
	}
	return s.b.told(s.path, err)
}

// Close drops what was not sent to its end.
func (s *sent) Close() error {
	if s.upload != nil {
		return nil
	}
	return s.Abort()
}

// uploadOf is what a part has become that was sent to its end; nil for files.
func uploadOf(f outFile) *object.Upload {
	if s, ok := f.(*sent); ok {
		return s.upload
	}
	return nil
}

// dropTime is how long it is tried to drop an upload of a task that has ended, and for how long others are begun with.
const dropTime = 5 * time.Second

// dropAll drops what a task leaves that ends: uploads side by side, since each takes a request. Where the store does not answer, the rest
// is left to the next attempt.
func dropAll(fsys fileSystem, drop []func() error) (err error) {
	if !appearing(fsys) {
		for _, one := range drop {
			err = errors.Join(err, one())
		}
		return err
	}
	var group errgroup.Group
	group.SetLimit(completing)
	for began := time.Now(); len(drop) > 0 && time.Since(began) < dropTime; drop = drop[1:] {
		group.Go(drop[0])
	}
	return group.Wait()
}

// dropUpload drops what no epoch will commit.
func dropUpload(fsys fileSystem, u *object.Upload) error {
	b, ok := fsys.(*bucket)
	if !ok || u == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(b.ctx), dropTime)
	defer cancel()
	return b.b.Abort(ctx, u)
}
