package storage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/blockcodec"
)

// A block file is an immutable sequence of checksummed blocks, to which values in Pebble refer. It is written once, to the local
// directory, and then linked or uploaded to the storage. A successor fetches it when it first reads it. The store's user decides when it
// is deleted.

const (
	blockDirectory = "blocks"
	// blockHeader has the checksum, the codec, the stored length and the length of a block.
	blockHeader = 4 + 1 + 4 + 4
	// incompressibleRun is the number of blocks that are not compressed after one that has not shrunk to half its size.
	// Such blocks take the longest to compress.
	incompressibleRun = 31
)

// Extent is the blocks in the bytes [From, To) of a file.
type Extent struct {
	File     string
	From, To int64
}

// Encode returns the stored form of the extent.
func (x Extent) Encode() string {
	return string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(x.From)), uint64(x.To))) + x.File
}

// DecodeExtent is the inverse of [Extent.Encode]. The checksum of its input has been verified.
func DecodeExtent(stored string) Extent {
	b := []byte(stored[:16])
	return Extent{File: stored[16:], From: int64(binary.BigEndian.Uint64(b)), To: int64(binary.BigEndian.Uint64(b[8:]))}
}

// Serial orders the block files of all writers of a store by their creation.
type Serial string

// NextSerial returns a serial that is greater than those of this and earlier writers so far, and less than all others.
func (s *Store) NextSerial() Serial {
	return Serial(fmt.Sprintf("%016x%012x", s.claim, s.serials.Add(1)))
}

func (s *Store) blockKey(name string) string { return s.o.Prefix + blockDirectory + "/" + name }

func (s *Store) blockPath(name string) string {
	return filepath.Join(s.o.Dir, blockDirectory, filepath.Base(name))
}

// BlockFile is a block file that is being written. It belongs to one goroutine, which may be any.
type BlockFile struct {
	s      *Store
	file   *os.File
	extent Extent
	frame  []byte
	// plain is the number of the next blocks that are not compressed.
	plain int
}

// CreateBlockFile begins a file for an owner, whose name has no hyphen.
func (s *Store) CreateBlockFile(owner string) (*BlockFile, error) {
	name := owner + "-" + string(s.NextSerial())
	file, err := os.OpenFile(s.blockPath(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, err
	}
	return &BlockFile{s: s, file: file, extent: Extent{File: name}}, nil
}

// Append adds a block that is not empty.
func (f *BlockFile) Append(block []byte) (err error) {
	frame := append(f.frame[:0], make([]byte, blockHeader)...)
	codec := blockcodec.None
	if f.plain > 0 {
		f.plain--
	} else if frame, err = blockcodec.S2.Append(frame, block); err != nil {
		return err
	} else if len(frame) > len(block)/2 {
		f.plain = incompressibleRun
	} else {
		codec = blockcodec.S2
	}
	if codec == blockcodec.None {
		frame = append(frame[:blockHeader], block...)
	}
	frame[4] = byte(codec)
	binary.BigEndian.PutUint32(frame[5:], uint32(len(frame)-blockHeader))
	binary.BigEndian.PutUint32(frame[9:], uint32(len(block)))
	binary.BigEndian.PutUint32(frame, blockChecksum(f.extent.File, f.extent.To, frame[4:]))
	f.frame = frame
	f.extent.To += int64(len(frame))
	_, err = f.file.Write(frame)
	return err
}

// blockChecksum covers the position too, so that a valid block in the wrong place is detected.
func blockChecksum(file string, offset int64, data []byte) uint32 {
	position := binary.BigEndian.AppendUint64([]byte(file), uint64(offset))
	return crc32.Update(crc32.Checksum(position, castagnoli), castagnoli, data)
}

// Cut returns the blocks since the previous call.
func (f *BlockFile) Cut() Extent {
	x := f.extent
	f.extent.From = x.To
	return x
}

// Commit makes the file durable. After an error, [BlockFile.Abort] must follow.
func (f *BlockFile) Commit(ctx context.Context) error {
	if err := f.file.Close(); err != nil {
		return err
	}
	return store.Retry(f.s.o.Storage, blockRetries).PutFile(ctx, f.s.blockKey(f.extent.File), f.file.Name())
}

// blockRetries are few, because the callers have their own ways to outlast a failure of the storage.
var blockRetries = store.RetryPolicy{Tries: 3}

// Abort removes the local file.
func (f *BlockFile) Abort() {
	_ = f.file.Close()           // Commit may have closed it.
	_ = os.Remove(f.file.Name()) // A sweep finds it.
}

// BlockFiles calls f for the files that were created before a serial, by one owner or, if that is "", by any.
func (s *Store) BlockFiles(ctx context.Context, owner string, before Serial, f func(name, owner string)) error {
	names, err := s.LocalBlockFiles() // An earlier writer may have deleted them from the storage.
	if err != nil {
		return err
	}
	prefix := s.blockKey("")
	if owner != "" {
		owner += "-"
	}
	for info, err := range s.o.Storage.List(ctx, prefix+owner) {
		if err != nil {
			return err
		}
		names = append(names, info.Key[len(prefix):])
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if its, serial, ok := strings.Cut(name, "-"); ok && Serial(serial) < before && strings.HasPrefix(name, owner) {
			f(name, its)
		}
	}
	return nil
}

// LocalBlockFiles returns the names of the files that have a local copy.
func (s *Store) LocalBlockFiles() (names []string, _ error) {
	entries, err := os.ReadDir(filepath.Join(s.o.Dir, blockDirectory))
	for _, e := range entries {
		if strings.Contains(e.Name(), "-") { // The others are being fetched.
			names = append(names, e.Name())
		}
	}
	return names, err
}

// dropBlockFilesFrom removes the local copies of the files whose writers have a claim from a number on, and all incomplete ones.
func (s *Store) dropBlockFilesFrom(claim uint64) error {
	dir := filepath.Join(s.o.Dir, blockDirectory)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if _, serial, ok := strings.Cut(e.Name(), "-"); !ok || serial >= fmt.Sprintf("%016x", claim) {
			err = errors.Join(err, s.DropBlockFile(e.Name()))
		}
	}
	return err
}

