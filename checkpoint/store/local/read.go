package local

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint"
)

// alwaysSummed is below which a file is read at once, whatever its time says.
const alwaysSummed = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Fetch links a local copy to path, which must not exist. It returns false, and does not create path, if there is no
// valid copy.
//
// The length is always verified. So is the checksum, except for a file of at least 1 MiB that has not been modified
// since its checksum was computed: reading ten gigabytes to verify a link would make restarts too slow.
func (f *Files) Fetch(ctx context.Context, file checkpoint.File, path string) bool {
	if f == nil {
		return false
	}
	for _, at := range f.places(file) {
		if f.o.FS.Link(at.path, path) != nil {
			f.missing(at)
			continue
		}
		err := f.check(ctx, file, at.name, path)
		if err == nil {
			if !at.own {
				f.Adopt(file, path)
			}
			return true
		}
		_ = f.o.FS.Remove(path) // It is not wanted there, and the next that is made says so.
		if ctx.Err() != nil {
			return false
		}
		f.damaged(at, file, err)
	}
	return false
}

// Open verifies a local copy completely and opens it for reading. It returns false if there is no valid copy.
func (f *Files) Open(ctx context.Context, file checkpoint.File) (io.ReadCloser, bool) {
	if f == nil {
		return nil, false
	}
	for _, at := range f.places(file) {
		r, err := f.o.FS.Open(at.path, vfs.SequentialReadsOption)
		if err != nil {
			f.missing(at)
			continue
		}
		if err = f.sum(ctx, file, r); err == nil {
			if !at.own {
				f.Adopt(file, at.path)
			}
			return struct {
				io.Reader
				io.Closer
			}{io.NewSectionReader(r, 0, file.Size), r}, true
		}
		_ = r.Close() // It was only read.
		if ctx.Err() != nil {
			return nil, false
		}
		f.damaged(at, file, err)
	}
	return nil, false
}

// check looks at a file that was linked to path.
func (f *Files) check(ctx context.Context, file checkpoint.File, n fileName, path string) error {
	info, err := f.o.FS.Stat(path)
	switch {
	case err != nil:
		return err
	case info.Size() != file.Size:
		return fmt.Errorf("it has %d bytes, expected %d", info.Size(), file.Size)
	case file.Size >= alwaysSummed && info.ModTime().UnixNano() == n.modified:
		return nil
	}
	r, err := f.o.FS.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	err = f.sum(ctx, file, r)
	if cerr := r.Close(); err == nil {
		err = cerr
	}
	return err
}

// sum reads all of a file.
func (f *Files) sum(ctx context.Context, file checkpoint.File, r io.ReaderAt) error {
	sum := crc32.New(castagnoli)
	buf := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(buf)
	var n int64
	for {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		k, err := r.ReadAt(buf[:], n)
		sum.Write(buf[:k])
		n += int64(k)
		if err == io.EOF || err == nil && n > file.Size {
			break
		}
		if err != nil {
			return err
		}
	}
	if n != file.Size || sum.Sum32() != file.CRC {
		return fmt.Errorf("it has %d bytes with checksum %08x, expected %d with %08x", n, sum.Sum32(), file.Size, file.CRC)
	}
	return nil
}

var buffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// place is where a file is kept.
type place struct {
	path string
	name fileName
	own  bool
}

// missing notes that a file of this process is gone.
func (f *Files) missing(at place) {
	if at.own {
		f.forget(at.name)
	}
}

// damaged removes a file that is not what it should be, whoever has kept it.
func (f *Files) damaged(at place, file checkpoint.File, why error) {
	f.mu.Lock()
	f.mu.stats.Damaged++
	f.mu.Unlock()
	f.o.Log.Warn("the local copy of a checkpoint file is unusable; reading from storage", "file", file.Name, "path", at.path, "err", why)
	f.missing(at)
	if !at.own {
		_ = f.o.FS.Remove(at.path) // Whoever keeps it finds out.
	}
}

// places are where a file may be, this process's own first.
func (f *Files) places(file checkpoint.File) (all []place) {
	k := keyOf(file)
	f.mu.Lock()
	e := f.mu.books.entries[k]
	if e != nil {
		all = append(all, place{f.o.FS.PathJoin(f.own, e.name.String()), e.name, true})
	}
	f.mu.Unlock()
	for dir, n := range f.found.of(f.o.FS, f.o.Dir, f.o.Name, k) {
		all = append(all, place{f.o.FS.PathJoin(f.o.Dir, dir, n.String()), n, false})
	}
	return all
}

// folders are those of other processes, with what was found in them. One that has not
// changed is not listed again.
type folders struct {
	mu    sync.Mutex
	lists map[string]*list
}

type list struct {
	modified time.Time
	files    map[key]fileName
}

// of finds a file in all folders but own. Listing is under the lock: who waits for it wants
// the same lists.
func (d *folders) of(fs vfs.FS, dir, own string, k key) map[string]fileName {
	d.mu.Lock()
	defer d.mu.Unlock()
	names, err := fs.List(dir)
	if err != nil {
		return nil
	}
	var found map[string]fileName
	for i := range names {
		names[i] = strings.TrimSuffix(names[i], string(os.PathSeparator))
		folder := names[i]
		if folder == own {
			continue
		}
		l := d.list(fs, fs.PathJoin(dir, folder), folder)
		if l == nil {
			continue
		}
		if n, ok := l.files[k]; ok {
			if found == nil {
				found = map[string]fileName{}
			}
			found[folder] = n
		}
	}
	for folder := range d.lists {
		if !slices.Contains(names, folder) {
			delete(d.lists, folder)
		}
	}
	return found
}

func (d *folders) list(fs vfs.FS, path, folder string) *list {
	info, err := fs.Stat(path)
	if err != nil || !info.IsDir() {
		return nil
	}
	if l := d.lists[folder]; l != nil && l.modified.Equal(info.ModTime()) {
		return l
	}
	names, err := fs.List(path)
	if err != nil {
		return nil
	}
	l := &list{info.ModTime(), make(map[key]fileName, len(names))}
	for _, s := range names {
		if n, ok := parseName(s); ok {
			l.files[n.key] = n
		}
	}
	if d.lists == nil {
		d.lists = map[string]*list{}
	}
	d.lists[folder] = l
	return l
}
