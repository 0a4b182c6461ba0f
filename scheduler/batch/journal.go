package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/unpack"
)

// ErrJournal means that data is not a journal segment, or is corrupt. Callers may use errors.Is.
var ErrJournal = errors.New("batch: the journal segment is invalid or corrupt")

// journalMagic begins a segment. Its last byte is the version. See docs/format/journal.md.
const journalMagic = "weirjrn\x01"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendPart appends an encoded journal segment to dst.
func AppendPart(dst []byte, entries []Entry) ([]byte, error) {
	body, err := msgpack.Marshal(entries)
	if err != nil {
		return dst, fmt.Errorf("batch: a journal segment: %w", err)
	}
	return append(dst, frame(body)...), nil
}

// frame adds the magic number and the checksum to a segment's body.
func frame(body []byte) []byte {
	b := append([]byte(journalMagic), body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodePart decodes a segment that AppendPart has encoded.
func DecodePart(b []byte) ([]Entry, error) {
	n := len(b) - 4
	if n < len(journalMagic) || string(b[:len(journalMagic)]) != journalMagic {
		return nil, fmt.Errorf("%w: %d bytes", ErrJournal, len(b))
	}
	if got, want := crc32.Checksum(b[:n], castagnoli), binary.LittleEndian.Uint32(b[n:]); got != want {
		return nil, fmt.Errorf("%w: its checksum is %08x, expected %08x", ErrJournal, got, want)
	}
	var entries []Entry
	if err := unpack.Unmarshal(b[len(journalMagic):n], &entries); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrJournal, err)
	}
	return entries, nil
}
