// Package atomicfile replaces files atomically and durably: it writes a temporary file in the same directory, syncs it,
// renames it, and syncs the directory.
//
// Invariant: after an error or a power failure, a file has either its old or its new contents.
//
// All functions may be called from any goroutine.
package atomicfile

import (
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// WriteFile replaces the contents of a file that has only one writer. The temporary file is name+".new"; if a failure
// leaves it behind, the next call overwrites it.
func WriteFile(name string, data []byte, perm fs.FileMode) error {
	f, err := os.OpenFile(name+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	if _, err := f.Write(data); err != nil {
		return errors.Join(err, f.Close())
	}
	return Commit(f, name)
}

// Write replaces the contents of a file with the output of write. The temporary file has a unique name that ends in
// ".partial", and is removed after an error.
func Write(name string, perm fs.FileMode, write func(io.Writer) error) error {
	f, err := os.OpenFile(name+"."+rand.Text()[:8]+".partial", os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // It no longer exists after a commit.
	if err := write(f); err != nil {
		return errors.Join(err, f.Close())
	}
	return Commit(f, name)
}

// Commit syncs and closes a temporary file, and durably gives it its name.
func Commit(f *os.File, name string) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	err := SyncDir(os.Open, filepath.Dir(name))
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) || runtime.GOOS == "windows" {
		return nil // The file system cannot sync directories.
	}
	return err
}

// SyncDir makes the names in a directory durable. open is os.Open, or the method OpenDir of a virtual file system.
func SyncDir[F interface {
	io.Closer
	Sync() error
}](open func(string) (F, error), dir string) error {
	d, err := open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
