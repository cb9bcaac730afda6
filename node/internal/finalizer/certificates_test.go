package finalizer

import (
	"bytes"
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// archive is a network whose peers all have one certificate.
type archive struct {
	Network
	has *chain.Certificate
}

func (a archive) AskCertificates(context.Context, peer.ID, finality.RangeRequest) ([]*chain.Certificate, error) {
	return []*chain.Certificate{a.has}, nil
}

func TestFormerValidatorPlantsNoCertificate(t *testing.T) {
	founder, carol, stranger := seedSigner(bytes.Repeat([]byte{1}, 32)), seedSigner(make([]byte, 32)), seedSigner(bytes.Repeat([]byte{2}, 32))
	for name, row := range map[string]struct {
		from             seedSigner
		configured, kept bool
	}{
		"the former validator": {founder, true, false},
		"an unknown peer":      {stranger, false, false},
		"a configured peer":    {stranger, true, true},
		"a present validator":  {carol, false, true},
	} {
		n := openValidator(t, vfs.NewMem())
		f, rules := n.finalizer, n.ledger.Rules()
		must(n.ledger.Transactions().AddTransaction(chain.Source{Origin: chain.FromAPI}, rules.Sign(chain.Transaction{Data: "record"}, founder)))
		n.mine()
		block, end := n.mine(), n.mine()
		must(0, n.ledger.Finality().Recover(chain.Recovery{Block: end.Hash, Height: end.Height, Seq: 2, Validators: chain.Validators{carol.Address(): 1}}))
		c := &chain.Certificate{Block: block.Hash, Height: block.Height, Next: rules.Params.Validators.Hash(), Seq: 1}
		vote := chain.NewVote(founder.Address(), c.Seq, 0, chain.Finalize, c.Candidate())
		founder.SignVote(&vote, f.genesis, c.Next)
		c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}

		f.net, f.cfg.Configured = archive{has: c}, func(peer.ID) bool { return row.configured }
		must(f.fetchCertificates(t.Context(), must(peer.Decode(string(row.from.Address()))), store.Gap{Before: 2}))
		if lines := must(f.Answer([]byte(`{"after":0,"before":9}`))); (len(lines) == 1) != row.kept {
			t.Errorf("from %s: want it kept: %t, got %s", name, row.kept, lines)
		}
	}
}
