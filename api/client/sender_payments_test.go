package client_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// wantSecondPaymentRefused pays a receiver, and expects some advice and no change of the pool.
func wantSecondPaymentRefused(t *testing.T, n *testNode, cfg client.SenderConfig, to chain.Address, advice string) {
	t.Helper()
	before := n.Ledger().Pool().Len()
	sent, err := n.sender(cfg).Send(t.Context(), noWait, chain.Transaction{To: to, Amount: 4, Data: "again"})
	if client.CodeOf(err) != client.CodeReleasesPayments || !strings.Contains(err.Error(), advice) {
		t.Errorf("want the advice %q, got %v", advice, err)
	}
	if after := n.Ledger().Pool().Len(); sent[0].State != client.SendRefused || after != before {
		t.Errorf("got the state %s, and %d instead of %d pending transactions", sent[0].State, after, before)
	}
}

func TestNewPaymentRevivesNoneOfTheOutboxToItsReceiver(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	first := newTestNode(t).sender(cfg)
	send(t, first, noWait, "record")
	earlier := pay(t, first, 5, "earlier")
	n := newTestNode(t)
	wantSecondPaymentRefused(t, n, cfg, shop, "send --resume "+earlier.ID().String())
	wantSecondPaymentRefused(t, n, cfg, shop, "if the chain was started again, remove "+cfg.Dir)
	resumeOnce(t, n.sender(cfg), earlier.ID())
	pay(t, n.sender(cfg), 5, "meant as a second one")
	n.want("record", "earlier", "meant as a second one")
}

func TestNewPaymentReleasesNoStrandedOne(t *testing.T) {
	for _, hasOutbox := range []bool{false, true} {
		cfg := client.SenderConfig{Dir: t.TempDir()}
		first := newTestNode(t).sender(cfg)
		missing := send(t, first, noWait, "missing")[0].Transaction
		stranded := pay(t, first, 7, "stranded")
		n := newTestNode(t)
		if _, err := n.api.Submit(t.Context(), stranded); err != nil {
			t.Fatal(err)
		}
		advice := "send --resume " + missing.ID().String()
		if !hasOutbox {
			cfg.Dir = ""
			advice = "filling the gap forfeits that payment"
		}
		wantSecondPaymentRefused(t, n, cfg, shop, advice)
		wantSecondPaymentRefused(t, n, cfg, chain.Address(n.ID()), advice)
	}
}

func TestNewPaymentFillsNoGapBeforeAPaymentOfTheOutbox(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	first := newTestNode(t)
	send(t, first.sender(client.SenderConfig{}), noWait, "missing")
	pay(t, first.sender(cfg), 7, "stranded")
	n := newTestNode(t)
	wantSecondPaymentRefused(t, n, cfg, chain.Address(n.ID()), "record --text nonce-0")
	wantSecondPaymentRefused(t, n, cfg, chain.Address(n.ID()), "if the chain was started again, remove "+cfg.Dir)
}

func TestKeepStrandedRefusesOnlyNewRecords(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir(), KeepStranded: true}
	first := newTestNode(t).sender(cfg)
	missing := pay(t, first, 5, "missing").ID()
	stranded := pay(t, first, 7, "stranded")
	send(t, first, once, "earlier")
	n := newTestNode(t)
	if _, err := n.api.Submit(t.Context(), stranded); err != nil {
		t.Fatal(err)
	}
	warnings := n.warnings(client.CodeReleasesPayments)
	sent, err := n.sender(cfg).Send(t.Context(), once, records("earlier", "new")...)
	if !sent[0].Reused || sent[1].State != client.SendRefused || client.CodeOf(err) != client.CodeReleasesPayments {
		t.Fatalf("want only the new record refused, got %+v", sent)
	}
	if !strings.Contains(err.Error(), "record --resume "+missing.String()) || len(*warnings) > 0 || n.Ledger().Pool().Has(missing) {
		t.Errorf("want the gap left open, and the advice to resume, got %v after the warnings %q", err, *warnings)
	}
	resumeOnce(t, n.sender(cfg), missing)
	send(t, n.sender(cfg), once, "new")
	n.want("missing", "stranded", "earlier", "new")
}

// withoutPoolEntries is a transport that lists no pending transaction, as if others filled the first page of the pool.
type withoutPoolEntries struct{}

func (withoutPoolEntries) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/pool" {
		r = r.Clone(r.Context())
		r.URL.RawQuery = "limit=0"
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestNewPaymentReleasesNoStrandedOneThatThePoolDoesNotList(t *testing.T) {
	n := newTestNode(t)
	if _, err := n.api.Submit(t.Context(), n.Rules().Sign(chain.Transaction{To: shop, Amount: 7, Nonce: 1, Data: "stranded"}, senderKey.Seed())); err != nil {
		t.Fatal(err)
	}
	n.api.HTTP = &http.Client{Transport: withoutPoolEntries{}}
	sender := n.sender(client.SenderConfig{})
	_, err := sender.Send(t.Context(), noWait, chain.Transaction{To: shop, Amount: 7})
	if client.CodeOf(err) != client.CodeReleasesPayments || !strings.Contains(err.Error(), "missing nonce 0") {
		t.Errorf("want a refusal, got %v", err)
	}
	send(t, sender, noWait, "fills the gap")
	pay(t, sender, 7, "meant as a second one")
	n.want("fills the gap", "stranded", "meant as a second one")
}

func TestPaymentThatRevivesNoneToItsReceiverIsSent(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	n := newTestNode(t)
	pay(t, n.sender(cfg), 1, "expires")
	n.expirePool()
	pay(t, n.sender(cfg), 2, "takes its nonce")
	pay(t, n.sender(cfg), 2, "follows a pending one")
	n.want("takes its nonce", "follows a pending one")

	cfg.Dir = t.TempDir()
	pay(t, newTestNode(t).sender(cfg), 1, "shop")
	n = newTestNode(t)
	if _, err := n.sender(cfg).Send(t.Context(), noWait, chain.Transaction{To: chain.Address(n.ID()), Amount: 1, Data: "other"}); err != nil {
		t.Fatal(err)
	}
	n.want("shop", "other")
}

func TestPaymentToAnAddressWithoutAKeyIsRefused(t *testing.T) {
	n := newTestNode(t)
	sent, err := n.sender(client.SenderConfig{}).Send(t.Context(), noWait, chain.Transaction{To: chain.AddressOf(make([]byte, 32)), Amount: 1})
	if err == nil || !strings.Contains(err.Error(), "no key can have") || sent[0].State != client.SendRefused {
		t.Errorf("got %+v and %v", sent, err)
	}
	n.want()
}
