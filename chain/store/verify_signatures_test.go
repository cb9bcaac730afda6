package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// signedStore has the blocks of a sole validator, each with one record. spoil may change a signature before it is stored.
func signedStore(t *testing.T, blocks uint64, spoil func(height uint64, of byte, s *chain.Signature)) *Store {
	seed := bytes.Repeat([]byte{1}, 32)
	toy := newToy(t, "toy").rules
	me, p := toy.Sign(chain.Transaction{}, seed).From, toy.Params
	p.Consensus, p.Validators = "authority", chain.Validators{me: 1}
	p.InitialDifficulty, p.RetargetWindow = 1, 0
	rules := must(chain.NewRules(p))
	s, state := open(t, vfs.NewMem(), rules), rules.GenesisState()
	for nonce := range blocks {
		tx := *rules.Sign(chain.Transaction{Nonce: nonce, Data: "record"}, seed)
		spoil(nonce+1, bodyRow, &tx.Signature)
		txs := []*chain.Transaction{chain.NewTransaction(chain.Transaction{From: me, Nonce: nonce, Data: tx.Data, Signature: tx.Signature})}
		h := state.NextHeader(me, "", p.SlotStart(nonce+1))
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Sign(seed)
		spoil(h.Height, headerRow, &h.Signature)
		b := chain.NewBlock(h, txs)
		_, nodes := state.History().Append(h.Hash[:])
		state = state.Extend(&h)
		commit(t, s, Batch{
			Put:   []NewBlock{{Block: b, Work: state.Work}},
			Apply: []ConnectedBlock{{Block: b, Diff: must(rules.Execute(b, s.Account)), Nodes: nodes}},
		})
		s.db.headers[h.Hash[len(h.Hash)-1]].Store(&decodedHeader{h.Canonical(), h}) // The next commit reads its parent.
	}
	return s
}

func TestVerifyFindsAWrongSignatureAtEachHeight(t *testing.T) {
	const blocks = 5
	succeed(t, signedStore(t, blocks, func(uint64, byte, *chain.Signature) {}).Verify(t.Context(), nil))
	for at := uint64(1); at < blocks; at++ { // Verify reads the tip before it begins.
		for _, row := range []byte{headerRow, bodyRow} {
			s := signedStore(t, blocks, func(height uint64, of byte, s *chain.Signature) {
				if height == at && of == row {
					s[40] ^= 1
				}
			})
			want := fmt.Sprintf("height %d: %s %s", at, errDamaged, rowName(hashKey(row, must(s.HashAt(at)))))
			if err := s.Verify(t.Context(), nil); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("want %s, got %v", want, err)
			}
		}
	}
}
