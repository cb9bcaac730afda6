package endingtest

import (
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestSoleValidatorEndsItsLedger(t *testing.T) {
	cfg := Config()
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	last := End(t, n.Node)

	record := n.Rules().Sign(chain.Transaction{From: addressOf(Key), Nonce: 1, Data: "too late"}, Key.Seed())
	if err := n.SubmitTransaction(t.Context(), record); !errors.Is(err, ending.ErrEnded) {
		t.Errorf("want a refusal because of the end, got %v", err)
	}
	n.Stop()
	if marked := ending.ReadMarker(cfg.DataDir); marked == nil || *marked != last {
		t.Errorf("want a marker with %+v, got %+v", last, marked)
	}
}
