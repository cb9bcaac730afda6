package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
)

func TestWatchShowsEachKindOfEvent(t *testing.T) {
	var b strings.Builder
	c := &cli{out: newPrinter(&b)}
	header := chain.Header{Height: 7, Miner: "ann", Data: "desk-7\x1b[2J", TxCount: 2}
	for _, e := range []client.Event{
		{Kind: client.EventBlock, Block: chain.NewBlock(header, nil)},
		{Kind: client.EventRevert, Header: &header},
		{Kind: client.EventTransaction, Transaction: chain.NewTransaction(chain.Transaction{From: "ann", To: "ben", Amount: 7, Data: "rent\n"})},
		{Kind: client.EventPeer, Peer: &client.Peer{ID: "desk-8", State: client.PeerConnected}},
		{Kind: client.EventFinal, Final: chain.Cursor{Height: 6}},
	} {
		if err := printEvent(c, &e, watched{}); err != nil {
			t.Fatal(err)
		}
	}
	lines := strings.Split(b.String(), "\n")
	for i, want := range []string{
		`by ann  "desk-7�[2J"  2 transactions`, "another branch has more work; it had 2 transactions", "from ann  7 to ben  rent�", "desk-8  ", "final block 6",
	} {
		if i >= len(lines) || !strings.Contains(lines[i], want) {
			t.Errorf("line %d: want %q in %q", i, want, lines)
		}
	}
}

func TestWatchNamesMinersAndCreditsNoWorkWhereValidatorsVote(t *testing.T) {
	var b strings.Builder
	c := &cli{out: newPrinter(&b)}
	header := chain.Header{Height: 7, Miner: "A", Data: "20.5 C"}
	for _, e := range []client.Event{{Kind: client.EventBlock, Block: chain.NewBlock(header, nil)}, {Kind: client.EventRevert, Header: &header}} {
		if err := printEvent(c, &e, watched{names: peernames.Names{"A": "anna"}, hasValidators: true}); err != nil {
			t.Fatal(err)
		}
	}
	if got := b.String(); !strings.Contains(got, `by anna  "20.5 C"`) || strings.Contains(got, "work") {
		t.Errorf("got\n%s", got)
	}
}
