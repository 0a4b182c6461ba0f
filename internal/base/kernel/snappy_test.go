package kernel

import (
	"encoding/binary"
	"testing"

	"github.com/klauspost/compress/s2"
)

// snappyElements returns random elements of every kind, and what they decode to.
func (t *trial) snappyElements() (elements, plain []byte) {
	longest := 4 << t.IntN(5)
	low := 1 + t.IntN(4)
	words := t.IntN(2) == 0
	for i := range t.rows << (2 * count(words)) {
		kind := t.IntN(4)
		length := 1 + t.IntN(longest)
		if words && t.IntN(40) > 0 {
			kind = i % 2 * (1 + t.IntN(2))
			length = []int{low, 8 - low}[i%2]
		}
		if kind == 0 || len(plain) == 0 {
			if extra := t.IntN(100); length > 60 || extra < 4 {
				elements = append(elements, byte(60+extra%4)<<2, byte(length-1))
				elements = append(elements, make([]byte, extra%4)...)
			} else {
				elements = append(elements, byte(length-1)<<2)
			}
			for range length {
				plain = append(plain, byte(t.Uint32()))
			}
			elements = append(elements, plain[len(plain)-length:]...)
			continue
		}
		offset := 1 + t.IntN(min(len(plain), 8<<t.IntN(12)))
		switch {
		case kind == 1 && offset < 2048:
			length = 4 + (length+4)%8
			elements = append(elements, byte(offset>>8<<5|(length-4)<<2|1), byte(offset))
		case t.IntN(20) == 0:
			elements = binary.LittleEndian.AppendUint32(append(elements, byte(length-1)<<2|3), uint32(offset))
		default:
			elements = binary.LittleEndian.AppendUint16(append(elements, byte(length-1)<<2|2), uint16(offset))
		}
		for range length {
			plain = append(plain, plain[len(plain)-offset])
		}
	}
	return elements, plain
}

func TestSnappy(t *testing.T) {
	property(t, func(t *trial) {
		elements, plain := t.snappyElements()
		block := append(binary.AppendUvarint(nil, uint64(len(plain))), elements...)
		src := guarded(t, len(block), func() byte { return 0 })
		copy(src, block)
		dst := guarded(t, len(plain), func() byte { return 0xee })
		n, err := Snappy(dst, src)
		same(t, "error", err, nil)
		sameSlice(t, "bytes", dst[:n], plain)
		if len(plain) == 0 {
			return
		}
		_, err = Snappy(dst[:n-1], src)
		same(t, "error", err, s2.ErrTooLarge)
		if vectors {
			same(t, "decoded without the library", decodeSnappy(dst, elements), true)
		}

		// A corrupt block has the same result as with the library.
		for range 10 {
			copy(src, block)
			src[len(src)-1-t.IntN(len(elements))] = byte(t.Uint32())
			want, wantErr := s2.Decode(plain, src)
			_, err := Snappy(dst, src)
			same(t, "error", err, wantErr)
			sameSlice(t, "bytes", dst[:len(want)], want)
		}
	})
}
