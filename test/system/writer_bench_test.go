package system_test

import (
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// BenchmarkOneWriter sends 300,000 records of one key without units to the tutorial's validators,
// with the Sender and its outbox, as the command does. Each tenth ends when its records are final.
// With -benchtime 3x, each figure is the median of three runs.
func BenchmarkOneWriter(b *testing.B) {
	const tenth = 30_000
	c, all := newConsortium(b, 0), figures{}
	for b.Loop() {
		n, key := c.start(b, ""), c.writers[0]
		sender := client.NewSender(n.nodes[0].API, ed25519.PrivateKey(key.private), client.SenderConfig{Dir: b.TempDir()})
		var rates []float64
		for part := range uint64(10) {
			txs := make([]chain.Transaction, tenth)
			for i := range txs {
				txs[i].Data = fileRecord(key.address, part*tenth+uint64(i)).Data
			}
			began := time.Now()
			if _, err := sender.Send(b.Context(), client.SendOptions{}, txs...); err != nil {
				b.Fatal(err)
			}
			rates = append(rates, tenth/time.Since(began).Seconds())
		}
		if a, err := n.nodes[0].API.Account(b.Context(), key.address); err != nil || a.Nonce != 10*tenth {
			b.Fatalf("want %d records in the chain, got %+v, %v", 10*tenth, a, err)
		}
		n.remove()
		b.Logf("records per second of each tenth: %.0f", rates)
		all.add("first-per-s", rates[0])
		all.add("last-per-s", rates[9])
		all.add("of-first", rates[9]/rates[0])
	}
	all.report(b)
}
