//go:build purego

package miner

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

type vector = reg.VecVirtual

// vectorSet has the operations in which AVX2 and AVX-512 differ. Each result is in a new register.
type vectorSet interface {
	lanes() int
	vector() vector
	move(from, to operand.Op)
	broadcast(word reg.Register) vector
	addWord(word operand.Mem, to vector)
	atMost(x, limit vector) (bits reg.GPVirtual)

	// These are σ, Σ, Ch and Maj of FIPS 180-4 §4.1.2.
	sigma(x vector, p, q, shift uint8) vector
	sum(x vector, p, q, r uint8) vector
	choose(x, y, z vector) vector
	majority(x, y, z vector) vector
}

type avx512 struct{ *generator }

func (avx512) lanes() int                            { return 16 }
func (s avx512) vector() vector                      { return s.ZMM() }
func (s avx512) move(from, to operand.Op)            { s.VMOVDQA32(from, to) }
func (s avx512) addWord(word operand.Mem, to vector) { s.VPADDD_BCST(word, to, to) }
func (s avx512) choose(x, y, z vector) vector        { return s.bitwise(0xca, x, y, z) }
func (s avx512) majority(x, y, z vector) vector      { return s.bitwise(0xe8, x, y, z) }

func (s avx512) broadcast(word reg.Register) vector {
	out := s.vector()
	s.VPBROADCASTD(word, out)
	return out
}

func (s avx512) atMost(x, limit vector) reg.GPVirtual {
	const lessOrEqual = 2
	mask, bits := s.K(), s.GP32()
	s.VPCMPUD(operand.U8(lessOrEqual), limit, x, mask)
	s.KMOVW(mask, bits)
	return bits
}

func (s avx512) sigma(x vector, p, q, shift uint8) vector {
	y := s.vector()
	s.VPSRLD(operand.U8(shift), x, y)
	return s.rotated(x, p, q, y)
}

func (s avx512) sum(x vector, p, q, r uint8) vector {
	y := s.vector()
	s.VPRORD(operand.U8(r), x, y)
	return s.rotated(x, p, q, y)
}

// rotated combines y with x rotated right by p and by q, with XOR.
func (s avx512) rotated(x vector, p, q uint8, y vector) vector {
	xp, xq := s.vector(), s.vector()
	s.VPRORD(operand.U8(p), x, xp)
	s.VPRORD(operand.U8(q), x, xq)
	s.VPTERNLOGD(operand.U8(0x96), xp, xq, y)
	return y
}

// bitwise applies a function of three bits, given by its truth table, to x, y and z.
func (s avx512) bitwise(table uint8, x, y, z vector) vector {
	out := s.vector()
	s.move(x, out)
	s.VPTERNLOGD(operand.U8(table), z, y, out)
	return out
}

// avx2 lacks rotations, and has only 16 registers. The allocator would go on to those of AVX-512, which
// TestAVX2KernelUsesOnlyItsOwnRegisters rules out.
type avx2 struct{ *generator }

func (avx2) lanes() int                 { return 8 }
func (s avx2) vector() vector           { return s.YMM() }
func (s avx2) move(from, to operand.Op) { s.VMOVDQA(from, to) }

func (s avx2) broadcast(word reg.Register) vector {
	lowest, out := s.XMM(), s.vector()
	s.VMOVD(word, lowest)
	s.VPBROADCASTD(lowest, out)
	return out
}

func (s avx2) addWord(word operand.Mem, to vector) {
	words := s.vector()
	s.VPBROADCASTD(word, words)
	s.VPADDD(words, to, to)
}

func (s avx2) atMost(x, limit vector) reg.GPVirtual {
	least, bits := s.vector(), s.GP32()
	s.VPMINUD(x, limit, least)
	s.VPCMPEQD(x, least, least)
	s.VMOVMSKPS(least, bits)
	return bits
}

func (s avx2) sigma(x vector, p, q, shift uint8) vector {
	out := s.vector()
	s.VPSRLD(operand.U8(shift), x, out)
	s.VPXOR(s.rotate(x, p), out, out)
	s.VPXOR(s.rotate(x, q), out, out)
	return out
}

func (s avx2) sum(x vector, p, q, r uint8) vector {
	out := s.rotate(x, p)
	s.VPXOR(s.rotate(x, q), out, out)
	s.VPXOR(s.rotate(x, r), out, out)
	return out
}

func (s avx2) rotate(x vector, by uint8) vector {
	right, left := s.vector(), s.vector()
	s.VPSRLD(operand.U8(by), x, right)
	s.VPSLLD(operand.U8(32-by), x, left)
	s.VPXOR(left, right, right)
	return right
}

func (s avx2) choose(x, y, z vector) vector {
	out := s.vector()
	s.VPXOR(y, z, out)
	s.VPAND(x, out, out)
	s.VPXOR(z, out, out)
	return out
}

func (s avx2) majority(x, y, z vector) vector {
	out, both := s.vector(), s.vector()
	s.VPXOR(y, z, out)
	s.VPAND(y, z, both)
	s.VPAND(x, out, out)
	s.VPXOR(both, out, out)
	return out
}
