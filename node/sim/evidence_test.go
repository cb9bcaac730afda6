package sim

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func (n *Node) evidenceAgainst(liar chain.Address) []chain.Vote {
	for _, v := range n.finality().Validators {
		if v.Address == liar {
			return v.Evidence
		}
	}
	return nil
}

func TestLieAfterAHandoverIsCaughtAndSurvivesAPowerCut(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Bad = []Behaviour{LyingValidators()}
		s := New(t, cfg)
		s.awaitNewFinal(30*time.Second, s.Nodes...)
		s.setPower(s.Nodes, s.Nodes[0], 2)
		handover := must(s.Nodes[0].Node.Store().Finality().Handovers(0, 1))[0].After().Seq
		time.Sleep(15 * time.Second) // gossip forgets the earlier votes

		witness, liar := s.Join(), s.Bad[0].address
		s.await("evidence at a new node", time.Minute, func() bool { return witness.evidenceAgainst(liar) != nil })
		want := witness.evidenceAgainst(liar)
		if want[0].Seq <= handover {
			t.Fatalf("want a lie after decision %d, got %+v", handover, want)
		}
		s.RequireFinal(10 * time.Second)

		s.Crash(witness)
		s.Partition([]int{witness.Index})
		s.Restart(witness)
		if got := witness.evidenceAgainst(liar); !slices.Equal(got, want) {
			t.Errorf("want the evidence %+v after the restart, got %+v", want, got)
		}
		s.Heal()
		s.RequireFinal(time.Minute)
	})
}
