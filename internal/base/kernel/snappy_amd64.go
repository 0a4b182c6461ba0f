//go:build !purego

package kernel

import "math"

// snappyTables has what the assembly looks up by the first byte of an element, and by the offset of a copy.
type snappyTables struct {
	length [256]uint32
	// The offset is the next two bytes, restricted to offsetMask, plus offsetHigh.
	offsetMask, offsetHigh [256]uint32
	// leastOffset is the least offset with which the element is a plain move. It is unattainable for rare elements.
	leastOffset [256]uint32
	// pattern has the shuffles that repeat the first bytes of a register.
	pattern [17][64]uint8
}

var snappyTable snappyTables

func init() {
	t := &snappyTable
	for tag := range 256 {
		header, length, offset := snappyElement(uint64(tag))
		t.length[tag] = uint32(length)
		switch {
		case tag&3 == 1 || tag&3 == 2:
			t.offsetMask[tag] = 1<<(8*(header-1)) - 1
			t.offsetHigh[tag] = uint32(offset)
			t.leastOffset[tag] = uint32(min(length, 32))
		case header > 1:
			t.leastOffset[tag] = math.MaxUint32
		}
	}
	for offset := 1; offset < len(t.pattern); offset++ {
		for i := range t.pattern[offset] {
			t.pattern[offset][i] = uint8(i % offset)
		}
	}
}
