package client

import (
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// accountData returns the data of an event for a block, with a payment to an address.
func accountData(b *chain.Block, to chain.Address) []byte {
	part := NewAccountBlock(b, to)
	part.Transactions = []AccountTransaction{{To: to, Amount: 7}}
	data, _ := json.Marshal(part)
	return data
}

func TestFilteredEventsEndUnlessTheNodeAppliesTheFilter(t *testing.T) {
	b := branch(root, "", 2)
	filter := EventFilter{Account: testAddress, Confirmations: 3}
	start := func(confirmations int) string {
		return sse(EventStart, EventID(root), fmt.Appendf(nil, `{"height":4,"account":%q,"confirmations":%d}`, testAddress, confirmations))
	}
	payment := func(b *chain.Block, to chain.Address) string {
		return sse(EventBlock, EventID(b.Cursor()), accountData(b, to))
	}
	refusal := func(*http.Request) (*http.Response, error) {
		body := strings.NewReader(`{"title":"x","status":422,"detail":"unknown query parameter"}`)
		return response(422, "application/problem+json", io.NopCloser(body)), nil
	}
	type answers = []func(*http.Request) (*http.Response, error)
	for name, row := range map[string]struct {
		answers answers
		filter  EventFilter
		kind    EventKind
		words   string
	}{
		"an older node":            {answers{refusal}, filter, EventBlock, "upgrade it"},
		"a wrong kind":             {answers{refusal}, filter, "blocks", "unknown query parameter"},
		"an ignored filter":        {answers{streamEnds(startEvent(root), blockEvent(b[0]))}, filter, EventBlock, "does not filter"},
		"fewer confirmations":      {answers{streamEnds(start(1), payment(b[0], testAddress))}, filter, EventBlock, "does not filter"},
		"no start":                 {answers{streamEnds(payment(b[0], testAddress))}, filter, EventBlock, "does not filter"},
		"ignored after reconnects": {answers{streamEnds(start(3)), streamEnds(startEvent(root))}, filter, EventBlock, "does not filter"},
		"a gap":                    {answers{streamEnds(start(3), payment(b[1], testAddress))}, filter, EventBlock, "does not continue"},
		"another account":          {answers{streamEnds(start(3), payment(b[0], chain.SystemAddress))}, filter, EventBlock, "is not one of the account"},
		"no address":               {nil, EventFilter{Account: "shop"}, EventBlock, "the account of the filter"},
		"too many confirmations":   {nil, EventFilter{Confirmations: MaxConfirmations + 1}, EventBlock, "at most"},
	} {
		c, _ := follower(row.answers...)
		for e, err := range c.FilteredEvents(t.Context(), root, row.filter, row.kind) {
			if err == nil || !strings.Contains(err.Error(), row.words) {
				t.Fatalf("%s: want an error with %q, got %+v, %v", name, row.words, e, err)
			}
		}
	}
}

func TestTrailOfABusyAccountIsBounded(t *testing.T) {
	var kept trail
	for i, transactions := range []int{0, maxTrailTransactions / 2, maxTrailTransactions / 2, 1, maxTrailTransactions + 1} {
		kept.push(nil, &AccountBlock{Height: uint64(i + 1), Transactions: make([]AccountTransaction, transactions)})
		if want := []int{1, 2, 3, 2, 1}[i]; len(kept.reverts) != want {
			t.Errorf("after block %d: want %d blocks, got %d", i+1, want, len(kept.reverts))
		}
	}
	if revert := kept.pop(); revert.At.Height != 4 || kept.transactions != 0 {
		t.Errorf("got the revert to %v, and %d transactions are left", revert.At, kept.transactions)
	}
}

// FuzzAccountMessage checks that an accepted event moves the position by one block, and has only the account's transactions.
func FuzzAccountMessage(f *testing.F) {
	b := branch(root, "", 1)[0]
	f.Add("block", EventID(b.Cursor()), accountData(b, testAddress))
	f.Add("revert", "3:"+chain.Hash{}.String(), accountData(&chain.Block{Height: root.Height, Hash: root.Hash}, testAddress))
	f.Add("block", EventID(b.Cursor()), []byte("null"))
	f.Add("start", EventID(root), fmt.Appendf(nil, `{"account":%q}`, testAddress))
	f.Fuzz(func(t *testing.T, kind, id string, data []byte) {
		m := &Message{Event: EventKind(kind), ID: id, Data: data}
		if (EventFilter{Account: testAddress}).isAcknowledgedBy(m) && m.Event != EventStart {
			t.Errorf("%s acknowledges the filter", kind)
		}
		e, err := m.parseOfAccount(root, testAddress)
		if err != nil || e.Account == nil {
			return
		}
		follows := e.Kind == EventBlock && e.Account.PrevHash == root.Hash && e.At.Height == root.Height+1
		reverts := e.Kind == EventRevert && e.Account.Hash == root.Hash && e.At.Height == root.Height-1
		if !follows && !reverts || EventID(e.At) != id {
			t.Errorf("%s %q has moved to %s", kind, data, EventID(e.At))
		}
		for _, tx := range e.Account.Transactions {
			if tx.From != testAddress && tx.To != testAddress {
				t.Errorf("%q was accepted", data)
			}
		}
	})
}
