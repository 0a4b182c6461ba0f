package artifact

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/internal/base/atomicfile"
)

// Put stores the content of r, and returns its hash and size. It fails with ErrTooLarge after limit bytes. ctx is
// checked only between reads, so the caller must interrupt a reader that blocks. An existing copy is overwritten, which
// repairs corruption.
func (s *Store) Put(ctx context.Context, r io.Reader, limit int64) (Hash, int64, error) {
	h, size, err := s.put(ctx, r, limit, nil)
	if err != nil {
		return Hash{}, 0, fmt.Errorf("artifact: store a program: %w", err)
	}
	return h, size, nil
}

// put stores the content of r, provided that want is nil or matches its hash.
func (s *Store) put(ctx context.Context, r io.Reader, limit int64, want *Hash) (h Hash, size int64, err error) {
	s.mu.Lock()
	s.mu.temp++
	temp := filepath.Join(s.o.Dir, fmt.Sprintf("%s%d", tempPrefix, s.mu.temp))
	closed := s.mu.closed
	s.mu.Unlock()
	if closed {
		return h, 0, ErrClosed
	}
	done := false
	defer func() {
		if done {
			return
		}
		if rerr := s.o.FS.Remove(temp); rerr != nil && !errors.Is(rerr, os.ErrNotExist) {
			err = fmt.Errorf("%w (its file remains until the next start: %w)", err, rerr)
		}
	}()
	h, size, err = s.write(ctx, temp, r, limit)
	if err != nil {
		return h, 0, wrapDiskFull(err, s.o.Dir)
	}
	if want != nil && h != *want {
		return h, 0, fmt.Errorf("%w: the contents have the hash %v", ErrCorrupt, h)
	}
	release, err := s.reserve(h, size)
	if err != nil {
		return h, 0, err
	}
	defer release()
	s.files.Lock()
	if err = s.o.FS.Rename(temp, s.path(h)); err == nil {
		done = true
		s.register(h, size)
	}
	s.files.Unlock()
	if err != nil {
		return h, 0, wrapDiskFull(err, s.o.Dir)
	}
	if err := atomicfile.SyncDir(s.o.FS.OpenDir, s.o.Dir); err != nil {
		return h, 0, fmt.Errorf("sync the directory: %w", err)
	}
	return h, size, nil
}

// write copies r to a temporary file, syncs it, and makes it read-only and executable.
func (s *Store) write(ctx context.Context, temp string, r io.Reader, limit int64) (h Hash, size int64, err error) {
	f, err := s.o.FS.Create(temp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return h, 0, err
	}
	sum := sha256.New()
	buf := make([]byte, 256<<10)
	for {
		n, rerr := r.Read(buf)
		size += int64(n)
		switch {
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case size > limit:
			err = fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
		case size > s.o.Budget:
			err = fmt.Errorf("%w: the program is larger than the budget of %d bytes", ErrNoRoom, s.o.Budget)
		case n > 0:
			sum.Write(buf[:n])
			_, err = f.Write(buf[:n])
		}
		if err == nil && rerr != nil && rerr != io.EOF {
			err = fmt.Errorf("read it, after %d bytes: %w", size, rerr)
		}
		if err != nil || rerr == io.EOF {
			break
		}
	}
	if err == nil && size == 0 {
		err = errors.New("it is empty")
	}
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil && s.onOSFilesystem() {
		err = os.Chmod(temp, 0o555)
	}
	sum.Sum(h[:0])
	return h, size, err
}

// onOSFilesystem reports whether the files have modes and times that can be set.
func (s *Store) onOSFilesystem() bool { return s.o.FS == vfs.Default }

// register adds a program whose content has just been hashed.
func (s *Store) register(h Hash, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.mu.entries[h]
	if e == nil {
		e = &entry{}
		s.mu.entries[h] = e
	}
	s.mu.total += size - e.size
	e.size, e.used, e.verified = size, s.o.testing.now(), true
}

// wrapDiskFull adds ErrNoRoom and a remedy to the error of a full disk.
func wrapDiskFull(err error, dir string) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: free space on the disk of %s, or lower the storage budget for programs: %w", ErrNoRoom, dir, err)
	}
	return err
}
