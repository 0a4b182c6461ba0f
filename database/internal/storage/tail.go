package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
)

// An entry of the log is a file of its own, which in a directory costs two fsync calls and several changes of metadata. On a local file
// system, a run of small commits is therefore appended to one file, a tail, with one fdatasync each:
//
//	log:    … commit   tail   (claims)   seal   commit …
//	                     └─► record record record ◄─┘ length
//
// An append is not a conditional write, so the writer looks for a claim after each, and a successor reads the tail after its claim. Either
// the writer sees the claim and acknowledges nothing, or the successor sees the record. The writer may still append one more record, so
// the seal fixes the length for all later readers. A network file system may cache the absence of the claim, and gets no tails.

const (
	tailDirectory = "tails"
	// tailAfter is the number of small commits in a row after which a tail begins.
	tailAfter = 4
	// tailBytes is the size at which a tail ends, and recordBytes that of the largest commit in one.
	tailBytes   = 8 << 20
	recordBytes = 512 << 10
	// reserveBytes of zeros follow a small record that extends the file, so that the next ones change no metadata.
	reserveBytes = 64 << 10
	// recordsPerEntry records take as long to replay as one entry.
	recordsPerEntry = 10
)

// tail is the file to which the store appends.
type tail struct {
	file *os.File
	// claim is the path that the next entry of the log will have.
	claim string
	// length is that of the committed records, and size that of the file.
	length, size int
	// failed indicates that only the seal may follow.
	failed bool
}

// AllowTails lets the store use what release 0.3.0 cannot read. It belongs to the goroutine that commits.
func (s *Store) AllowTails() { s.tailsAllowed = s.o.Root != "" && isLocalFileSystem(s.o.Root) }

func (s *Store) tailKey(sequence uint64, writer [16]byte) string {
	return fmt.Sprintf("%s-%x", s.key(tailDirectory, sequence), writer)
}

// commitToTail reports whether it has made a commit durable. Otherwise the commit needs an entry, which also deals with a failure of the
// storage.
func (s *Store) commitToTail(ctx context.Context, e *entry) (bool, error) {
	if !s.tailsAllowed || e.parts > 0 || len(e.operations) > recordBytes || s.baseIsDue() {
		s.smallCommits = 0
		return false, nil
	}
	s.smallCommits++
	if s.tail == nil && s.smallCommits > tailAfter {
		if err := s.beginTail(ctx); err != nil {
			return false, err
		}
	}
	if s.tail == nil || s.tail.failed || s.tail.length >= tailBytes {
		return false, nil
	}
	s.tail.failed = s.tail.append(s.writer, e.operations) != nil
	s.records++
	s.logLength += uint64(len(e.operations))
	return !s.tail.failed, nil
}

// beginTail leaves the store without a tail if it cannot create the file.
func (s *Store) beginTail(ctx context.Context) error {
	s.smallCommits = 0
	key := s.tailKey(s.next, s.writer)
	if s.o.Storage.PutIfAbsent(ctx, key, nil) != nil {
		return nil
	}
	file, err := os.OpenFile(filepath.Join(s.o.Root, key), os.O_WRONLY, 0)
	if err != nil {
		return nil
	}
	if err := s.append(ctx, &entry{kind: tailEntry}); err != nil {
		return errors.Join(err, file.Close())
	}
	s.tail = &tail{file: file, claim: filepath.Join(s.o.Root, s.key("log", s.next))}
	return nil
}

// sealTail ends the tail, if there is one.
func (s *Store) sealTail(ctx context.Context) error {
	if s.tail == nil {
		return nil
	}
	s.tail.failed = true
	if err := s.put(ctx, &entry{kind: sealEntry, parts: uint32(s.tail.length)}); err != nil {
		return err
	}
	s.smallCommits = 0
	s.closeTail()
	return nil
}

func (s *Store) closeTail() {
	if s.tail != nil {
		_ = s.tail.file.Close() // Its records are durable.
		s.tail = nil
	}
}

// encodeRecord returns an entry after its length. The entry has its offset in place of the number of parts.
func encodeRecord(kind entryKind, writer [16]byte, offset int, operations []byte) []byte {
	e := entry{kind: kind, writer: writer, parts: uint32(offset), operations: operations}
	return e.appendTo(binary.BigEndian.AppendUint32(make([]byte, 0, 4+e.size()), uint32(e.size())))
}

