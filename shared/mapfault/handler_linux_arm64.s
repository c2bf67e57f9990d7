#include "textflag.h"

TEXT handler<>(SB), NOSPLIT|NOFRAME, $0
	MOVD $2, R0
	MOVD ·message+0(SB), R1
	MOVD ·message+8(SB), R2
	MOVD $64, R8            // write
	SVC
	MOVD $1, R0
	MOVD $94, R8            // exit_group
	SVC
	RET

// func handlerAddress() uintptr
TEXT ·handlerAddress(SB), NOSPLIT, $0-8
	MOVD $handler<>(SB), R0
	MOVD R0, ret+0(FP)
	RET
