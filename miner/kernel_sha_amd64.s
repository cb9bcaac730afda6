//go:build !purego

// This kernel uses the SHA instructions. Its names are those of FIPS 180-4 §6.2: W is the message
// schedule, K has the round constants, and a to h are the working variables.
//
// The message is one block, with the seal in W[0] to W[7], the nonce in W[8] and W[9], and then the
// padding. Only W[9], the nonce's low word, differs from one hash to the next. So rounds 0 to 9 run
// once before the loop, with W[9] = 0. That is possible because round 9 only adds W[9] to a and e,
// which the loop makes up for.

#include "go_asm.h"
#include "textflag.h"

// The loop computes two hashes in turn, so that each hides the other's latency. In all macros, s is
// one of these two streams, and it selects the stream's own register.
#define FIRST(x, y) x
#define SECOND(x, y) y

// The instructions keep the working variables in two vectors, which are named from the highest lane down.
#define ABEF(s) s(X1, X7)
#define CDGH(s) s(X2, X8)

// These four vectors are a ring of the last 16 words of W, with the earliest word in the lowest lane.
#define W0(s) s(X3, X9)
#define W1(s) s(X4, X10)
#define W2(s) s(X5, X11)
#define W3(s) s(X6, X12)

#define KW X0 // SHA256RNDS2 reads K[t]+W[t] for its two rounds from the low half of X0.
#define W12TO15 X13
#define TMP X14

#define NONCE CX
#define GROUPS DX // the number of pairs that remain
#define HIGH BX // the largest first word that a hit can have
#define TRIED SI

// The stack has what the rounds before the loop have computed with W[9] = 0.
#define FIXED_ABEF 0(SP) // after round 9
#define FIXED_CDGH 16(SP)
#define FIXED_W8TO11 32(SP)
#define FIXED_W16TO19 48(SP) // before SHA256MSG2
#define FIXED_W20TO23 64(SP) // before SHA256MSG2
#define FIXED_KW(t) (80+4*(t-8))(SP) // K[t]+W[t] for t from 8 to 15

// LANES is the operand of PSHUFD that selects these lanes, beginning with the lowest.
#define LANES(l0, l1, l2, l3) $(l0 | l1<<2 | l2<<4 | l3<<6)

// LOAD_KW loads K[t]+W[t] for four rounds, whose words are in w.
#define LOAD_KW(t, w) \
	MOVOU ·roundConstants+(4*t)(SB), KW; \
	PADDD w, KW

// ROUNDS4 does the rounds t to t+3. SHA256RNDS2 does two rounds, and writes the new ABEF over CDGH,
// whose new value is the old ABEF. After two such instructions, the registers match their names again.
#define ROUNDS4(s, t, w) \
	LOAD_KW(t, w(s)); \
	SHA256RNDS2 KW, ABEF(s), CDGH(s); \
	PSHUFD      LANES(2, 3, 0, 0), KW, KW; \
	SHA256RNDS2 KW, CDGH(s), ABEF(s)

// PARTIAL adds σ0(W[t-15]) and W[t-7] to W[t-16] in w0, for four values of t. The other
// arguments have the twelve words that follow those of w0.
#define PARTIAL(w0, w1, w2, w3) \
	SHA256MSG1 w1, w0; \
	MOVO       w3, TMP; \
	PALIGNR    $4, w2, TMP; \
	PADDD      TMP, w0

// EXTEND also adds σ1(W[t-2]), so it replaces the ring's four oldest words by the next four.
#define EXTEND(w0, w1, w2, w3) \
	PARTIAL(w0, w1, w2, w3); \
	SHA256MSG2 w3, w0

// ADD_LOW adds the low word of the nonce to some lanes of a vector. The word is in lane 0 of W3,
// and lane 1 of W3 is zero.
#define ADD_LOW(s, lanes, to) \
	PSHUFD lanes, W3(s), TMP; \
	PADDD  TMP, to

// BEGIN starts the hash of NONCE+i. It adds the low word to the state after round 9, and computes W[16]
// to W[27]. It loads the state crosswise, because the rounds 10 to 15 swap the registers three times.
#define BEGIN(s, i) \
	LEAL       i(NONCE), AX; \
	MOVD       AX, W3(s); \
	MOVOU      FIXED_ABEF, CDGH(s); \
	MOVOU      FIXED_CDGH, ABEF(s); \
	ADD_LOW(s, LANES(1, 0, 1, 0), CDGH(s)); /* e and a */ \
	MOVOU      FIXED_W16TO19, W0(s); \
	PADDD      W3(s), W0(s); /* W[16] has the term W[9]. */ \
	SHA256MSG2 W12TO15, W0(s); \
	MOVOU      FIXED_W20TO23, W1(s); \
	ADD_LOW(s, LANES(1, 1, 1, 0), W1(s)); /* W[23] has the term W[16]. */ \
	SHA256MSG2 W0(s), W1(s); \
	MOVOU      FIXED_W8TO11, W2(s); \
	ADD_LOW(s, LANES(1, 0, 1, 1), W2(s)); /* W[9] itself */ \
	EXTEND(W2(s), W12TO15, W0(s), W1(s)); \
	MOVO       W12TO15, W3(s)

// BOTH_PADDING does the rounds t and t+1 in both streams. Their words are padding, so the sums are fixed.
#define BOTH_PADDING(t, abef, cdgh) \
	MOVQ        FIXED_KW(t), KW; \
	SHA256RNDS2 KW, abef(FIRST), cdgh(FIRST); \
	SHA256RNDS2 KW, abef(SECOND), cdgh(SECOND)