// DropBlockFile removes the local copy of a file, if there is one.
func (s *Store) DropBlockFile(name string) error { return os.RemoveAll(s.blockPath(name)) }

// DeleteBlockFile deletes a file and its local copy, if they exist.
func (s *Store) DeleteBlockFile(ctx context.Context, name string) error {
	return errors.Join(s.DropBlockFile(name), s.o.Storage.Delete(ctx, s.blockKey(name)))
}

// DamageError reports a file that is missing or damaged. It wraps [store.ErrNotFound] or [checkpoint.ErrCorrupt].
type DamageError struct {
	Key    string
	Offset int64
	cause  error
}

func (e *DamageError) Error() string {
	if errors.Is(e.cause, store.ErrNotFound) {
		return fmt.Sprintf("the file %s is missing; restore it from a backup", e.Key)
	}
	return fmt.Sprintf("the file %s is damaged after byte %d; restore it from a backup", e.Key, e.Offset)
}

func (e *DamageError) Unwrap() error { return e.cause }

// BlockReader reads an extent. It belongs to one goroutine, which may be any.
type BlockReader struct {
	s     *Store
	rest  Extent
	file  *os.File
	frame []byte
}

// ReadBlocks returns a reader, which must be closed.
func (s *Store) ReadBlocks(x Extent) *BlockReader { return &BlockReader{s: s, rest: x} }

// Next returns a block that the caller may retain, or nil at the end. An error is a [*DamageError], or is temporary.
func (r *BlockReader) Next(ctx context.Context) ([]byte, error) {
	if r.rest.From >= r.rest.To {
		return nil, nil
	}
	block, err := r.read()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, checkpoint.ErrCorrupt) { // The local file is only a copy.
		r.Close()
		if err = r.s.FetchBlockFile(ctx, r.rest.File); err == nil {
			block, err = r.read()
		}
	}
	switch {
	case err == nil:
		return block, nil
	case errors.Is(err, checkpoint.ErrCorrupt), errors.Is(err, store.ErrNotFound):
		return nil, &DamageError{Key: r.s.blockKey(r.rest.File), Offset: r.rest.From, cause: err}
	}
	return nil, fmt.Errorf("reading the block file %s: %w: %w", r.s.blockKey(r.rest.File), store.ErrTemporary, err)
}

// FetchBlockFile replaces the local copy atomically, because other readers may do the same.
func (s *Store) FetchBlockFile(ctx context.Context, name string) error {
	temporary := s.blockPath(fmt.Sprint(s.serials.Add(1)))
	defer os.Remove(temporary)
	if err := store.Retry(s.o.Storage, blockRetries).Fetch(ctx, s.blockKey(name), temporary); err != nil {
		return err
	}
	return os.Rename(temporary, s.blockPath(name))
}

func (r *BlockReader) read() (block []byte, err error) {
	if r.file == nil {
		if r.file, err = os.Open(r.s.blockPath(r.rest.File)); err != nil {
			return nil, err
		}
	}
	if err := r.readFrame(blockHeader); err != nil {
		return nil, err
	}
	size := blockHeader + int64(binary.BigEndian.Uint32(r.frame[5:]))
	if err := r.readFrame(size); err != nil {
		return nil, err
	} else if binary.BigEndian.Uint32(r.frame) != blockChecksum(r.rest.File, r.rest.From, r.frame[4:]) {
		return nil, checkpoint.ErrCorrupt
	}
	if codec := blockcodec.Codec(r.frame[4]); codec == blockcodec.None {
		block = r.frame[blockHeader:]
		r.frame = nil
	} else {
		block = make([]byte, binary.BigEndian.Uint32(r.frame[9:]))
		if n, err := codec.Decompress(block, r.frame[blockHeader:]); err != nil || n != len(block) {
			return nil, checkpoint.ErrCorrupt
		}
	}
	r.rest.From += size
	return block, nil
}

// readFrame reads the next bytes of the extent, without advancing.
func (r *BlockReader) readFrame(size int64) error {
	if size > r.rest.To-r.rest.From {
		return checkpoint.ErrCorrupt
	}
	r.frame = slices.Grow(r.frame[:0], int(size))[:size]
	_, err := r.file.ReadAt(r.frame, r.rest.From)
	if errors.Is(err, io.EOF) {
		return checkpoint.ErrCorrupt
	}
	return err
}

// Close releases the file.
func (r *BlockReader) Close() {
	if r.file != nil {
		_ = r.file.Close() // It was only read.
		r.file = nil
	}
}
