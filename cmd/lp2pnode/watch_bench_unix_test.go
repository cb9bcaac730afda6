//go:build unix

package main

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// BenchmarkWatchAccount follows an account from genesis over 100,000 blocks, of which each 1,000th pays it. The processor
// time includes that of the node.
func BenchmarkWatchAccount(b *testing.B) {
	n := newPaidNode(b)
	tip := n.Ledger().Tip()
	for nonce := range uint64(100) {
		tip = n.grow(b, tip, 1000, n.Rules().Sign(chain.Transaction{To: shopAddress, Amount: 1, Nonce: nonce}, n.payer))
	}
	n.grow(b, tip, 1)
	before := testenv.ProcessorTime()
	for b.Loop() {
		n.watchUntil(b, client.EventID(tip.Tip.Cursor()), "--confirmations", "2", "--from", "genesis", "--json")
	}
	b.ReportMetric((testenv.ProcessorTime()-before).Seconds()/float64(b.N), "cpu-s/op")
}
