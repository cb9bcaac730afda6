package failover

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// survey asks all nodes for their chain before the first one is chosen, and returns the one that the user
// wants, or else the one that most have. Otherwise a wrong address in the list would go unnoticed until the
// nodes before it are down, and would then get the records. It returns zero if nothing says which chain is meant.
//
// It waits until a majority of the list agrees, or for headStart after the first answer. The later answers
// only lead to warnings.
func (s *Selector) survey() (genesis chain.Hash, err error) {
	answers := make(chan answer, s.cfg.Nodes)
	for node := range s.cfg.Nodes {
		go func() {
			report, err := s.cfg.Identify(context.Background(), node)
			answers <- answer{node, report, err}
		}()
	}
	genesis = s.cfg.Genesis()
	got := s.collect(answers, genesis)
	mayHaveIt := func(a answer) bool { return a.err != nil || a.report.Genesis == genesis }
	isAbsent := len(got) == s.cfg.Nodes && !slices.ContainsFunc(got, mayHaveIt)
	if genesis == (chain.Hash{}) || isAbsent { // In the second case, the caller says that it wants another chain.
		genesis, err = commonChain(got)
	}
	if err != nil || genesis == (chain.Hash{}) {
		return genesis, err
	}
	for _, a := range got {
		s.reportUnusable(a, genesis)
	}
	go func() {
		for range s.cfg.Nodes - len(got) {
			s.reportUnusable(<-answers, genesis)
		}
	}()
	return genesis, nil
}

func (s *Selector) collect(answers <-chan answer, wanted chain.Hash) (got []answer) {
	var deadline <-chan time.Time
	agreeing := map[chain.Hash]int{}
	for len(got) < s.cfg.Nodes {
		select {
		case <-deadline:
			return got
		case a := <-answers:
			got = append(got, a)
			if a.err != nil || wanted != (chain.Hash{}) && a.report.Genesis != wanted {
				continue
			}
			agreeing[a.report.Genesis]++
			if 2*agreeing[a.report.Genesis] > s.cfg.Nodes {
				return got
			}
			if deadline == nil {
				deadline = time.After(headStart)
			}
		}
	}
	return got
}

// commonChain returns the chain of more than half of the nodes that have answered, or zero if none has.
func commonChain(got []answer) (chain.Hash, error) {
	var answered []answer
	agreeing := map[chain.Hash]int{}
	for _, a := range got {
		if a.err == nil {
			answered = append(answered, a)
			agreeing[a.report.Genesis]++
		}
	}
	for genesis, count := range agreeing {
		if 2*count > len(answered) {
			return genesis, nil
		}
	}
	for _, a := range answered {
		if first := answered[0]; a.report.Genesis != first.report.Genesis {
			return chain.Hash{}, fmt.Errorf("nodes %d and %d of the list belong to different chains: remove the wrong one", min(first.node, a.node)+1, max(first.node, a.node)+1)
		}
	}
	return chain.Hash{}, nil
}

func (s *Selector) reportUnusable(a answer, genesis chain.Hash) {
	if a.err != nil {
		s.cfg.Unusable(a.node, a.err)
	} else if a.report.Genesis != genesis {
		s.cfg.Unusable(a.node, ErrOtherChain)
	}
}
