// These are the rounds of the kernels for AVX2 and AVX-512, which include this file in their loop. The names
// are those of FIPS 180-4 §6.2: W is the message schedule, K has the round constants, and a to h are the
// working variables. Each lane of a vector belongs to another nonce. A stream is one set of vectors, and
// s in a macro selects that stream's own register.
//
// The message is one block, in which only W[9], the nonce's low word, differs from one hash to the next.
// So newMidstate does the rounds 0 to 9 beforehand, with W[9] = 0. That is possible because round 9
// only adds W[9] to a and e, which BEGIN makes up for. newMidstate also sums those terms of the
// later words that do not depend on W[9], so the kernels compute only the others.
//
// The including file defines these names:
//
//	MIDSTATE           the register that points to the midstate
//	V0(s) to V7(s)     the working variables
//	EVEN(s), ODD(s)    the latest word of W with an even index, and that with an odd index
//	SLOT(s, t)         the place of W[t] in a ring of 16 words on the stack
//	NEW, OLD, TERM     three vectors for intermediate results
//	MOVE               the instruction that copies an aligned vector
//	ADD_WORD           adds one word in memory to each lane
//	SIGMA, SUM         σ and Σ of §4.1.2, with their rotations and shifts as arguments
//	CHOOSE, MAJORITY   Ch and Maj of §4.1.2
//	EACH               calls a macro for each stream
//	ROUNDS             calls ROUND for each stream
//
// It also puts each lane's W[9] into ODD before it includes this file. Afterwards, V2 has the
// first word of each hash. The other seven words are never completed.

// BEGIN loads the state after round 9, and adds the low words to a and e.
#define BEGIN(s) \
	MOVE         ODD(s), SLOT(s, const_lowWord); \
	VPBROADCASTD (midstate_state+4*0)(MIDSTATE), V0(s); \
	VPBROADCASTD (midstate_state+4*1)(MIDSTATE), V1(s); \
	VPBROADCASTD (midstate_state+4*2)(MIDSTATE), V2(s); \
	VPBROADCASTD (midstate_state+4*3)(MIDSTATE), V3(s); \
	VPBROADCASTD (midstate_state+4*4)(MIDSTATE), V4(s); \
	VPBROADCASTD (midstate_state+4*5)(MIDSTATE), V5(s); \
	VPBROADCASTD (midstate_state+4*6)(MIDSTATE), V6(s); \
	VPBROADCASTD (midstate_state+4*7)(MIDSTATE), V7(s); \
	VPADDD       ODD(s), V0(s), V0(s); \
	VPADDD       ODD(s), V4(s), V4(s)

// ROUND does round t. The macro word computes W[t] in w and adds it to h. No variable is copied, because the
// next round names the registers in another order.
#define ROUND(s, t, word, w, a, b, c, d, e, f, g, h) \
	ADD_WORD((midstate_round+4*t)(MIDSTATE), h(s)); \
	word(s, t, w(s), h(s)); \
	CHOOSE(e(s), f(s), g(s), TERM); \
	VPADDD TERM, h(s), h(s); \
	SUM(e(s), 6, 11, 25, TERM); \
	VPADDD TERM, h(s), h(s); \
	VPADDD h(s), d(s), d(s); \
	MAJORITY(a(s), b(s), c(s), TERM); \
	VPADDD TERM, h(s), h(s); \
	SUM(a(s), 2, 13, 22, TERM); \
	VPADDD TERM, h(s), h(s)

// FINISH completes the first word of the hash from a, which is V2 after the last round.
#define FINISH(s) ADD_WORD(midstate_first(MIDSTATE), V2(s))

// W[t] is W[t-16] + σ0(W[t-15]) + W[t-7] + σ1(W[t-2]). These macros collect its terms in NEW.
#define FIXED_TERMS(t) VPBROADCASTD (midstate_part+4*t)(MIDSTATE), NEW
#define SIGMA0(s, t, out) MOVE SLOT(s, t-15), OLD; SIGMA(OLD, 7, 18, 3, out)
#define PLUS_15(s, t) SIGMA0(s, t, TERM); VPADDD TERM, NEW, NEW
#define PLUS_16(s, t) VPADDD SLOT(s, t-16), NEW, NEW
#define PLUS_7(s, t) VPADDD SLOT(s, t-7), NEW, NEW

