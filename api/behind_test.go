package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// denial is a request for something that only another node has.
type denial struct {
	path   string
	body   []byte // makes it a POST
	status int
}

func (d denial) ask(t *testing.T, url string, lines ...string) (*http.Response, []byte) {
	t.Helper()
	if d.body != nil {
		return postJSON(t, url+d.path, d.body, lines...)
	}
	return call(t, "GET", url+d.path, lines...)
}

func denials(t *testing.T) []denial {
	ahead := newMiner(t)
	tx := ahead.add(t, ahead.sign(1, chain.Transaction{Data: "minutes"}))
	ahead.mine(t, testAddress)
	last := ahead.mine(t, testAddress)
	receipt, err := ahead.ledger.Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	id, hash := tx.ID().String(), last.Hash.String()
	return []denial{
		{"/v1/transactions/" + id, nil, 200},
		{"/v1/transactions/" + id + "/receipt", nil, 404},
		{"/v1/transactions/" + id + "/receipt?at=2", nil, 404},
		{"/v1/blocks/2", nil, 404},
		{"/v1/blocks/" + hash, nil, 404},
		{"/v1/blocks/" + hash + "/names", nil, 404},
		{"/v1/blocks?from=1", nil, 200},
		{"/v1/headers?from=1", nil, 200},
		{"/v1/decisions?from=1", nil, 200},
		{"/v1/lookup?q=" + id[:12], nil, 200},
		{"/v1/records?id=" + id, nil, 200},
		{"/v1/records/" + chain.DataHashes(tx.Data)[0].String(), nil, 200},
		{"/v1/receipts/verify", receipt.Canonical(), 200},
		{"/v1/explain", last.Raw(), 200},
	}
}

func TestDenialsSayWhetherTheNodeIsBehind(t *testing.T) {
	behind, _ := serve(t, newNode(t))
	current, _ := serve(t, newMiner(t))
	for _, d := range denials(t) {
		for url, want := range map[string]string{behind: "no_peers", current: ""} {
			resp, body := d.ask(t, url)
			if got := resp.Header.Get(client.BehindCodeHeader); resp.StatusCode != d.status || got != want {
				t.Errorf("%s: want status %d and the code %q, got %d and %q: %s", d.path, d.status, want, resp.StatusCode, got, body)
			}
			var fields client.Problem
			if body[0] != '{' {
				continue
			}
			_ = json.Unmarshal(body, &fields) // other objects have other types for some of its fields
			if fields.BehindCode != want || fields.Behind != resp.Header.Get(client.BehindHeader) {
				t.Errorf("%s: want the field behind_code %q, got %s", d.path, want, body)
			}
		}
	}
}

// Senders make these requests on the way to a receipt.
func TestOnlyDenialsAskWhetherTheNodeIsBehind(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	pending := n.add(t, n.sign(1, chain.Transaction{Data: "minutes"})).ID().String()
	for path, lines := range map[string][]string{
		"/v1/transactions/" + pending:               nil,
		"/v1/transactions/" + pending + "/receipt":  nil,
		"/v1/headers?from=0":                        nil,
		"/v1/organisations":                         nil,
		"/v1/validators":                            nil,
		"/v1/transactions/" + chain.Hash{}.String(): {client.ConfirmHeader + ": no"},
	} {
		if resp, body := call(t, "GET", url+path, lines...); resp.Header.Get(client.BehindCodeHeader) != "" {
			t.Errorf("%s: want an answer without a confirmation, got %s", path, body)
		}
	}
}

// lateLink is a TCP proxy in front of a node. While it holds, it delays what that node sends.
type lateLink struct {
	addr    string
	hold    sync.RWMutex
	onAsked atomic.Pointer[func()] // is called when the other node sends something
}

func newLateLink(t *testing.T, to *nodetest.Node) *lateLink {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	parts := strings.Split(to.Addrs()[0], "/") // /ip4/HOST/tcp/PORT/p2p/ID
	link := &lateLink{addr: fmt.Sprintf("/ip4/127.0.0.1/tcp/%d/p2p/%s", listener.Addr().(*net.TCPAddr).Port, to.ID())}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", net.JoinHostPort(parts[2], parts[4]))
			if err != nil {
				_ = near.Close()
				continue
			}
			go pump(near, far, link.awaitRelease)
			go pump(far, near, link.noteRequest)
		}
	}()
	return link
}

