package node

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestInclusionWatchSelectsABlockOnlyOnceASecond(t *testing.T) {
	now := time.Now()
	cfg := DefaultConfig()
	cfg.MDNS = false
	cfg.Now = func() time.Time { return now }
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	n.inclusion.update(n)
	tx := n.Rules().Sign(chain.Transaction{Data: "a record"}, make([]byte, 32))
	if err := n.SubmitTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	for _, want := range []chain.Hash{{}, tx.ID()} {
		now = now.Add(600 * time.Millisecond)
		n.inclusion.update(n)
		if n.inclusion.id != want {
			t.Errorf("want the watch on %s, got %s", want, n.inclusion.id)
		}
	}
}
