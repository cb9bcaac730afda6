package store

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestLastCertificateOfAnEarlierReleaseStays(t *testing.T) {
	c := newToy(t, "toy")
	s, blocks := open(t, vfs.NewMem(), c.rules), c.chain(t, c.genesis, 6, 0)
	commit(t, s, change(c.genesis, blocks[5], blocks...))
	decision := func(b *block) *chain.Handover {
		return &chain.Handover{Certificate: &chain.Certificate{Block: b.Hash, Height: b.Height, Seq: b.Height}}
	}
	if err := s.update(true, func(w *writer) error { return w.setJSON(decisionKey, decision(blocks[3])) }); err != nil {
		t.Fatal(err)
	}
	commit(t, s, Batch{Decision: decision(blocks[4])})
	commit(t, s, Batch{Decision: decision(blocks[5])})
	if kept, err := s.Finality().Decisions(0, 9); len(kept) != 2 || kept[0].Certificate.Seq != 4 {
		t.Errorf("want the decisions 4 and 6, got %+v, %v", kept, err)
	}
	if gaps, err := s.Finality().Gaps(9); !slices.Equal(gaps, []Gap{{0, 4}}) {
		t.Errorf("want a gap before decision 4, got %v, %v", gaps, err)
	}
}

func TestOnlyAGapWithTransactionsLacksCertificates(t *testing.T) {
	for _, isEarlyRelease := range []bool{false, true} {
		for _, transactions := range []int{0, 1} {
			c := newToy(t, "toy")
			s, blocks := open(t, vfs.NewMem(), c.rules), c.chain(t, c.genesis, 6, transactions)
			commit(t, s, change(c.genesis, blocks[5], blocks...))
			last := &chain.Handover{Certificate: &chain.Certificate{Block: blocks[5].Hash, Height: 6, Seq: 6}}
			err := s.update(true, func(w *writer) error {
				if !isEarlyRelease {
					w.set(keepingKey, nil)
					return errors.Join(w.setGap(Gap{0, 6}), w.setJSON(decisionKey, last))
				}
				return w.setJSON(decisionKey, last)
			})
			lacks, errLacks := s.Finality().LacksCertificates(t.Context())
			if err := errors.Join(err, errLacks); err != nil || lacks != (transactions > 0) {
				t.Errorf("early release %t, %d transactions in each block: got %t, %v", isEarlyRelease, transactions, lacks, err)
			}
		}
	}
}
