package chain

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Engine is the consensus engine of a chain: the rules that limit who makes a
// block, and when. Implementations are pure and safe for concurrent use. Their errors
// match ErrInvalid.
type Engine interface {
	// VerifySeal checks the proof that h carries, without state.
	VerifySeal(h *Header) error
	// Prepare fills in what the engine prescribes for a block on s with the
	// timestamp of h. The proof is added later.
	Prepare(s *State, h *Header)
	// VerifyHeader checks what Prepare fills in.
	VerifyHeader(s *State, h *Header) error
	// Work returns what h adds to the work of its chain.
	Work(h *Header) uint64
}

// NewEngine returns the engine that p.Consensus names. No other code chooses one.
func NewEngine(p Params) (Engine, error) {
	switch p.Consensus {
	case "pow":
		return ProofOfWork{}, nil
	case "authority", "stake":
		return Schedule{}, nil
	default:
		return nil, fmt.Errorf(`field "consensus": want "pow", "authority" or "stake", got %.60q`, p.Consensus)
	}
}

// HasSchedule reports whether validators produce the blocks by a schedule, instead of proof of work
// (protocol §12.3).
func (p Params) HasSchedule() bool { return p.Consensus == "authority" || p.Consensus == "stake" }

// maxHalvings limits k of protocol §6.
const maxHalvings = 20

// ProofOfWork is the Engine of consensus "pow" (protocol §4, §6).
type ProofOfWork struct{}

// Target returns floor((2^256 − 1) / difficulty), big-endian (protocol §4).
// difficulty must not be 0.
func Target(difficulty uint64) Hash {
	var target Hash
	var word, rest uint64
	for i := 0; i < len(target); i += 8 {
		word, rest = bits.Div64(rest, math.MaxUint64, difficulty)
		binary.BigEndian.PutUint64(target[i:], word)
	}
	return target
}

// VerifySeal checks that the hash of h is within the target of its difficulty.
func (ProofOfWork) VerifySeal(h *Header) error {
	if h.Difficulty == 0 {
		return Invalid(RuleDifficulty, "at least 1", 0)
	}
	if target := Target(h.Difficulty); h.Hash.Compare(target) > 0 {
		return Invalid(RuleWork, fmt.Sprintf("a hash of at most %s", target), h.Hash)
	}
	return nil
}

// Prepare sets the difficulty of a block on s with h's timestamp.
func (ProofOfWork) Prepare(s *State, h *Header) {
	h.Difficulty = Difficulty(s.rules.Params, s.Tip.Height, s.recent, h.Timestamp)
}

// VerifyHeader checks the difficulty of a block on s.
func (ProofOfWork) VerifyHeader(s *State, h *Header) error {
	if want := Difficulty(s.rules.Params, s.Tip.Height, s.recent, h.Timestamp); h.Difficulty != want {
		return Invalid(RuleDifficulty, want, h.Difficulty)
	}
	return nil
}

// Work returns the expected number of hashes to find h: its difficulty.
func (ProofOfWork) Work(h *Header) uint64 { return h.Difficulty }

// The limits of the difficulty adjustment (protocol §6).
const (
	// maxSolveIntervals caps the time of one block, so that a night without miners does not ruin the average.
	maxSolveIntervals = 12
	// maxRise is roughly the largest factor by which the difficulty can exceed the average of its window.
	maxRise = 10
	// driftsPerHalving says after how long without a block the difficulty halves, in multiples of the time by which a
	// block may be ahead of the clock. A false timestamp therefore skips only a quarter of that wait.
	driftsPerHalving = 4
)

// Difficulty returns what protocol §6 prescribes for a block with timestamp t
// (Unix ms) on the block of height parent. recent are the last
// min(retarget_window, parent) + 1 headers or more, the parent's last.
//
// The algorithm is a linearly weighted moving average (LWMA) of the solve times, in which recent blocks count most.
// While no block is found, the result keeps halving, so that a network survives the loss of its strongest miner.
func Difficulty(p Params, parent uint64, recent []HeaderInfo, t uint64) uint64 {
	if p.RetargetWindow == 0 || parent == 0 {
		return p.InitialDifficulty
	}
	n := min(p.RetargetWindow, parent)
	window := recent[uint64(len(recent))-n-1:]
	interval := p.BlockIntervalMS

	var weighted, sum uint64 // < 2^50, < 2^63
	for i := uint64(1); i <= n; i++ {
		solve := min(window[i].Timestamp-window[i-1].Timestamp, maxSolveIntervals*interval)
		if i == 1 && parent == n { // height 1: genesis was not mined
			solve = interval
		}
		weighted += i * solve
		sum += window[i].Difficulty
	}
	l := max(weighted, n*n*interval/(2*maxRise))

	base := uint64(canonical.MaxInteger)
	if hi, lo := bits.Mul64(sum, interval*(n+1)); hi < 2*l {
		next, _ := bits.Div64(hi, lo, 2*l)
		base = min(max(next, 1), canonical.MaxInteger)
	}
	last := window[n].Timestamp
	halvings := min((max(t, last)-last)/(driftsPerHalving*p.MaxAheadMS()), maxHalvings)
	return max(base>>halvings, 1)
}
