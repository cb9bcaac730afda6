package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// resting runs a test on a chain with short slots that makes only the blocks that it needs.
func resting(t *testing.T, nodes, validators int, test func(t *testing.T, s *Sim)) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(validators)
		cfg.Nodes = nodes
		test(t, newQuick(t, cfg))
	})
}

func (n *Node) voteFile() *finalizer.VoteFile { return &finalizer.VoteFile{FS: n.disk, Dir: dataDir} }

func TestRestingChainReturnsToRest(t *testing.T) {
	resting(t, 4, 4, func(t *testing.T, s *Sim) {
		n, before := s.Nodes[0], s.Nodes[1].Ledger().Final().Seq
		s.Leave(n)
		n.configure, n.entries = nil, nil // it makes a block at once, and no peer can stop that
		n.SetClock(30 * time.Minute)
		s.Restart(n)
		time.Sleep(20 * time.Second)
		s.Leave(n)
		n.configure = makeQuiet
		n.SetClock(0)
		s.Restart(n)
		time.Sleep(20 * time.Second)
		s.requireRest()
		for _, n := range s.Nodes {
			if f := n.finality(); f.Round > 0 || f.Final.Seq == before {
				t.Errorf("%s: want round 0 of a decision after %d, got round %d of decision %d", n, before+1, f.Round, f.Final.Seq+1)
			}
		}
	})
}

// TestFinalityResumesAfterEmptyRounds has one validator off, and one whose clock is too far ahead to vote for a block.
func TestFinalityResumesAfterEmptyRounds(t *testing.T) {
	for _, off := range []int{-1, 0, 3} {
		t.Run(fmt.Sprint("without node ", off), func(t *testing.T) {
			resting(t, 4, 4, func(t *testing.T, s *Sim) {
				s.Leave(s.Nodes[3])
				s.Nodes[2].SetClock(24 * time.Hour)
				id := s.Record(0)
				s.await("many rounds", 10*time.Minute, func() bool { return s.Nodes[0].finality().Round >= 24 })
				for _, n := range s.Running() {
					s.Crash(n)
					if r := must(n.voteFile().Load()); len(r.Votes) > 2 {
						t.Errorf("%s: want the votes of one round on disk, got %d", n, len(r.Votes))
					}
				}
				s.Nodes[2].SetClock(0)
				time.Sleep(3 * time.Hour)
				for _, n := range s.Nodes {
					if n.Index != off {
						s.Restart(n)
					}
				}
				s.awaitReceipt(s.Nodes[1], id, 10*time.Second)
			})
		})
	}
}

func TestFinalityResumesFromTheSkipsOfAnEarlierRelease(t *testing.T) {
	resting(t, 4, 4, func(t *testing.T, s *Sim) {
		final, genesis := s.Nodes[0].Ledger().Final(), s.rules.Genesis().Hash
		for _, n := range s.Nodes {
			s.Leave(n)
			r := finalizer.Record{Address: n.address(), Genesis: genesis, Seq: final.Seq + 1}
			for round := range uint64(200) {
				v := chain.NewVote(n.address(), r.Seq, round, chain.Skip, chain.Candidate{})
				v.Sign(genesis, final.Validators.Hash(), n.seed())
				r.Votes = append(r.Votes, v)
			}
			must(0, n.voteFile().Save(r))
		}
		s.Restart(s.Nodes...)
		s.awaitNewFinal(10*time.Second, s.Nodes...)
	})
}

func TestRestingChainMakesNoBlockWhileItsClockMayBeWrong(t *testing.T) {
	resting(t, 1, 1, func(t *testing.T, s *Sim) {
		n, before := s.Nodes[0], s.Height()
		for _, ahead := range []time.Duration{year, 72 * time.Hour} {
			s.Leave(n)
			n.SetClock(ahead)
			s.Restart(n)
			if time.Sleep(9 * time.Minute); s.Height() != before {
				t.Fatalf("want no block in nine minutes with a clock that is %v later, got %d", ahead, s.Height()-before)
			}
		}
		s.await("the heartbeat after ten minutes", 70*time.Second, func() bool { return s.Height() > before })
		s.Leave(n)
		n.SetClock(144 * time.Hour)
		s.Restart(n)
		time.Sleep(5 * time.Second)
		s.awaitReceipt(n, s.Record(0), time.Second)
	})
}

const year = 365 * 24 * time.Hour

func TestOnlyALeapThatPeersShareMakesEmptyBlocks(t *testing.T) {
	maintain(t, 2, 1, func(t *testing.T, s *Sim) {
		n := s.Nodes[0]
		n.SetClock(24 * time.Hour)
		if time.Sleep(time.Minute); int64(n.Ledger().Tip().Tip.Timestamp) > time.Now().UnixMilli() {
			t.Fatal("want no block from the future")
		}
		n.SetClock(0)
		s.awaitNewFinal(3*time.Second, s.Nodes...)
		for _, n := range s.Nodes {
			n.SetClock(24 * time.Hour)
		}
		s.awaitNewFinal(5*time.Second, s.Nodes...)
	})
}
