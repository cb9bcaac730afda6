package api

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// TestHistoryListsPaymentsRecordsAndRewards reads pages of several sizes, latest entries
// first.
func TestHistoryListsPaymentsRecordsAndRewards(t *testing.T) {
	n := newNode(t)
	_, alice := keyOf(1)
	_, bob := keyOf(2)
	n.mine(t, alice)
	n.add(t, n.sign(1, chain.Transaction{To: bob, Amount: 3, Fee: 2}))
	noted := n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Data: "a note"}))
	n.mine(t, bob)
	_, c := serve(t, n)
	history := func(a chain.Address, limit int) (list []string) {
		t.Helper()
		before := ""
		for {
			h, err := c.History(t.Context(), a, before, limit)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range h.Entries {
				list = append(list, fmt.Sprintf("%s %d/%d %d, has %d", e.Kind, e.Height, e.Index, e.Reward, *e.Balance))
				if e.Kind != client.HistoryMined && e.ID != e.Transaction.ID() {
					t.Errorf("%s: transaction %s", e.ID, e.Transaction.ID())
				}
			}
			if before = h.Next; before == "" {
				return list
			}
		}
	}
	for _, limit := range []int{1, 2, 100} {
		if got, want := history(bob, limit), []string{"mined 2/2 52, has 55", "received 2/0 0, has 55"}; !slices.Equal(got, want) {
			t.Errorf("%d a page: want %q, got %q", limit, want, got)
		}
		if got, want := history(alice, limit), []string{"sent 2/1 0, has 45", "sent 2/0 0, has 45", "mined 1/0 50, has 50"}; !slices.Equal(got, want) {
			t.Errorf("%d a page: want %q, got %q", limit, want, got)
		}
	}
	if got := history(testAddress, 5); len(got) != 0 {
		t.Errorf("an unused account: %q", got)
	}
	_, cleo := keyOf(3)
	n.add(t, n.sign(1, chain.Transaction{Nonce: 2, To: cleo, Data: "hello"}))
	n.mine(t, bob)
	if h, err := c.History(t.Context(), cleo, "", 5); err != nil || len(h.Entries) != 1 || h.Entries[0].Balance != nil {
		t.Errorf("an account that received nothing but data: %+v, %v", h, err)
	}
	records, err := c.Records(t.Context(), sha256.Sum256([]byte("a note")), 10)
	if err != nil || len(records) != 1 || records[0].ID != noted.ID() || records[0].Height != 2 || records[0].Data != "a note" || records[0].Confirmations != 2 {
		t.Errorf("records: %+v, %v", records, err)
	}
	if records, err = c.Records(t.Context(), chain.Hash{1}, 10); err != nil || len(records) != 0 {
		t.Errorf("a hash without a record: %+v, %v", records, err)
	}
}

// The end of a page depends on this count, so a block counts whole and once, whether or not it is decoded.
func TestHistoryCountsTheBytesOfEachBlockOnce(t *testing.T) {
	n := newNode(t)
	_, alice := keyOf(1)
	empty := n.mine(t, alice)
	n.add(t, n.sign(1, chain.Transaction{Data: "one", Fee: 2}))
	n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Data: "two"}))
	full := n.mine(t, alice)
	found, err := n.ledger.Store().History(alice, nil, 10)
	if err != nil || len(found) != 4 {
		t.Fatalf("want two rewards and two records, got %v, %v", found, err)
	}
	h := &handlers{node: n.Node}
	reader := historyReader{store: n.ledger.Store(), account: alice}
	for i, at := range found {
		if _, err := h.historyEntry(t.Context(), &reader, at); err != nil {
			t.Fatal(err)
		}
		if i == 0 && reader.last != nil {
			t.Error("a block was decoded for its reward")
		}
	}
	if want := len(empty.Raw()) + len(full.Raw()); reader.bytes != want {
		t.Errorf("want %d bytes, got %d", want, reader.bytes)
	}
}

// FuzzBefore checks that every accepted text is a position in a history.
func FuzzBefore(f *testing.F) {
	for _, seed := range []string{"", "1:2", "9007199254740992:0", "1:4294967296", ":", "-1:0", "1:2:3", "+1:0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		at, err := parsePosition("before", s)
		switch {
		case err != nil && strings.ContainsAny(err.Error(), "\n\r"):
			t.Errorf("%q: the error has several lines: %q", s, err)
		case err == nil && (at == nil) != (s == ""):
			t.Errorf("%q was read as %v", s, at)
		case err == nil && at != nil && (at.Height > canonical.MaxInteger || at.Index > math.MaxUint32):
			t.Errorf("%q was read as %+v", s, *at)
		}
	})
}
