package main

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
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

// paidNode is a node whose blocks need no work, and on which a payer has coins.
type paidNode struct {
	*node.Node
	url   string
	payer []byte // the seed of that key
}

const shopAddress = chain.Address("12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")

func newPaidNode(t testing.TB) *paidNode {
	n := &paidNode{payer: make([]byte, 32)}
	cfg := nodetest.Config()
	cfg.Mine = true // It does not run, but it needs no peers.
	cfg.Params.InitialDifficulty = 1
	cfg.CacheSize = 64 << 20 // as in BenchmarkAccountReplay of the package api
	rules, err := chain.NewRules(cfg.Params)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Allocations = map[chain.Address]uint64{rules.Sign(chain.Transaction{}, n.payer).From: 1000}
	n.Node = nodetest.Open(t, cfg)
	server := httptest.NewServer(api.New(n.Node, api.Config{}))
	t.Cleanup(server.Close)
	n.url = server.URL
	return n
}

// grow adds blocks to a branch, of which the first has the transactions, and returns the state after the last.
func (n *paidNode) grow(t testing.TB, at chain.State, count int, txs ...*chain.Transaction) chain.State {
	var blocks []*chain.Block
	for range count {
		h := at.NextHeader(shopAddress, "", at.Tip.Timestamp+1)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		blocks = append(blocks, chain.NewBlock(h, txs))
		at = at.Extend(&h)
		txs = nil
	}
	if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
		t.Fatal(err)
	}
	return at
}

// interruptAfter collects the output of a command, and interrupts the command once it has printed a text.
type interruptAfter struct {
	output    strings.Builder
	text      string
	interrupt func()
}

func (w *interruptAfter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), w.text) {
		w.interrupt()
	}
	return w.output.Write(b)
}

// watchUntil returns what watch prints about the shop's account, up to a line with a text.
func (n *paidNode) watchUntil(t testing.TB, text string, flags ...string) string {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out := &interruptAfter{text: text, interrupt: interrupt}
	args := append([]string{"watch", "--api", n.url, "--data-dir", t.TempDir(), "--account", string(shopAddress)}, flags...)
	if status := run(ctx, args, nil, nil, out, io.Discard); status != exitInterrupted {
		t.Fatalf("%v: got the status %d and\n%.1000s", flags, status, &out.output)
	}
	return out.output.String()
}

func TestWatchGivesAFirstCursorAndResumesFromIt(t *testing.T) {
	n := newPaidNode(t)
	fork := n.grow(t, n.Ledger().Tip(), 1)
	payment := n.Rules().Sign(chain.Transaction{To: shopAddress, Amount: 37, Data: "invoice 7"}, n.payer)
	paid := n.grow(t, fork, 1, payment)
	var start client.Message
	if err := json.Unmarshal([]byte(n.watchUntil(t, "start", "--confirmations", "2", "--json")), &start); err != nil || start.ID != client.EventID(fork.Tip.Cursor()) {
		t.Fatalf("want a start at block 1, got %s, %v", start, err)
	}
	n.grow(t, paid, 1)
	cursor := client.EventID(paid.Tip.Cursor())
	got := n.watchUntil(t, "block", "--confirmations", "2", "--json", "--from", start.ID)
	if !strings.HasPrefix(got, fmt.Sprintf(`{"event":"block","id":%q`, cursor)) || !strings.Contains(got, payment.ID().String()) {
		t.Errorf("want the payment, got %s", got)
	}
	n.grow(t, fork, 3)
	got = n.watchUntil(t, "invoice 7", "--confirmations", "2", "--from", cursor)
	if !strings.Contains(got, "reverted block 2") || !strings.Contains(got, "37 from") {
		t.Errorf("want the reverted payment, got %s", got)
	}
}

func TestWatchExplainsWrongFlagsAndAnUnknownPosition(t *testing.T) {
	n := newPaidNode(t)
	unknown := client.EventID(chain.Cursor{Height: 7, Hash: chain.Hash{1}})
	for flags, want := range map[string]string{
		"--from 7": "--from: want genesis",
		"--from=":  "--from: want genesis",
		"--from " + client.EventID(chain.Cursor{}): "--from: want genesis",
		"--from genesis --from-height 1":           "do not go together",
		"--account=":                               "got nothing",
		"--account nobody":                         "neither an address",
		"--confirmations 1000001":                  "--confirmations: want at most",
		"--from " + unknown:                        unknown + ": ask a node that has followed that branch, or begin again with --from genesis",
	} {
		args := append([]string{"watch", "--api", n.url, "--data-dir", t.TempDir()}, strings.Fields(flags)...)
		if status, _, stderr := execute(t, nil, args...); status == exitSuccess || !strings.Contains(stderr, want) {
			t.Errorf("%s: want %q, got the status %d and %s", flags, want, status, stderr)
		}
	}
}
