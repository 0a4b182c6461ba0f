// Package spillfile stores data that does not fit in memory in temporary files.
//
// Invariants:
//
//  1. A file is created by its first write, so an operator that never spills does no I/O.
//  2. A file is unlinked as soon as it has been created. The operating system reclaims its space when it is closed or
//     the process ends, even by a crash. Where an open file cannot be unlinked, Close removes it.
//  3. Every block has a checksum, so a read returns either what was written or an error.
//  4. A failed write does not affect the blocks written before it.
//
// A File is not safe for concurrent use, except that Read may be called concurrently with itself.
package spillfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
)

var (
	// ErrCorrupt is wrapped by the error of a read whose data differs from what was written.
	ErrCorrupt = errors.New("spilled data is corrupt")
	// ErrDiskFull is wrapped by the error of a write for which the disk, or the user's quota, has no space.
	ErrDiskFull = errors.New("the disk is full")
)

// Dir is a directory for spill files. The zero value is the operating system's temporary directory.
type Dir struct {
	FS   vfs.FS
	Path string
}

func (d Dir) fs() vfs.FS {
	if d.FS == nil {
		return vfs.Default
	}
	return d.FS
}

func (d Dir) path() string { return cmp.Or(d.Path, os.TempDir()) }

// File is an append-only temporary file. The zero value is an empty file in the default directory.
type File struct {
	// Dir is where the first write creates the file.
	Dir Dir

	file     vfs.File
	size     int64
	leftover string // a directory that Close must remove
}

// Block locates the data of one call of Append.
type Block struct {
	offset, size int64
	checksum     uint32
}

// Size returns the length of the block's data.
func (b Block) Size() int64 { return b.size }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Size returns the number of bytes written.
func (f *File) Size() int64 { return f.size }

// Append writes data, which it does not retain.
func (f *File) Append(data []byte) (Block, error) {
	b := Block{offset: f.size, size: int64(len(data)), checksum: crc32.Checksum(data, castagnoli)}
	return b, f.write(data)
}

func (f *File) write(data []byte) error {
	if err := f.create(); err != nil {
		return err
	}
	if _, err := f.file.WriteAt(data, f.size); err != nil {
		return f.writeError(err)
	}
	f.size += int64(len(data))
	return nil
}

// create creates the file if it does not exist. A private directory prevents other users from opening the file before
// it is unlinked.
func (f *File) create() error {
	if f.file != nil {
		return nil
	}
	if err := f.removeLeftover(); err != nil {
		return err
	}
	fs := f.Dir.fs()
	dir := fs.PathJoin(f.Dir.path(), "weir-spill-"+rand.Text())
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return f.writeError(err)
	}
	file, err := fs.Create(fs.PathJoin(dir, "data"), vfs.WriteCategoryUnspecified)
	if fs.RemoveAll(dir) != nil {
		f.leftover = dir
	}
	if err != nil {
		return f.writeError(err)
	}
	f.file = file
	return nil
}

func (f *File) writeError(err error) error {
	remedy := "free space on that disk"
	if f.Dir.path() == os.TempDir() {
		remedy = "set TMPDIR to a writable directory with more free space"
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = flow.CodeDiskFull.Wrap(fmt.Errorf("%w after %.1f MB (%w)", ErrDiskFull, float64(f.size)/1e6, err))
	}
	return flow.Advise(fmt.Errorf("spilling to %s: %w", f.Dir.path(), err), flow.RaiseMemory.Remedy().Prefix("%s, or ", remedy))
}

// Read returns the data of a block. It reuses the capacity of buf, which may be nil.
func (f *File) Read(b Block, buf []byte) ([]byte, error) {
	if f.file == nil {
		return nil, fmt.Errorf("reading spilled data: %w", os.ErrClosed)
	}
	buf = slices.Grow(buf[:0], int(b.size))[:b.size]
	n, err := f.file.ReadAt(buf, b.offset)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("reading spilled data in %s: %w", f.Dir.path(), err)
	}
	if n < len(buf) || crc32.Checksum(buf, castagnoli) != b.checksum {
		return nil, fmt.Errorf("%w: the block at byte %d of a file in %s does not match its checksum: check that disk for faults",
			ErrCorrupt, b.offset, f.Dir.path())
	}
	return buf, nil
}

// Close discards the data. The File is then empty, and can be written again.
func (f *File) Close() (err error) {
	if f.file != nil {
		if err = f.file.Close(); err != nil {
			err = fmt.Errorf("closing a spill file in %s: %w", f.Dir.path(), err)
		}
	}
	f.file = nil
	f.size = 0
	return errors.Join(err, f.removeLeftover())
}

func (f *File) removeLeftover() error {
	if f.leftover == "" {
		return nil
	}
	if err := f.Dir.fs().RemoveAll(f.leftover); err != nil {
		return fmt.Errorf("removing a spill file: %w", err)
	}
	f.leftover = ""
	return nil
}

// AsFS returns a file system in which every name refers to f. It is for code that writes and reads one file by name,
// in a format that has its own checksums. Only Create, Open, Rename and Remove may be called; the last two do nothing.
func (f *File) AsFS() vfs.FS { return singleFileFS{file: f} }

type singleFileFS struct {
	vfs.FS
	file *File
}

func (s singleFileFS) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return s.Open(name)
}
func (singleFileFS) Rename(_, _ string) error { return nil }
func (singleFileFS) Remove(string) error      { return nil }

func (s singleFileFS) Open(string, ...vfs.OpenOption) (vfs.File, error) {
	if err := s.file.create(); err != nil {
		return nil, err
	}
	return handle{s.file.file, s.file}, nil
}

// handle is an open file of a singleFileFS. Closing it leaves the File open.
type handle struct {
	vfs.File
	owner *File
}

func (handle) Close() error { return nil }

func (h handle) Write(data []byte) (int, error) {
	if err := h.owner.write(data); err != nil {
		return 0, err
	}
	return len(data), nil
}
