package node_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// builder makes values as an embedding program does, and spoils at most one field of each.
type builder struct {
	*testing.T
	rng     *rand.Rand
	n       *node.Node
	foreign *chain.Rules // of a chain with larger limits
}

func pick[T any](b builder, from ...T) T { return from[b.rng.IntN(len(from))] }

func (b builder) number(right uint64) uint64 { return pick(b, 0, right+1, 1<<53, 1<<64-1) }

func (b builder) text(limit int) string {
	return pick(b, strings.Repeat("x", limit), strings.Repeat("x", limit+1), strings.Repeat("\x00", limit), strings.Repeat("\xff", limit), "\xff")
}

func (b builder) address() chain.Address {
	return pick(b, "", "north", chain.Address(b.n.ID())+"1", chain.SystemAddress)
}

func (b builder) transaction() *chain.Transaction {
	own := b.n.Rules()
	signer := own
	t := chain.Transaction{Data: "20.5"}
	pick(b,
		func() {},
		func() { t.Data = b.text(int(own.Params.MaxDataBytes)) },
		func() { t.Amount = b.number(0) },
		func() { t.Fee = b.number(0) },
		func() { t.Nonce = b.number(0) },
		func() { t.To = b.address() },
		func() { signer = b.foreign },
	)()
	tx := signer.Sign(t, fmt.Appendf(nil, "%32d", b.rng.Uint64()))
	// A program may check its value in several ways, and pass it on whatever the result.
	if read, _ := pick(b, own, b.foreign).DecodeUnverified(tx.Raw()); read != nil && pick(b, true, false) {
		tx = read
	}
	if pick(b, true, false) {
		_ = signer.VerifyTransactions([]*chain.Transaction{tx})
	}
	return tx
}

func (b builder) block() *chain.Block {
	tip := b.n.Ledger().Tip()
	h := tip.NextHeader(chain.Address(b.n.ID()), "", tip.Tip.Timestamp+1)
	var txs []*chain.Transaction
	withTransaction := func() {
		txs = append(txs, b.transaction())
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
	}
	isSealed := true
	pick(b,
		withTransaction, withTransaction, withTransaction,
		func() { h.Data = b.text(chain.MaxNoteBytes) },
		func() { h.Difficulty++ },
		func() { h.Height = b.number(h.Height) },
		func() { h.HistoryRoot[0]++ },
		func() { h.Miner = b.address() },
		func() { h.PrevHash[0]++ },
		func() { h.Signature[0]++ },
		func() { h.Timestamp = b.number(h.Timestamp) },
		func() { h.TxCount++ },
		func() { h.TxRoot[0]++ },
		func() { h.Version = b.number(h.Version) },
		func() { isSealed = false },
	)()
	h.Hash = h.ComputeHash()
	if isSealed {
		h = sealed(b.T, h)
	}
	built := chain.NewBlock(h, txs)
	if read, err := b.foreign.DecodeBlock(built.Raw()); err == nil && pick(b, true, false) {
		return read
	}
	return built
}

func sealed(t *testing.T, h chain.Header) chain.Header {
	t.Helper()
	h, err := miner.NewCPU(1, 0).Seal(t.Context(), h)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestWhateverAProgramAddsAnotherNodeAcceptsToo(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	foreign, err := chain.NewRules(cfg.Params)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.InitialDifficulty = 16
	cfg.Params.MaxBlockBytes = 8000
	cfg.Params.MaxDataBytes = 1000
	n, peer := nodetest.Start(t, cfg), nodetest.Start(t, cfg)
	b := builder{t, rand.New(rand.NewPCG(1, 0)), n.Node, foreign}
	ctx, pool := t.Context(), n.Ledger().Transactions()
	var accepted, refused int
	compare := func(raw []byte, own, other error) {
		if (own == nil) != (other == nil) || errors.Is(own, chain.ErrInvalid) != errors.Is(other, chain.ErrInvalid) {
			t.Fatalf("%.600s\nthe program gets %v, and the peer says %v", raw, own, other)
		}
		if own == nil {
			accepted++
		} else {
			refused++
		}
	}
	for range 400 {
		src := chain.Source{Origin: pick(b, chain.FromAPI, chain.FromGossip, chain.FromSync, chain.FromMiner)}
		tx := b.transaction()
		own := pick(b,
			func() error { return n.SubmitTransaction(ctx, tx) },
			func() error { return n.SubmitTransactions(ctx, b.transaction(), tx)[1] },
			func() error { return pool.AddTransactions(src, tx)[0].Err },
			func() error { _, err := pool.AddTransaction(src, tx); return err },
			func() error { _, errs := pool.AddEach(src, []*chain.Transaction{tx}); return errs[0] },
		)()
		received, other := peer.Rules().DecodeTransaction(bytes.Clone(tx.Raw()))
		if other == nil {
			other = peer.SubmitTransaction(ctx, received)
		}
		compare(tx.Raw(), own, other)

		block := b.block()
		add := func() error { _, err := n.Ledger().AddBlocks(src, block); return err }
		own = pick(b,
			add,
			func() error { return cmp.Or(n.Ledger().CheckBlock(src, block), add()) },
			func() error { return n.SubmitBlock(ctx, block) },
			func() error { _, err := n.Network().SubmitBlock(ctx, block.Raw()); return err },
		)()
		_, other = peer.Network().SubmitBlock(ctx, block.Raw())
		compare(block.Raw(), own, other)
	}
	if min(accepted, refused) < 100 || n.Ledger().Tip().Tip != peer.Ledger().Tip().Tip {
		t.Errorf("want one tip and many of each outcome, got %d accepted and %d refused", accepted, refused)
	}
}

func TestDecodedValueEqualsTheBuiltOne(t *testing.T) {
	n := nodetest.Start(t, nodetest.Config())
	built := nextBlock(t, n, "", n.Rules().Sign(chain.Transaction{Data: "20.5"}, make([]byte, 32)))
	if read, err := n.Rules().DecodeBlock(built.Raw()); err != nil || !reflect.DeepEqual(read, built) {
		t.Errorf("want %+v, got %+v, %v", built, read, err)
	}
}
