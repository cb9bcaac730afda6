package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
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

func TestNodeThatIsBehindAdmitsThatItMayNotKnowAWriter(t *testing.T) {
	const doubt = "the node may lack the key's admission"
	ahead, rules, _, _ := startWithWriter(t)
	stranger := keys.Generate().Address()
	if err := ahead.CheckWriter(t.Context(), stranger); err == nil || strings.Contains(err.Error(), doubt) {
		t.Errorf("want a node that is up to date to refuse a stranger without a doubt, got %v", err)
	}
	cfg := nodetest.Config()
	cfg.Params = rules.Params
	server := httptest.NewServer(api.New(nodetest.Open(t, cfg), api.Config{}))
	defer server.Close()
	err := client.New(server.URL).CheckWriter(t.Context(), owner)
	if rule, ok := errors.AsType[*chain.RuleError](err); !ok || rule.Rule != chain.RuleWriter || !strings.Contains(err.Error(), doubt) {
		t.Errorf("want the rule writer and %q, got %v", doubt, err)
	}
}

func TestWriterIsAcceptedByANodeThatCatchesUpMeanwhile(t *testing.T) {
	ahead, rules, _, _ := startWithWriter(t)
	target, err := url.Parse(ahead.URL())
	if err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.Params = rules.Params
	before, after := api.New(nodetest.Open(t, cfg), api.Config{}), httputil.NewSingleHostReverseProxy(target)
	var caughtUp atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/organisations" {
			caughtUp.Store(true)
		}
		if caughtUp.Load() {
			after.ServeHTTP(w, r)
		} else {
			before.ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	if err := client.New(server.URL).CheckWriter(t.Context(), owner); err != nil {
		t.Errorf("want the admitted key to be accepted, got %v", err)
	}
}
