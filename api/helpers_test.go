package api

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const testAddress = chain.Address("12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")

// testNode is a node in memory whose blocks need almost no work.
type testNode struct {
	*node.Node
	ledger *ledger.Ledger
}

func newNode(t testing.TB, bootstrap ...string) *testNode {
	t.Helper()
	return openNode(t, toyConfig(bootstrap...))
}

// newMiner returns a node that needs no peers, and so is not behind. It does not run.
func newMiner(t testing.TB) *testNode {
	t.Helper()
	cfg := toyConfig()
	cfg.Mine = true
	return openNode(t, cfg)
}

func openNode(t testing.TB, cfg node.Config) *testNode {
	t.Helper()
	n := nodetest.Open(t, cfg)
	return &testNode{Node: n, ledger: n.Ledger()}
}

func toyConfig(bootstrap ...string) node.Config {
	cfg := nodetest.Config()
	cfg.Bootstrap, cfg.Agent = bootstrap, "test/1"
	cfg.Params = chain.Params{
		BlockIntervalMS: 1000, ChainID: "toy", Consensus: "pow", InitialDifficulty: 2,
		MaxBlockBytes: 1 << 20, MaxDataBytes: 1 << 10, Reward: 50, Timestamp: 1_700_000_000_000,
	}
	return cfg
}

// grow adds blocks on parent to the ledger. It returns parent and the states after each block.
func (n *testNode) grow(t testing.TB, parent chain.State, note string, count int) []chain.State {
	t.Helper()
	states := []chain.State{parent}
	for range count {
		h := parent.NextHeader(testAddress, note, parent.Tip.Timestamp+1000)
		for h.Hash = h.ComputeHash(); n.Rules().Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		src := chain.Source{Origin: chain.FromSync, Peer: string(testAddress)}
		if _, err := n.ledger.AddBlocks(src, chain.NewBlock(h, nil)); err != nil {
			t.Fatal(err)
		}
		parent = parent.Extend(&h)
		states = append(states, parent)
	}
	return states
}

// mine adds a block with the transactions of the pool.
func (n *testNode) mine(t testing.TB, miner chain.Address) *chain.Block {
	t.Helper()
	b, _, err := n.ledger.Template(miner, "")
	if err != nil {
		t.Fatal(err)
	}
	for b.Hash = b.ComputeHash(); n.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
		b.Nonce++
	}
	sealed := chain.NewBlock(b.Header, b.Transactions)
	if err := n.SubmitBlock(t.Context(), sealed); err != nil {
		t.Fatal(err)
	}
	return sealed
}

// keyOf returns one of 256 keys, and its address.
func keyOf(seed byte) (ed25519.PrivateKey, chain.Address) {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	return key, chain.AddressOf(key.Public().(ed25519.PublicKey))
}

// sign signs tx with one of the keys for the node's chain.
func (n *testNode) sign(seed byte, tx chain.Transaction) *chain.Transaction {
	key, from := keyOf(seed)
	tx.From = from
	tx.Signature = chain.Signature(ed25519.Sign(key, tx.SignedBytes(n.Rules().Genesis().Hash)))
	return chain.NewTransaction(tx)
}

// add puts a transaction into the pool.
func (n *testNode) add(t testing.TB, tx *chain.Transaction) *chain.Transaction {
	t.Helper()
	decoded, err := n.Rules().DecodeTransaction(tx.Raw())
	if err != nil {
		t.Fatal(err)
	}
	if err := n.SubmitTransaction(t.Context(), decoded); err != nil {
		t.Fatal(err)
	}
	return decoded
}

// adminToken is the token of the APIs that serve starts.
const adminToken = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

// serve returns the URL of a node's API and a client with the token.
func serve(t testing.TB, n *testNode) (string, *client.Client) {
	t.Helper()
	s := New(n.Node, Config{Token: adminToken})
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	c := client.New(server.URL)
	c.Token = adminToken
	return server.URL, c
}

// call sends a request with header lines, and returns the response and its body.
func call(t testing.TB, method, url string, lines ...string) (*http.Response, []byte) {
	t.Helper()
	return send(t, method, url, nil, lines...)
}

// postJSON sends a body of JSON.
func postJSON(t testing.TB, url string, body []byte, lines ...string) (*http.Response, []byte) {
	t.Helper()
	return send(t, http.MethodPost, url, body, append([]string{"Content-Type: application/json"}, lines...)...)
}

func send(t testing.TB, method, url string, content []byte, lines ...string) (*http.Response, []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		if name == "Host" {
			req.Host = value
		}
		req.Header.Set(name, value)
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, body
}

// wantProblem fails unless a response is a problem with a status and words.
func wantProblem(t *testing.T, resp *http.Response, body []byte, status int, words string) {
	t.Helper()
	var p client.Problem
	if err := json.Unmarshal(body, &p); err != nil {
		t.Fatalf("%s: not a problem: %.200q", resp.Status, body)
	}
	switch {
	case resp.StatusCode != status || p.Status != status:
		t.Errorf("want status %d, got %d, in the problem %d", status, resp.StatusCode, p.Status)
	case resp.Header.Get("Content-Type") != "application/problem+json":
		t.Errorf("want a problem, got %s", resp.Header.Get("Content-Type"))
	case p.Title != http.StatusText(status):
		t.Errorf("want title %q, got %q", http.StatusText(status), p.Title)
	case !strings.Contains(p.Detail, words):
		t.Errorf("want a detail with %q, got %q", words, p.Detail)
	case strings.Contains(p.Detail, "\n"):
		t.Errorf("want one line, got %q", p.Detail)
	}
}

// upgrade asks for a WebSocket.
var upgrade = []string{"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="}
