package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// firstSubmissionFails is a transport that loses the first submission, and counts the lookups of transactions.
type firstSubmissionFails struct {
	failed               atomic.Bool
	lookups, confirmable atomic.Int32
}

func (f *firstSubmissionFails) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost && !f.failed.Swap(true) {
		return nil, errors.New("the connection broke")
	}
	if id, found := strings.CutPrefix(r.URL.Path, "/v1/transactions/"); found && len(id) == 64 {
		f.lookups.Add(1)
		if r.Header.Get(client.ConfirmHeader) != "no" {
			f.confirmable.Add(1)
		}
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestLookupsOnTheWayToAReceiptNeedNoConfirmation(t *testing.T) {
	n, link := newTestNode(t), &firstSubmissionFails{}
	n.api.HTTP.Transport = link
	sent := send(t, n.sender(client.SenderConfig{}), n.mining(func(chain.Hash) {}), "one")
	n.mine(6)
	if _, err := n.api.WaitForReceipt(t.Context(), sent[0].Transaction.ID(), nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, _ = n.api.WaitFor(ctx, chain.Hash{1}, 1, func(*client.TxStatus) { cancel() })
	if link.lookups.Load() < 3 || link.confirmable.Load() > 0 {
		t.Errorf("want lookups without a confirmation, got %d of %d with one", link.confirmable.Load(), link.lookups.Load())
	}
}

func TestNodeThatIsBehindGivesUpNoReceipt(t *testing.T) {
	ahead := newTestNode(t)
	sent := send(t, ahead.sender(client.SenderConfig{}), ahead.mining(func(chain.Hash) {}), "one")
	ahead.mine(6)
	held, err := ahead.api.Receipt(t.Context(), sent[0].Transaction.ID())
	if err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.Params = ahead.Rules().Params
	server := httptest.NewServer(api.New(nodetest.Open(t, cfg), api.Config{}))
	defer server.Close()
	if _, err := client.New(server.URL).RenewReceipt(t.Context(), held); client.CodeOf(err) != client.CodeBehind {
		t.Errorf("want the code behind, got %v", err)
	}
}
