//go:build !purego

#include "textflag.h"

// The selections write to DI, and count the selected rows in BX. Each lane of Y14 has the first row of the current group
// of eight.
#define BEGIN \
	LEAQ ·setBits(SB), R8; \
	XORL BX, BX; \
	MOVL $8, AX; \
	VMOVD AX, X13; \
	VPBROADCASTD X13, Y13; \
	VPXOR Y14, Y14, Y14

// EMIT appends the rows of the group whose bits are set in AX. It always stores eight indexes, which fit because no more
// rows have been selected than read.
#define EMIT \
	VPMOVZXBD (R8)(AX*8), Y12; \
	VPADDD Y14, Y12, Y12; \
	VMOVDQU Y12, (DI)(BX*4); \
	POPCNTL AX, AX; \
	ADDQ AX, BX; \
	VPADDD Y13, Y14, Y14

// MASK64 sets r to the eight sign bits of the 64-bit lanes of two registers.
#define MASK64(first, second, r) \
	VSHUFPS $0xdd, second, first, first; \
	VPERMQ $0xd8, first, first; \
	VMOVMSKPS first, r

// func selectSpanAVX2(dst []int32, values []int64, low int64, span uint64) int
//
// AVX2 compares only signed numbers, so the sign bits of both sides are inverted.
TEXT ·selectSpanAVX2(SB), NOSPLIT, $0-72
	MOVQ dst_base+0(FP), DI
	MOVQ values_base+24(FP), SI
	MOVQ values_len+32(FP), CX
	MOVQ low+48(FP), AX
	NEGQ AX
	BTCQ $63, AX
	VMOVQ AX, X2
	VPBROADCASTQ X2, Y2
	MOVQ span+56(FP), AX
	BTCQ $63, AX
	VMOVQ AX, X3
	VPBROADCASTQ X3, Y3
	BEGIN

loop:
	VPADDQ (SI), Y2, Y0
	VPADDQ 32(SI), Y2, Y1
	VPCMPGTQ Y3, Y0, Y0
	VPCMPGTQ Y3, Y1, Y1
	MASK64(Y0, Y1, AX)
	XORL $0xff, AX
	EMIT
	ADDQ $64, SI
	SUBQ $8, CX
	JNZ loop
	MOVQ BX, ret+64(FP)
	VZEROUPPER
	RET

// func selectCompareAVX2(dst []int32, a, b []int64, equal, flipLess, flipGreater int) int
//
// The last three arguments are 0 or -1: the result for equal values, and whether the other two results differ from it.
TEXT ·selectCompareAVX2(SB), NOSPLIT, $0-104
	MOVQ dst_base+0(FP), DI
	MOVQ a_base+24(FP), SI
	MOVQ a_len+32(FP), CX
	MOVQ b_base+48(FP), DX
	MOVQ equal+72(FP), R9
	ANDL $0xff, R9
	VPBROADCASTQ flipLess+80(FP), Y6
	VPBROADCASTQ flipGreater+88(FP), Y7
	BEGIN

#define FLIPS(offset, y) \
	VMOVDQU offset(SI), Y2; \
	VMOVDQU offset(DX), Y3; \
	VPCMPGTQ Y2, Y3, Y4; \
	VPCMPGTQ Y3, Y2, Y5; \
	VPAND Y6, Y4, Y4; \
	VPAND Y7, Y5, Y5; \
	VPOR Y4, Y5, y

loop:
	FLIPS(0, Y0)
	FLIPS(32, Y1)
	MASK64(Y0, Y1, AX)
	XORL R9, AX
	EMIT
	ADDQ $64, SI
	ADDQ $64, DX
	SUBQ $8, CX
	JNZ loop
	MOVQ BX, ret+96(FP)
	VZEROUPPER
	RET

// func selectFlagsAVX2(dst []int32, flags []bool, want bool) int
//
// The number of flags is a multiple of 32.
TEXT ·selectFlagsAVX2(SB), NOSPLIT, $0-64
	MOVQ dst_base+0(FP), DI
	MOVQ flags_base+24(FP), SI
	MOVQ flags_len+32(FP), CX
	VPBROADCASTB want+48(FP), Y1
	BEGIN

#define EMIT_BYTE MOVBLZX DX, AX; SHRL $8, DX; EMIT

loop:
	VPCMPEQB (SI), Y1, Y0
	VPMOVMSKB Y0, DX
	EMIT_BYTE
	EMIT_BYTE
	EMIT_BYTE
	EMIT_BYTE
	ADDQ $32, SI
	SUBQ $32, CX
	JNZ loop
	MOVQ BX, ret+56(FP)
	VZEROUPPER
	RET

// func selectCodesAVX2(dst []int32, codes []uint32, accept []bool, last, lastLoad uint32) (n, done int)
//
// It stops before a group that has a code greater than last. A gather loads four flags, so those at the end are loaded
// from the offset lastLoad and shifted into place.
TEXT ·selectCodesAVX2(SB), NOSPLIT, $0-96
	MOVQ dst_base+0(FP), DI
	MOVQ codes_base+24(FP), SI
	MOVQ codes_len+32(FP), CX
	MOVQ accept_base+48(FP), DX
	MOVL last+72(FP), AX
	VMOVD AX, X7
	VPBROADCASTD X7, Y7
	MOVL lastLoad+76(FP), AX
	VMOVD AX, X6
	VPBROADCASTD X6, Y6
	XORL R9, R9
	BEGIN

loop:
	VMOVDQU (SI)(R9*4), Y0
	VPMAXUD Y0, Y7, Y2
	VPCMPEQD Y2, Y7, Y2
	VPMOVMSKB Y2, AX
	INCL AX
	JNZ end
	VPMINUD Y0, Y6, Y1
	VPXOR Y3, Y3, Y3
	VPGATHERDD Y2, (DX)(Y1*1), Y3
	VPSUBD Y1, Y0, Y0
	VPSLLD $3, Y0, Y0
	VPSRLVD Y0, Y3, Y3
	VPSLLD $31, Y3, Y3
	VMOVMSKPS Y3, AX
	EMIT
	ADDQ $8, R9
	CMPQ R9, CX
	JB loop

end:
	MOVQ BX, n+80(FP)
	MOVQ R9, done+88(FP)
	VZEROUPPER
	RET

// func delimitersAVX2(dst []int32, text []byte, a, b, c byte) int
//
// The number of bytes is a multiple of 32.
TEXT ·delimitersAVX2(SB), NOSPLIT, $0-64
	MOVQ dst_base+0(FP), DI
	MOVQ text_base+24(FP), SI
	MOVQ text_len+32(FP), CX
	VPBROADCASTB a+48(FP), Y4
	VPBROADCASTB b+49(FP), Y5
	VPBROADCASTB c+50(FP), Y6
	BEGIN

loop:
	VMOVDQU (SI), Y0
	VPCMPEQB Y0, Y4, Y1
	VPCMPEQB Y0, Y5, Y2
	VPCMPEQB Y0, Y6, Y0
	VPOR Y1, Y0, Y0
	VPOR Y2, Y0, Y0
	VPMOVMSKB Y0, DX
	EMIT_BYTE
	EMIT_BYTE
	EMIT_BYTE
	EMIT_BYTE
	ADDQ $32, SI
	SUBQ $32, CX
	JNZ loop
	MOVQ BX, ret+56(FP)
	VZEROUPPER
	RET
