package main

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Blocks b and c are a side branch, and d branches off it:
//
//	a ── A ── B
//	 ╰── b ── c
//	      ╰── d
func TestForksAreDescribed(t *testing.T) {
	hash := func(name string) (h chain.Hash) { copy(h[:], name); return h }
	block := func(height uint64, name, parent string, best bool) client.BlockInfo {
		return client.BlockInfo{Height: height, Hash: hash(name), Parent: hash(parent), Best: best, Seen: time.Now().Add(-time.Hour), Miner: "ann"}
	}
	report := &forkReport{Blocks: []client.BlockInfo{
		block(4, "a", "", true), block(5, "A", "a", true), block(5, "b", "a", false),
		block(6, "B", "A", true), block(6, "c", "b", false), block(6, "d", "b", false),
	}}
	report.Reorgs = []client.Reorg{{Fork: chain.Cursor{Height: 4}, Old: client.Branch{Length: 1}, New: client.Branch{Length: 2}}}
	var b strings.Builder
	if err := printTo(&b, printForks, report); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"2 side branches between blocks 4 and 6.", "\nblock 4       2 blocks  ", "\nblock 5       1 block   ",
		"Both branches start after block 4. The node reverted 1 block and added 2.",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("want %q in\n%s", want, b.String())
		}
	}
	b.Reset()
	if err := printTo(&b, printForks, &forkReport{Blocks: report.Blocks[:2]}); err != nil {
		t.Fatal(err)
	}
	if want := "No side branches: blocks 4 to 5 are one line.\n\nNo reorgs: this node has never reverted a block.\n"; b.String() != want {
		t.Errorf("want %q, got %q", want, b.String())
	}
}

func TestWatchShowsEachKindOfEvent(t *testing.T) {
	var b strings.Builder
	c := &cli{out: newPrinter(&b)}
	header := chain.Header{Height: 7, Data: "desk-7\x1b[2J", TxCount: 2}
	for _, e := range []client.Event{
		{Kind: client.EventBlock, Block: chain.NewBlock(header, nil)},
		{Kind: client.EventRevert, Header: &header},
		{Kind: client.EventTransaction, Transaction: chain.NewTransaction(chain.Transaction{From: "ann", To: "ben", Amount: 7, Data: "rent\n"})},
		{Kind: client.EventPeer, Peer: &client.Peer{ID: "desk-8", State: client.PeerConnected}},
		{Kind: client.EventFinal, Final: chain.Cursor{Height: 6}},
	} {
		if err := printEvent(c, &e); err != nil {
			t.Fatal(err)
		}
	}
	lines := strings.Split(b.String(), "\n")
	for i, want := range []string{
		"by desk-7�[2J  2 transactions", "another branch has more work; 2 transactions returned to the mempool", "from ann  7 to ben  rent�", "desk-8  ", "final block 6",
	} {
		if i >= len(lines) || !strings.Contains(lines[i], want) {
			t.Errorf("line %d: want %q in %q", i, want, lines)
		}
	}
}
