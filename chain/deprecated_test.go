package chain_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func deprecatedRules(t *testing.T) *chain.Rules {
	t.Helper()
	r, err := chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "old", Consensus: "pow", InitialDifficulty: 1,
		MaxBlockBytes: 1 << 20, MaxDataBytes: 1 << 10, RetargetWindow: 45, Timestamp: 1_700_000_000_000,
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestDeprecatedDraftExecutesTransactions(t *testing.T) {
	tx := deprecatedRules(t).Sign(chain.Transaction{Data: "a", Fee: 3}, make([]byte, 32))
	draft := chain.NewDraft(func(chain.Address) (chain.Account, error) { return chain.Account{Balance: 10}, nil })
	want := []chain.Change{{Address: tx.From, Old: chain.Account{Balance: 10}, New: chain.Account{Balance: 7, Nonce: 1}}}
	if err := draft.Apply(tx); err != nil || !slices.Equal(draft.Diff(), want) {
		t.Errorf("want %v, got %v, %v", want, draft.Diff(), err)
	}
	if err := draft.Apply(tx); !errors.Is(err, chain.ErrUnfit) || err.Error() != chain.Unfit(chain.RuleNonce, 1, 0).Error() {
		t.Errorf("want a wrong nonce, got %v", err)
	}
}

func TestDeprecatedMethodsExtendAChain(t *testing.T) {
	r := deprecatedRules(t)
	s := r.GenesisState()
	h := s.Child(chain.AddressOf(make([]byte, 32)), "note", s.Tip.Timestamp+1000)
	h.Hash = h.ComputeHash()
	if _, err := r.DecodeBlockKnowing(chain.NewBlock(h, nil).Raw(), nil); err != nil || s.Check(&h) != nil {
		t.Fatalf("want a valid block, got %v, %v", err, s.Check(&h))
	}
	s = s.Extend(&h)
	if s.Check(&h) == nil {
		t.Error("a header follows itself")
	}
	if !slices.Contains(s.Recent(), chain.Mark{Timestamp: h.Timestamp, Difficulty: 1}) || r.RecentHeaders() < 45 {
		t.Errorf("got recent headers %v of %d", s.Recent(), r.RecentHeaders())
	}
	if got := chain.RecordedHashes("see " + h.Hash.String()); !slices.Contains(got, h.Hash) {
		t.Errorf("want %s, got %v", h.Hash, got)
	}
}

func TestDeprecatedKeysCachesSenders(t *testing.T) {
	r := deprecatedRules(t)
	r.Keys = withKeyCache(t, r).KeyCache
	tx, err := r.DecodeTransaction(r.Sign(chain.Transaction{Data: "a"}, make([]byte, 32)).Raw())
	if err != nil {
		t.Fatal(err)
	}
	if _, found := r.Keys.Get(tx.From); !found {
		t.Error("the sender is not in the cache")
	}
}
