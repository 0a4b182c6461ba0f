package file

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/internal/base/atomicfile"
)

// fileSystem is what the connector needs of a file system. It is small so that
// tests can put one in its place that fails, or loses what was not synced.
type fileSystem interface {
	Open(name string) (inFile, error)
	// Create makes a new file; it is an error if there is one already.
	Create(name string) (outFile, error)
	Rename(from, to string) error
	Remove(name string) error
	Stat(name string) (fs.FileInfo, error)
	// List returns the names in a folder, in any order.
	List(dir string) ([]string, error)
	// MkdirAll makes a folder and those above it.
	MkdirAll(dir string) error
	// Lock locks a file until it is closed or the process ends, and makes it if need be.
	Lock(name string) (io.Closer, error)
	// SyncDir makes the names in a folder survive a power cut.
	SyncDir(dir string) error
}

// inFile is a file open for reading.
type inFile interface {
	io.Reader
	io.ReaderAt
	io.Seeker
	io.Closer
	Stat() (fs.FileInfo, error)
}

// outFile is a file open for writing.
type outFile interface {
	io.Writer
	io.Closer
	Sync() error
}

// osFS is the operating system's file system, within the limits of package confine.
type osFS struct{}

func (osFS) Open(name string) (inFile, error) {
	f, err := confine.Open(name)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (osFS) Create(name string) (outFile, error) {
	if err := confine.Check(name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (osFS) Rename(from, to string) error {
	if err := cmp.Or(confine.Check(from), confine.Check(to)); err != nil {
		return err
	}
	return os.Rename(from, to)
}

func (osFS) Remove(name string) error {
	if err := confine.Check(name); err != nil {
		return err
	}
	return os.Remove(name)
}

func (osFS) Stat(name string) (fs.FileInfo, error) {
	if err := confine.Check(name); err != nil {
		return nil, err
	}
	return os.Stat(name)
}

func (osFS) MkdirAll(dir string) error {
	if err := confine.Check(dir); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o777)
}

func (osFS) List(dir string) ([]string, error) {
	d, err := confine.Open(dir)
	if err != nil {
		return nil, err
	}
	names, err := d.Readdirnames(-1)
	return names, errors.Join(err, d.Close())
}

// SyncDir is not confined: it reveals and changes nothing, and is also called for the directories above a sink's.
func (osFS) SyncDir(dir string) error { return atomicfile.SyncDir(os.Open, dir) }

// trail is the folders on the way down to one. A link may lead back up, and is not followed then.
type trail []fs.FileInfo

// enter reports whether a folder is none of those above it. Who enters leaves it again.
func (t *trail) enter(fsys fileSystem, dir string) bool {
	info, err := fsys.Stat(dir)
	if err == nil && slices.ContainsFunc(*t, func(above fs.FileInfo) bool { return os.SameFile(above, info) }) {
		return false
	}
	*t = append(*t, info) // nil where it is gone, which its listing says
	return true
}

func (t *trail) leave() { *t = (*t)[:len(*t)-1] }

// syncUp syncs dir and the folders above it: any of them may be new, and then its
// name is kept in the one above. Those in done have been synced before. Above root
// a folder that may not be opened is passed over; it is not ours. So is one on a file
// system that cannot sync folders, as those of some networks: it keeps names itself or not at all.
func syncUp(fsys fileSystem, dir, root string, done map[string]bool) error {
	for {
		if !done[dir] {
			err := fsys.SyncDir(dir)
			foreign := errors.Is(err, fs.ErrPermission) && len(dir) < len(root)
			unable := errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP)
			if err != nil && !foreign && !unable {
				return err
			}
			done[dir] = true
		}
		up := filepath.Dir(dir)
		if up == dir {
			return nil
		}
		dir = up
	}
}
