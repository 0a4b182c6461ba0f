//go:build !purego

#include "go_asm.h"
#include "textflag.h"

#define MULTIPLIERS \
	MOVQ $const_mixFirst, AX; \
	VMOVQ AX, X6; \
	VPBROADCASTQ X6, Y6; \
	MOVQ $const_mixSecond, AX; \
	VMOVQ AX, X7; \
	VPBROADCASTQ X7, Y7

#define ROUND(multiplier) \
	VPMULUDQ multiplier, Y0, Y2; \
	VPMULUDQ multiplier, Y1, Y3; \
	VPXOR Y2, Y0, Y0; \
	VPXOR Y3, Y1, Y1

#define ROTATE VPSHUFD $0xb1, Y0, Y0; VPSHUFD $0xb1, Y1, Y1

// MIX adds the eight values at SI to the hashes in two registers, stores them at DI, and advances both pointers.
#define MIX(first, second) \
	VPXOR (SI), first, Y0; \
	VPXOR 32(SI), second, Y1; \
	ROUND(Y6); \
	ROTATE; \
	ROUND(Y7); \
	ROTATE; \
	ROUND(Y6); \
	ROTATE; \
	ROUND(Y7); \
	VPSRLQ $32, Y0, Y2; \
	VPSRLQ $32, Y1, Y3; \
	VPXOR Y2, Y0, Y0; \
	VPXOR Y3, Y1, Y1; \
	VMOVDQU Y0, (DI); \
	VMOVDQU Y1, 32(DI); \
	ADDQ $64, SI; \
	ADDQ $64, DI

// func hashAVX2(dst []uint64, values []int64, seed uint64)
TEXT ·hashAVX2(SB), NOSPLIT, $0-56
	MOVQ dst_base+0(FP), DI
	MOVQ values_base+24(FP), SI
	MOVQ values_len+32(FP), CX
	VPBROADCASTQ seed+48(FP), Y4
	MULTIPLIERS

loop:
	MIX(Y4, Y4)
	SUBQ $8, CX
	JNZ loop
	VZEROUPPER
	RET

// func hashMoreAVX2(hashes []uint64, values []int64)
TEXT ·hashMoreAVX2(SB), NOSPLIT, $0-48
	MOVQ hashes_base+0(FP), DI
	MOVQ values_base+24(FP), SI
	MOVQ values_len+32(FP), CX
	MULTIPLIERS

loop:
	VMOVDQU (DI), Y4
	VMOVDQU 32(DI), Y5
	MIX(Y4, Y5)
	SUBQ $8, CX
	JNZ loop
	VZEROUPPER
	RET
