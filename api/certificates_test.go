package api

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestNodeThatFetchesCertificatesIsNotReadyButWarnsNoWriter(t *testing.T) {
	key, validator := keyOf(validatorKey)
	cfg := toyConfig()
	cfg.Params.Validators = chain.Validators{validator: 1}
	cfg.Params.MaxDataBytes = 2048
	cfg.NodeSigner = key // The only validator needs no peers.
	cfg.Mine = true
	n := openNode(t, cfg)
	_, c := serve(t, n)
	if s, err := c.Status(t.Context()); err != nil || !s.Synced || s.FetchingCertificates || s.LacksCertificates {
		t.Fatalf("want a whole node, got %+v, %v", s, err)
	}

	const height = 70 // The store does not look for records in so many blocks before it notes a gap.
	tip := n.grow(t, n.ledger.Tip(), "", height)[height].Tip
	last := &chain.Certificate{Block: tip.Hash, Height: height, Next: cfg.Params.Validators.Hash(), Seq: 9}
	if err := n.ledger.Finality().Finalize(chain.Handover{Certificate: last}); err != nil {
		t.Fatal(err)
	}
	s, err := c.Status(t.Context())
	if err != nil || s.Synced || s.CheckComplete() == nil || !s.FetchingCertificates || !s.LacksCertificates {
		t.Fatalf("want a node that fetches certificates, got %+v, %v", s, err)
	}
	if ready, err := c.Ready(t.Context()); err != nil || ready.OK {
		t.Errorf("want a node that is not ready, got %+v, %v", ready, err)
	}
	if why := whyKnownBehind(n.Node) + s.Lag(); why != "" {
		t.Errorf("want no warning, got %q", why)
	}
}
