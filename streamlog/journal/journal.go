// Package journal reads and writes the append-only files of stream storage. docs/format/streams.md specifies them.
//
// A file is a sequence of entries. An entry has a payload, which is large and is read by position, and metadata, which
// is small and is read on recovery. The header, the payload and the metadata each have their own checksum.
//
// Recovery must distinguish a write that a crash interrupted, which it discards, from corruption, which it reports.
// A writer syncs each entry before it begins the next, so any valid header after an entry proves that the entry was
// complete. For the last entry that proof is the end marker: an empty header, which is written after the sync and
// which the next entry overwrites.
//
// Invariants:
//
//  1. An entry for which [Writer.Append] has returned nil survives a power failure.
//  2. [Replay] never discards an entry that a valid header follows.
//  3. A header is valid only at its own position, so a copy of a journal within a payload is not mistaken for entries.
//
// A Writer may be used by one goroutine at a time. The package starts none.
package journal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// HeaderSize is the distance from the position of an entry to that of its payload.
const HeaderSize = 32

const magic = "WSJ1"

// ErrCorrupt is wrapped by errors about stored bytes that differ from those that were written.
var ErrCorrupt = errors.New("stored data is corrupt")

var le = binary.LittleEndian

// Checksum returns the CRC-32C of b.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// header describes an entry, or is the end marker.
type header struct {
	position                          int64
	payloadSize, metadataSize         uint32
	payloadChecksum, metadataChecksum uint32
}

func (h header) isEndMarker() bool { return h.payloadSize == 0 && h.metadataSize == 0 }
func (h header) metadataAt() int64 { return h.position + HeaderSize + int64(h.payloadSize) }
func (h header) end() int64        { return h.metadataAt() + int64(h.metadataSize) }

func (h header) put(b []byte) {
	copy(b, magic)
	le.PutUint64(b[4:], uint64(h.position))
	le.PutUint32(b[12:], h.payloadSize)
	le.PutUint32(b[16:], h.metadataSize)
	le.PutUint32(b[20:], h.payloadChecksum)
	le.PutUint32(b[24:], h.metadataChecksum)
	le.PutUint32(b[28:], Checksum(b[:28]))
}

func parseHeader(b []byte, position int64) (header, bool) {
	if len(b) < HeaderSize || string(b[:4]) != magic || le.Uint64(b[4:]) != uint64(position) || le.Uint32(b[28:]) != Checksum(b[:28]) {
		return header{}, false
	}
	return header{position, le.Uint32(b[12:]), le.Uint32(b[16:]), le.Uint32(b[20:]), le.Uint32(b[24:])}, true
}

// Entry is an entry under construction. The zero value is empty.
type Entry struct {
	Metadata []byte
	// data is room for the header, and then the payload. The entry is written from it in one call.
	data []byte
}

// Add appends b to the payload. It returns the position of b within the payload, and the copy, which the caller may
// modify until the next call.
func (e *Entry) Add(b []byte) (position int, stored []byte) {
	if len(e.data) == 0 {
		e.data = append(e.data, make([]byte, HeaderSize)...)
	}
	start := len(e.data)
	e.data = append(e.data, b...)
	return start - HeaderSize, e.data[start:]
}

// Size returns the size of the payload and the metadata.
func (e *Entry) Size() int { return max(len(e.data)-HeaderSize, 0) + len(e.Metadata) }

// Reset empties the entry, and keeps its memory.
func (e *Entry) Reset() { e.data, e.Metadata = e.data[:0], e.Metadata[:0] }

// Encode returns the bytes that the entry has at a position of a file. They are valid until the entry changes.
func (e *Entry) Encode(position int64) []byte {
	n, _ := e.Add(e.Metadata)
	data := e.data
	e.data = data[:HeaderSize+n]
	header{position, uint32(n), uint32(len(e.Metadata)), Checksum(e.data[HeaderSize:]), Checksum(e.Metadata)}.put(data)
	return data
}

// File is what a writer needs of a file.
type File interface {
	io.ReaderAt
	io.WriterAt
	SyncData() error
}

// Writer appends entries to a file.
type Writer struct {
	file   File
	size   int64
	marker [HeaderSize]byte
}

// NewWriter returns a writer for a file whose entries end at size.
func NewWriter(f File, size int64) *Writer { return &Writer{file: f, size: size} }

// Size returns the position of the next entry.
func (w *Writer) Size() int64 { return w.size }

// Append writes and syncs an entry, unless it is empty. After an error, the caller may only retry the same entry.
// A retry writes all bytes again, because Linux marks the pages of a failed sync as clean.
func (w *Writer) Append(e *Entry) error {
	if e.Size() == 0 {
		return nil
	}
	data := e.Encode(w.size)
	if _, err := w.file.WriteAt(data, w.size); err != nil {
		return err
	}
	if err := w.file.SyncData(); err != nil {
		return err
	}
	w.size += int64(len(data))
	return nil
}

// MarkEnd writes the end marker, without syncing it. No entry's durability depends on the marker.
func (w *Writer) MarkEnd() error {
	header{position: w.size}.put(w.marker[:])
	_, err := w.file.WriteAt(w.marker[:], w.size)
	return err
}
