package node_test

import (
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestOnlyAValidOrderInThePoolPreventsAWithdrawal(t *testing.T) {
	key, cfg := signerOf(1), nodetest.Config()
	self := chain.AddressOf(key[32:])
	cfg.NodeSigner, cfg.Mine = key, false
	p := &cfg.Params
	p.Consensus, p.InitialDifficulty, p.Reward, p.Validators = "authority", 1, 0, chain.Validators{self: 1}
	n := nodetest.Start(t, cfg)
	submit := func(nonce uint64, signature chain.Signature) {
		t.Helper()
		order := chain.AdoptOrder(chain.PairRules, map[chain.Address]chain.Signature{self: signature})
		tx, err := signer.Transaction(n.Rules(), chain.Transaction{To: chain.SystemAddress, Nonce: nonce, Data: order}, key)
		if err == nil {
			err = n.SubmitTransaction(t.Context(), tx)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	submit(1, chain.Signature{1}) // behind a gap, where the pool does not check it
	if err := n.Adoption().Withdraw(chain.PairRules); err != nil {
		t.Errorf("with an invalid order: got %v", err)
	}
	signature, err := signer.Sign(t.Context(), key, n.Rules().AdoptionBytes(chain.PairRules, p.Validators))
	if err != nil {
		t.Fatal(err)
	}
	submit(0, signature)
	if err := n.Adoption().Withdraw(chain.PairRules); !errors.Is(err, adoption.ErrTooLate) {
		t.Errorf("with a valid order: got %v", err)
	}
}
