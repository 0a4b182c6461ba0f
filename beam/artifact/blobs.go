package artifact

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Hash is the SHA-256 of an artifact's bytes.
type Hash [sha256.Size]byte

// String is 64 lower-case hex digits.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// parseHash reads 64 hex digits of either case.
func parseHash(s string) (h Hash, ok bool) {
	if len(s) != hex.EncodedLen(len(h)) {
		return h, false
	}
	_, err := hex.Decode(h[:], []byte(s))
	return h, err == nil
}

// Blobs keep bytes by job and hash. The job is a token: 32 hex digits that were made here.
type Blobs interface {
	// Create begins a blob of a job.
	Create(ctx context.Context, job string) (Blob, error)
	// Open reads one that was committed.
	Open(ctx context.Context, job string, h Hash) (io.ReadCloser, error)
	// Remove forgets all blobs of a job. There may be none.
	Remove(ctx context.Context, job string) error
}

// Blob is one that is being written.
type Blob interface {
	io.Writer
	// Commit keeps what was written, under its hash. There may be one of that hash.
	Commit(h Hash) error
	// Abort forgets it, unless it was committed.
	Abort()
}

// Dir keeps blobs as files in a directory, one folder for each job. What is written has
// another name until it is whole.
type Dir struct{ path string }

// OpenDir uses a directory, which is made if there is none.
func OpenDir(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("artifact: create the artifact directory: %w", err)
	}
	return &Dir{path: path}, nil
}

// folder is where a job's blobs lie.
func (d *Dir) folder(job string) (string, error) {
	if !isToken(job) {
		return "", fmt.Errorf("artifact: %q is not a job token", job)
	}
	return filepath.Join(d.path, job), nil
}

// Create begins a file.
func (d *Dir) Create(_ context.Context, job string) (Blob, error) {
	folder, err := d.folder(job)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(folder, "tmp-*")
	if err != nil {
		return nil, err
	}
	return &file{File: f, folder: folder}, nil
}

// Open opens a file.
func (d *Dir) Open(_ context.Context, job string, h Hash) (io.ReadCloser, error) {
	folder, err := d.folder(job)
	if err != nil {
		return nil, err
	}
	return os.Open(filepath.Join(folder, h.String()))
}

// Remove removes a job's folder.
func (d *Dir) Remove(_ context.Context, job string) error {
	folder, err := d.folder(job)
	if err != nil {
		return err
	}
	return os.RemoveAll(folder)
}

// Sweep removes the folders of jobs that are not to be kept: those that a process left
// which was killed. What is no job's folder is left alone.
func (d *Dir) Sweep(keep func(job string) bool) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("artifact: list the artifact directory: %w", err)
	}
	var errs []error
	for _, e := range entries {
		if isToken(e.Name()) && !keep(e.Name()) {
			errs = append(errs, os.RemoveAll(filepath.Join(d.path, e.Name())))
		}
	}
	return errors.Join(errs...)
}

type file struct {
	*os.File
	folder string
	closed bool
}

func (f *file) Commit(h Hash) error {
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), filepath.Join(f.folder, h.String())); err != nil {
		return err
	}
	f.closed = true
	folder, err := os.Open(f.folder)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

func (f *file) Abort() {
	if f.closed {
		return
	}
	f.closed = true
	// The file may be closed already, and the folder may be gone with its job.
	if err := f.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
		return
	}
	_ = os.Remove(f.Name())
}
