//go:build purego

package miner

import (
	"unsafe"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// maxWidth is the most hashes that a kernel computes at a time, because each gets a bit in a word.
const maxWidth = 32

// wide is one stream of a kernel in which each vector holds one word of several hashes.
type wide struct {
	*generator
	set      vectorSet
	midstate reg.Register
	state    [8]vector   // a to h
	ring     operand.Mem // has the last 16 words that vary, for which the registers do not suffice
	w        [64]vector  // the registers in which the words were computed
}

// scanWide writes a kernel whose streams take turns round by round, so that they hide each other's latency.
func (g *generator) scanWide(name string, set vectorSet, streamCount int) {
	g.Function(name)
	g.SignatureExpr("func(c *uint32, low uint32, groups uint64, high uint32) (tried uint64)")
	streams := g.wideStreams(set, streamCount)
	low := g.Load(g.Param("low"), g.GP32())
	high := g.Load(g.Param("high"), g.GP32())
	groups := g.Load(g.Param("groups"), g.GP64())
	tried := g.GP64()
	g.XORQ(tried, tried)
	g.TESTQ(groups, groups)
	g.JZ(operand.LabelRef("none"))

	g.Label("group")
	g.Comment("State after round 9, to which the low word of the nonce is only added")
	for i, s := range streams {
		s.start(low, i*set.lanes())
	}
	for t := lowWord + 1; t < 64; t++ {
		g.Commentf("Round %d", t)
		for _, s := range streams {
			if t >= 16 && varies[t] {
				s.extend(t)
			}
			s.round(t)
		}
	}
	g.Comment("The hash's first word: is it small enough?")
	hits := streams[0].hits(high)
	for i, s := range streams[1:] {
		further := s.hits(high)
		g.SHLL(operand.U8((i+1)*set.lanes()), further)
		g.ORL(further, hits)
	}
	g.TESTL(hits, hits)
	g.JNZ(operand.LabelRef("found"))
	width := operand.U8(streamCount * set.lanes())
	g.ADDL(width, low)
	g.ADDQ(width, tried)
	g.DECQ(groups)
	g.JNZ(operand.LabelRef("group"))
	g.JMP(operand.LabelRef("none"))

	g.Label("found")
	g.BSFL(hits, hits)
	g.ADDQ(hits.As64(), tried)
	g.Label("none")
	g.Store(tried, g.ReturnIndex(0))
	g.VZEROUPPER()
	g.RET()
}

// wideStreams gives each stream a ring on the stack, in which no vector crosses a cache line.
func (g *generator) wideStreams(set vectorSet, count int) (streams []*wide) {
	const cacheLine = 64
	ringBytes := 16 * 4 * set.lanes()
	rings := g.GP64()
	g.LEAQ(g.AllocLocal(count*ringBytes+cacheLine).Offset(cacheLine), rings)
	g.ANDQ(operand.I8(-cacheLine), rings)
	midstate := g.Load(g.Param("c"), g.GP64())
	for i := range count {
		streams = append(streams, &wide{generator: g, set: set, midstate: midstate, ring: operand.Mem{Base: rings, Disp: i * ringBytes}})
	}
	return streams
}

// at returns a word of a field of midstate.
func (s *wide) at(field uintptr, i int) operand.Mem {
	return operand.Mem{Base: s.midstate, Disp: int(field) + 4*i}
}

// slot returns the place of W[t] in the ring.
func (s *wide) slot(t int) operand.Mem { return s.ring.Offset(t % 16 * 4 * s.set.lanes()) }

// start sets the state after round 9 for the low words from low + offset on.
func (s *wide) start(low reg.Register, offset int) {
	words := s.set.broadcast(low)
	s.VPADDD(s.ascending.Offset(4*offset), words, words)
	s.set.move(words, s.slot(lowWord))
	for i := range s.state {
		s.state[i] = s.set.vector()
		s.VPBROADCASTD(s.at(unsafe.Offsetof(midstate{}.state), i), s.state[i])
	}
	s.VPADDD(words, s.state[0], s.state[0])
	s.VPADDD(words, s.state[4], s.state[4])
}

// extend computes W[t], which replaces W[t-16] in the ring. It adds the terms that vary to the sum of the others in midstate.
func (s *wide) extend(t int) {
	var sum vector
	add := func(term vector) {
		if sum == nil {
			sum = term
			return
		}
		s.VPADDD(term, sum, sum)
	}
	if !varies[t-16] || !varies[t-15] || !varies[t-7] || !varies[t-2] {
		sum = s.set.vector()
		s.VPBROADCASTD(s.at(unsafe.Offsetof(midstate{}.part), t), sum)
	}
	if varies[t-15] {
		word := s.set.vector()
		s.set.move(s.slot(t-15), word)
		add(s.set.sigma(word, 7, 18, 3))
	}
	for _, from := range []int{t - 16, t - 7} {
		if varies[from] {
			s.VPADDD(s.slot(from), sum, sum)
		}
	}
	if varies[t-2] {
		add(s.set.sigma(s.w[t-2], 17, 19, 10))
	}
	s.w[t] = sum
	if t+7 < 64 {
		s.set.move(sum, s.slot(t))
	}
}

// round does round t. The variables move by changing their names.
func (s *wide) round(t int) {
	a, b, c, d, e, f, g, h := s.state[0], s.state[1], s.state[2], s.state[3], s.state[4], s.state[5], s.state[6], s.state[7]
	s.set.addWord(s.at(unsafe.Offsetof(midstate{}.round), t), h)
	if varies[t] {
		s.VPADDD(s.w[t], h, h)
	}
	s.VPADDD(s.set.choose(e, f, g), h, h)
	s.VPADDD(s.set.sum(e, 6, 11, 25), h, h)
	s.VPADDD(h, d, d)
	s.VPADDD(s.set.majority(a, b, c), h, h)
	s.VPADDD(s.set.sum(a, 2, 13, 22), h, h)
	s.state = [8]vector{h, a, b, c, d, e, f, g}
}

// hits returns a bit for each lane in which the first word of the hash is at most high.
func (s *wide) hits(high reg.Register) reg.GPVirtual {
	s.set.addWord(s.at(unsafe.Offsetof(midstate{}.first), 0), s.state[0])
	return s.set.atMost(s.state[0], s.set.broadcast(high))
}
