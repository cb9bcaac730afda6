// Package logtest has the senders, files and checks that the tests of recorders and audits share.
package logtest

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Notary mines a short chain for each record, in virtual time. The tests of the command use nodes.
type Notary struct {
	Genesis *chain.Rules
	seed    []byte
	Away    atomic.Bool

	Mu      sync.Mutex
	Records []string // guarded by Mu
}

// NewNotary returns a sender on the chain with a name.
func NewNotary(name string, key byte) *Notary {
	p := chain.Params{Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 2000, ChainID: name, Consensus: "pow", InitialDifficulty: 1, MaxBlockBytes: 100_000, MaxDataBytes: 4096}
	return &Notary{Genesis: must(chain.NewRules(p)), seed: bytes.Repeat([]byte{key}, 32)}
}

// Address implements archive.Sender.
func (n *Notary) Address() chain.Address { return chain.AddressOf(ed25519.NewKeyFromSeed(n.seed)[32:]) }

// Rules implements archive.Sender.
func (n *Notary) Rules(context.Context) (*chain.Rules, error) { return n.Genesis, nil }

// CheckLog lets each log go on. Without it, a recorder would warn that it cannot ask a node.
func (*Notary) CheckLog(context.Context, string, []record.Batch) error { return nil }

// RecordOnce implements archive.Sender.
func (n *Notary) RecordOnce(_ context.Context, data string) (*chain.Receipt, error) {
	if n.Away.Load() {
		return nil, client.ErrUndecided
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if !slices.Contains(n.Records, data) {
		n.Records = append(n.Records, data)
	}
	blocks, state := []*chain.Block{n.Genesis.Genesis()}, n.Genesis.GenesisState()
	for i, txs := range [][]*chain.Transaction{{n.Genesis.Sign(chain.Transaction{Data: data}, n.seed)}, nil} {
		h := state.NextHeader(n.Address(), "", uint64(i+1))
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		blocks, state = append(blocks, chain.NewBlock(h, txs)), state.Extend(&h)
	}
	return chain.NewReceipt(blocks[1], 0, blocks[2].Header, must(merkle.EntryProof([][]byte{blocks[0].Hash[:], blocks[1].Hash[:]}, 1)))
}

// Validator is a notary whose receipts are final and belong to one chain, as the check of a series demands.
type Validator struct {
	*Notary
	state  chain.State               // guarded by Mu
	hashes [][]byte                  // of all blocks; guarded by Mu
	Issued map[string]*chain.Receipt // by their data; guarded by Mu
}

// NewValidator returns a sender on a new chain.
func NewValidator() *Validator {
	n := NewNotary("a", 1)
	p := n.Genesis.Params
	p.Consensus, p.BlockIntervalMS, p.Validators = "authority", 200, chain.Validators{n.Address(): 1}
	n.Genesis = must(chain.NewRules(p))
	return &Validator{n, n.Genesis.GenesisState(), [][]byte{n.Genesis.Genesis().Hash[:]}, map[string]*chain.Receipt{}}
}

func (v *Validator) extend(txs ...*chain.Transaction) *chain.Block {
	h := v.state.NextHeader(v.Address(), "", max(uint64(time.Now().UnixMilli()), v.state.Tip.Timestamp+v.Genesis.Params.BlockIntervalMS))
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	h.Sign(v.seed)
	v.state, v.hashes = v.state.Extend(&h), append(v.hashes, h.Hash[:])
	return chain.NewBlock(h, txs)
}

// RecordOnce implements archive.Sender.
func (v *Validator) RecordOnce(_ context.Context, data string) (*chain.Receipt, error) {
	if v.Away.Load() {
		return nil, client.ErrUndecided
	}
	v.Mu.Lock()
	defer v.Mu.Unlock()
	if r := v.Issued[data]; r != nil {
		return r, nil
	}
	b := v.extend(v.Genesis.Sign(chain.Transaction{Data: data, Nonce: uint64(len(v.Issued))}, v.seed))
	history := must(merkle.EntryProof(v.hashes, b.Height))
	tip := v.extend()
	c := chain.Certificate{Block: tip.Hash, Height: tip.Height, Next: v.Genesis.Params.Validators.Hash(), Seq: tip.Height}
	vote := chain.NewVote(v.Address(), c.Seq, 0, chain.Finalize, c.Candidate())
	vote.Sign(v.Genesis.Genesis().Hash, c.Next, v.seed)
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	r := must(chain.NewReceipt(b, 0, tip.Header, history))
	r.Finality, v.Issued[data] = &chain.Proof{Certificate: c}, r
	return r, nil
}
