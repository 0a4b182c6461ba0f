//go:build !amd64 || purego

package kernel

func expand32AVX2(dst, src []uint32, present []byte, absent uint32) (done, used int) {
	panic("kernel: this build has no assembly")
}

func expand64AVX2(dst, src []uint64, present []byte) (done, used int) {
	panic("kernel: this build has no assembly")
}

func gather32AVX2(dst, values, codes []uint32, last uint32) (done int) {
	panic("kernel: this build has no assembly")
}
