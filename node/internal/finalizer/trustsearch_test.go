package finalizer

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// breakingPeers serve headers, and break each stream after 30 of them.
type breakingPeers struct {
	Network
	chains map[peer.ID][]chain.Header // from genesis on
	sent   int
}

func (p *breakingPeers) FetchHashes(_ context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor, visit func(chain.Cursor, chain.Hash)) error {
	headers := p.chains[id]
	for _, hash := range locator {
		at := slices.IndexFunc(headers, func(h chain.Header) bool { return h.Hash == hash })
		if at < 0 {
			continue
		}
		for i, h := range headers[at+1 : to.Height+1] {
			if i == 30 {
				return io.ErrUnexpectedEOF
			}
			p.sent++
			visit(h.Cursor(), h.PrevHash)
		}
		break
	}
	return nil
}

func linkedHeaders(name string) []chain.Header {
	headers := []chain.Header{{Hash: chain.Hash{1}}}
	for height := range uint64(100) {
		headers = append(headers, chain.Header{Height: height + 1, PrevHash: headers[height].Hash, Hash: sha256.Sum256(fmt.Append(nil, name, height))})
	}
	return headers
}

func decisionsOn(headers ...chain.Header) (decisions []chain.Handover) {
	for _, h := range headers {
		decisions = append(decisions, chain.Handover{Certificate: &chain.Certificate{Block: h.Hash, Height: h.Height}})
	}
	return decisions
}

func TestSearchForTheTrustedBlockKeepsItsProgress(t *testing.T) {
	good, forged := linkedHeaders("good"), linkedHeaders("forged")
	peers := &breakingPeers{chains: map[peer.ID][]chain.Header{"a": good, "b": good, "forger": forged}}
	f := &Finalizer{net: peers, cfg: Config{Trust: good[10].Hash}}
	find := func(id peer.ID, decided ...chain.Header) (chain.Cursor, error) {
		return f.findTrusted(t.Context(), id, good[0].Hash, decisionsOn(decided...))
	}
	for _, id := range []peer.ID{"a", "b", "a"} {
		if _, err := find(id, good[20], good[100]); err == nil {
			t.Fatal("a broken stream has no error")
		}
		if _, err := find("forger", forged[100]); err == nil {
			t.Fatal("a chain without the trusted block is accepted")
		}
	}
	if trusted, err := find("b", good[20], good[100]); err != nil || trusted != good[10].Cursor() || peers.sent != 100+90 {
		t.Errorf("want the trusted block after each header was sent once, got %v after %d headers: %v", trusted, peers.sent, err)
	}
	for range 5 {
		if _, err := find("forger", forged[100]); err == nil {
			t.Error("a chain without the trusted block is accepted at its end")
		}
		if _, err := find("a", forged[20], good[100]); err == nil {
			t.Error("a decision on another chain is accepted, because the search had passed its height")
		}
	}
}
