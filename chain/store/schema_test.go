package store

import (
	"bytes"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// FuzzRows checks that every decoder refuses a row or returns a value that encodes to the same
// bytes.
func FuzzRows(f *testing.F) {
	key := hashKey(headerRow, chain.Hash{1})
	f.Add(key, headerValue{
		work: chain.Work{}.Add(7), seen: time.UnixMilli(1_700_000_000_000),
		source: chain.Source{Origin: chain.FromGossip, Peer: "12D3KooW"}, header: []byte("{}"),
	}.encode(key))
	diff, err := encodeDiff(publicKeys{}, chain.Diff{{Address: chain.AddressOf(make([]byte, 32)), New: chain.Account{Balance: 300, Nonce: 1}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(hashKey(undoRow, chain.Hash{}), diff)
	f.Add([]byte{accountRow}, encodeAccount(nil, nil, chain.Account{Balance: 1 << 52, Nonce: 128}))
	f.Add(hashKey(txRow, chain.Hash{}), appendTxPos(nil, TxPos{1000, 3}))
	f.Add(numberKey(heightRow, 9), make([]byte, 32))
	f.Add(siblingKey(9, chain.Hash{}), []byte{})
	number := numberKey(reorgRow, 7)
	f.Add(number, encodeReorg(number, Reorg{At: time.UnixMilli(5), Old: chain.Cursor{Height: 300}}))
	f.Add(txPosKey(dataHashRow, make([]byte, 32), TxPos{1, 2}), []byte{})
	f.Add(nodeKey(3, 4), []byte{0x80, 0x00})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if len(key) == 0 {
			return
		}
		same := func(what string, err error, again []byte) {
			t.Helper()
			if err == nil && !bytes.Equal(value, again) {
				t.Errorf("%s: %x encodes to %x", what, value, again)
			}
		}
		header, err := decodeHeaderValue(key, value)
		same("header", err, header.encode(key))
		account, err := decodeAccount(key, value)
		same("account", err, encodeAccount(nil, nil, account))
		at, err := decodeTxPos(key, value)
		same("place", err, appendTxPos(nil, at))
		hash, err := decodeHash(key, value)
		same("hash", err, hash[:])
		diff, err := decodeDiff(key, value)
		if err == nil && !bytes.Equal(value, legacyDiff(diff)) {
			again, err := encodeDiff(publicKeys{}, diff)
			same("diff", err, again)
		}
		reorg, err := decodeReorg(key, value)
		same("reorg", err, encodeReorg(key, reorg))
		if p, err := splitTxPos(key); err == nil && !bytes.Equal(key, txPosKey(key[0], key[1:33], p)) {
			t.Errorf("key %x is at %v", key, p)
		}
		if h, err := siblingHash(key); err == nil && !bytes.HasSuffix(key, h[:]) {
			t.Errorf("sibling key %x has hash %s", key, h)
		}
		if rowName(key) == "" {
			t.Errorf("key %x has no name", key)
		}
	})
}

func TestCompletedNodesMatchTheTree(t *testing.T) {
	c := newToy(t, "toy")
	for _, b := range c.chain(t, c.genesis, 70, 0) {
		got := completedNodes(b.Height)
		if len(got) != len(b.nodes) {
			t.Fatalf("height %d: %d nodes, want %d", b.Height, len(got), len(b.nodes))
		}
		for i, n := range got {
			if n.Level != b.nodes[i].Level || n.Index != b.nodes[i].Index {
				t.Fatalf("height %d: node %d/%d, want %d/%d", b.Height, n.Level, n.Index, b.nodes[i].Level, b.nodes[i].Index)
			}
		}
	}
}

func TestPendingRowsRoundTrip(t *testing.T) {
	want := Pending{ID: chain.Hash{7}, Raw: []byte(`{"amount":1}`), Seen: time.UnixMilli(1_790_000_000_123), Source: chain.Source{Origin: chain.FromGossip, Peer: "12D3KooW"}}
	key := hashKey(pendingRow, want.ID)
	got, err := decodePending(key, want.encode())
	if err != nil || got.ID != want.ID || !bytes.Equal(got.Raw, want.Raw) || !got.Seen.Equal(want.Seen) || got.Source != want.Source {
		t.Fatalf("want %+v, got %+v, %v", want, got, err)
	}
	for cut := range len(want.encode()) - len(want.Raw) {
		if _, err := decodePending(key, want.encode()[:cut]); err == nil {
			t.Errorf("cut after %d bytes: accepted", cut)
		}
	}
}

func FuzzPending(f *testing.F) {
	f.Add(Pending{ID: chain.Hash{7}, Raw: []byte("x"), Seen: time.UnixMilli(1)}.encode())
	key := hashKey(pendingRow, chain.Hash{7})
	f.Fuzz(func(t *testing.T, value []byte) {
		if p, err := decodePending(key, value); err == nil && !bytes.Equal(p.encode(), value) {
			t.Errorf("%x is encoded again as %x", value, p.encode())
		}
	})
}

func FuzzLastTip(f *testing.F) {
	f.Add(encodeLastTip(chain.Cursor{Height: 7, Hash: chain.Hash{1}}))
	f.Fuzz(func(t *testing.T, line []byte) {
		if c := decodeLastTip(line); c != (chain.Cursor{}) && !bytes.Equal(encodeLastTip(c), line) {
			t.Errorf("%q is encoded again as %q", line, encodeLastTip(c))
		}
	})
}