// BOTH_ROUNDS does the rounds t to t+3 in both streams.
#define BOTH_ROUNDS(t, w) \
	ROUNDS4(FIRST, t, w); \
	ROUNDS4(SECOND, t, w)

// BOTH_EXTEND first computes the words of those rounds.
#define BOTH_EXTEND(t, w0, w1, w2, w3) \
	EXTEND(w0(FIRST), w1(FIRST), w2(FIRST), w3(FIRST)); \
	EXTEND(w0(SECOND), w1(SECOND), w2(SECOND), w3(SECOND)); \
	BOTH_ROUNDS(t, w0)

// COMPARE compares the first word of a stream's hash with HIGH. The other seven words are never completed.
#define COMPARE(s) \
	PEXTRD $3, ABEF(s), AX; \
	ADDL   ·initial(SB), AX; \
	CMPL   AX, HIGH

// bigEndian is the operand of PSHUFB that reverses the bytes of each word.
DATA bigEndian<>+0(SB)/8, $0x0405060700010203
DATA bigEndian<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL bigEndian<>(SB), RODATA|NOPTR, $16

// func scanSHANI(seal *[32]byte, nonce, groups uint64, high uint32) (tried uint64)
TEXT ·scanSHANI(SB), NOSPLIT, $112-40
	MOVQ  seal+0(FP), AX
	MOVQ  nonce+8(FP), NONCE
	MOVQ  groups+16(FP), GROUPS
	MOVL  high+24(FP), HIGH
	XORQ  TRIED, TRIED
	TESTQ GROUPS, GROUPS
	JZ    done

	// Arrange the initial state as ABEF and CDGH.
	MOVOU      ·initial+0(SB), TMP
	MOVOU      ·initial+16(SB), ABEF(FIRST)
	MOVO       ABEF(FIRST), CDGH(FIRST)
	PUNPCKLQDQ TMP, ABEF(FIRST)
	PUNPCKHQDQ TMP, CDGH(FIRST)
	PSHUFD     LANES(1, 0, 3, 2), ABEF(FIRST), ABEF(FIRST)
	PSHUFD     LANES(1, 0, 3, 2), CDGH(FIRST), CDGH(FIRST)

	// Load the message: the seal, the high word of the nonce, and the padding.
	MOVOU  bigEndian<>(SB), TMP
	MOVOU  0(AX), W0(FIRST)
	MOVOU  16(AX), W1(FIRST)
	PSHUFB TMP, W0(FIRST)
	PSHUFB TMP, W1(FIRST)
	MOVQ   NONCE, W2(FIRST)
	PSRLQ  $32, W2(FIRST)
	MOVL   $const_padding, AX
	PINSRD $2, AX, W2(FIRST)
	MOVOU  W2(FIRST), FIXED_W8TO11
	PXOR   W12TO15, W12TO15
	MOVL   $const_length, AX
	PINSRD $3, AX, W12TO15

	// Do the rounds 0 to 9, and keep the sums for the rounds up to 15.
	ROUNDS4(FIRST, 0, W0)
	ROUNDS4(FIRST, 4, W1)
	LOAD_KW(8, W2(FIRST))
	MOVOU       KW, FIXED_KW(8)
	SHA256RNDS2 KW, ABEF(FIRST), CDGH(FIRST)
	MOVOU       CDGH(FIRST), FIXED_ABEF
	MOVOU       ABEF(FIRST), FIXED_CDGH
	LOAD_KW(12, W12TO15)
	MOVOU       KW, FIXED_KW(12)

	// Compute W[16] to W[23] as far as W[9] can still be added afterwards.
	PARTIAL(W0(FIRST), W1(FIRST), W2(FIRST), W12TO15)
	MOVOU      W0(FIRST), FIXED_W16TO19
	SHA256MSG2 W12TO15, W0(FIRST)
	PARTIAL(W1(FIRST), W2(FIRST), W12TO15, W0(FIRST))
	MOVOU      W1(FIRST), FIXED_W20TO23

pair:
	BEGIN(FIRST, 0)
	BEGIN(SECOND, 1)
	BOTH_PADDING(10, CDGH, ABEF)
	BOTH_PADDING(12, ABEF, CDGH)
	BOTH_PADDING(14, CDGH, ABEF)
	BOTH_ROUNDS(16, W0)
	BOTH_ROUNDS(20, W1)
	BOTH_ROUNDS(24, W2)
	BOTH_EXTEND(28, W3, W0, W1, W2)
	BOTH_EXTEND(32, W0, W1, W2, W3)
	BOTH_EXTEND(36, W1, W2, W3, W0)
	BOTH_EXTEND(40, W2, W3, W0, W1)
	BOTH_EXTEND(44, W3, W0, W1, W2)
	BOTH_EXTEND(48, W0, W1, W2, W3)
	BOTH_EXTEND(52, W1, W2, W3, W0)
	BOTH_EXTEND(56, W2, W3, W0, W1)
	BOTH_EXTEND(60, W3, W0, W1, W2)

	COMPARE(FIRST)
	JLS  done
	COMPARE(SECOND)
	JLS  second
	ADDQ $2, NONCE
	ADDQ $2, TRIED
	DECQ GROUPS
	JNZ  pair
	JMP  done

second:
	INCQ TRIED

done:
	MOVQ TRIED, tried+32(FP)
	RET
