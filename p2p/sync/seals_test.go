package sync

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// signedChain returns the blocks of a sole validator.
func signedChain(t *testing.T, count uint64) (rules *chain.Rules, blocks []*chain.Block) {
	seed, params := bytes.Repeat([]byte{1}, 32), testParams()
	me := testRules(t).Sign(chain.Transaction{}, seed).From
	params.Consensus, params.Validators = "authority", chain.Validators{me: 1}
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	state := rules.GenesisState()
	for slot := range count {
		h := state.NextHeader(me, "", params.SlotStart(slot+1))
		h.Sign(seed)
		blocks = append(blocks, chain.NewBlock(h, nil))
		state = state.Extend(&h)
	}
	return rules, blocks
}

// The hash of a block does not cover its signature, so a valid header says nothing about the signature in its block.
func TestPeerWithAWrongSignatureIsBlamedAndLeavesNoTrace(t *testing.T) {
	for _, reason := range []reputation.Reason{reputation.ReasonBadHeaders, reputation.ReasonBadBlocks} {
		for _, at := range []int{0, 7, 19} {
			synctest.Test(t, func(t *testing.T) {
				rules, blocks := signedChain(t, 20)
				right, wrong := []byte(blocks[at].Signature.String()), []byte(blocks[(at+1)%20].Signature.String())
				spoil := func(lines [][]byte) [][]byte {
					for i := range lines {
						lines[i] = bytes.Replace(lines[i], right, wrong, 1)
					}
					return lines
				}
				bad := &testPeer{blocks: blocks, headers: spoil}
				if reason == reputation.ReasonBadBlocks {
					bad = &testPeer{blocks: blocks, bodies: spoil}
				}
				n, good := startNode(t, rules, nil), &testPeer{blocks: blocks}
				n.connect(0, bad)
				synctest.Wait()
				n.connect(0, good)
				n.awaitTip(good, time.Minute)
				if !n.wasPaused(bad, reason) || len(n.net.Record(good.ID).Events) > 0 {
					t.Errorf("%s at %d: the bad peer has %+v, and the good one %+v", reason, at, n.net.Record(bad.ID).Events, n.net.Record(good.ID).Events)
				}
				if slices.ContainsFunc(n.ledger.stored(), func(b *chain.Block) bool { return b.Hash == blocks[at].Hash && b.Signature != blocks[at].Signature }) {
					t.Errorf("%s at %d: the wrong signature is stored", reason, at)
				}
			})
		}
	}
}

func TestSignedHeadersBeforeAnErrorCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules, blocks := signedChain(t, 20)
		n := startNode(t, rules, nil)
		s := New(n.ledger, n.ledger, brokenStream{n.net, blocks}, n.cfg)
		h := &headerSync{locator: []chain.Hash{rules.Genesis().Hash}}
		if count, err := s.askHeaders(t.Context(), h, h.locator); count != 20 || len(h.kept) != 20 || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %d headers, of which %d are kept: %v", count, len(h.kept), err)
		}
	})
}

// brokenStream sends the headers of some blocks, and then fails.
type brokenStream struct {
	Network
	blocks []*chain.Block
}

func (s brokenStream) AskHeaders(_ context.Context, _ Peer, _ []chain.Hash, take func([]byte) error) error {
	for _, b := range s.blocks {
		if err := take(b.Header.Canonical()); err != nil {
			return err
		}
	}
	return io.ErrUnexpectedEOF
}