// USE keeps W[t] for later words, and adds it to h.
#define USE(s, t, w, h) MOVE w, SLOT(s, t); VPADDD w, h, h

// LAST_2 adds the last term. It replaces W[t-2] in w by W[t], and uses that.
#define LAST_2(s, t, w, h) SIGMA(w, 17, 19, 10, TERM); VPADDD TERM, NEW, w; USE(s, t, w, h)

// Each of these macros computes a word. Its name lists the terms that depend on the nonce, as the table varies
// in midstate.go has them. A word without such a term is part of the round's constant in the midstate.
#define W_FIXED(s, t, w, h)
#define W_7(s, t, w, h) FIXED_TERMS(t); VPADDD SLOT(s, t-7), NEW, w; USE(s, t, w, h)
#define W_2(s, t, w, h) FIXED_TERMS(t); LAST_2(s, t, w, h)
#define W_7_2(s, t, w, h) FIXED_TERMS(t); PLUS_7(s, t); LAST_2(s, t, w, h)
#define W_15_2(s, t, w, h) FIXED_TERMS(t); PLUS_15(s, t); LAST_2(s, t, w, h)
#define W_15_7_2(s, t, w, h) FIXED_TERMS(t); PLUS_15(s, t); PLUS_7(s, t); LAST_2(s, t, w, h)
#define W_16_7_2(s, t, w, h) FIXED_TERMS(t); PLUS_16(s, t); PLUS_7(s, t); LAST_2(s, t, w, h)
#define W_ALL(s, t, w, h) SIGMA0(s, t, NEW); PLUS_16(s, t); PLUS_7(s, t); LAST_2(s, t, w, h)

	EACH(BEGIN)
	ROUNDS(10, W_FIXED,  EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(11, W_FIXED,  ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(12, W_FIXED,  EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(13, W_FIXED,  ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(14, W_FIXED,  EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(15, W_FIXED,  ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(16, W_7,      EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(17, W_FIXED,  ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(18, W_2,      EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(19, W_FIXED,  ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(20, W_2,      EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(21, W_FIXED,  ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(22, W_2,      EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(23, W_7,      ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(24, W_15_2,   EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(25, W_16_7_2, ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(26, W_2,      EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(27, W_7_2,    ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(28, W_2,      EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(29, W_7_2,    ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(30, W_7_2,    EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(31, W_15_7_2, ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(32, W_16_7_2, EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(33, W_15_7_2, ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(34, W_16_7_2, EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(35, W_15_7_2, ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(36, W_16_7_2, EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(37, W_15_7_2, ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(38, W_ALL,    EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(39, W_ALL,    ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(40, W_ALL,    EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(41, W_ALL,    ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(42, W_ALL,    EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(43, W_ALL,    ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(44, W_ALL,    EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(45, W_ALL,    ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(46, W_ALL,    EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(47, W_ALL,    ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(48, W_ALL,    EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(49, W_ALL,    ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(50, W_ALL,    EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(51, W_ALL,    ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(52, W_ALL,    EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(53, W_ALL,    ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(54, W_ALL,    EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(55, W_ALL,    ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	ROUNDS(56, W_ALL,    EVEN, V2, V3, V4, V5, V6, V7, V0, V1)
	ROUNDS(57, W_ALL,    ODD,  V1, V2, V3, V4, V5, V6, V7, V0)
	ROUNDS(58, W_ALL,    EVEN, V0, V1, V2, V3, V4, V5, V6, V7)
	ROUNDS(59, W_ALL,    ODD,  V7, V0, V1, V2, V3, V4, V5, V6)
	ROUNDS(60, W_ALL,    EVEN, V6, V7, V0, V1, V2, V3, V4, V5)
	ROUNDS(61, W_ALL,    ODD,  V5, V6, V7, V0, V1, V2, V3, V4)
	ROUNDS(62, W_ALL,    EVEN, V4, V5, V6, V7, V0, V1, V2, V3)
	ROUNDS(63, W_ALL,    ODD,  V3, V4, V5, V6, V7, V0, V1, V2)
	EACH(FINISH)
