//go:build !purego

#include "textflag.h"

// NEXT advances the row BX, and repeats a loop until it has reached CX.
#define NEXT(rows, label) ADDQ $rows, BX; CMPQ BX, CX; JB label

// NARROW_TEST prepares the test for numbers that fit 32 bits: such a number plus Y6 has none of the bits of Y7.
#define NARROW_TEST \
	VPCMPEQD Y7, Y7, Y7; \
	VPSRLQ $63, Y7, Y6; \
	VPSLLQ $31, Y6, Y6; \
	VPSLLQ $32, Y7, Y7

// func addAVX2(dst, a, b []int64) bool
TEXT ·addAVX2(SB), NOSPLIT, $0-73
	MOVQ dst_base+0(FP), DI
	MOVQ a_base+24(FP), SI
	MOVQ a_len+32(FP), CX
	MOVQ b_base+48(FP), DX
	XORL BX, BX
	VPXOR Y3, Y3, Y3

loop:
	VMOVDQU (SI)(BX*8), Y0
	VMOVDQU (DX)(BX*8), Y1
	VPADDQ Y1, Y0, Y2
	VMOVDQU Y2, (DI)(BX*8)
	VPXOR Y2, Y0, Y0
	VPXOR Y2, Y1, Y1
	VPAND Y1, Y0, Y0
	VPOR Y0, Y3, Y3
	NEXT(4, loop)
	VTESTPD Y3, Y3
	SETEQ ret+72(FP)
	VZEROUPPER
	RET

// func subtractAVX2(dst, a, b []int64) bool
TEXT ·subtractAVX2(SB), NOSPLIT, $0-73
	MOVQ dst_base+0(FP), DI
	MOVQ a_base+24(FP), SI
	MOVQ a_len+32(FP), CX
	MOVQ b_base+48(FP), DX
	XORL BX, BX
	VPXOR Y3, Y3, Y3

loop:
	VMOVDQU (SI)(BX*8), Y0
	VMOVDQU (DX)(BX*8), Y1
	VPSUBQ Y1, Y0, Y2
	VMOVDQU Y2, (DI)(BX*8)
	VPXOR Y0, Y1, Y1
	VPXOR Y2, Y0, Y0
	VPAND Y1, Y0, Y0
	VPOR Y0, Y3, Y3
	NEXT(4, loop)
	VTESTPD Y3, Y3
	SETEQ ret+72(FP)
	VZEROUPPER
	RET

// func multiplyAVX2(dst, a, b []int64) bool
//
// AVX2 multiplies only numbers of 32 bits. From the first wider operand on, a scalar loop tests the overflow flag.
TEXT ·multiplyAVX2(SB), NOSPLIT, $0-73
	MOVQ dst_base+0(FP), DI
	MOVQ a_base+24(FP), SI
	MOVQ a_len+32(FP), CX
	MOVQ b_base+48(FP), DX
	XORL BX, BX
	NARROW_TEST

narrow:
	VMOVDQU (SI)(BX*8), Y0
	VMOVDQU (DX)(BX*8), Y1
	VPADDQ Y6, Y0, Y2
	VPADDQ Y6, Y1, Y3
	VPOR Y3, Y2, Y2
	VPTEST Y7, Y2
	JNZ wide
	VPMULDQ Y1, Y0, Y0
	VMOVDQU Y0, (DI)(BX*8)
	NEXT(4, narrow)
	JMP end

#define PRODUCT(offset) \
	MOVQ offset(SI)(BX*8), AX; \
	IMULQ offset(DX)(BX*8), AX; \
	JOS end; \
	MOVQ AX, offset(DI)(BX*8)

wide:
	PRODUCT(0)
	PRODUCT(8)
	PRODUCT(16)
	PRODUCT(24)
	NEXT(4, wide)

end:
	CMPQ BX, CX
	SETEQ ret+72(FP)
	VZEROUPPER
	RET

// func multiplyAddAVX2(dst, a []int64, factor, addend int64) bool
//
// A product of two numbers of 32 bits plus an addend of 62 bits cannot overflow. Wider operands take the scalar loop.
TEXT ·multiplyAddAVX2(SB), NOSPLIT, $0-65
	MOVQ dst_base+0(FP), DI
	MOVQ a_base+24(FP), SI
	MOVQ a_len+32(FP), CX
	MOVQ factor+48(FP), R8
	MOVQ addend+56(FP), R9
	XORL BX, BX
	MOVLQSX R8, AX
	CMPQ AX, R8
	JNE wide
	IMUL3Q $4, R9, AX
	JOS wide
	VPBROADCASTQ factor+48(FP), Y4
	VPBROADCASTQ addend+56(FP), Y5
	NARROW_TEST

narrow:
	VMOVDQU (SI)(BX*8), Y0
	VPADDQ Y6, Y0, Y2
	VPTEST Y7, Y2
	JNZ wide
	VPMULDQ Y4, Y0, Y0
	VPADDQ Y5, Y0, Y0
	VMOVDQU Y0, (DI)(BX*8)
	NEXT(4, narrow)
	JMP end

#define PRODUCT_SUM(offset) \
	MOVQ offset(SI)(BX*8), AX; \
	IMULQ R8, AX; \
	JOS end; \
	ADDQ R9, AX; \
	JOS end; \
	MOVQ AX, offset(DI)(BX*8)

wide:
	PRODUCT_SUM(0)
	PRODUCT_SUM(8)
	PRODUCT_SUM(16)
	PRODUCT_SUM(24)
	NEXT(4, wide)

end:
	CMPQ BX, CX
	SETEQ ret+64(FP)
	VZEROUPPER
	RET

// FOLD combines the four lanes of y, whose lower half is x, into AX.
#define FOLD(COMBINE, x, y) \
	VPERMQ $0x4e, y, Y0; \
	COMBINE(Y0, y); \
	VPSHUFD $0x4e, y, Y0; \
	COMBINE(Y0, y); \
	VMOVQ x, AX

#define LEAST(from, to) VPCMPGTQ from, to, Y7; VBLENDVPD Y7, from, to, to
#define GREATEST(from, to) VPCMPGTQ to, from, Y7; VBLENDVPD Y7, from, to, to

// func minMaxAVX2(values []int64) (least, greatest int64)
TEXT ·minMaxAVX2(SB), NOSPLIT, $0-40
	MOVQ values_base+0(FP), SI
	MOVQ values_len+8(FP), CX
	XORL BX, BX
	VMOVDQU (SI), Y2
	VMOVDQA Y2, Y3
	VMOVDQA Y2, Y4
	VMOVDQA Y2, Y5

loop:
	VMOVDQU (SI)(BX*8), Y0
	VMOVDQU 32(SI)(BX*8), Y1
	LEAST(Y0, Y2)
	LEAST(Y1, Y3)
	GREATEST(Y0, Y4)
	GREATEST(Y1, Y5)
	NEXT(8, loop)
	LEAST(Y3, Y2)
	GREATEST(Y5, Y4)
	FOLD(LEAST, X2, Y2)
	MOVQ AX, least+24(FP)
	FOLD(GREATEST, X4, Y4)
	MOVQ AX, greatest+32(FP)
	VZEROUPPER
	RET
