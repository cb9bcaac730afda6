package client_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// runTwins runs a sole validator twice, with one key and two disks. The second twin gets the longer chain.
func runTwins(t *testing.T) (urls [2]string) {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone, cfg.MineEmpty = vfs.NewMem(), "/data", true, true, false
	address, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{address: 1}, 1, 100
	for i, texts := range [][]string{{"a"}, {"b", "c"}} {
		twin := cfg
		twin.FS = vfs.NewMem()
		if _, err := vfs.Clone(cfg.FS, twin.FS, "/data", "/data"); err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(api.New(nodetest.Start(t, twin).Node, api.Config{}))
		t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
		urls[i] = server.URL
		for _, text := range texts {
			if _, err := client.NewSender(client.New(server.URL), senderKey, client.SenderConfig{}).Record(t.Context(), text); err != nil {
				t.Fatal(err)
			}
		}
	}
	return urls
}

func TestTieOfConflictingFinalBlocksStopsAClient(t *testing.T) {
	tier.Need(t, tier.Slow)
	urls := runTwins(t)
	c := client.New(urls[0] + "," + urls[1])
	var err error
	nodetest.Await(t, "a disagreement", func() bool {
		_, err = c.Status(t.Context())
		return client.CodeOf(err) == client.CodeDisagreement
	})
	if client.MayPass(err) || !strings.Contains(err.Error(), urls[0]) || !strings.Contains(err.Error(), urls[1]) {
		t.Errorf("want an error that names both sides, got %v", err)
	}
}

// hidingView drops the view from the responses of some nodes, as a faulty proxy does.
func hidingView(urls ...string) http.RoundTripper {
	return transportFunc(func(r *http.Request) (*http.Response, error) {
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err == nil && slices.Contains(urls, "http://"+r.URL.Host) {
			resp.Header.Del("Lp2p-Height")
		}
		return resp, err
	})
}

func TestListUsesNoNodeWithValidatorsThatHidesItsView(t *testing.T) {
	tier.Need(t, tier.Slow)
	urls := runTwins(t)
	c := client.New(urls[0] + "," + urls[1])
	c.HTTP.Transport = hidingView(urls[0])
	c.TrustRecoveries()
	if _, err := c.Status(t.Context()); err != nil || c.URL() != urls[1] {
		t.Errorf("want the node with a view, got %s and %v", c.URL(), err)
	}
	c = client.New(urls[0] + "," + urls[1])
	c.HTTP.Transport = hidingView(urls[:]...)
	if _, err := c.Status(t.Context()); err == nil || client.MayPass(err) || !strings.Contains(err.Error(), "begin with Lp2p-") {
		t.Errorf("want a lasting error that names the headers, got %v", err)
	}
}

func TestListUsesANodeOfAMinedChainWithoutAView(t *testing.T) {
	server := httptest.NewServer(api.New(newTestNode(t).Node, api.Config{}))
	t.Cleanup(server.Close)
	urls := []string{server.URL, byLocalhost(server.URL)}
	c := client.New(strings.Join(urls, ","))
	c.HTTP.Transport = hidingView(urls...)
	if _, err := c.Status(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestDenialBelowAnEarlierAnswerOfTheSameAddressIsNotYet(t *testing.T) {
	current, lagging := newTestNode(t), newTestNode(t)
	current.mine(1, lagging)
	id := send(t, current.sender(client.SenderConfig{}), noWait, "a")[0].Transaction.ID()
	current.mine(8)
	var target atomic.Pointer[testNode]
	c := client.New("balancer.invalid")
	c.HTTP.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
		r.URL.Host = strings.TrimPrefix(target.Load().api.URL(), "http://")
		r.Host = r.URL.Host
		return http.DefaultTransport.RoundTrip(r)
	})
	target.Store(current)
	held, err := c.Receipt(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	target.Store(lagging)
	_, errLost := c.IsLost(t.Context(), id)
	_, errGivenUp := c.IsGivenUp(t.Context(), held.Tip.Cursor())
	_, errRenew := c.RenewReceipt(t.Context(), held)
	for _, err := range []error{errLost, errGivenUp, errRenew} {
		if client.CodeOf(err) != client.CodeBehind {
			t.Errorf("want the node to count as behind, got %v", err)
		}
	}
	if page, err := c.FindRecords(t.Context(), client.RecordQuery{ID: id}); err != nil || page.Lag() == "" {
		t.Errorf("want a page that is behind, got %+v and %v", page, err)
	}
	// A later block shows that the node has another history, and does not lag.
	tip := current.Ledger().Tip().Tip
	nodetest.Await(t, "a later time", func() bool { return uint64(time.Now().UnixMilli()) > tip.Timestamp })
	lagging.mine(1)
	if isLost, err := c.IsLost(t.Context(), id); !isLost || err != nil {
		t.Errorf("want the transaction to be lost, got %v", err)
	}
}

// A new Sender has seen no height. Only the nonce in each answer keeps it from believing an empty search.
func TestSearchOfALaggingNodeLeadsToNoSecondRecord(t *testing.T) {
	current, lagging := newTestNode(t), newTestNode(t)
	current.mine(1, lagging)
	send(t, current.sender(client.SenderConfig{}), once, "a")
	current.mine(1)
	var searches atomic.Int32
	c := client.New(current.api.URL())
	c.HTTP.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasPrefix(r.URL.Path, "/v1/records/") && searches.Add(1) <= 4 {
			r.URL.Host = strings.TrimPrefix(lagging.api.URL(), "http://")
		}
		return http.DefaultTransport.RoundTrip(r)
	})
	if sent := send(t, client.NewSender(c, senderKey, client.SenderConfig{}), once, "a"); !sent[0].Reused || searches.Load() <= 4 {
		t.Errorf("want the earlier record, got %+v after %d searches", sent[0], searches.Load())
	}
	current.want("a")
}
