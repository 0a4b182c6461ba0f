package rows

import (
	"container/list"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Directory has the row files of a store, and the cache of their blocks.
type Directory struct {
	fs     vfs.FS
	path   string
	fail   func(error)
	last   int // the number of the latest file
	closed atomic.Bool

	readers    map[*file]vfs.File
	maxReaders int

	blocks            list.List // of *block, in the order in which they are considered for eviction
	memory, maxMemory int64
	misses            uint
}

// minReaders is the number of files that a directory may always keep open.
const minReaders = 16

// NewDirectory returns the row files in an empty directory. It passes all errors to fail.
func NewDirectory(fs vfs.FS, path string, fail func(error)) *Directory {
	return &Directory{fs: fs, path: path, fail: fail, readers: map[*file]vfs.File{}}
}

// NewLog returns an empty log for a task's key groups. Its segments grow to at least minSegment bytes.
func (d *Directory) NewLog(groups flow.KeyGroupRange, minSegment int64) *Log {
	return &Log{dir: d, groups: groups, minSegment: minSegment}
}

// Limit bounds the bytes in the cache and the number of open files, and returns the bytes that the cache then has.
func (d *Directory) Limit(memory int64, files int) int64 {
	d.maxMemory = memory
	d.maxReaders = files
	d.trim()
	d.closeReaders(max(files, minReaders))
	return d.memory
}

// Close follows that of the logs. No file is removed afterwards, because another store may take over the directory.
func (d *Directory) Close() {
	d.closed.Store(true)
	d.closeReaders(0)
}

// admits reports whether the block of a row that was not in memory should be loaded. A block costs several times as much
// as a row, so a full cache admits few. Those that are read often are admitted eventually.
func (d *Directory) admits() bool {
	d.misses++
	return d.memory+2*blockSize <= d.maxMemory || d.misses%251 == 0 && d.maxMemory > blockSize
}

// trim evicts blocks until the cache is within its limit. A block that has been read gets a second chance.
func (d *Directory) trim() {
	for d.memory > d.maxMemory {
		b := d.blocks.Front().Value.(*block)
		if b.used {
			b.used = false
			d.blocks.MoveToBack(b.cached)
			continue
		}
		if b.number*blockSize+int64(len(b.data)) > b.segment.written {
			b.segment.write()
		}
		b.segment.log.evict(b)
	}
}

// read fills dst from an offset of a file, and reports whether it succeeded.
func (d *Directory) read(f *file, dst []byte, offset int64) bool {
	r, err := d.reader(f)
	if err == nil {
		var n int
		n, err = r.ReadAt(dst, offset)
		if n == len(dst) {
			return true
		}
	}
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: it is missing, or has fewer than %d bytes", state.ErrCorrupt, f.Size)
	}
	d.fail(f.wrap(err))
	return false
}

func (d *Directory) reader(f *file) (vfs.File, error) {
	if r := d.readers[f]; r != nil {
		return r, nil
	}
	d.closeReaders(max(d.maxReaders, minReaders) - 1)
	r, err := d.fs.Open(d.Path(f.Name), vfs.RandomReadsOption)
	if err == nil {
		d.readers[f] = r
	}
	return r, err
}

// closeReaders closes arbitrary files until at most n are open.
func (d *Directory) closeReaders(n int) {
	for len(d.readers) > n {
		for f := range d.readers {
			d.closeReader(f)
			break
		}
	}
}

func (d *Directory) closeReader(f *file) {
	if r := d.readers[f]; r != nil {
		_ = r.Close() // It was only read.
		delete(d.readers, f)
	}
}

// Path returns the path of a file. It may be called from any goroutine.
func (d *Directory) Path(name string) string { return d.fs.PathJoin(d.path, name) }

// File describes a row file.
type File struct {
	Name   string `msgpack:"name"`
	Size   int64  `msgpack:"size"`
	CRC32C uint32 `msgpack:"crc32c"`
}

// file is a row file. Only refs changes once it is finished.
type file struct {
	File
	dir   *Directory
	start int64    // its offset in the segment
	out   vfs.File // nil once it is finished, and after an error
	refs  atomic.Int32
}

// newFile names a file.
func (d *Directory) newFile(start int64) *file {
	d.last++
	f := &file{File: File{Name: fmt.Sprintf("%06d.rows", d.last)}, dir: d, start: start}
	f.refs.Store(1)
	return f
}

func (d *Directory) create(start int64) *file {
	f := d.newFile(start)
	out, err := d.fs.Create(d.Path(f.Name), vfs.WriteCategoryUnspecified)
	if err != nil {
		d.fail(f.wrap(err))
		return f
	}
	f.out = out
	return f
}

func (f *file) wrap(err error) error { return fmt.Errorf("row file %s: %w", f.Name, err) }

// write appends data, which the file system may overwrite.
func (f *file) write(data []byte) {
	f.Size += int64(len(data))
	f.CRC32C = crc32.Update(f.CRC32C, castagnoli(), data)
	if f.out == nil {
		return
	}
	if _, err := f.out.Write(data); err != nil {
		f.dir.fail(f.wrap(err))
		f.finish()
	}
}

func (f *file) finish() {
	if f.out == nil {
		return
	}
	if err := f.out.Close(); err != nil {
		f.dir.fail(f.wrap(err))
	}
	f.out = nil
}

// discard ends the task's use of the file.
func (f *file) discard() {
	f.finish()
	f.dir.closeReader(f)
	f.release()
}

func (f *file) release() {
	if f.refs.Add(-1) == 0 && !f.dir.closed.Load() {
		_ = f.dir.fs.Remove(f.dir.Path(f.Name)) // What remains is removed with the store.
	}
}

// transferSize is the number of bytes that are written with one system call.
const transferSize = 128 << 10

var transfers = sync.Pool{New: func() any { return new([transferSize]byte) }}

// write appends the records that are only in memory to the segment's last file, or to a new one if that is finished.
func (s *segment) write() {
	buffer := transfers.Get().(*[transferSize]byte)
	defer transfers.Put(buffer)
	if s.written < s.size && (len(s.files) == 0 || s.files[len(s.files)-1].out == nil) {
		s.files = append(s.files, s.log.dir.create(s.written))
	}
	last := s.files[len(s.files)-1]
	s.log.unwritten -= s.size - s.written
	for s.written < s.size {
		data := buffer[:min(transferSize, s.size-s.written)]
		s.copyBlocks(data, s.written)
		last.write(data)
		s.written += int64(len(data))
	}
	if s != s.log.current {
		last.finish()
	}
}