func (l *lateLink) awaitRelease() {
	l.hold.RLock()
	defer l.hold.RUnlock()
}

func (l *lateLink) noteRequest() {
	if f := l.onAsked.Load(); f != nil {
		(*f)()
	}
}

// pump copies bytes, and calls before ahead of each write.
func pump(to, from net.Conn, before func()) {
	defer to.Close()
	for buffer := make([]byte, 1<<16); ; {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		before()
		if _, err := to.Write(buffer[:size]); err != nil {
			return
		}
	}
}

func TestNodeWithALateLinkDoesNotDenyAFinalRecord(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	cfg := toyConfig()
	key, validator := keyOf(validatorKey)
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{validator: 1}, 2048
	validating := cfg
	validating.NodeSigner = key
	first := nodetest.Start(t, validating)
	link := newLateLink(t, first)
	cfg.Bootstrap = []string{link.addr}
	second := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, first, second)
	_, c := serve(t, &testNode{second.Node, second.Ledger()})

	link.hold.Lock()
	release := sync.OnceFunc(link.hold.Unlock)
	defer release()
	writer := &testNode{first.Node, first.Ledger()}
	tx := writer.add(t, writer.sign(1, chain.Transaction{Data: "minutes"}))
	b := writer.mine(t, testAddress)
	nodetest.Await(t, "a final block", func() bool { return first.Ledger().Final().Height >= b.Height })
	link.onAsked.Store(&release)
	s, err := c.Transaction(t.Context(), tx.ID())
	if err != nil || s.State == client.StateUnknown && s.BehindCode == "" { // a slow machine may still be behind
		t.Errorf("want the record, got %+v, %v", s, err)
	}
}

func TestStreamWaitsForItsPositionWhileTheNodeIsBehind(t *testing.T) {
	ahead, n := newNode(t), newNode(t)
	states := ahead.grow(t, ahead.ledger.Tip(), "", 3)
	url, c := serve(t, n)
	from := states[2].Tip.Cursor()
	address := url + "/v1/events?kinds=block&from=" + client.EventID(from)
	socket, _, err := websocket.Dial(t.Context(), address, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.CloseNow()
	c.OnWarning(func(d client.Diagnosis) {
		if d.Code == client.CodeBehind {
			n.grow(t, n.ledger.Tip(), "", 3)
		}
	})
	for e, err := range c.Events(t.Context(), from, client.EventBlock) {
		if err != nil || e.At != states[3].Tip.Cursor() {
			t.Errorf("want block 3, got %+v, %v", e, err)
		}
		break
	}
	for _, want := range []string{`"event":"start","id":"2:`, `"event":"block","id":"3:`} {
		if _, message, err := socket.Read(t.Context()); err != nil || !strings.Contains(string(message), want) {
			t.Errorf("the WebSocket: want %s, got %s, %v", want, message, err)
		}
	}
}

func TestUnknownPositionIsRefusedOnceTheNodeHasCaughtUp(t *testing.T) {
	tier.Need(t, tier.Slow)
	cfg := toyConfig()
	n := nodetest.Start(t, cfg)
	url, c := serve(t, &testNode{n.Node, n.Ledger()})
	from := chain.Cursor{Height: 7, Hash: chain.Hash{1}}
	address := url + "/v1/events?from=" + client.EventID(from)
	socket, _, err := websocket.Dial(t.Context(), address, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.CloseNow()
	resp, err := http.Get(address)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("want a stream, got %v, %v", resp, err)
	}
	defer resp.Body.Close()
	c.OnWarning(func(d client.Diagnosis) {
		if d.Code == client.CodeBehind {
			cfg.Bootstrap = n.Addrs()
			nodetest.AwaitPeers(t, 1, n, nodetest.Start(t, cfg))
		}
	})
	for _, err := range c.Events(t.Context(), from) {
		if !errors.Is(err, client.ErrUnknownBranch) {
			t.Fatalf("want ErrUnknownBranch, got %v", err)
		}
	}
	if _, _, err := socket.Read(t.Context()); websocket.CloseStatus(err) != statusGone {
		t.Errorf("the WebSocket: want the code 4410, got %v", err)
	}
	if stream, err := io.ReadAll(resp.Body); err != nil || strings.Contains(string(stream), "event:") {
		t.Errorf("want a stream that ends without an event, got %q, %v", stream, err)
	}
}
