package api

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

func TestSubmissionJustBeforeTheEndIsRefusedAndNotAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newValidatedNode(t)
		submit := func(key byte) <-chan *httptest.ResponseRecorder {
			body := bytes.NewReader(n.sign(key, chain.Transaction{Data: "a record"}).Raw())
			request := httptest.NewRequest("POST", "http://localhost/v1/transactions", body)
			request.RemoteAddr = "127.0.0.1:1"
			request.Header.Set("Content-Type", "application/json")
			answer := make(chan *httptest.ResponseRecorder, 1)
			go func() {
				w := httptest.NewRecorder()
				n.api.ServeHTTP(w, request)
				answer <- w
			}()
			synctest.Wait()
			return answer
		}
		key, validator := keyOf(validatorKey)
		n.add(t, n.sign(validatorKey, chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(ending.Address, 1)}))
		n.mine(t, testAddress)

		began := time.Now()
		if w := <-submit(validatorKey + 1); w.Code >= 300 || time.Since(began) != lastBlockWait {
			t.Errorf("while finality stalls, want an acceptance after %s, got %d after %s: %s", lastBlockWait, w.Code, time.Since(began), w.Body)
		}

		began = time.Now()
		answer := submit(validatorKey + 2)
		last := n.mine(t, testAddress)
		after := chain.Validators{validator: 1, ending.Address: 1}
		vote := chain.NewVote(validator, 1, 0, chain.Finalize, chain.Candidate{Block: last.Hash, Height: last.Height, Next: after.Hash()})
		vote.Sign(n.Rules().Genesis().Hash, n.Rules().Params.Validators.Hash(), key.Seed())
		decision := &chain.Certificate{
			Block: last.Hash, Height: last.Height, Next: after.Hash(), Seq: vote.Seq,
			Signatures: map[chain.Address]chain.Signature{validator: vote.Signature},
		}
		if err := n.ledger.Finality().Finalize(chain.Handover{Certificate: decision}); err != nil {
			t.Fatal(err)
		}
		w := <-answer
		if w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), ending.Code) || time.Since(began) >= lastBlockWait {
			t.Errorf("want a refusal at the end, got %d after %s: %s", w.Code, time.Since(began), w.Body)
		}
	})
}
