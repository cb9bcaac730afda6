package hashlimit

import (
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// maxBlocks is how many of the latest blocks show the hash rate.
	maxBlocks = 45
	// enoughBlocks show the hash rate so well that a peer's word adds nothing.
	enoughBlocks = 10
	// gentleFactor is how much faster than the others a newcomer may be without a limit.
	gentleFactor = 10
)

// rateOf returns the hashes per second that consecutive headers show, or 0 if they are fewer than two. It takes
// the median, because the miners may have been switched off between two of the blocks.
func rateOf(headers []chain.Header) float64 {
	var secondsPerHash []float64
	for i := 1; i < len(headers); i++ {
		ms := max(headers[i].Timestamp-headers[i-1].Timestamp, 1)
		secondsPerHash = append(secondsPerHash, float64(ms)/1000/float64(headers[i].Difficulty))
	}
	if len(secondsPerHash) == 0 {
		return 0
	}
	slices.Sort(secondsPerHash)
	return math.Ln2 / secondsPerHash[(len(secondsPerHash)-1)/2] // The median of an exponential distribution is ln 2 of its mean.
}

// limitFor returns the limit of a newcomer that can try own hashes per second, or 0 if it needs none.
// headers are the latest blocks after genesis, and peerLimit is the limit of a peer's miner, or 0.
func limitFor(p chain.Params, headers []chain.Header, peerLimit, own float64) float64 {
	shown := rateOf(headers)
	if shown*gentleFactor >= own {
		return 0
	}
	intended := float64(p.InitialDifficulty) / p.BlockInterval().Seconds()
	var theirs float64
	switch {
	case len(headers) >= enoughBlocks:
		theirs = shown
	case peerLimit > 0:
		theirs = max(peerLimit, intended)
	case shown > 0:
		theirs = max(shown, intended)
	}
	if theirs == 0 || theirs*gentleFactor >= own {
		return 0
	}
	return math.Ceil(theirs)
}
