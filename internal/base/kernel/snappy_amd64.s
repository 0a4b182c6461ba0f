//go:build !purego

#include "go_asm.h"
#include "textflag.h"

// func snappyAVX2(dst, src []byte, from, wordTag int) (written, read int)
//
// It decodes elements to dst[from:] until it is within the margin of either slice, or before an element that is rare or
// invalid. Literals and copies take the same instructions: both possible next tags are loaded, and conditional moves
// choose between them.
//
//	AX  the tag at SI    CX  the length    DX  the offset    BX  the address of the bytes to move
TEXT ·snappyAVX2(SB), NOSPLIT, $8-80
	MOVQ dst_base+0(FP), R8
	MOVQ dst_len+8(FP), R9
	LEAQ -const_snappyMargin(R8)(R9*1), R9
	MOVQ from+48(FP), DI
	ADDQ R8, DI
	MOVQ src_base+24(FP), SI
	MOVQ src_len+32(FP), R10
	LEAQ -const_snappyMargin(SI)(R10*1), R10
	LEAQ ·snappyTable(SB), R11
	MOVQ wordTag+56(FP), R15
	LEAQ 8(R15)(R15*1), CX
	MOVQ $-1, AX
	SHLXQ CX, AX, AX
	MOVQ AX, copied-8(SP) // the bytes of a word that follow its literal
	MOVBLZX (SI), AX
	PCALIGN $64

loop:
	CMPL AX, R15
	JEQ words

element:
	MOVL snappyTables_length(R11)(AX*4), CX
	MOVL 1(SI), DX
	ANDL snappyTables_offsetMask(R11)(AX*4), DX
	ORL snappyTables_offsetHigh(R11)(AX*4), DX
	MOVQ DI, BX
	SUBQ DX, BX
	CMPQ BX, R8
	JLT end
	CMPL DX, snappyTables_leastOffset(R11)(AX*4)
	JB overlap
	INCQ SI
	MOVL AX, R12
	SHRL $2, R12
	ANDL $3, AX
	CMOVQEQ SI, BX
	MOVBLZX 1(SI)(R12*1), R13
	LEAQ (SI)(AX*1), R14
	MOVBLZX (SI)(AX*1), AX
	LEAQ 1(SI)(R12*1), SI
	CMOVLEQ R13, AX
	CMOVQNE R14, SI
	VMOVDQU (BX), Y0
	VMOVDQU Y0, (DI)
	CMPL CX, $32
	JA long

next:
	ADDQ CX, DI
	CMPQ SI, R10
	JAE end
	CMPQ DI, R9
	JB loop

end:
	SUBQ R8, DI
	MOVQ DI, written+64(FP)
	SUBQ src_base+24(FP), SI
	MOVQ SI, read+72(FP)
	VZEROUPPER
	RET

words:
	// A literal and a copy that make eight bytes are merged in a register. The single store can be forwarded to the load
	// for the next word, which would have to wait for two overlapping ones.
	LEAL 8(R15), R12
	SHRL $2, R12 // the distance to the tag of the copy
	MOVL $9, R13
	SUBL R12, R13 // its length

word:
	MOVBLZX (SI)(R12*1), CX
	CMPL R13, snappyTables_length(R11)(CX*4)
	JNE element
	MOVL 1(SI)(R12*1), DX
	ANDL snappyTables_offsetMask(R11)(CX*4), DX
	ORL snappyTables_offsetHigh(R11)(CX*4), DX
	CMPL DX, $8
	JB element
	MOVQ DI, BX
	SUBQ DX, BX
	CMPQ BX, R8
	JLT element
	MOVQ 1(SI), DX
	MOVQ (BX), BX
	XORQ DX, BX
	ANDQ copied-8(SP), BX
	XORQ DX, BX
	MOVQ BX, (DI)
	ADDQ $8, DI
	ANDL $3, CX
	LEAQ 1(SI)(R12*1), SI
	ADDQ CX, SI
	CMPQ SI, R10
	JAE end
	CMPQ DI, R9
	JAE end
	MOVBLZX (SI), AX
	CMPL AX, R15
	JEQ word
	JMP element

long:
	VMOVDQU 32(BX), Y0
	VMOVDQU Y0, 32(DI)
	JMP next

overlap:
	// The copy repeats its source. Rare elements have the offset 0 here.
	TESTL DX, DX
	JZ end
	ANDL $3, AX
	LEAQ 1(SI)(AX*1), SI
	MOVBLZX (SI), AX
	CMPL DX, $16
	JA period
	SHLL $6, DX
	VBROADCASTI128 (BX), Y0
	VPSHUFB snappyTables_pattern(R11)(DX*1), Y0, Y1
	VPSHUFB snappyTables_pattern+32(R11)(DX*1), Y0, Y0
	VMOVDQU Y1, (DI)
	VMOVDQU Y0, 32(DI)
	JMP next

period:
	VMOVDQU (BX), Y0
	XORL BX, BX

repeat:
	VMOVDQU Y0, (DI)(BX*1)
	ADDL DX, BX
	CMPL BX, CX
	JB repeat
	JMP next
