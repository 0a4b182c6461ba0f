package orc

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	maxRun      = 512 // values
	maxRunBytes = 8*maxRun + 32
)

// intDecoder decodes both versions of the run-length encoding of integers.
type intDecoder struct {
	in         *stream
	signed, v2 bool
	pending    []int64 // the unread values of the current run
	memory     []int64
}

func (d *intDecoder) open(in *stream, signed, v2 bool) {
	*d = intDecoder{in: in, signed: signed, v2: v2, memory: d.memory}
}

func (d *intDecoder) read(dst []int64) error {
	for len(dst) > 0 {
		if len(d.pending) > 0 {
			n := copy(dst, d.pending)
			dst, d.pending = dst[n:], d.pending[n:]
			continue
		}
		n, err := d.runLength()
		if err != nil {
			return err
		}
		var run []int64
		if n <= len(dst) {
			run, dst = dst[:n], dst[n:]
		} else {
			d.memory = sized(d.memory, n)
			run, d.pending = d.memory, d.memory
		}
		if d.v2 {
			err = d.decodeV2(run)
		} else {
			err = d.decodeV1(run)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// The sub-encodings of version 2.
const (
	shortRepeat = iota
	direct
	patchedBase
	delta
)

// runLength returns the number of values in the next run, and makes its first two bytes available.
func (d *intDecoder) runLength() (int, error) {
	if err := d.in.need(2); err != nil {
		return 0, err
	}
	switch header := int(d.in.buf[0]); {
	case !d.v2 && header < 128:
		return header + 3, nil
	case !d.v2:
		return 256 - header, nil
	case header>>6 == shortRepeat:
		return header&7 + 3, nil
	default:
		return header&1<<8 + int(d.in.buf[1]) + 1, nil
	}
}

func (d *intDecoder) value(stored uint64) int64 {
	if d.signed {
		return protowire.DecodeZigZag(stored)
	}
	return int64(stored)
}

func (d *intDecoder) decodeV1(run []int64) error {
	header := d.in.buf[0]
	step := int64(int8(d.in.buf[1]))
	if header < 128 {
		d.in.buf = d.in.buf[2:]
		first, err := d.in.uvarint()
		sequence(run, d.value(first), step)
		return err
	}
	d.in.buf = d.in.buf[1:]
	for i := range run {
		stored, err := d.in.uvarint()
		if err != nil {
			return err
		}
		run[i] = d.value(stored)
	}
	return nil
}

func sequence(run []int64, value, step int64) {
	for i := range run {
		run[i] = value
		value += step
	}
}

// widths maps the 5-bit codes of version 2 to numbers of bits.
var widths = [32]uint{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 26, 28, 30, 32, 40, 48, 56, 64}

func (d *intDecoder) decodeV2(run []int64) error {
	header := d.in.buf[0]
	if header>>6 == shortRepeat {
		size := uint(header>>3) + 1
		b, err := d.in.take(1 + int(size))
		if err == nil {
			fill(run, d.value(binary.BigEndian.Uint64(b[1:9])>>(64-8*size)))
		}
		return err
	}
	d.in.buf = d.in.buf[2:]
	code := header >> 1 & 31
	switch header >> 6 {
	case patchedBase:
		return d.decodePatched(run, widths[code])
	case delta:
		return d.decodeDelta(run, code)
	}
	if err := d.unpack(run, widths[code]); err != nil || !d.signed {
		return err
	}
	for i, v := range run {
		run[i] = int64(uint64(v)>>1) ^ -(v & 1)
	}
	return nil
}

// unpack reads big-endian values of the given number of bits.
func (d *intDecoder) unpack(dst []int64, width uint) error {
	b, err := d.in.take((len(dst)*int(width) + 7) / 8)
	if err != nil || len(dst) == 0 {
		return err
	}
	// A value and the bits before it in its first byte fit into one word: a width above 32 is a multiple of 8.
	b = b[:len(b)+8]
	drop := (64 - width) & 63
	bit := uint(0)
	if width <= 16 && width&(width-1) == 0 { // The values of one word.
		for perWord := int(64 / width); len(dst) >= perWord; dst, b = dst[perWord:], b[8:] {
			word := binary.BigEndian.Uint64(b)
			for i := range dst[:perWord] {
				dst[i] = int64(word >> drop)
				word <<= width & 63
			}
		}
	}
	for i := range dst {
		dst[i] = int64(binary.BigEndian.Uint64(b[bit>>3:bit>>3+8]) << (bit & 7) >> drop)
		bit += width
	}
	return nil
}

func (d *intDecoder) decodeDelta(run []int64, code byte) error {
	first, err := d.in.uvarint()
	if err != nil {
		return err
	}
	stored, err := d.in.uvarint()
	if err != nil {
		return err
	}
	value, step := d.value(first), protowire.DecodeZigZag(stored)
	switch {
	case code == 0:
		sequence(run, value, step)
		return nil
	case len(run) < 2:
		return corrupt("a run of deltas has only one value")
	}
	run[0], run[1] = value, value+step
	value = run[1]
	run = run[2:]
	err = d.unpack(run, widths[code])
	sign := step>>63 | 1
	for i, magnitude := range run {
		value += sign * magnitude
		run[i] = value
	}
	return err
}

func (d *intDecoder) decodePatched(run []int64, width uint) error {
	b, err := d.in.take(2)
	if err != nil {
		return err
	}
	var memory [31]int64
	baseBits := 8 * (uint(b[0]>>5) + 1)
	patchWidth := widths[b[0]&31]
	gapWidth := uint(b[1]>>5) + 1
	patches := memory[:b[1]&31]
	if patchWidth+gapWidth > 64 {
		return corrupt("the patches of a run have %d bits", patchWidth+gapWidth)
	}
	if b, err = d.in.take(int(baseBits / 8)); err != nil {
		return err
	}
	word := binary.BigEndian.Uint64(b[:8])
	base := int64(word << 1 >> (65 - baseBits))
	if word>>63 != 0 {
		base = -base
	}
	if err := d.unpack(run, width); err != nil {
		return err
	}
	code := 0
	for widths[code] < patchWidth+gapWidth {
		code++
	}
	if err := d.unpack(patches, widths[code]); err != nil {
		return err
	}
	at := uint64(0)
	for _, patch := range patches {
		at += uint64(patch) >> patchWidth
		if at >= uint64(len(run)) {
			return corrupt("a patch is beyond the end of its run")
		}
		run[at] |= patch & (1<<patchWidth - 1) << width
	}
	for i := range run {
		run[i] += base
	}
	return nil
}

func (d *intDecoder) positions() int { return d.in.positions() + 1 }

func (d *intDecoder) seek(position []uint64) error {
	var discarded [maxRun]int64
	consumed := position[d.in.positions()]
	if consumed > maxRun {
		return errPosition
	}
	d.pending = nil
	if err := d.in.seek(position); err != nil {
		return err
	}
	return d.read(discarded[:consumed])
}
