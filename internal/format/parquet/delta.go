package parquet

import (
	"encoding/binary"
	"fmt"
)

// delta reads numbers by what they differ from the one before: Encodings.md, "Delta Encoding". The
// arithmetic wraps, so that differences may be larger than the numbers' type.
type delta struct {
	b  []byte
	at int

	perMini int // numbers of a miniblock
	minis   int // miniblocks of a block
	left    int // numbers that were not returned
	value   int64
	first   bool // value itself is the next

	widths []byte // of the block's miniblocks that were not begun
	least  int64
	width  uint
	bit    int
	inMini int // numbers of the miniblock that were not returned
}

// maxMinis bounds the miniblocks of a block: writers have 4 to 32.
const maxMinis = 1 << 16

func newDelta(b []byte, values int) (*delta, error) {
	d := &delta{b: b}
	size, minis, n := d.uvarint(), d.uvarint(), d.uvarint()
	d.value = d.varint()
	d.first = true
	if d.at < 0 || minis == 0 || minis > maxMinis || size%minis != 0 || size/minis%8 != 0 || size == 0 || size > 1<<30 {
		return nil, fmt.Errorf("%w: blocks of %d deltas in %d miniblocks", ErrDamaged, size, minis)
	}
	if n != uint64(values) {
		return nil, fmt.Errorf("%w: %d numbers where %d were expected", ErrDamaged, n, values)
	}
	d.perMini, d.minis, d.left = int(size/minis), int(minis), values
	return d, nil
}

// uvarint and varint set at to -1 where b has ended.
func (d *delta) uvarint() uint64 {
	if d.at < 0 {
		return 0
	}
	v, n := binary.Uvarint(d.b[d.at:])
	if n <= 0 {
		d.at = -1
		return 0
	}
	d.at += n
	return v
}

func (d *delta) varint() int64 {
	v := d.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

var errDelta = fmt.Errorf("%w: delta-encoded values are truncated", ErrDamaged)

// mini begins the next miniblock.
func (d *delta) mini() error {
	if len(d.widths) == 0 {
		d.least = d.varint()
		if d.at < 0 || len(d.b)-d.at < d.minis {
			return errDelta
		}
		d.widths = d.b[d.at : d.at+d.minis]
		d.at += d.minis
	}
	d.width = uint(d.widths[0])
	d.widths = d.widths[1:]
	if d.width > 64 {
		return fmt.Errorf("%w: deltas of %d bits", ErrDamaged, d.width)
	}
	d.bit, d.inMini = d.at*8, d.perMini
	// The last miniblock may be cut off behind the numbers that are needed.
	if need := (min(d.left, d.perMini)*int(d.width) + 7) / 8; need > len(d.b)-d.at {
		return errDelta
	}
	d.at = min(d.at+d.perMini*int(d.width)/8, len(d.b))
	return nil
}

// read fills dst. Numbers of 32 bits are right in their lower half.
func (d *delta) read(dst []int64) error {
	if len(dst) > d.left {
		return fmt.Errorf("%w: a page has fewer numbers than its header declares", ErrDamaged)
	}
	if len(dst) > 0 && d.first {
		dst[0] = d.value
		d.first = false
		dst = dst[1:]
		d.left--
	}
	for len(dst) > 0 {
		if d.inMini == 0 {
			if err := d.mini(); err != nil {
				return err
			}
		}
		n := min(len(dst), d.inMini)
		d.sum(dst[:n])
		d.inMini -= n
		d.left -= n
		dst = dst[n:]
	}
	return nil
}

// sum adds up differences of one miniblock.
func (d *delta) sum(dst []int64) {
	v := d.value
	at := d.bit
	width := d.width
	mask := ^uint64(0) >> (64 - width)
	if width == 0 {
		mask = 0
	}
	for i := range dst {
		var x uint64
		if at/8+9 <= len(d.b) {
			x = binary.LittleEndian.Uint64(d.b[at/8:]) >> (at & 7)
			if s := at & 7; s > 0 {
				x |= uint64(d.b[at/8+8]) << (64 - s)
			}
		} else {
			x = tail(d.b, at/8) >> (at & 7)
			if s := at & 7; s > 0 && at/8+8 < len(d.b) {
				x |= uint64(d.b[at/8+8]) << (64 - s)
			}
		}
		v += d.least + int64(x&mask)
		dst[i] = v
		at += int(width)
	}
	d.value = v
	d.bit = at
}

// end is where the bytes behind the numbers begin. It reads no numbers.
func (d *delta) end() (int, error) {
	c := *d
	if c.first && c.left > 0 {
		c.first = false
		c.left--
	}
	for c.left > 0 {
		if err := c.mini(); err != nil {
			return 0, err
		}
		c.left -= min(c.left, c.perMini)
	}
	return c.at, nil
}
