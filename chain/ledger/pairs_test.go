package ledger_test

import (
	"crypto/ed25519"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// newAdopted returns a world whose sole validator, ann, has adopted rules 2 in the block "order".
func newAdopted(t *testing.T) *world { return newAdoptedOn(t, vfs.NewMem()) }

func newAdoptedOn(t *testing.T, disk vfs.FS) *world {
	w := newWorldOn(t, disk, func(p *chain.Params) {
		p.Consensus, p.Reward, p.MaxDataBytes = "authority", 0, 2048
		p.Validators = chain.Validators{chain.AddressOf(ed25519.NewKeyFromSeed(key("ann")).Public().(ed25519.PublicKey)): 1}
	})
	signature := ed25519.Sign(ed25519.NewKeyFromSeed(key("ann")), w.rules.AdoptionBytes(chain.PairRules, w.rules.Params.Validators))
	order := chain.AdoptOrder(chain.PairRules, map[chain.Address]chain.Signature{addressOf(w.rules, "ann"): chain.Signature(signature)})
	if _, err := w.ledger.AddBlocks(chain.Source{}, w.signed("early", "g", 1)); !errors.Is(err, chain.ErrInvalid) {
		t.Fatalf("want a block between slots to be invalid before the order, got %v", err)
	}
	w.connect(w.signed("order", "g", 1000, w.rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: order}, key("ann"))))
	return w
}

// signed makes a block of ann, so many milliseconds after its parent.
func (w *world) signed(name, parent string, after uint64, txs ...*chain.Transaction) *chain.Block {
	s := w.states[parent]
	h := s.NextHeader(addressOf(w.rules, "ann"), name, s.Tip.Timestamp+after)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Sign(key("ann"))
	w.states[name] = s.Extend(&h)
	return chain.NewBlock(h, txs)
}

func (w *world) connect(blocks ...*chain.Block) {
	w.t.Helper()
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
		w.t.Fatal(err)
	}
}

func TestRulesFollowTheBestChain(t *testing.T) {
	w := newAdopted(t)
	if got := w.ledger.RulesVersion(); got != chain.PairRules {
		t.Fatalf("want rules 2 after the order, got %d", got)
	}
	w.connect(w.signed("a", "g", 2000), w.signed("b", "a", 1000))
	if got := w.ledger.RulesVersion(); got != chain.SlotRules {
		t.Errorf("want rules 1 after the order was reverted, got %d", got)
	}
	if _, err := w.ledger.AddBlocks(chain.Source{}, w.signed("c", "b", 1)); !errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want no block between slots on the branch without the order, got %v", err)
	}
	w.connect(w.signed("x", "order", 1), w.signed("y", "x", 1))
	if got := w.ledger.RulesVersion(); got != chain.PairRules {
		t.Errorf("want rules 2 on the order's branch again, got %d", got)
	}
}

func TestValidatorsVoteForWholePairs(t *testing.T) {
	w := newAdopted(t)
	closing := w.signed("closing", "order", 1)
	w.connect(closing)
	want := func(b *chain.Block, needsBlock bool) {
		t.Helper()
		if got, _, err := w.ledger.Finality().Candidate(); err != nil || got != b.Cursor() || w.ledger.NeedsBlock() != needsBlock {
			t.Errorf("want block %d as the candidate and NeedsBlock %v, got block %d, %v", b.Height, needsBlock, got.Height, err)
		}
	}
	w.now = time.UnixMilli(int64(closing.Timestamp) + 10)
	want(closing, false)

	first := w.signed("first", "closing", 5, w.pay("alice", "bob", 0, 1))
	second, ok := w.ledger.SecondHalf(first)
	if !ok {
		t.Fatal("want a second half")
	}
	second.Sign(key("ann"))
	// Neither block is stored yet.
	if err := errors.Join(w.ledger.CheckBlock(chain.Source{}, first), w.ledger.CheckHeader(&second)); err != nil {
		t.Fatal(err)
	}
	w.connect(first)
	want(closing, true)
	w.connect(chain.NewBlock(second, nil))
	want(chain.NewBlock(second, nil), false)
}

func TestThirdBlockOfAProducerOnOneParentIsIgnored(t *testing.T) {
	w := newAdopted(t)
	w.connect(w.signed("a", "order", 1), w.signed("b", "order", 2))
	third := w.signed("c", "order", 3)
	if err := w.ledger.CheckBlock(chain.Source{Origin: chain.FromGossip}, third); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("want ErrPolicy, got %v", err)
	}
	w.connect(third) // The node has asked for it, perhaps because a quorum has notarized it.
}