func (t *tail) append(writer [16]byte, operations []byte) error {
	record := encodeRecord(commitEntry, writer, t.length, operations)
	end := t.length + len(record)
	// The mark lets a reader tell a damaged last record from one that a crash has torn. The next record overwrites it.
	mark := encodeRecord(sealEntry, writer, end, nil)
	if end+len(mark) > t.size && len(record) < reserveBytes/8 {
		record = append(record, make([]byte, reserveBytes)...)
		t.size = end + reserveBytes
	}
	if _, err := t.file.WriteAt(record, int64(t.length)); err != nil {
		return err
	} else if err := syncData(t.file); err != nil {
		return err
	} else if _, err := os.Lstat(t.claim); !errors.Is(err, fs.ErrNotExist) {
		return ErrFenced
	} else if err := checkExists(t.file.Name()); err != nil { // The storage may have been moved or deleted.
		return err
	}
	t.length = end
	_, _ = t.file.WriteAt(mark, int64(end)) // The commit does not depend on it.
	return nil
}

// recordAt returns the record at an offset of a tail, if it is valid.
func recordAt(data []byte, offset int) (e entry, ok bool) {
	if offset < 0 || len(data)-offset < 4 {
		return e, false
	}
	rest := data[offset+4:]
	size := binary.BigEndian.Uint32(data[offset:])
	if uint64(size) > uint64(len(rest)) {
		return e, false
	}
	e, err := decodeEntry(rest[:size])
	return e, err == nil && int(e.parts) == offset
}

// hasRecordAfter reports whether a valid record of a writer begins after an offset.
func hasRecordAfter(data []byte, offset int, writer [16]byte) bool {
	const beforeWriter = 4 + len(entryMagic) + 1
	for at := offset + beforeWriter + 1; at < len(data); at++ {
		i := bytes.Index(data[at:], writer[:])
		if i < 0 {
			return false
		}
		at += i
		if _, ok := recordAt(data, at-beforeWriter); ok {
			return true
		}
	}
	return false
}

// foundTail is the content of a tail of another writer.
type foundTail struct {
	key    string
	writer [16]byte
	data   []byte
}

func (s *Store) readTail(ctx context.Context, p Position) (t foundTail, err error) {
	t = foundTail{key: s.tailKey(p.Sequence, p.Writer), writer: p.Writer}
	t.data, err = s.get(ctx, t.key)
	if errors.Is(err, store.ErrNotFound) {
		err = &DamageError{Key: t.key, cause: err}
	}
	return t, err
}

// length returns that of the valid records at the beginning.
func (t foundTail) length() (length uint32) {
	for {
		e, ok := recordAt(t.data, int(length))
		if !ok || e.kind != commitEntry {
			return length
		}
		length += uint32(4 + e.size())
	}
}

func (t foundTail) damagedAt(offset uint32) error {
	return &DamageError{Key: t.key, Offset: int64(offset), cause: checkpoint.ErrCorrupt}
}

// replayTail applies the records of the unsealed tail up to a length, which its seal or its writer has confirmed.
func (s *Store) replayTail(ctx context.Context, length uint32) error {
	at := *s.unsealed
	if at.Offset >= length {
		return nil
	}
	t, err := s.readTail(ctx, at)
	if err != nil {
		return err
	}
	for at.Offset < length {
		e, ok := recordAt(t.data, int(at.Offset))
		if !ok || e.kind != commitEntry {
			return t.damagedAt(at.Offset)
		}
		at.Offset += uint32(4 + e.size())
		if err := s.applyOperations(bytes.Clone(e.operations), at, true); err != nil {
			return fmt.Errorf("applying %s: %w", t.key, err)
		}
		s.records++
		s.logLength += uint64(len(e.operations))
	}
	return nil
}

// sealFoundTail ends the tail of a predecessor. It applies the records only afterwards, because another successor may seal fewer.
func (s *Store) sealFoundTail(ctx context.Context) error {
	t, err := s.readTail(ctx, *s.unsealed)
	if err != nil {
		return err
	}
	length := t.length()
	if hasRecordAfter(t.data, int(length), t.writer) {
		return t.damagedAt(length)
	}
	if s.o.Root != "" { // The writer may not have lived to make its last record durable.
		if err := syncFile(filepath.Join(s.o.Root, t.key)); err != nil {
			return err
		}
	}
	if err := s.put(ctx, &entry{kind: sealEntry, parts: length}); err != nil {
		return err
	}
	return s.replaySeal(ctx, Position{Sequence: s.next - 1, Writer: s.writer}, length)
}
