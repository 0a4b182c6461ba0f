//go:build !amd64 || purego

package kernel

// vectors is false, so the routines below are never called.
var vectors = false

func addAVX2(dst, a, b []int64) bool { panic("kernel: no assembly") }

func subtractAVX2(dst, a, b []int64) bool { panic("kernel: no assembly") }

func multiplyAVX2(dst, a, b []int64) bool { panic("kernel: no assembly") }

func multiplyAddAVX2(dst, a []int64, factor, addend int64) bool { panic("kernel: no assembly") }

func minMaxAVX2(values []int64) (least, greatest int64) { panic("kernel: no assembly") }

func unpackAVX2(dst []uint32, src []byte, bit, width uint) uint32 { panic("kernel: no assembly") }

func widenAVX2(dst []int64, src []int32) { panic("kernel: no assembly") }

func gatherAVX2(dst, values []uint64, codes []uint32, last uint32) (done int) {
	panic("kernel: no assembly")
}

func hashAVX2(dst []uint64, values []int64, seed uint64) { panic("kernel: no assembly") }

func hashMoreAVX2(hashes []uint64, values []int64) { panic("kernel: no assembly") }

func selectSpanAVX2(dst []int32, values []int64, low int64, span uint64) int {
	panic("kernel: no assembly")
}

func selectCompareAVX2(dst []int32, a, b []int64, equal, flipLess, flipGreater int) int {
	panic("kernel: no assembly")
}

func selectFlagsAVX2(dst []int32, flags []bool, want bool) int { panic("kernel: no assembly") }

func selectCodesAVX2(dst []int32, codes []uint32, accept []bool, last, lastLoad uint32) (n, done int) {
	panic("kernel: no assembly")
}

func delimitersAVX2(dst []int32, text []byte, a, b, c byte) int { panic("kernel: no assembly") }

func snappyAVX2(dst, src []byte, from, wordTag int) (written, read int) { panic("kernel: no assembly") }

func asciiAVX2(b []byte) bool { panic("kernel: no assembly") }

func unescapedAVX2(b []byte, from int) (end int, ascii bool) { panic("kernel: no assembly") }
