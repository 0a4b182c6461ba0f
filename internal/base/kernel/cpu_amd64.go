//go:build !purego

package kernel

import "golang.org/x/sys/cpu"

// vectors reports whether the assembly may run. Only tests change it.
var vectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasBMI2 && cpu.X86.HasPOPCNT

// setBits has the positions of the set bits of each byte, for the selections.
var setBits [256][8]uint8

func init() {
	for b := range setBits {
		n := 0
		for position := range uint8(8) {
			setBits[b][n] = position
			n += b >> position & 1
		}
	}
}

// The routines are documented in the assembly files. Unless stated there, the number of values must be a positive
// multiple of eight.

//go:noescape
func addAVX2(dst, a, b []int64) bool

//go:noescape
func subtractAVX2(dst, a, b []int64) bool

//go:noescape
func multiplyAVX2(dst, a, b []int64) bool

//go:noescape
func multiplyAddAVX2(dst, a []int64, factor, addend int64) bool

//go:noescape
func minMaxAVX2(values []int64) (least, greatest int64)

//go:noescape
func unpackAVX2(dst []uint32, src []byte, bit, width uint) uint32

//go:noescape
func widenAVX2(dst []int64, src []int32)

//go:noescape
func gatherAVX2(dst, values []uint64, codes []uint32, last uint32) (done int)

//go:noescape
func hashAVX2(dst []uint64, values []int64, seed uint64)

//go:noescape
func hashMoreAVX2(hashes []uint64, values []int64)

//go:noescape
func selectSpanAVX2(dst []int32, values []int64, low int64, span uint64) int

//go:noescape
func selectCompareAVX2(dst []int32, a, b []int64, equal, flipLess, flipGreater int) int

//go:noescape
func selectFlagsAVX2(dst []int32, flags []bool, want bool) int

//go:noescape
func selectCodesAVX2(dst []int32, codes []uint32, accept []bool, last, lastLoad uint32) (n, done int)

//go:noescape
func delimitersAVX2(dst []int32, text []byte, a, b, c byte) int

//go:noescape
func snappyAVX2(dst, src []byte, from, wordTag int) (written, read int)

//go:noescape
func asciiAVX2(b []byte) bool

//go:noescape
func unescapedAVX2(b []byte, from int) (end int, ascii bool)
