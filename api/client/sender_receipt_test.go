package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func withReceipt(opts client.SendOptions) client.SendOptions {
	opts.Receipt = true
	return opts
}

func wantReceipts(t *testing.T, sent []client.Sent) {
	t.Helper()
	for _, r := range sent {
		if r.State != client.SendRecorded || r.Receipt == nil || chain.NewTransaction(r.Receipt.Transaction).ID() != r.Transaction.ID() || r.Location.Block != r.Receipt.Header.Hash {
			t.Errorf("got %+v", r)
		}
	}
}

func TestSendReturnsReceipts(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	wantReceipts(t, send(t, n.sender(cfg), withReceipt(n.mining(func(chain.Hash) {})), "a", "b"))
	wantReceipts(t, send(t, n.sender(cfg), withReceipt(n.mining(func(chain.Hash) {})), "c"))
	n.want("a", "b", "c")
}

func TestReceiptEmptiesTheOutbox(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	var s *client.Sender
	opts := n.mining(func(chain.Hash) { s.AwaitIdleDriver() })
	s = n.sender(cfg)
	send(t, s, withReceipt(opts), "a")
	if left, _ := filepath.Glob(filepath.Join(cfg.Dir, "*", "*.jsonl")); len(left) > 0 {
		t.Errorf("got %q", left)
	}
}

func TestRecordThatLosesItsNonceWhileItWaitsForItsReceiptIsSentAgain(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	send(t, b.sender(client.SenderConfig{}), noWait, "rival")
	wantReceipts(t, send(t, a.sender(client.SenderConfig{}), withReceipt(a.mining(func(chain.Hash) { a.mine(2); b.mine(3, a) })), "x"))
	a.want("rival", "x")
}

// behindProxy returns a client whose first submission gets a status from a proxy, which may have passed it on.
func (n *testNode) behindProxy(status int, passed bool) *client.Client {
	node := api.New(n.Node, api.Config{})
	var posts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || posts.Add(1) > 1 {
			node.ServeHTTP(w, r)
			return
		}
		if passed {
			node.ServeHTTP(httptest.NewRecorder(), r)
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write([]byte("{}"))
	}))
	n.t.Cleanup(server.Close)
	return client.New(server.URL)
}

func TestProxyThatFailsDuringASubmissionDoublesNothing(t *testing.T) {
	for status, passed := range map[int]bool{429: false, 502: false, 503: true, 504: true} {
		n := newTestNode(t)
		send(t, client.NewSender(n.behindProxy(status, passed), senderKey, client.SenderConfig{}), noWait, "x")
		n.want("x")
	}
}

func TestSubmissionThatAProxyForbidsLeavesNothing(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	sent, err := client.NewSender(n.behindProxy(http.StatusForbidden, false), senderKey, cfg).Send(t.Context(), noWait, records("x")...)
	if client.CodeOf(err) != client.CodeForbidden || errors.Is(err, client.ErrUndecided) || sent[0].State != client.SendRefused {
		t.Errorf("got %+v, %v", sent, err)
	}
	send(t, n.sender(cfg), noWait, "next")
	n.want("next")
}
