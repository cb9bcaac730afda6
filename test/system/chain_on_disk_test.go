package system_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// chainOnDisk is a chain that was written without a node.
type chainOnDisk struct {
	genesis string // path of the genesis file
	dir     string // data directory without a key or an address book
	headers string // path of a file with all headers, one a line
	height  uint64
	tip     string
	bytes   int // of all blocks
}

// makeChain writes a chain with a number of blocks of about size bytes. Each has one signed
// record.
func makeChain(t testing.TB, blocks, size int, change map[string]any) chainOnDisk {
	t.Helper()
	params := map[string]any{
		"initial_difficulty": 1, "retarget_window": 0, "max_data_bytes": size,
		"timestamp": time.Now().Add(-time.Duration(blocks+3600) * time.Second).UnixMilli(),
	}
	maps.Copy(params, change)
	c := chainOnDisk{genesis: fastGenesis(t, params), dir: t.TempDir()}
	rules := rulesOf(t, c.genesis)
	lock, err := store.LockDir(c.dir, vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	st, err := store.Open(lock, rules, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	l, err := ledger.Open(st, rules, ledger.Config{})
	if err != nil {
		t.Fatal(err)
	}
	genesis := rules.Genesis()
	headers := append(genesis.Canonical(), '\n')
	for made := 0; made < blocks; {
		window := blocksAfter(l.Tip(), rules, min(200, blocks-made), size)
		if err := rules.VerifyTransactions(window[0].Transactions); err != nil {
			t.Fatal(err)
		}
		made += len(window)
		if _, err := l.AddBlocks(chain.Source{Origin: chain.FromSync}, window...); err != nil {
			t.Fatal(err)
		}
		for _, b := range window {
			headers = append(append(headers, b.Canonical()...), '\n')
			c.bytes += len(b.Raw())
		}
	}
	tip := l.Tip().Tip
	c.height, c.tip = tip.Height, tip.Hash.String()
	c.headers = filepath.Join(t.TempDir(), "headers")
	if err := os.WriteFile(c.headers, headers, 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// blocksAfter returns blocks that follow a state.
func blocksAfter(s chain.State, rules *chain.Rules, count, size int) []*chain.Block {
	seed := bytes.Repeat([]byte{3}, ed25519.SeedSize)
	self := chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
	const around = 1000 // bytes of a block without the data of its record
	var blocks []*chain.Block
	for range count {
		nonce := s.Tip.Height // one record a block
		var data strings.Builder
		for data.Len() < size-around {
			fmt.Fprintf(&data, "%016x", rand.Uint64())
		}
		tx := rules.Sign(chain.Transaction{Nonce: nonce, Data: data.String()}, seed)
		h := s.NextHeader(self, "", s.Tip.Timestamp+1000)
		h.TxCount, h.TxRoot = chain.TxSummary([]*chain.Transaction{tx})
		for h.Hash = h.ComputeHash(); rules.Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		b := chain.NewBlock(h, []*chain.Transaction{tx})
		blocks, s = append(blocks, b), s.Extend(&b.Header)
	}
	return blocks
}

// copied returns a copy of the data directory.
func (c chainOnDisk) copied(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "data"), os.DirFS(c.dir)); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "data")
}
