package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// validatedNode is a node in virtual time. The test makes its blocks, and signs for its validator.
type validatedNode struct {
	*testNode
	t   *testing.T
	api *Server
}

func newValidatedNode(t *testing.T) *validatedNode {
	cfg := toyConfig()
	_, validator := keyOf(validatorKey)
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{validator: 1}, 2048
	cfg.Params.Timestamp, cfg.Reach = uint64(time.Now().Add(-time.Minute).UnixMilli()), false
	n := openNode(t, cfg)
	return &validatedNode{n, t, New(n.Node, Config{})}
}

func (n *validatedNode) finalize(b *chain.Block, padding ...chain.Address) {
	key, validator := keyOf(validatorKey)
	final := n.ledger.Final()
	set := final.Validators.Hash()
	vote := chain.NewVote(validator, final.Seq+1, 0, chain.Finalize, chain.Candidate{Block: b.Hash, Height: b.Height, Next: set})
	vote.Sign(n.Rules().Genesis().Hash, set, key.Seed())
	c := &chain.Certificate{Block: b.Hash, Height: b.Height, Next: set, Seq: vote.Seq, Signatures: map[chain.Address]chain.Signature{validator: vote.Signature}}
	for _, a := range padding {
		c.Signatures[a] = vote.Signature
	}
	if err := n.ledger.Finality().Finalize(chain.Handover{Certificate: c}); err != nil {
		n.t.Fatal(err)
	}
}

// askReceipt begins a request. The function that it returns waits for the status, and for the
// verdict of the genesis file or the problem's code.
func (n *validatedNode) askReceipt(id chain.Hash, query string) func() (int, string) {
	w, done := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(done)
		n.api.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/v1/transactions/"+id.String()+"/receipt"+query, nil))
	}()
	synctest.Wait()
	return func() (int, string) {
		<-done
		if w.Code == http.StatusOK {
			return w.Code, string(record.Verify(w.Body.Bytes(), record.Options{Genesis: n.Rules()}).Result)
		}
		var p client.Problem
		_ = json.Unmarshal(w.Body.Bytes(), &p)
		return w.Code, p.Code
	}
}

func TestReceiptRouteWaitsForTheCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newValidatedNode(t)
		want := func(what string, answer func() (int, string), status int, result string) {
			t.Helper()
			if gotStatus, got := answer(); gotStatus != status || got != result {
				t.Errorf("%s: want %d %q, got %d %q", what, status, result, gotStatus, got)
			}
		}
		const valid, almost = string(record.Valid), certificateWait - time.Second
		id := n.add(t, n.sign(1, chain.Transaction{Data: "a record"})).ID()
		want("pending", n.askReceipt(id, ""), http.StatusConflict, "")
		want("pending, demanded", n.askReceipt(id, "?final=true"), http.StatusConflict, "not_final")
		want("unknown, demanded", n.askReceipt(chain.Hash{1}, "?final=true"), http.StatusNotFound, "")
		want("with at", n.askReceipt(id, "?final=true&at=latest"), http.StatusUnprocessableEntity, "")

		n.finalize(n.mine(t, testAddress))
		want("no next block", n.askReceipt(id, ""), http.StatusConflict, "")
		early := n.askReceipt(id, "")
		time.Sleep(almost)
		next := n.mine(t, testAddress)
		late := n.askReceipt(id, "")
		time.Sleep(almost)
		n.finalize(next)
		want("asked before the next block", early, http.StatusOK, valid)
		want("asked before its certificate", late, http.StatusOK, valid)

		id = n.add(t, n.sign(1, chain.Transaction{Data: "another", Nonce: 1})).ID()
		demanded := n.askReceipt(id, "?final=true")
		n.mine(t, testAddress)
		synctest.Wait()
		n.finalize(n.mine(t, testAddress))
		want("demanded while it was pending", demanded, http.StatusOK, valid)

		id = n.add(t, n.sign(1, chain.Transaction{Data: "a third", Nonce: 2})).ID()
		n.finalize(n.mine(t, testAddress))
		n.mine(t, testAddress)
		want("stalled, demanded", n.askReceipt(id, "?final=true"), http.StatusConflict, "not_final")
		time.Sleep(time.Second)
		began := time.Now()
		want("stalled", n.askReceipt(id, ""), http.StatusOK, string(record.NotProved))
		if waited := time.Since(began); waited > 0 {
			t.Errorf("a request waited %s although finality stalls", waited)
		}
	})
}

func TestReceiptCanBeRequestedBeforeItsTransactionArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const query = "?final=true&expect=true"
		n := newValidatedNode(t)
		tx := n.sign(1, chain.Transaction{Data: "a record"})
		if status, _ := n.askReceipt(tx.ID(), "?expect=true")(); status != http.StatusUnprocessableEntity {
			t.Errorf("without final: got status %d", status)
		}
		if status, code := n.askReceipt(tx.ID(), query)(); status != http.StatusConflict || code != "not_final" {
			t.Errorf("if it never comes: got %d %q", status, code)
		}
		var expected []func() (int, string)
		for range maxRequests / addrShare {
			expected = append(expected, n.askReceipt(tx.ID(), query))
		}
		began := time.Now()
		if status, _ := n.askReceipt(tx.ID(), "")(); status != http.StatusNotFound || time.Since(began) > 0 {
			t.Errorf("another request for a receipt got status %d after %s", status, time.Since(began))
		}
		n.add(t, tx)
		n.mine(t, testAddress)
		n.finalize(n.mine(t, testAddress))
		for _, answer := range expected {
			if status, result := answer(); result != string(record.Valid) {
				t.Errorf("got %d %q", status, result)
			}
		}
	})
}

func TestCertificateCannotBeDemandedWithoutValidators(t *testing.T) {
	url, _ := serve(t, newNode(t))
	resp, body := call(t, "GET", url+"/v1/transactions/"+chain.Hash{1}.String()+"/receipt?final=true")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "has no validators")
	wantParts(t, body, `"code":"no_validators"`)
}

// TestTooLargeReceiptIsAnError pads one certificate, in place of hundreds of handovers.
func TestTooLargeReceiptIsAnError(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		n := newValidatedNode(t)
		id := n.add(t, n.sign(1, chain.Transaction{Data: "a record"})).ID()
		n.mine(t, testAddress)
		padding := make([]chain.Address, chain.MaxReceiptBytes/180)
		for i := range padding {
			key := chain.Hash{byte(i), byte(i >> 8)}
			padding[i] = chain.AddressOf(key[:])
		}
		n.finalize(n.mine(t, testAddress), padding...)
		for query, want := range map[string]string{"": "receipt_too_large", "?final=true": "receipt_too_large", "?at=2": string(record.NotProved)} {
			if status, got := n.askReceipt(id, query)(); got != want {
				t.Errorf("%q: want %s, got %d %q", query, want, status, got)
			}
		}
	})
}
