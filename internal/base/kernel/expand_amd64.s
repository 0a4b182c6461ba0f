//go:build !purego

#include "textflag.h"

// EXPAND stores the 32-bit lanes at from in the order of the ranks that R9 has for bits, with Y7 in the absent lanes. It
// adds the number of set bits to R10.
#define EXPAND(bits, from, to) \
	VPMOVSXBD (R9)(bits*8), Y0; \
	VPERMD from, Y0, Y1; \
	VBLENDVPS Y0, Y7, Y1, Y1; \
	VMOVDQU Y1, to; \
	POPCNTL bits, bits; \
	ADDQ bits, R10

// func expand32AVX2(dst, src []uint32, present []byte, absent uint32) (done, used int)
//
// It writes eight values for each byte of present, and stops when src has fewer than eight left.
TEXT ·expand32AVX2(SB), NOSPLIT, $0-96
	MOVQ dst_base+0(FP), DI
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), R8
	MOVQ present_base+48(FP), DX
	MOVQ present_len+56(FP), CX
	MOVL absent+72(FP), AX
	VMOVD AX, X7
	VPBROADCASTD X7, Y7
	LEAQ ·bitRanks(SB), R9
	SUBQ $8, R8
	XORL BX, BX
	XORL R10, R10

loop:
	CMPQ R10, R8
	JGT end
	MOVBLZX (DX)(BX*1), AX
	EXPAND(AX, (SI)(R10*4), (DI))
	ADDQ $32, DI
	INCQ BX
	CMPQ BX, CX
	JB loop

end:
	SHLQ $3, BX
	MOVQ BX, done+80(FP)
	MOVQ R10, used+88(FP)
	VZEROUPPER
	RET

// func expand64AVX2(dst, src []uint64, present []byte) (done, used int)
//
// It is like expand32AVX2, and treats a value as two lanes.
TEXT ·expand64AVX2(SB), NOSPLIT, $0-88
	MOVQ dst_base+0(FP), DI
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), R8
	MOVQ present_base+48(FP), DX
	MOVQ present_len+56(FP), CX
	VPXOR Y7, Y7, Y7
	LEAQ ·pairRanks(SB), R9
	SUBQ $8, R8
	XORL BX, BX
	XORL R10, R10

loop:
	CMPQ R10, R8
	JGT end
	MOVBLZX (DX)(BX*1), AX
	MOVL AX, R11
	ANDL $15, AX
	SHRL $4, R11
	EXPAND(AX, (SI)(R10*8), (DI))
	EXPAND(R11, (SI)(R10*8), 32(DI))
	ADDQ $64, DI
	INCQ BX
	CMPQ BX, CX
	JB loop

end:
	SHLQ $3, BX
	MOVQ BX, done+72(FP)
	MOVQ R10, used+80(FP)
	VZEROUPPER
	RET

// func gather32AVX2(dst, values, codes []uint32, last uint32) (done int)
//
// It stops before a group that has a code greater than last.
TEXT ·gather32AVX2(SB), NOSPLIT, $0-88
	MOVQ dst_base+0(FP), DI
	MOVQ values_base+24(FP), DX
	MOVQ codes_base+48(FP), SI
	MOVQ codes_len+56(FP), CX
	MOVL last+72(FP), AX
	VMOVD AX, X7
	VPBROADCASTD X7, Y7
	XORL BX, BX

loop:
	VMOVDQU (SI)(BX*4), Y0
	VPMAXUD Y0, Y7, Y2
	VPCMPEQD Y2, Y7, Y2
	VPMOVMSKB Y2, AX
	INCL AX
	JNZ end
	VPXOR Y4, Y4, Y4
	VPGATHERDD Y2, (DX)(Y0*4), Y4
	VMOVDQU Y4, (DI)(BX*4)
	ADDQ $8, BX
	CMPQ BX, CX
	JB loop

end:
	MOVQ BX, done+80(FP)
	VZEROUPPER
	RET
