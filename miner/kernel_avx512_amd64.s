//go:build !purego

// This kernel computes 32 hashes at a time with AVX-512. kernel_rounds_amd64.h has its rounds, and explains
// the macros that it expects.

#include "go_asm.h"
#include "textflag.h"

#define MIDSTATE DI
#define RINGS R8 // the two rings of words on the stack
#define LOW CX // the low word of the group's first nonce
#define GROUPS DX // the number of groups that remain
#define HIGH BX // the largest first word that a hit can have
#define TRIED SI

// Two streams of 16 hashes take turns round by round, so that each hides the other's latency.
// A stream selects its own register, or its own offset.
#define FIRST(x, y) x
#define SECOND(x, y) y

#define V0(s) s(Z0, Z16)
#define V1(s) s(Z1, Z17)
#define V2(s) s(Z2, Z18)
#define V3(s) s(Z3, Z19)
#define V4(s) s(Z4, Z20)
#define V5(s) s(Z5, Z21)
#define V6(s) s(Z6, Z22)
#define V7(s) s(Z7, Z23)
#define EVEN(s) s(Z8, Z24)
#define ODD(s) s(Z9, Z25)
#define NEW Z10
#define OLD Z11
#define TERM Z12

// Only this file uses these two registers.
#define T0 Z13
#define T1 Z14

#define SLOT(s, t) (s(0, 1024)+(t)%16*64)(RINGS)
#define MOVE VMOVDQA32
#define EACH(step) step(FIRST); step(SECOND)
#define ROUNDS(t, word, w, a, b, c, d, e, f, g, h) \
	ROUND(FIRST, t, word, w, a, b, c, d, e, f, g, h); \
	ROUND(SECOND, t, word, w, a, b, c, d, e, f, g, h)

#define ADD_WORD(word, to) VPADDD.BCST word, to, to

// XOR_ROTATED combines out with x rotated right by p and by q. VPTERNLOGD applies a function of three
// bits, which is given as its truth table, and 0x96 is the table of XOR.
#define XOR_ROTATED(x, p, q, out) \
	VPRORD     $p, x, T0; \
	VPRORD     $q, x, T1; \
	VPTERNLOGD $0x96, T0, T1, out

#define SIGMA(x, p, q, shift, out) \
	VPSRLD $shift, x, out; \
	XOR_ROTATED(x, p, q, out)

#define SUM(x, p, q, r, out) \
	VPRORD $r, x, out; \
	XOR_ROTATED(x, p, q, out)

#define CHOOSE(x, y, z, out) \
	MOVE       x, out; \
	VPTERNLOGD $0xca, z, y, out

#define MAJORITY(x, y, z, out) \
	MOVE       x, out; \
	VPTERNLOGD $0xe8, z, y, out

// LOW_WORDS puts the low word of each lane's nonce into ODD.
#define LOW_WORDS(s) \
	VPBROADCASTD LOW, T0; \
	VPMOVZXBD    lanes<>+s(0, 16)(SB), ODD(s); \
	VPADDD       T0, ODD(s), ODD(s)

// HITS sets a bit of a general register for each lane whose first word is at most HIGH. Comparison 2 is "less or equal".
#define HITS(s, bits) \
	VPBROADCASTD HIGH, T0; \
	VPCMPUD      $2, T0, V2(s), K1; \
	KMOVW        K1, bits

// lanes has the number of each lane in one byte.
DATA lanes<>+0(SB)/8, $0x0706050403020100
DATA lanes<>+8(SB)/8, $0x0f0e0d0c0b0a0908
DATA lanes<>+16(SB)/8, $0x1716151413121110
DATA lanes<>+24(SB)/8, $0x1f1e1d1c1b1a1918
GLOBL lanes<>(SB), RODATA|NOPTR, $32

// func scanAVX512(c *midstate, low uint32, groups uint64, high uint32) (tried uint64)
TEXT ·scanAVX512(SB), $2112-40
	// The frame has 64 spare bytes, so that the rings can begin with a cache line.
	LEAQ  64(SP), RINGS
	ANDQ  $-64, RINGS
	MOVQ  c+0(FP), MIDSTATE
	MOVL  low+8(FP), LOW
	MOVQ  groups+16(FP), GROUPS
	MOVL  high+24(FP), HIGH
	XORQ  TRIED, TRIED
	TESTQ GROUPS, GROUPS
	JZ    done

group:
	EACH(LOW_WORDS)

#include "kernel_rounds_amd64.h"

	HITS(FIRST, AX)
	HITS(SECOND, R9)
	SHLL  $16, R9
	ORL   R9, AX
	JNZ   found
	ADDL  $32, LOW
	ADDQ  $32, TRIED
	DECQ  GROUPS
	JNZ   group
	JMP   done

found:
	BSFL AX, AX
	ADDQ AX, TRIED

done:
	MOVQ TRIED, tried+32(FP)
	VZEROUPPER
	RET
