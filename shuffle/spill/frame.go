package spill

import (
	"encoding/binary"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

const (
	hasTimes  = 1 << 0
	hasHashes = 1 << 1
	inColumns = 1 << 2
)

// appendFrame appends a batch as the body of a block of sub-partition p. It panics with
// a *codec.EncodeError where a record cannot be encoded. Records of numbers are stored by columns.
func appendFrame(dst []byte, c *codec.Type, n *numbers, p int, b *flow.Rows, from, to int) []byte {
	flags := byte(0)
	if n != nil {
		flags = inColumns
	}
	if len(b.Times) > 0 {
		flags |= hasTimes
	}
	if len(b.Hashes) > 0 {
		flags |= hasHashes
	}
	dst = append(dst, flags)
	dst = binary.AppendUvarint(dst, uint64(p))
	vals := c.Layout().At(b.Values.Data, from)
	if n != nil {
		dst = binary.AppendUvarint(dst, uint64(to-from))
		dst = n.appendTo(dst, c.Layout(), vals, to-from)
		if flags&hasTimes != 0 {
			dst = n.appendTimes(dst, b.Times[from:to])
		}
	} else {
		dst = c.AppendValues(dst, vals, to-from)
	}
	if flags&(hasTimes|inColumns) == hasTimes {
		for _, t := range b.Times[from:to] {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(t))
		}
	}
	if flags&hasHashes != 0 {
		for _, h := range b.Hashes[from:to] {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(h))
		}
	}
	return dst
}

// parseFrame appends the records of a block to b, which is empty, and says of which
// sub-partition they are. n is for blocks that are stored by columns.
func parseFrame(body []byte, c *codec.Type, n *numbers, b *flow.Rows) (p int, err error) {
	if len(body) == 0 || body[0]&^(hasTimes|hasHashes|inColumns) != 0 || body[0]&inColumns != 0 && n == nil {
		return 0, fmt.Errorf("%w: a block with an unknown flag", ErrCorrupt)
	}
	flags := body[0]
	part, at := binary.Uvarint(body[1:])
	if at <= 0 || part >= flow.MaxMaxParallelism {
		return 0, fmt.Errorf("%w: a block with an invalid sub-partition", ErrCorrupt)
	}
	rest := body[1+at:]
	columns := int(flags&hasTimes) + int(flags&hasHashes)>>1
	if flags&inColumns != 0 {
		rest, err = parseColumns(rest, c, n, flags, b)
		columns = int(flags&hasHashes) >> 1
	} else if rest, err = c.DecodeValues(rest, &b.Values); err != nil {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return 0, err
	}
	records := b.Values.Len
	if records == 0 || len(rest) != 8*records*columns {
		return 0, fmt.Errorf("%w: a block has %d records and %d bytes of times and hashes", ErrCorrupt, records, len(rest))
	}
	if flags&(hasTimes|inColumns) == hasTimes {
		for range records {
			b.Times = append(b.Times, flow.Time(binary.LittleEndian.Uint64(rest)))
			rest = rest[8:]
		}
	}
	if flags&hasHashes != 0 {
		for range records {
			b.Hashes = append(b.Hashes, flow.Hash(binary.LittleEndian.Uint64(rest)))
			rest = rest[8:]
		}
	}
	return int(part), nil
}

// parseColumns reads the records and their times.
func parseColumns(src []byte, c *codec.Type, n *numbers, flags byte, b *flow.Rows) (rest []byte, err error) {
	records, at := binary.Uvarint(src)
	if at <= 0 || records == 0 || records > maxRows {
		return nil, fmt.Errorf("%w: a block of %d records", ErrCorrupt, records)
	}
	if rest, err = n.parse(src[at:], c.Layout(), &b.Values, int(records)); err == nil && flags&hasTimes != 0 {
		b.Times, rest, err = n.parseTimes(rest, b.Times, int(records))
	}
	return rest, err
}
