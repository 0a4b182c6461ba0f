package batch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/internal/base/unpack"
)

// ErrJournal says that something is no part of a journal, or a damaged one. Callers may
// use errors.Is.
var ErrJournal = errors.New("batch: the journal segment is invalid or corrupt")

// journalMagic begins a part; its last byte is the version. The form is
// docs/format/journal.md.
const journalMagic = "weirjrn\x01"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// AppendPart appends a part of a journal in its stored form.
func AppendPart(dst []byte, entries []Entry) ([]byte, error) {
	body, err := msgpack.Marshal(entries)
	if err != nil {
		return dst, fmt.Errorf("batch: a journal segment: %w", err)
	}
	return append(dst, sealed(body)...), nil
}

// sealed is a body with what is around it.
func sealed(body []byte) []byte {
	b := append([]byte(journalMagic), body...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodePart reads what AppendPart has written.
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
