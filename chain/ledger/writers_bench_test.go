package ledger_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// BenchmarkWriters compares a chain with 10,000 writers and one with ten. Both get the same number
// of blocks by a schedule. It measures from the pool to the stored block, after the sender's signature.
func BenchmarkWriters(b *testing.B) {
	const perBlock = 200
	type side struct {
		*world
		writers, orders  int
		nonces           map[int]uint64
		records, ordered []time.Duration // of each block
	}
	order := func(s *side, data string) *chain.Transaction {
		s.orders++
		return s.order("north", uint64(s.orders-1), data)
	}
	add := func(s *side, name string) *chain.Transaction {
		return order(s, chain.AddWriterOrder(s.rules.SignWriterRequest("north", key(name))))
	}
	pass := func(s *side, txs []*chain.Transaction) time.Duration {
		if err := s.rules.VerifyTransactions(txs); err != nil {
			b.Fatal(err)
		}
		began := time.Now()
		s.mustSubmit(txs...)
		block, _, err := s.ledger.Template(addressOf(s.rules, "miner"), "")
		if err != nil || len(block.Transactions) != len(txs) {
			b.Fatalf("a template for %d transactions: %v", len(txs), err)
		}
		block.Hash = block.ComputeHash()
		if _, err := s.ledger.AddBlocks(fromSync, chain.NewBlock(block.Header, block.Transactions)); err != nil {
			b.Fatal(err)
		}
		s.now = s.now.Add(time.Second)
		return time.Since(began)
	}
	few, many := &side{writers: 10}, &side{writers: 10_000}
	for _, s := range []*side{few, many} {
		s.world, s.nonces = newConsortium(b), map[int]uint64{}
		for done := 0; done < many.writers; { // records make both stores equally large
			var txs []*chain.Transaction
			for ; len(txs) < perBlock/2; done++ {
				if done < s.writers {
					txs = append(txs, add(s, fmt.Sprint("writer", done)))
				} else {
					txs = append(txs, s.rules.Sign(chain.Transaction{Nonce: uint64(done - s.writers), Data: "a record"}, key("south")))
				}
			}
			pass(s, txs)
		}
	}
	for rounds := 0; b.Loop(); rounds++ {
		for _, s := range []*side{few, many} {
			var records, orders []*chain.Transaction
			for i := range perBlock { // ten writers are at work in each block, and other ones in the next
				writer := (rounds*10 + i%10) * 7 % s.writers
				records = append(records, s.rules.Sign(chain.Transaction{Nonce: s.nonces[writer], Data: fmt.Sprint("record ", rounds, i)}, key(fmt.Sprint("writer", writer))))
				s.nonces[writer]++
			}
			name := fmt.Sprint("spare", rounds)
			orders = append(orders, add(s, name), order(s, chain.RevokeWriterOrder(addressOf(s.rules, name), 0)))
			s.records = append(s.records, pass(s, records))
			s.ordered = append(s.ordered, pass(s, orders))
		}
	}
	median := func(times []time.Duration) float64 {
		return slices.Sorted(slices.Values(times))[len(times)/2].Seconds() * 1e6
	}
	for name, s := range map[string]*side{"few": few, "many": many} {
		b.ReportMetric(median(s.records)/perBlock, name+"-record-µs")
		b.ReportMetric(median(s.ordered)/2, name+"-order-µs")
	}
	b.ReportMetric(median(many.records)/median(few.records), "record-of-few")
	b.ReportMetric(median(many.ordered)/median(few.ordered), "order-of-few")
}
