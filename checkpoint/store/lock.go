package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrLocked is wrapped by the error of Lock when another process runs the job.
var ErrLocked = errors.New("store: another process runs this job")

// locker is implemented by storages that can tell whether a process is alive.
type locker interface {
	lock(name string) (io.Closer, error)
}

// Lock marks the job as run by this process, until the result is closed or the process exits for any reason. It helps
// users who start a job twice on one machine: they get an error that names the other process, instead of two attempts
// that keep fencing each other. Correctness depends only on the commit log. Lock does nothing if the storage is not a
// directory, or is on a file system without locks.
func (j *Job) Lock() (io.Closer, error) {
	l, ok := j.st.(locker)
	if !ok {
		return noLock{}, nil
	}
	c, err := l.lock(strings.Trim(strings.TrimPrefix(j.root, jobsRoot), "/"))
	if errors.Is(err, errors.ErrUnsupported) {
		j.opts.Log.Warn("cannot lock the job against being started twice: a second start will end the first run", "job", j.id, "err", err)
		return noLock{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("store: lock job %s: %w", j.id, err)
	}
	return c, nil
}

func (r *retrying) lock(name string) (io.Closer, error) {
	if l, ok := r.Storage.(locker); ok {
		return l.lock(name)
	}
	return noLock{}, nil
}

type noLock struct{}

func (noLock) Close() error { return nil }

// lock takes a lock of the operating system, which ends with the process. Who holds it
// is in a file beside the lock, which cannot be read itself while it is held.
func (d *Dir) lock(name string) (io.Closer, error) {
	dir := d.fs.PathJoin(d.root, ".locks")
	if err := d.sync.makeDir(dir); err != nil {
		return nil, err
	}
	path := d.fs.PathJoin(dir, name)
	c, err := d.fs.Lock(path)
	if err != nil {
		return nil, d.unlocked(path, err)
	}
	if err := d.writeHolder(path); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// unlocked says why there is no lock. Only EAGAIN and EACCES say that another process has it, and Pebble's
// error without a number that this one has (fcntl_locking(2), vfs/file_lock_unix.go).
func (d *Dir) unlocked(path string, err error) error {
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return err // The file could not be made.
	}
	if no, ok := errors.AsType[syscall.Errno](err); ok && no != syscall.EAGAIN && no != syscall.EACCES {
		return fmt.Errorf("%w: the file system of %s has no locks: %w", errors.ErrUnsupported, d.root, err)
	}
	return fmt.Errorf("%w: %s holds %s (%w)", ErrLocked, d.holder(path), path, err)
}

const holderSuffix = ",holder"

func (d *Dir) holder(path string) string {
	f, err := d.fs.Open(path + holderSuffix)
	if err != nil {
		return "somebody"
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 200))
	if err != nil || len(b) == 0 {
		return "somebody"
	}
	return strings.TrimSpace(string(b))
}

func (d *Dir) writeHolder(path string) error {
	host, _ := os.Hostname() // For people.
	f, err := d.fs.Create(path+holderSuffix, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "process %d on %s\n", os.Getpid(), host)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}
