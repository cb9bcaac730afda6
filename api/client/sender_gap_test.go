package client

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlyTheLatestRecordsBehindAGapAreKept(t *testing.T) {
	var entries []outbox.Entry
	for _, tx := range []*chain.Transaction{
		{Nonce: 4, Data: "mined"},
		{Nonce: 5, Data: "next"},
		{Nonce: 6, Data: "before the gap"},
		{Nonce: 8, Data: "replaced"},
		{Nonce: 8, Data: "a"},
		{Nonce: 9, Data: "a payment", To: "somebody"},
		{Nonce: 11, Data: "b"},
	} {
		entries = append(entries, outbox.Entry{Transaction: tx})
	}
	got := ""
	for _, tx := range recordsBehindGap(entries, 5) {
		got += tx.Data
	}
	if got != "ab" {
		t.Errorf("got %q", got)
	}
}
