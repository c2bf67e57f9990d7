#include "textflag.h"

TEXT handler<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ $2, DI
	MOVQ ·message+0(SB), SI
	MOVQ ·message+8(SB), DX
	MOVQ $1, AX             // write
	SYSCALL
	MOVQ $1, DI
	MOVQ $231, AX           // exit_group
	SYSCALL
	RET

// func handlerAddress() uintptr
TEXT ·handlerAddress(SB), NOSPLIT, $0-8
	LEAQ handler<>(SB), AX
	MOVQ AX, ret+0(FP)
	RET
