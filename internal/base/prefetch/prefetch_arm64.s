#include "textflag.h"

// func Lines(at *unsafe.Pointer, n int)
TEXT ·Lines(SB), NOSPLIT, $0-16
	MOVD at+0(FP), R0
	MOVD n+8(FP), R1
	ADD  R1<<3, R0, R1
	JMP  check

next:
	MOVD.P 8(R0), R2
	PRFM   (R2), PLDL1KEEP

check:
	CMP R1, R0
	BLT next
	RET
