package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// rewriting is a transport that changes the successful responses to some requests.
type rewriting func(r *http.Request, body []byte) []byte

func (rewrite rewriting) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusOK || r.URL.Path == "/v1/events" {
		return resp, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	resp.Body = io.NopCloser(bytes.NewReader(rewrite(r, body)))
	return resp, err
}

// spoiling returns a transport that changes each receipt that has a certificate.
func spoiling(spoil func(*chain.Receipt)) rewriting {
	return func(_ *http.Request, body []byte) []byte {
		r, err := chain.DecodeReceipt(body)
		if err != nil || r.Finality == nil {
			return body
		}
		spoil(r)
		return r.Canonical()
	}
}

func changeRound(r *chain.Receipt) { r.Finality.Certificate.Round += 7 }

func runValidator(t *testing.T) (url string, rules *chain.Rules) {
	t.Helper()
	url, rules, stop, err := startValidator()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return url, rules
}

func TestBadReceiptLeavesTheRecordUndecidedAndInTheOutbox(t *testing.T) {
	tier.Need(t, tier.Slow)
	for name, spoil := range map[string]func(*chain.Receipt){
		"wrong round":    changeRound,
		"no certificate": func(r *chain.Receipt) { r.Finality = nil },
		"wrong index":    func(r *chain.Receipt) { r.TxIndex++ },
	} {
		for way, texts := range map[string][]string{"alone": {"a"}, "several": {"a", "b"}, "gateway": {"a"}} {
			t.Run(name+"/"+way, func(t *testing.T) {
				t.Parallel()
				url, rules := runValidator(t)
				faulty, cfg := client.New(url), client.SenderConfig{Dir: t.TempDir()}
				faulty.HTTP.Transport = spoiling(spoil)
				ctx, opts := t.Context(), client.SendOptions{Receipt: true}
				if way == "gateway" {
					ctx, opts = sendhook.With(ctx, new(sendhook.Hook)), client.SendOptions{}
				}
				sent, err := client.NewSender(faulty, senderKey, cfg).Send(ctx, opts, records(texts...)...)
				if !errors.Is(err, client.ErrUndecided) || client.CodeOf(err) != client.CodeBadProof {
					t.Errorf("want an undecided record, got %v", err)
				}
				if _, err := faulty.WaitForReceipt(ctx, sent[0].Transaction.ID(), nil); client.CodeOf(err) != client.CodeBadProof {
					t.Errorf("want the wait for the receipt to fail too, got %v", err)
				}
				resumed, err := client.NewSender(client.New(url), senderKey, cfg).Resume(t.Context(), client.SendOptions{Receipt: true}, chain.Hash{})
				if err != nil || len(resumed) != len(texts) {
					t.Fatalf("want the outbox to have kept %d records, got %d and %v", len(texts), len(resumed), err)
				}
				for i, s := range sent {
					if s.State == client.SendRecorded || s.Receipt != nil || resumed[i].Transaction.ID() != s.Transaction.ID() || rules.VerifyFinality(resumed[i].Receipt) != nil {
						t.Errorf("got %+v, and then %+v", s, resumed[i])
					}
				}
				if a, err := client.New(url).Account(ctx, owner); err != nil || a.NextNonce != uint64(len(texts)) {
					t.Errorf("want each record to be signed once, got %+v and %v", a, err)
				}
			})
		}
	}
}

func TestNodeCannotDenyItsValidatorsToOmitTheCertificate(t *testing.T) {
	tier.Need(t, tier.Slow)
	url, _ := runValidator(t)
	var lies atomic.Bool
	c := client.New(url)
	c.HTTP.Transport = rewriting(func(r *http.Request, body []byte) []byte {
		if !lies.Load() {
			return body
		}
		body = bytes.Replace(body, []byte(`"final":{`), []byte(`"other":{`), 1)
		body = bytes.Replace(body, []byte(`"confirmations":`), []byte(`"confirmations":10`), 1)
		return spoiling(func(r *chain.Receipt) { r.Finality = nil })(r, body)
	})
	r, err := client.NewSender(c, senderKey, client.SenderConfig{}).Record(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	lies.Store(true)
	if _, err := c.WaitForReceipt(t.Context(), chain.NewTransaction(r.Transaction).ID(), nil); client.CodeOf(err) != client.CodeBadProof {
		t.Errorf("want a bad proof, got %v", err)
	}
}

func TestRecoveryInAReceiptIsReportedOnce(t *testing.T) {
	tier.Need(t, tier.Slow)
	url, rules := runValidator(t)
	c, recovery := client.New(url), &chain.Recovery{Seq: 1, Validators: rules.Params.Validators}
	sender := client.NewSender(c, senderKey, client.SenderConfig{})
	before, err := sender.Record(t.Context(), "before")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var warnings []client.Diagnosis
	c = client.New(url)
	c.HTTP.Transport = spoiling(func(r *chain.Receipt) { r.Finality.Handovers = []chain.Handover{{Recovery: recovery}} })
	c.OnWarning(func(d client.Diagnosis) {
		mu.Lock()
		defer mu.Unlock()
		warnings = append(warnings, d)
	})
	for range 2 {
		if _, err := c.WaitForReceipt(t.Context(), chain.NewTransaction(before.Transaction).ID(), nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := client.NewSender(c, senderKey, client.SenderConfig{}).Record(t.Context(), "a"); client.CodeOf(err) != client.CodeRecovery {
		t.Errorf("want a Sender to refuse the recovery, got %v", err)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(warnings) != 1 || warnings[0].Code != client.CodeRecovery || !strings.Contains(warnings[0].Detail, recovery.Hash().String()) {
		t.Errorf("want one warning with the hash of the recovery, got %v", warnings)
	}
}

func TestForgedWinnerOfANonceCausesNoSecondSignature(t *testing.T) {
	n := newTestNode(t)
	n.api.HTTP.Transport = rewriting(func(r *http.Request, body []byte) []byte {
		var h client.History
		if !strings.HasSuffix(r.URL.Path, "/history") || json.Unmarshal(body, &h) != nil {
			return body
		}
		for i, e := range h.Entries {
			forged := *e.Transaction.Transaction
			forged.Data = "forged"
			h.Entries[i].Transaction.Transaction = chain.NewTransaction(forged)
		}
		body, _ = json.Marshal(h)
		return body
	})
	opts := client.SendOptions{Progress: func(client.SendProgress) {
		if a, err := n.api.Account(t.Context(), owner); err != nil || a.NextNonce > 1 {
			t.Fatalf("want one signature, got %+v and %v", a, err)
		}
		n.mine(client.SettledConfirmations)
	}}
	_, err := n.sender(client.SenderConfig{}).Send(t.Context(), opts, records("a")...)
	if !errors.Is(err, client.ErrUndecided) || client.CodeOf(err) != client.CodeBadProof {
		t.Errorf("want an undecided record, got %v", err)
	}
}

func TestDamagedReceiptIsRenewedEvenIfTheNodeCallsItValid(t *testing.T) {
	tier.Need(t, tier.Slow)
	url, rules := runValidator(t)
	c := client.New(url)
	c.HTTP.Transport = rewriting(func(_ *http.Request, body []byte) []byte {
		return bytes.Replace(body, []byte(`"proved":false`), []byte(`"proved":true`), 1)
	})
	held, err := client.NewSender(c, senderKey, client.SenderConfig{}).Record(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	changeRound(held)
	if r, err := c.RenewReceipt(t.Context(), held); err != nil || rules.VerifyFinality(r) != nil {
		t.Errorf("want a valid receipt, got %+v and %v", r, err)
	}
}
