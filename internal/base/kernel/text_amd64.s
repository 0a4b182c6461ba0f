//go:build !purego

#include "textflag.h"

// func asciiAVX2(b []byte) bool
//
// b has at least 64 bytes. The last 64 are tested first, so that no partial block remains.
TEXT ·asciiAVX2(SB), NOSPLIT, $0-25
	MOVQ b_base+0(FP), SI
	MOVQ b_len+8(FP), CX
	LEAQ -64(SI)(CX*1), CX
	VMOVDQU (CX), Y1
	VPOR 32(CX), Y1, Y1

loop:
	VPOR (SI), Y1, Y0
	VPOR 32(SI), Y0, Y0
	VPMOVMSKB Y0, AX
	TESTL AX, AX
	JNZ end
	ADDQ $64, SI
	CMPQ SI, CX
	JB loop

end:
	TESTL AX, AX
	SETEQ ret+24(FP)
	VZEROUPPER
	RET

DATA special<>+0(SB)/4, $0x22222222 // quotes
DATA special<>+4(SB)/4, $0x5c5c5c5c // backslashes
DATA special<>+8(SB)/4, $0x1f1f1f1f // the last control character
GLOBL special<>(SB), RODATA|NOPTR, $12

// func unescapedAVX2(b []byte, from int) (end int, ascii bool)
//
// b has at least 32 bytes, and from is less than its length. The last block overlaps the bytes before it, whose bits are
// shifted out.
TEXT ·unescapedAVX2(SB), NOSPLIT, $0-41
	MOVQ b_base+0(FP), SI
	MOVQ b_len+8(FP), CX
	MOVQ from+24(FP), BX
	VPBROADCASTD special<>+0(SB), Y4
	VPBROADCASTD special<>+4(SB), Y5
	VPBROADCASTD special<>+8(SB), Y6
	XORL R8, R8

loop:
	LEAQ -32(CX), DI
	CMPQ BX, DI
	CMOVQLT BX, DI
	MOVQ BX, R9
	SUBQ DI, R9
	VMOVDQU (SI)(DI*1), Y0
	VPCMPEQB Y0, Y4, Y1
	VPCMPEQB Y0, Y5, Y2
	VPMAXUB Y0, Y6, Y3
	VPCMPEQB Y3, Y6, Y3
	VPOR Y2, Y1, Y1
	VPOR Y3, Y1, Y1
	VPMOVMSKB Y1, AX
	VPMOVMSKB Y0, DX
	SHRXL R9, AX, AX
	SHRXL R9, DX, DX
	TZCNTL AX, R9
	BZHIL R9, DX, DX
	ORL DX, R8
	ADDQ R9, BX
	TESTL AX, AX
	JNZ end
	LEAQ 32(DI), BX
	CMPQ BX, CX
	JB loop

end:
	MOVQ BX, end+32(FP)
	TESTL R8, R8
	SETEQ ascii+40(FP)
	VZEROUPPER
	RET
