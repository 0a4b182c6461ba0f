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

	"github.com/weirflow/weir/internal/base/atomicfile"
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

// Blobs stores artifact content by job and hash. A job is identified by its staging token: 32 hex digits that the
// service generated.
type Blobs interface {
	// Create starts a new blob for a job.
	Create(ctx context.Context, job string) (Blob, error)
	// Open opens a committed blob.
	Open(ctx context.Context, job string, h Hash) (io.ReadCloser, error)
	// Remove deletes all blobs of a job, if there are any.
	Remove(ctx context.Context, job string) error
}

// Blob is a blob that is being written.
type Blob interface {
	io.Writer
	// Commit stores the written data under its hash. A blob with that hash may already exist.
	Commit(h Hash) error
	// Abort discards the blob, unless it was committed.
	Abort()
}

// Dir stores blobs as files, with one subdirectory per job. A blob has a temporary name until it is committed.
type Dir struct{ path string }

// OpenDir opens a directory, and creates it if necessary.
func OpenDir(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("artifact: create the artifact directory: %w", err)
	}
	return &Dir{path: path}, nil
}

// jobDir returns the directory of a job's blobs.
func (d *Dir) jobDir(job string) (string, error) {
	if !isToken(job) {
		return "", fmt.Errorf("artifact: %q is not a job token", job)
	}
	return filepath.Join(d.path, job), nil
}

// Create creates a temporary file for a blob.
func (d *Dir) Create(_ context.Context, job string) (Blob, error) {
	folder, err := d.jobDir(job)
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
	return &file{File: f, dir: folder}, nil
}

// Open opens the file of a blob.
func (d *Dir) Open(_ context.Context, job string, h Hash) (io.ReadCloser, error) {
	folder, err := d.jobDir(job)
	if err != nil {
		return nil, err
	}
	return os.Open(filepath.Join(folder, h.String()))
}

// Remove removes a job's directory.
func (d *Dir) Remove(_ context.Context, job string) error {
	folder, err := d.jobDir(job)
	if err != nil {
		return err
	}
	return os.RemoveAll(folder)
}

type file struct {
	*os.File
	dir    string
	closed bool
}

func (f *file) Commit(h Hash) error {
	err := atomicfile.Commit(f.File, filepath.Join(f.dir, h.String()))
	f.closed = err == nil
	return err
}

func (f *file) Abort() {
	if f.closed {
		return
	}
	f.closed = true
	// The file may already be closed, and its directory may have been removed with the job.
	if err := f.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
		return
	}
	_ = os.Remove(f.Name())
}
