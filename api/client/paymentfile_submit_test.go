package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func statesOf(payments []client.FilePayment) (states []client.PaymentState) {
	for _, p := range payments {
		states = append(states, p.State)
	}
	return states
}

// wantStates submits a file without a wait.
func (n *testNode) wantStates(f signedFile, want ...client.PaymentState) []client.FilePayment {
	n.t.Helper()
	payments, err := n.api.SubmitFile(n.t.Context(), f.content, client.SubmitFileOptions{})
	if err != nil || !slices.Equal(statesOf(payments), want) {
		n.t.Fatalf("want %q, got %+v, %v", want, payments, err)
	}
	return payments
}

// waitWhileMining submits a file, and makes blocks in each pause.
func (n *testNode) waitWhileMining(f signedFile) []client.FilePayment {
	n.t.Helper()
	payments, err := n.api.SubmitFile(n.t.Context(), f.content, client.SubmitFileOptions{Wait: true, Progress: func([]client.FilePayment, error) { n.mine(3) }})
	if err != nil {
		n.t.Fatal(err)
	}
	return payments
}

func (n *testNode) signAt(nonce, fee uint64, txs ...chain.Transaction) signedFile {
	return signFile(n.t, n.sender(client.SenderConfig{Fee: &fee}), atNonce(nonce), txs...)
}

func TestFileIsPaidOnceHoweverOftenItIsSubmitted(t *testing.T) {
	n := newTestNode(t)
	f := n.signAt(0, 0, paymentsOf("a", "b")...)
	n.wantStates(f, "pending", "pending")
	n.wantStates(f, "pending", "pending")
	n.mine(client.SettledConfirmations - 1)
	n.wantStates(f, "confirming", "confirming")
	n.wantStates(n.signAt(2, 0, paymentsOf("later")...), "pending")
	n.mine(1)
	n.wantStates(f, "settled", "settled")
	n.revertAll()
	n.wantStates(f, "pending", "pending")
	n.want("a", "b")
}

func TestPaymentIsReplacedOnlyByASettledTransaction(t *testing.T) {
	n := newTestNode(t)
	f := n.signAt(0, 0, paymentsOf("raised", "lost", "kept")...)
	rivals := n.wantStates(n.signAt(0, 1, paymentsOf("raised", "rival")...), "pending", "pending")
	n.wantStates(f, "contested", "contested", "pending")
	n.mine(client.SettledConfirmations - 1)
	n.wantStates(f, "contested", "contested", "confirming")
	got := n.waitWhileMining(f)
	if !slices.Equal(statesOf(got), []client.PaymentState{"replaced", "replaced", "settled"}) {
		t.Fatalf("got %+v", got)
	}
	if !got[0].PaidByReplacement || got[1].PaidByReplacement || got[1].ReplacedBy != rivals[1].ID {
		t.Errorf("got %+v", got)
	}
}

func TestWaitEndsAtAPaymentThatNoBlockHelps(t *testing.T) {
	n := newTestNode(t)
	poor := n.signAt(0, 0, chain.Transaction{To: shop, Amount: 600}, chain.Transaction{To: shop, Amount: 600}, chain.Transaction{To: shop, Amount: 1})
	got := n.waitWhileMining(poor)
	if !slices.Equal(statesOf(got), []client.PaymentState{"pending", "refused", "stranded"}) || !strings.Contains(got[1].Detail, "balance") {
		t.Errorf("got %+v", got)
	}
	demanding := newTestNode(t, func(cfg *node.Config) { cfg.MinFee = 1 })
	if got := demanding.waitWhileMining(poor); got[0].State != client.PaymentRefused || !strings.Contains(got[0].Detail, "below this node's minimum") {
		t.Errorf("got %+v", got)
	}
	got = n.waitWhileMining(n.signAt(500, 0, paymentsOf("far", "ahead")...))
	if !slices.Equal(statesOf(got), []client.PaymentState{"stranded", "unsent"}) || got[0].Detail != "the node lacks nonce 1" {
		t.Errorf("got %+v", got)
	}
}

func TestWaitFeedsAMempoolThatTakesOnlyAPart(t *testing.T) {
	n := newTestNode(t)
	f := n.signAt(0, 1, paymentsOf(slices.Repeat([]string{"wages"}, 150)...)...)
	n.wantStates(f, slices.Concat(slices.Repeat([]client.PaymentState{"pending"}, 64), slices.Repeat([]client.PaymentState{"unsent"}, 86))...)
	var requests atomic.Int64
	n.api.HTTP = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasPrefix(r.URL.Path, "/v1/transactions/") && r.Method == http.MethodGet {
			requests.Add(1)
		}
		return http.DefaultTransport.RoundTrip(r)
	})}
	if got := statesOf(n.waitWhileMining(f)); !slices.Equal(slices.Compact(got), []client.PaymentState{"settled"}) || requests.Load() > 0 {
		t.Errorf("got %q after %d requests for single payments", got, requests.Load())
	}
}

func TestPaymentIsSettledByAFinalBlock(t *testing.T) {
	tier.Need(t, tier.Slow)
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Mine, cfg.MineAlone = t.TempDir(), true, true
	address, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.InitialDifficulty, p.BlockIntervalMS, p.Validators = "authority", 1, 100, chain.Validators{address: 1}
	p.Allocations = map[chain.Address]uint64{owner: 1000}
	server := httptest.NewServer(api.New(nodetest.Start(t, cfg).Node, api.Config{}))
	t.Cleanup(server.Close)
	c := client.New(server.URL)
	f := signFile(t, client.NewSender(c, senderKey, client.SenderConfig{}), atNonce(0), paymentsOf("a", "b")...)
	payments, err := c.SubmitFile(t.Context(), f.content, client.SubmitFileOptions{Wait: true})
	if err != nil || !slices.Equal(statesOf(payments), []client.PaymentState{"settled", "settled"}) {
		t.Fatalf("got %+v, %v", payments, err)
	}
	if status, err := c.Transaction(t.Context(), payments[1].ID); err != nil || !status.Included.Final {
		t.Errorf("got %+v, %v", status, err)
	}
}

func TestNothingOfADamagedFileIsSubmitted(t *testing.T) {
	n := newTestNode(t)
	content := n.signAt(0, 0, paymentsOf("a", "b")...).content
	other := newTestNode(t, func(cfg *node.Config) { cfg.Params.ChainID = "other" })
	for want, damaged := range map[string][]byte{
		"line 2: want a signed payment":            content[:len(content)-9],
		"line 3: the signature is not valid":       slices.Concat([]byte("\n"), bytes.Replace(content, []byte(`"b"`), []byte(`"c"`), 1)),
		"line 1: the signature is not valid":       other.signAt(0, 0, paymentsOf("a")...).content,
		"line 3: want the payments of one key in":  slices.Concat(content, content),
		"line 1: want a signed payment, got an em": nil,
	} {
		_, err := n.api.SubmitFile(t.Context(), damaged, client.SubmitFileOptions{})
		if _, ok := errors.AsType[*client.PaymentFileError](err); !ok || !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	n.want()
	n.wantStates(signedFile{content: slices.Concat([]byte("\uFEFF"), bytes.ReplaceAll(content, []byte("\n"), []byte(" \r\n\r\n")))}, "pending", "pending")
}
