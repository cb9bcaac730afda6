package producer

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	// firstTieWait is the longest wait before the block that decides a tie. It doubles with each further tie, so that
	// miners who keep finding their blocks at the same moment fall out of step.
	firstTieWait = 2 * time.Second
	// maxTies is how many ties a miner decides between two records. A peer's tip is only a claim, so this is also how
	// many empty blocks a liar can cause.
	maxTies = 10
)

// tiebreak asks an idle miner for one block while another node has another tip with the same work. Each node keeps the tip that
// it has seen first, so only a further block joins the two (protocol §7). Only the miner's goroutine uses it.
type tiebreak struct {
	ties int        // since the last record
	tip  chain.Hash // of the last of them
	due  time.Time  // when that tip gets its block
}

// noteRecord renews the allowance of ties.
func (t *tiebreak) noteRecord() { *t = tiebreak{} }

// isDue reports whether the miner has to extend its own head now.
func (t *tiebreak) isDue(own chain.Head, peers []p2p.Peer) bool {
	isRival := func(p p2p.Peer) bool {
		return p.IsConnectedNode() && p.Head.Work == own.Work && p.Head.Tip.Hash != own.Tip.Hash
	}
	if !slices.ContainsFunc(peers, isRival) {
		return false
	}
	if t.tip != own.Tip.Hash {
		if t.ties == maxTies {
			return false
		}
		t.tip = own.Tip.Hash
		t.due = time.Now().Add(rand.N(firstTieWait << t.ties))
		t.ties++
	}
	return !time.Now().Before(t.due)
}
