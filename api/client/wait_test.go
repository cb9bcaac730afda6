package client

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// finalAt is a node with one final transaction, without events. other answers for the receipt.
func finalAt(id chain.Hash, other transport) transport {
	return func(r *http.Request) (*http.Response, error) {
		switch r.URL.Path {
		case "/v1/status":
			return answer(200, jsonType, `{"final":{}}`)
		case "/v1/transactions/" + id.String():
			return answer(200, jsonType, fmt.Sprintf(`{"id":%q,"state":"included","included":{"confirmations":2,"final":true}}`, id))
		case "/v1/events":
			return answer(404, "application/problem+json", `{"status":404}`)
		}
		return other(r)
	}
}

func TestWaitOutlastsAProxyAndObeysIt(t *testing.T) {
	for _, status := range []int{429, 502, 503, 504} {
		synctest.Test(t, func(t *testing.T) {
			id, back := chain.Hash{1}, time.Now().Add(time.Hour)
			var mu sync.Mutex
			var asked, next time.Time
			c := clientOf(func(r *http.Request) (*http.Response, error) {
				mu.Lock()
				defer mu.Unlock()
				if time.Now().After(asked) && time.Now().Before(next) { // one of the same moment was on its way
					t.Errorf("%d: %s comes %s too early", status, r.URL.Path, time.Until(next))
				}
				if time.Now().After(back) || r.URL.Path == "/v1/events" {
					return finalAt(id, nil)(r)
				}
				asked, next = time.Now(), time.Now().Add(2*time.Minute)
				return answer(status, jsonType, "{}", "120")
			})
			if s, err := c.WaitFor(t.Context(), id, UntilFinal, nil); err != nil || !s.Included.Final {
				t.Errorf("%d: got %+v, %v", status, s, err)
			}
		})
	}
}

func TestWaitFailsAtOnceIfNothingHasEverAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if _, err := clientOf(connectionFails).WaitForReceipt(t.Context(), chain.Hash{1}, nil); CodeOf(err) != CodeUnreachable || time.Since(start) > 0 {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}

func TestWaitForAReceiptOfADeadNodeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, calls, start := &Sender{client: clientOf(connectionFails), cfg: SenderConfig{RetryFor: time.Minute}}, 0, time.Now()
		s.known.Store(&chain.Rules{})
		r := s.addReceipt(t.Context(), SendOptions{Progress: func(SendProgress) { calls++ }}, Sent{State: SendRecorded, Transaction: blockAt(1).Transactions[0]})
		if CodeOf(r.Err) != CodeUnreachable || calls == 0 || time.Since(start) < time.Minute {
			t.Errorf("got %v after %d calls and %s", r.Err, calls, time.Since(start))
		}
	})
}

func TestWaitEndsIfTheNodeCannotMakeTheReceipt(t *testing.T) {
	for status, code := range map[int]Code{422: CodeReceiptTooLarge, 500: CodeRefused} {
		synctest.Test(t, func(t *testing.T) {
			id := chain.Hash{1}
			c := clientOf(finalAt(id, func(*http.Request) (*http.Response, error) {
				return answer(status, "application/problem+json", fmt.Sprintf(`{"status":%d,"code":%q,"detail":"the reason"}`, status, code))
			}))
			_, err := c.WaitForReceipt(t.Context(), id, func(*TxStatus) { t.Fatal("it waits") })
			if CodeOf(err) != code || MayPass(err) || !strings.Contains(err.Error(), "cannot make the receipt: the reason") {
				t.Errorf("%d: got %v", status, err)
			}
		})
	}
}

// AwaitIdleDriver returns when the driver has ended, for the tests of package client_test.
func (s *Sender) AwaitIdleDriver() {
	s.driving.Lock()
	defer s.driving.Unlock()
}
