package payments

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// revertedBlocks is a node of the last release with prepared reorgs, the latest first.
type revertedBlocks struct {
	answers
	reorgs  []client.Reorg
	blocks  map[string]*chain.Block
	fetched int // blocks
}

func (n *revertedBlocks) Reorgs(context.Context, int) ([]client.Reorg, error) {
	return n.reorgs, n.result("Reorgs")
}

func (n *revertedBlocks) Reorg(_ context.Context, number uint64) (*client.Reorg, error) {
	return &n.reorgs[number], n.result("Reorg")
}

func (n *revertedBlocks) Block(_ context.Context, ref string) (*chain.Block, error) {
	n.fetched++
	return n.blocks[ref], n.result("Block")
}

// revert adds a block to a reorg, and gives all its transactions one state.
func (n *revertedBlocks) revert(reorg int, state client.TxState, txs ...*chain.Transaction) {
	height := uint64(len(n.blocks) + 1)
	b := &chain.Block{Height: height, Hash: chain.Hash{byte(height)}, Transactions: txs}
	n.blocks[b.Hash.String()] = b
	n.reorgs[reorg].Old.Tip = b.Cursor()
	for i, tx := range txs {
		was := client.Location{Height: height, Index: uint64(i), Block: b.Hash}
		n.reorgs[reorg].Transactions = append(n.reorgs[reorg].Transactions, client.RevertedTransaction{ID: tx.ID(), Was: was, State: state})
	}
}

// newRevertedBlocks returns a node that has lost a record and two payments, and the payment that it has reverted twice.
func newRevertedBlocks(t *testing.T) (*revertedBlocks, *chain.Transaction) {
	rules, err := chain.NewRules(chain.Params{
		ChainID: "test", Consensus: "pow", BlockIntervalMS: 1000, InitialDifficulty: 1, MaxBlockBytes: 100_000, MaxDataBytes: 4096, Timestamp: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	sign := func(tx chain.Transaction) *chain.Transaction { return rules.Sign(tx, make([]byte, 32)) }
	twice := sign(chain.Transaction{To: chain.SystemAddress, Amount: 37, Data: "invoice 17"})
	n := &revertedBlocks{reorgs: []client.Reorg{{Number: 0}, {Number: 1}}, blocks: map[string]*chain.Block{}}
	n.revert(0, client.StateIncluded, sign(chain.Transaction{To: chain.SystemAddress, Amount: 1}))
	n.revert(0, client.StatePending, sign(chain.Transaction{To: chain.SystemAddress, Amount: 2}))
	n.revert(0, client.StateReplaced, sign(chain.Transaction{Data: "a record"}), twice)
	n.revert(0, client.StateUnknown, sign(chain.Transaction{To: chain.SystemAddress, Amount: 3}))
	n.revert(1, client.StateReplaced, twice)
	return n, twice
}

func TestOnlyLostPaymentsGetTheirContent(t *testing.T) {
	n, twice := newRevertedBlocks(t)
	reorgs, err := Reorgs(t.Context(), n)
	if err != nil {
		t.Fatal(err)
	}
	var got []*Payment
	for _, tx := range reorgs[0].Transactions {
		got = append(got, tx.Payment)
	}
	want := []*Payment{nil, nil, nil, {twice.From, twice.To, 37, "invoice 17"}, {twice.From, twice.To, 3, ""}}
	if !reflect.DeepEqual(got, want) || n.fetched != 3 {
		t.Errorf("want %v from 3 blocks, got %v from %d", want, got, n.fetched)
	}
}

func TestLostTransactionIsFoundOnceWithItsLastBlock(t *testing.T) {
	n, twice := newRevertedBlocks(t)
	lost, err := FindLost(t.Context(), n, twice.ID().Short())
	if err != nil || len(lost) != 1 || lost[0].Was.Height != 3 || lost[0].Amount != 37 {
		t.Errorf("want the payment of block 3, got %+v, %v", lost, err)
	}
	if lost, err = FindLost(t.Context(), n, ""); err != nil || len(lost) != 3 {
		t.Errorf("want a record and two payments, got %+v, %v", lost, err)
	}
}

func TestReorgsFailIfTheNodeFailsOrContradictsItself(t *testing.T) {
	for _, method := range []string{"Reorgs", "Reorg", "Block"} {
		n, _ := newRevertedBlocks(t)
		n.failing = method
		if _, err := Reorgs(t.Context(), n); !errors.Is(err, errAway) {
			t.Errorf("%s: got %v", method, err)
		}
	}
	for _, index := range []uint64{0, 2} {
		n, _ := newRevertedBlocks(t)
		n.reorgs[0].Transactions[3].Was.Index = index
		if _, err := Reorgs(t.Context(), n); err == nil || !strings.Contains(err.Error(), "does not have it there") {
			t.Errorf("index %d: got %v", index, err)
		}
	}
}

func TestHistoryHasTheTextOfAPaymentButNotOfARecord(t *testing.T) {
	for to, want := range map[chain.Address]string{"anna": "tea", "ben": "tea", "": ""} {
		tx := client.Transaction{Transaction: &chain.Transaction{From: "anna", To: to, Data: "tea"}}
		if got := entryOf(chain.Hash{}, tx, "anna").Data; got != want {
			t.Errorf("to %q: want %q, got %q", to, want, got)
		}
	}
}

func TestHistoryFromANodeOfTheLastReleaseHasTheLostPayments(t *testing.T) {
	n, _ := newRevertedBlocks(t)
	h, err := List(t.Context(), n, chain.SystemAddress, Limits{Entries: 14})
	if err != nil || len(h.Entries) != 1 || !h.Entries[0].IsPending || len(h.Reverted) != 2 || h.Reverted[0].Amount != 3 || h.Reverted[1].Amount != 37 {
		t.Errorf("want one pending and two lost payments, got %+v, %v", h, err)
	}
	if h, err = List(t.Context(), n, "anna", Limits{Entries: 14}); err != nil || len(h.Merged()) != 0 || h.MayLackReverted {
		t.Errorf("want nothing for another account, got %+v, %v", h, err)
	}
	n.reorgs[1].Old.Length = 201
	if h, err = List(t.Context(), n, "anna", Limits{Entries: 14}); err != nil || !h.MayLackReverted {
		t.Errorf("want a doubt about the unlisted blocks, got %+v, %v", h, err)
	}
}
