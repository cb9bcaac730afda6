// Trace adds blocks as gossip does, and writes the coverage counters of one block and of one
// reorg to the directories of its two arguments. TestBlockPathIsShort builds it with -cover.
package main

import (
	"os"
	"runtime/coverage"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func main() {
	rules := must(chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "trace", Consensus: "pow", InitialDifficulty: 1, MaxBlockBytes: 100_000, Reward: 50,
	}))
	lock := must(store.LockDir("data", vfs.NewMem()))
	l := must(ledger.Open(must(store.Open(lock, rules, store.Options{})), rules, ledger.Config{}))
	seed := make([]byte, 32)
	miner := rules.Sign(chain.Transaction{}, seed).From

	// gossip makes a block with one transfer, and adds it. The pool does not have the transfer.
	gossip := func(parent chain.State, note, dir string) chain.State {
		tx := rules.Sign(chain.Transaction{Nonce: parent.Tip.Height, Amount: parent.Tip.Height, To: chain.AddressOf(seed)}, seed)
		h := parent.NextHeader(miner, note, parent.Tip.Timestamp+1000)
		h.TxCount, h.TxRoot = chain.TxSummary([]*chain.Transaction{tx})
		h.Hash = h.ComputeHash()
		raw, src := chain.NewBlock(h, []*chain.Transaction{tx}).Compact(), chain.Source{Origin: chain.FromGossip}

		check(coverage.ClearCounters())
		compact := must(rules.DecodeCompactBlock(raw))
		check(l.CheckHeader(&compact.Header))
		check(l.Transactions().FillBlock(compact))
		compact.Set(0, must(rules.DecodeUnverified(tx.Raw())))
		b := must(rules.RebuildBlock(compact))
		check(l.CheckBlock(src, b))
		must(l.AddBlocks(src, b))
		if dir != "" {
			check(coverage.WriteMetaDir(dir))
			check(coverage.WriteCountersDir(dir))
		}
		return parent.Extend(&h)
	}
	fork := gossip(l.Tip(), "fork", "")
	gossip(fork, "first", os.Args[1])
	gossip(gossip(fork, "second", ""), "heavier", os.Args[2])
	if l.Stats().Depths[1] != 1 {
		panic("no reorg")
	}
}
