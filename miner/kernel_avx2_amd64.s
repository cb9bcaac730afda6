//go:build !purego

// This kernel computes eight hashes at a time with AVX2. kernel_rounds_amd64.h has its rounds, and explains
// the macros that it expects. AVX2 has only 16 vector registers, which suffice for one stream.

#include "go_asm.h"
#include "textflag.h"

#define MIDSTATE DI
#define RING R8 // the ring of words on the stack
#define LOW CX // the low word of the group's first nonce
#define GROUPS DX // the number of groups that remain
#define HIGH BX // the largest first word that a hit can have
#define TRIED SI

#define V0(s) Y0
#define V1(s) Y1
#define V2(s) Y2
#define V3(s) Y3
#define V4(s) Y4
#define V5(s) Y5
#define V6(s) Y6
#define V7(s) Y7
#define EVEN(s) Y8
#define ODD(s) Y9
#define NEW Y10
#define OLD Y11
#define TERM Y12

// Only this file uses these two registers.
#define T0 Y13
#define T1 Y14

#define SLOT(s, t) ((t)%16*32)(RING)
#define MOVE VMOVDQA

// The shared macros pass the name of a stream. This kernel has one stream, and its macros ignore that
// name, so ONLY is a dummy argument that needs no definition.
#define EACH(step) step(ONLY)
#define ROUNDS(t, word, w, a, b, c, d, e, f, g, h) ROUND(ONLY, t, word, w, a, b, c, d, e, f, g, h)

#define ADD_WORD(word, to) \
	VPBROADCASTD word, T0; \
	VPADDD       T0, to, to

// BROADCAST copies a general register to each lane of T0, whose low half is X13. Doing that in one
// instruction would need AVX-512.
#define BROADCAST(word) \
	VMOVD        word, X13; \
	VPBROADCASTD X13, T0

// ROTATE rotates x to the right. AVX2 has no instruction for that.
#define ROTATE(x, by, out) \
	VPSRLD $by, x, out; \
	VPSLLD $(32-by), x, T1; \
	VPXOR  T1, out, out

#define XOR_ROTATED(x, by, out) \
	ROTATE(x, by, T0); \
	VPXOR T0, out, out

#define SIGMA(x, p, q, shift, out) \
	VPSRLD $shift, x, out; \
	XOR_ROTATED(x, p, out); \
	XOR_ROTATED(x, q, out)

#define SUM(x, p, q, r, out) \
	ROTATE(x, p, out); \
	XOR_ROTATED(x, q, out); \
	XOR_ROTATED(x, r, out)

// CHOOSE computes (y ^ z) & x ^ z.
#define CHOOSE(x, y, z, out) \
	VPXOR y, z, out; \
	VPAND x, out, out; \
	VPXOR z, out, out

// MAJORITY computes (y ^ z) & x ^ y & z.
#define MAJORITY(x, y, z, out) \
	VPXOR y, z, out; \
	VPAND y, z, T0; \
	VPAND x, out, out; \
	VPXOR T0, out, out

// lanes has the number of each lane in one byte.
DATA lanes<>+0(SB)/8, $0x0706050403020100
GLOBL lanes<>(SB), RODATA|NOPTR, $8

// func scanAVX2(c *midstate, low uint32, groups uint64, high uint32) (tried uint64)
TEXT ·scanAVX2(SB), $576-40
	// The frame has 64 spare bytes, so that the ring can begin with a cache line.
	LEAQ  64(SP), RING
	ANDQ  $-64, RING
	MOVQ  c+0(FP), MIDSTATE
	MOVL  low+8(FP), LOW
	MOVQ  groups+16(FP), GROUPS
	MOVL  high+24(FP), HIGH
	XORQ  TRIED, TRIED
	TESTQ GROUPS, GROUPS
	JZ    done

group:
	BROADCAST(LOW)
	VPMOVZXBD lanes<>(SB), ODD(ONLY)
	VPADDD    T0, ODD(ONLY), ODD(ONLY)

#include "kernel_rounds_amd64.h"

	// Set a bit of AX for each lane whose first word is at most HIGH, and so is the minimum of the two.
	BROADCAST(HIGH)
	VPMINUD   V2(ONLY), T0, T0
	VPCMPEQD  V2(ONLY), T0, T0
	VMOVMSKPS T0, AX
	TESTL     AX, AX
	JNZ       found
	ADDL      $8, LOW
	ADDQ      $8, TRIED
	DECQ      GROUPS
	JNZ       group
	JMP       done

found:
	BSFL AX, AX
	ADDQ AX, TRIED

done:
	MOVQ TRIED, tried+32(FP)
	VZEROUPPER
	RET
