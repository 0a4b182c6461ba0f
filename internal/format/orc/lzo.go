package orc

import "errors"

var errLZO = errors.New("it is not valid LZO1X")

// lzoInput is the rest of a compressed block. Reads beyond its end return 1, which ends every loop.
type lzoInput struct {
	rest      []byte
	truncated bool
}

func (in *lzoInput) byte() int {
	if len(in.rest) == 0 {
		in.truncated = true
		return 1
	}
	b := in.rest[0]
	in.rest = in.rest[1:]
	return int(b)
}

// length returns the masked bits of an opcode or, if they are 0, the larger length that follows it.
func (in *lzoInput) length(op, mask int) int {
	if op&mask != 0 {
		return op & mask
	}
	for n := mask; ; n += 255 {
		if b := in.byte(); b != 0 {
			return n + b
		}
	}
}

// decodeLZO decompresses an LZO1X block, whose format the Linux kernel documents in lzo.rst. The original library is
// under the GPL.
func decodeLZO(dst, src []byte) (n int, _ error) {
	in := lzoInput{rest: src}
	literals := 0 // that follow the previous instruction; their number selects the meaning of the opcodes below 16
	if len(src) > 0 && src[0] > 17 {
		literals = in.byte() - 17
	}
	for {
		if in.truncated || literals > len(in.rest) || literals > len(dst)-n {
			return 0, errLZO
		}
		n += copy(dst[n:], in.rest[:literals])
		in.rest = in.rest[literals:]
		var length, distance int
		switch op := in.byte(); {
		case op >= 64:
			length, distance, literals = op>>5+1, in.byte()<<3+op>>2&7+1, op&3
		case op >= 32:
			length = in.length(op, 31) + 2
			word := in.byte() | in.byte()<<8
			distance, literals = word>>2+1, word&3
		case op >= 16:
			length = in.length(op, 7) + 2
			word := in.byte() | in.byte()<<8
			distance, literals = (op&8)<<11+word>>2, word&3
			if distance == 0 { // the end marker
				if in.truncated || len(in.rest) > 0 {
					return 0, errLZO
				}
				return n, nil
			}
			distance += 16384
		case literals == 0:
			literals = in.length(op, 15) + 3
			continue
		case literals < 4:
			length, distance, literals = 2, in.byte()<<2+op>>2+1, op&3
		default:
			length, distance, literals = 3, in.byte()<<2+op>>2+2049, op&3
		}
		if distance > n || length > len(dst)-n {
			return 0, errLZO
		}
		for from, end := n-distance, n+length; n < end; { // A match may overlap its own output.
			n += copy(dst[n:end], dst[from:n])
		}
	}
}
