package api

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNodeRegistersNothingInItsHostProgram(t *testing.T) {
	// The nodes of other tests have Reach on, and have added to the real default registry.
	registry := prometheus.NewRegistry()
	original := prometheus.DefaultRegisterer
	prometheus.DefaultRegisterer = registry
	t.Cleanup(func() { prometheus.DefaultRegisterer = original })
	for _, metrics := range []bool{false, true} {
		cfg := toyConfig()
		cfg.Metrics = metrics
		cfg.Reach = false // libp2p offers no way to keep the host of AutoNAT v2 out of the default registry.
		New(nodetest.Start(t, cfg).Node, Config{Debug: true})
	}
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, debugPath+"cmdline", nil)); pattern != "" {
		t.Errorf("the default mux has the route %s", pattern)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		t.Errorf("the default registry has the metric %s", f.GetName())
	}
}

func TestServerServesUntilItsLastListenerEndsAndThenNoMore(t *testing.T) {
	s := New(newNode(t).Node, Config{})
	start := func() (_ *client.Client, stop func() error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- s.Serve(ctx, l) }()
		return client.New(l.Addr().String()), func() error {
			cancel()
			return <-ended
		}
	}
	wantAnswer := func(c *client.Client) {
		t.Helper()
		if _, err := c.Status(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	first, stopFirst := start()
	second, stopSecond := start()
	wantAnswer(first)
	wantAnswer(second)
	if err := stopFirst(); err != nil {
		t.Fatal(err)
	}
	wantAnswer(second)
	if err := stopSecond(); err != nil {
		t.Fatal(err)
	}
	_, stopThird := start()
	if err := stopThird(); err == nil || !strings.Contains(err.Error(), "has stopped") {
		t.Errorf("want an error from a server that has stopped, got %v", err)
	}
}

func TestWrongArgumentsAreErrors(t *testing.T) {
	n := newNode(t)
	s := New(n.Node, Config{})
	c := s.Client()
	ctx := t.Context()
	key, _ := keyOf(1)
	withSeed := client.NewSender(c, key.Seed(), client.SenderConfig{})
	errorOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"Serve":                    s.Serve(ctx, nil),
		"SubmitBlock":              n.SubmitBlock(ctx, nil),
		"SubmitTransaction":        n.SubmitTransaction(ctx, nil),
		"Submit":                   errorOf(c.Submit(ctx, nil)),
		"SubmitAll":                errorOf(c.SubmitAll(ctx, []*chain.Transaction{nil})),
		"RenewReceipt":             errorOf(c.RenewReceipt(ctx, nil)),
		"a zero client":            errorOf(new(client.Client).Status(ctx)),
		"Record with a zero key":   errorOf(client.NewSender(c, keys.Key{}.Private(), client.SenderConfig{}).Record(ctx, "text")),
		"Record with a seed":       errorOf(withSeed.Record(ctx, "text")),
		"Resume with a seed":       errorOf(withSeed.Resume(ctx, client.SendOptions{}, chain.Hash{1})),
		"a zero server":            new(Server).Serve(ctx, newPipeListener()),
		"a zero sender":            errorOf(new(client.Sender).Record(ctx, "text")),
		"Run of a zero node":       new(node.Node).Run(ctx),
		"Close of a zero node":     new(node.Node).Close(),
		"Record without a client":  errorOf(client.NewSender(nil, key, client.SenderConfig{Genesis: chain.Hash{1}}).Record(ctx, "text")),
		"ProvedEnd":                errorOf(c.ProvedEnd(ctx, nil)),
		"ServeDirectory of nil":    ServeDirectory(ctx, nil, func(*client.Client) error { return nil }),
		"ServeDirectory for nil":   ServeDirectory(ctx, n.Directory, nil),
		"Order":                    errorOf(job.Order(ctx, c, nil, chain.Transaction{}, nil)),
		"job.Record":               errorOf(job.Record(ctx, c, nil, job.RecordOptions{Text: "text"})),
		"Withdraw":                 errorOf(job.Withdraw(ctx, c, nil, "name", "reason")),
		"Subject without a client": errorOf(job.Subject(ctx, nil, chain.Hash{1}.String())),
		"CheckSeat":                errorOf(job.CheckSeat(ctx, c, nil, chain.Transaction{Amount: 1})),
		"ReadGenesis of no chain":  errorOf(node.ReadGenesis(nil, t.TempDir())),
		"ReadToken of no node":     errorOf(node.ReadToken(nil, t.TempDir())),
		"Restore of no backup":     errorOf(node.Restore(ctx, nil, t.TempDir(), t.TempDir(), nil)),
	} {
		if err == nil {
			t.Errorf("%s: want an error", name)
		}
	}
}
