package journal

import (
	"fmt"
	"io"
)

// Part is a run of entries that is stored apart from the rest of its file.
type Part struct {
	// Data holds the bytes of the file from the position Start to End.
	Data       io.ReaderAt
	Start, End int64
}

// ReadAt reads at a position of the whole file.
func (p Part) ReadAt(b []byte, position int64) (int, error) {
	return p.Data.ReadAt(b, position-p.Start)
}

// Walk verifies the entries that begin between two positions, and returns the end of the last valid one. If visit is not
// nil, it receives each entry, whose slices are valid during the call.
func (p Part) Walk(position, limit int64, visit func(position int64, payload, metadata []byte) error) (int64, error) {
	r := reader{file: p, size: p.End}
	for position < limit {
		h, err := r.header(position)
		if err != nil {
			return position, err
		}
		b, err := r.read(position+HeaderSize, h.end()-position-HeaderSize)
		if err != nil {
			return position, err
		}
		payload, metadata := b[:h.payloadSize], b[h.payloadSize:]
		if Checksum(payload) != h.payloadChecksum || Checksum(metadata) != h.metadataChecksum {
			return position, fmt.Errorf("%w: checksum mismatch in the entry at byte %d", ErrCorrupt, position)
		}
		if visit != nil {
			if err := visit(position, payload, metadata); err != nil {
				return position, err
			}
		}
		position = h.end()
	}
	return position, nil
}

// HasEntryAfter reports whether a valid header begins after a position.
func (p Part) HasEntryAfter(position int64) (bool, error) {
	return (&reader{file: p, size: p.End}).hasHeaderFrom(position + 1)
}
