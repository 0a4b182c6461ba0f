//go:build !purego

#include "textflag.h"

// Both routines work backwards: CX is the first row of a group, and BX its first value. They return BX, which is not
// zero if present was wrong. A multiplication by R8 makes running totals of the flags of the rows that have a value.

// SPREAD expands the values of a group into Y0, given the flags of its eight 32-bit lanes in AX.
#define SPREAD(scale, totalShift) \
	XORQ R8, AX; \
	VMOVQ AX, X2; \
	IMULQ R8, AX; \
	MOVQ AX, DX; \
	SHRQ $totalShift, DX; \
	SUBQ DX, BX; \
	CMPQ BX, CX; \
	JA end; \
	SHLQ $8, AX; \
	VMOVQ AX, X1; \
	VPMOVZXBD X1, Y1; \
	VPMOVZXBD X2, Y2; \
	VPERMD (DI)(BX*scale), Y1, Y0; \
	VPSIGND Y2, Y0, Y0

// func spread32AVX2(values []uint32, nulls []bool, present int) int
TEXT ·spread32AVX2(SB), NOSPLIT, $0-64
	MOVQ values_base+0(FP), DI
	MOVQ nulls_base+24(FP), SI
	MOVQ nulls_len+32(FP), CX
	MOVQ present+48(FP), BX
	MOVQ $0x0101010101010101, R8
	SUBQ $8, CX

loop:
	MOVQ (SI)(CX*1), AX
	SPREAD(4, 56)
	VMOVDQU Y0, (DI)(CX*4)
	SUBQ $8, CX
	JGE loop

end:
	MOVQ BX, ret+56(FP)
	VZEROUPPER
	RET

// func spread64AVX2(values []uint64, nulls []bool, present int) int
TEXT ·spread64AVX2(SB), NOSPLIT, $0-64
	MOVQ values_base+0(FP), DI
	MOVQ nulls_base+24(FP), SI
	MOVQ nulls_len+32(FP), CX
	MOVQ present+48(FP), BX
	MOVQ $0x0101010101010101, R8
	SUBQ $4, CX

loop:
	VMOVD (SI)(CX*1), X0
	VPUNPCKLBW X0, X0, X0 // a value has two lanes
	VMOVQ X0, AX
	SPREAD(8, 57)
	VMOVDQU Y0, (DI)(CX*8)
	SUBQ $4, CX
	JGE loop

end:
	MOVQ BX, ret+56(FP)
	VZEROUPPER
	RET
