//go:build !purego

#include "textflag.h"

DATA lanes<>+0(SB)/8, $0x0302010003020100
GLOBL lanes<>(SB), RODATA|NOPTR, $8

// SPLAT sets the eight 32-bit lanes of y, whose lower half is x, to a general register.
#define SPLAT(r, x, y) VMOVD r, x; VPBROADCASTD x, y

// func unpackAVX2(dst []uint32, src []byte, bit, width uint) uint32
//
// Each half of a register is loaded with the bytes of four numbers. A shuffle moves the four bytes that contain a number
// to its lane, where it is shifted and masked. Eight numbers take whole bytes, so all groups have the same layout.
TEXT ·unpackAVX2(SB), NOSPLIT, $0-68
	MOVQ dst_base+0(FP), DI
	MOVQ dst_len+8(FP), CX
	MOVQ src_base+24(FP), SI
	MOVQ bit+48(FP), AX
	MOVQ width+56(FP), DX
	LEAQ (AX)(DX*4), BX
	MOVQ BX, R8
	SHRQ $3, R8 // the first byte of the upper half
	ANDQ $7, BX
	SPLAT(AX, X0, Y0)
	SPLAT(BX, X1, Y1)
	VPBLENDD $0xf0, Y1, Y0, Y0
	SPLAT(DX, X1, Y1)
	VPMOVZXBD lanes<>(SB), Y2
	VPMULLW Y1, Y2, Y2
	VPADDD Y0, Y2, Y2 // the bit offset of each number in its half
	VPSLLD $29, Y2, Y3
	VPSRLD $29, Y3, Y3 // the shifts
	VPSRLD $3, Y2, Y2
	MOVL $0x01010101, AX
	SPLAT(AX, X0, Y0)
	VPMULLD Y0, Y2, Y2
	VPBROADCASTD lanes<>(SB), Y0
	VPADDD Y0, Y2, Y2 // the shuffle
	VPCMPEQD Y4, Y4, Y4
	VPSLLVD Y1, Y4, Y4 // the bits above a number
	VPXOR Y5, Y5, Y5

loop:
	VMOVDQU (SI), X0
	VINSERTI128 $1, (SI)(R8*1), Y0, Y0
	VPSHUFB Y2, Y0, Y0
	VPSRLVD Y3, Y0, Y0
	VPANDN Y0, Y4, Y0
	VPMAXUD Y0, Y5, Y5
	VMOVDQU Y0, (DI)
	ADDQ DX, SI
	ADDQ $32, DI
	SUBQ $8, CX
	JNZ loop

	VEXTRACTI128 $1, Y5, X0
	VPMAXUD X0, X5, X5
	VPSHUFD $0x4e, X5, X0
	VPMAXUD X0, X5, X5
	VPSHUFD $0xb1, X5, X0
	VPMAXUD X0, X5, X5
	VMOVD X5, AX
	MOVL AX, ret+64(FP)
	VZEROUPPER
	RET

// func widenAVX2(dst []int64, src []int32)
TEXT ·widenAVX2(SB), NOSPLIT, $0-48
	MOVQ dst_base+0(FP), DI
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), CX

loop:
	VPMOVSXDQ (SI), Y0
	VPMOVSXDQ 16(SI), Y1
	VMOVDQU Y0, (DI)
	VMOVDQU Y1, 32(DI)
	ADDQ $32, SI
	ADDQ $64, DI
	SUBQ $8, CX
	JNZ loop
	VZEROUPPER
	RET

// func gatherAVX2(dst, values []uint64, codes []uint32, last uint32) (done int)
//
// It stops before a group that has a code greater than last.
TEXT ·gatherAVX2(SB), NOSPLIT, $0-88
	MOVQ dst_base+0(FP), DI
	MOVQ values_base+24(FP), DX
	MOVQ codes_base+48(FP), SI
	MOVQ codes_len+56(FP), CX
	MOVL last+72(FP), AX
	SPLAT(AX, X7, Y7)
	XORL BX, BX

loop:
	VMOVDQU (SI)(BX*4), Y0
	VPMAXUD Y0, Y7, Y2
	VPCMPEQD Y2, Y7, Y2
	VPMOVMSKB Y2, AX
	INCL AX
	JNZ end
	VEXTRACTI128 $1, Y0, X1
	VMOVDQA Y2, Y3
	VPXOR Y4, Y4, Y4
	VPXOR Y5, Y5, Y5
	VPGATHERDQ Y2, (DX)(X0*8), Y4
	VPGATHERDQ Y3, (DX)(X1*8), Y5
	VMOVDQU Y4, (DI)(BX*8)
	VMOVDQU Y5, 32(DI)(BX*8)
	ADDQ $8, BX
	CMPQ BX, CX
	JB loop

end:
	MOVQ BX, done+80(FP)
	VZEROUPPER
	RET
