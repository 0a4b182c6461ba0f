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
