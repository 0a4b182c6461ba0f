package orc

// byteDecoder decodes the run-length encoding of bytes.
type byteDecoder struct {
	in      *stream
	left    int // of the current run
	repeats bool
	value   byte
}

func (d *byteDecoder) read(dst []byte) error {
	for len(dst) > 0 {
		if d.left == 0 {
			if err := d.in.need(2); err != nil {
				return err
			}
			if header := int(d.in.buf[0]); header < 128 {
				d.left = header + 3
				d.repeats = true
				d.value = d.in.buf[1]
				d.in.buf = d.in.buf[2:]
			} else {
				d.left = 256 - header
				d.repeats = false
				d.in.buf = d.in.buf[1:]
			}
		}
		n := min(d.left, len(dst))
		if d.repeats {
			fill(dst[:n], d.value)
		} else if err := d.in.read(dst[:n]); err != nil {
			return err
		}
		dst = dst[n:]
		d.left -= n
	}
	return nil
}

func fill[V any](dst []V, value V) {
	for i := range dst {
		dst[i] = value
	}
}

func (d *byteDecoder) positions() int { return d.in.positions() + 1 }

func (d *byteDecoder) seek(position []uint64) error {
	var discarded [maxRun]byte
	consumed := position[d.in.positions()]
	if consumed > maxRun {
		return errPosition
	}
	d.left = 0
	if err := d.in.seek(position); err != nil {
		return err
	}
	return d.read(discarded[:consumed])
}

// bitDecoder decodes booleans, which are the bits of run-length encoded bytes, the most significant one first.
type bitDecoder struct {
	bytes   byteDecoder
	current byte // the unread bits, at the top
	left    int
}

// read sets dst to the bits, inverted by the mask flip.
func (d *bitDecoder) read(dst []bool, flip byte) error {
	var buffer [maxRun]byte
	for len(dst) > 0 {
		whole := buffer[:min(len(dst)/8, len(buffer))]
		switch {
		case d.left > 0:
			dst[0], dst, d.current, d.left = (d.current^flip)&0x80 != 0, dst[1:], d.current<<1, d.left-1
		case len(whole) == 0:
			if err := d.bytes.read(buffer[:1]); err != nil {
				return err
			}
			d.current = buffer[0]
			d.left = 8
		default:
			if err := d.bytes.read(whole); err != nil {
				return err
			}
			for _, b := range whole {
				*(*[8]bool)(dst), dst = bitsOf[b^flip], dst[8:]
			}
		}
	}
	return nil
}

var bitsOf = func() (all [256][8]bool) {
	for b := range all {
		for i := range all[b] {
			all[b][i] = b<<i&0x80 != 0
		}
	}
	return all
}()

func (d *bitDecoder) positions() int { return d.bytes.positions() + 1 }

func (d *bitDecoder) seek(position []uint64) error {
	var discarded [8]bool
	consumed := position[d.bytes.positions()]
	if consumed > 8 {
		return errPosition
	}
	d.left = 0
	if err := d.bytes.seek(position); err != nil {
		return err
	}
	return d.read(discarded[:consumed], 0)
}
