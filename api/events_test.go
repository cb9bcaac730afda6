package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// flakyTransport breaks every stream after a random number of bytes.
type flakyTransport struct {
	random *rand.Rand
	most   int
	cuts   int
}

func (s *flakyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && r.URL.Path == "/v1/events" {
		s.cuts++
		resp.Body = &cut{resp.Body, 100 + s.random.IntN(s.most)}
	}
	return resp, err
}

type cut struct {
	io.ReadCloser
	left int
}

func (c *cut) Read(b []byte) (int, error) {
	if c.left == 0 {
		return 0, errors.New("connection broken")
	}
	n, err := c.ReadCloser.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// view is the chain as a client knows it from its events.
type view struct {
	blocks   []*chain.Block
	switches int // number of reorgs
	last     client.EventKind
	seen     map[chain.Hash]bool
}

func (b *view) take(t *testing.T, e client.Event) {
	t.Helper()
	switch e.Kind {
	case client.EventBlock:
		if n := len(b.blocks); n > 0 && b.blocks[n-1].Hash != e.Block.PrevHash {
			t.Fatalf("block %d does not follow the one before", e.Block.Height)
		}
		b.blocks = append(b.blocks, e.Block)
	case client.EventRevert:
		n := len(b.blocks) - 1
		if n < 0 || b.blocks[n].Hash != e.Header.Hash {
			t.Fatalf("reverted block %s was not the last", e.Header.Hash)
		}
		b.blocks = b.blocks[:n]
		if b.last != client.EventRevert {
			b.switches++
		}
	case client.EventTransaction:
		if b.seen[e.Transaction.ID()] {
			t.Errorf("got transaction %s twice", e.Transaction.ID())
		}
		b.seen[e.Transaction.ID()] = true
		return
	}
	b.last = e.Kind
}

// TestClientResumesWithoutGaps breaks the connection at random places of the stream, between
// and within blocks, during reorgs.
func TestClientResumesWithoutGaps(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	n := newNode(t)
	_, c := serve(t, n)
	random := rand.New(rand.NewPCG(1, 2))
	transport := &flakyTransport{random: random, most: 4000}
	c.HTTP.Transport = transport
	best := []chain.State{n.ledger.Tip()}
	next, stop := iter.Pull2(c.Events(t.Context(), n.Rules().Genesis().Cursor()))
	defer stop()
	b := &view{seen: map[chain.Hash]bool{}}
	read := func() client.Event {
		e, err, _ := next()
		if err != nil {
			t.Fatal(err)
		}
		b.take(t, e)
		return e
	}
	toTip := func() {
		for tip := n.ledger.Tip().Tip; len(b.blocks) == 0 || b.blocks[len(b.blocks)-1].Hash != tip.Hash; {
			read()
		}
	}
	for round := range 20 {
		best = append(best, n.grow(t, best[len(best)-1], fmt.Sprint("main ", round), 1+random.IntN(8))[1:]...)
		if round%3 == 0 {
			n.add(t, n.sign(byte(round), chain.Transaction{Data: "noise"}))
		}
		if round%2 == 0 {
			toTip() // the client is on what will be reverted
		} else {
			read() // the client is anywhere, even on a branch that was reverted
		}
		depth := 1 + random.IntN(min(7, len(best)-1))
		best = best[:len(best)-depth]
		best = append(best, n.grow(t, best[len(best)-1], fmt.Sprint("side ", round), depth+1)[1:]...)
		if tip := n.ledger.Tip().Tip; tip != best[len(best)-1].Tip {
			t.Fatalf("the chain did not switch to the longer branch: %d %s", tip.Height, tip.Hash)
		}
	}
	toTip()
	t.Logf("%d blocks, %d reorgs seen, %d connections", len(b.blocks), b.switches, transport.cuts)
	if b.switches < 3 || transport.cuts < 10 {
		t.Errorf("want at least one reorg and one lost connection, got %d and %d", b.switches, transport.cuts)
	}
	if len(b.blocks) != len(best)-1 {
		t.Fatalf("want %d blocks, got %d", len(best)-1, len(b.blocks))
	}
	for i, block := range b.blocks {
		if !bytes.Equal(block.Raw(), rawOf(t, n, best[i+1].Tip.Hash)) {
			t.Errorf("height %d: want block %s, got %s", i+1, best[i+1].Tip.Hash, block.Hash)
		}
	}
}

// readSSE returns a reader of the messages of server-sent events.
func readSSE(t *testing.T, url string, lines ...string) func() client.Message {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "GET", url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Set(name, value)
	}
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || kind != "text/event-stream" {
		t.Fatalf("want a stream, got %s, %s", resp.Status, kind)
	}
	stream := bufio.NewReader(resp.Body)
	return func() client.Message {
		t.Helper()
		m := client.Message{}
		for {
			line, err := stream.ReadString('\n')
			if err != nil {
				t.Fatalf("the stream ends: %v", err)
			}
			switch name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); name {
			case "id":
				m.ID = value
			case "event":
				m.Event = client.EventKind(value)
			case "data":
				m.Data = json.RawMessage(value)
			case "":
				return m
			default:
				t.Fatalf("unknown line %q", line)
			}
		}
	}
}

// readWebSocket returns a reader of the messages of a WebSocket.
func readWebSocket(t *testing.T, url string) func() client.Message {
	t.Helper()
	conn, resp, err := websocket.Dial(t.Context(), url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		t.Errorf("got %s", resp.Status)
	}
	conn.SetReadLimit(16 << 20)
	t.Cleanup(func() { _ = conn.CloseNow() })
	return func() client.Message {
		t.Helper()
		_, raw, err := conn.Read(t.Context())
		if err != nil {
			t.Fatalf("the stream ends: %v", err)
		}
		m := client.Message{}
		if err := json.Unmarshal(raw, &m); err != nil {
			t.Fatalf("%v: %q", err, raw)
		}
		return m
	}
}

// TestBothKindsOfStreamSendTheSameEvents starts at a reverted branch, and continues with new
// events.
func TestBothKindsOfStreamSendTheSameEvents(t *testing.T) {
	n := newNode(t)
	left := n.grow(t, n.ledger.Tip(), "left", 4)
	won := n.grow(t, left[1], "won", 5)
	url, _ := serve(t, n)
	from := url + "/v1/events?from=" + client.EventID(left[4].Tip.Cursor())
	want := []client.Message{startAt(left[4].Tip.Cursor())}
	for i := 4; i > 1; i-- {
		want = append(want, client.Message{Event: "revert", ID: client.EventID(left[i-1].Tip.Cursor()), Data: left[i].Tip.Canonical()})
	}
	for _, s := range won[1:] {
		want = append(want, client.Message{Event: "block", ID: client.EventID(s.Tip.Cursor()), Data: rawOf(t, n, s.Tip.Hash)})
	}
	streams := map[string]func() client.Message{
		"server-sent events": readSSE(t, from),
		"resumed":            readSSE(t, url+"/v1/events?from=genesis", "Last-Event-ID: "+client.EventID(left[4].Tip.Cursor())),
		"websocket":          readWebSocket(t, from),
	}
	check := func(want client.Message) {
		t.Helper()
		for name, read := range streams {
			if got := read(); got.Event != want.Event || got.ID != want.ID || !bytes.Equal(got.Data, want.Data) {
				t.Fatalf("%s: want %s %s %s\ngot %s %s %s", name, want.Event, want.ID, want.Data, got.Event, got.ID, got.Data)
			}
		}
	}
	for _, m := range want {
		check(m)
	}
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "<&>\u2028\\"}))
	check(client.Message{Event: "transaction", Data: fmt.Appendf(nil, `{"id":"%s","transaction":%s}`, tx.ID(), tx.Raw())})
	b := n.mine(t, testAddress)
	check(client.Message{Event: "block", ID: client.EventID(b.Cursor()), Data: b.Raw()})
}

// startAt returns the first event of a stream. It has data, because an EventSource drops events without any.
func startAt(c chain.Cursor) client.Message {
	return client.Message{Event: "start", ID: client.EventID(c), Data: fmt.Appendf(nil, `{"height":%d,"hash":"%s"}`, c.Height, c.Hash)}
}

func TestStreamStartsAtTheTipByDefault(t *testing.T) {
	n := newNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 3)
	url, _ := serve(t, n)
	read := readSSE(t, url+"/v1/events")
	if m, want := read(), startAt(states[3].Tip.Cursor()); !reflect.DeepEqual(m, want) {
		t.Errorf("want %s, got %s", want, m)
	}
	next := n.grow(t, states[3], "", 1)[1]
	if m := read(); m.Event != "block" || m.ID != client.EventID(next.Tip.Cursor()) {
		t.Errorf("want the next block, got %+v", m)
	}
	all := readSSE(t, url+"/v1/events?from=genesis")
	all()
	if m := all(); m.ID != client.EventID(states[1].Tip.Cursor()) {
		t.Errorf("from genesis: want block 1 first, got %+v", m)
	}
}

func TestClientGetsOnlyTheKindsThatItNames(t *testing.T) {
	n := newNode(t)
	url, c := serve(t, n)
	transactions := readSSE(t, url+"/v1/events?kinds=transaction,final")
	blocks, stop := iter.Pull2(c.Events(t.Context(), n.Rules().Genesis().Cursor(), client.EventBlock))
	defer stop()
	if m := transactions(); m.Event != client.EventStart {
		t.Fatalf("want the start, got %+v", m)
	}
	for i := range 3 {
		tx := n.add(t, n.sign(byte(i+1), chain.Transaction{}))
		if m := transactions(); m.Event != client.EventTransaction || !strings.Contains(string(m.Data), tx.ID().String()) {
			t.Errorf("want transaction %s, got %+v", tx.ID(), m)
		}
		b := n.mine(t, testAddress)
		if e, err, _ := blocks(); err != nil || e.Kind != client.EventBlock || e.Block.Hash != b.Hash {
			t.Errorf("want block %d, got %+v, %v", b.Height, e, err)
		}
	}
	resp, body := call(t, "GET", url+"/v1/events?kinds=block,blocks")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "block, transaction, peer, final")
}

// TestUnknownPositionsAreExplained checks that both kinds of stream say what to do.
func TestUnknownPositionsAreExplained(t *testing.T) {
	n := newMiner(t)
	tip := n.grow(t, n.ledger.Tip(), "", 2)[2].Tip
	url, c := serve(t, n)
	unknown := strings.Repeat("ab", 32)
	for _, row := range []struct {
		place  string
		status int
		words  string
	}{
		{"7:" + unknown, 410, "from=genesis"},
		{"1:" + tip.Hash.String(), 410, "from=genesis"},
		{"2", 422, "height:hash"},
		{"2:", 422, "height:hash"},
		{":" + unknown, 422, "height:hash"},
		{"-1:" + unknown, 422, "height:hash"},
		{"02:" + strings.ToUpper(unknown), 410, "from=genesis"},
		{"9007199254740992:" + unknown, 422, "height:hash"},
		{"latest", 422, "height:hash"},
	} {
		t.Run(row.place, func(t *testing.T) {
			resp, body := call(t, "GET", url+"/v1/events?from="+row.place)
			wantProblem(t, resp, body, row.status, row.words)
			resp, body = call(t, "GET", url+"/v1/events", "Last-Event-ID: "+row.place)
			wantProblem(t, resp, body, row.status, row.words)
			resp, body = call(t, "GET", url+"/v1/events?from="+row.place, upgrade...)
			wantProblem(t, resp, body, row.status, row.words)
		})
	}
	resp, body := call(t, "GET", url+"/v1/events", "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 7")
	wantProblem(t, resp, body, http.StatusBadRequest, "version")
	for _, err := range c.Events(t.Context(), chain.Cursor{Height: 7, Hash: tip.Hash}) {
		var p *client.Problem
		if !errors.Is(err, client.ErrUnknownBranch) || !errors.As(err, &p) || p.Status != http.StatusGone {
			t.Errorf("the client: got %v", err)
		}
	}
}

// TestPeerEventsAreSentAtOnce checks that peer events do not wait for a block.
func TestPeerEventsAreSentAtOnce(t *testing.T) {
	cfg := toyConfig()
	n := nodetest.Start(t, cfg)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	next, stop := iter.Pull2(c.Events(t.Context(), n.Rules().Genesis().Cursor()))
	defer stop()
	(&testNode{n.Node, n.Ledger()}).grow(t, n.Ledger().Tip(), "", 1)
	if e, err, _ := next(); err != nil || e.Kind != client.EventBlock {
		t.Fatalf("got %+v, %v", e, err) // the stream has begun
	}
	cfg.Bootstrap = n.Addrs()[:1]
	other := nodetest.Start(t, cfg)
	await := func(state client.PeerState) {
		t.Helper()
		for {
			e, err, _ := next()
			if err != nil {
				t.Fatal(err)
			}
			if e.Kind == client.EventPeer && e.Peer.ID == other.ID() && e.Peer.State == state {
				return
			}
		}
	}
	await(client.PeerConnected)
	other.Stop()
	await(client.PeerDisconnected)
}

// BenchmarkReplay follows a chain of empty blocks from genesis with the client.
func BenchmarkReplay(b *testing.B) {
	n := newNode(b)
	const blocks = 2000
	n.grow(b, n.ledger.Tip(), "", blocks)
	_, c := serve(b, n)
	for b.Loop() {
		for e, err := range c.Events(b.Context(), n.Rules().Genesis().Cursor()) {
			if err != nil {
				b.Fatal(err)
			}
			if e.At.Height == blocks {
				break
			}
		}
	}
	b.ReportMetric(float64(blocks)*float64(b.N)/b.Elapsed().Seconds(), "blocks/s")
}

func TestEventsWithHeadersHaveTheSameIDs(t *testing.T) {
	n := newNode(t)
	_, alice := keyOf(1)
	n.add(t, n.sign(1, chain.Transaction{Data: "skipped"}))
	b := n.mine(t, alice)
	url, _ := serve(t, n)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/v1/events?headers=true&from=genesis", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	want := []string{fmt.Sprintf("id: 1:%s", b.Hash), "event: block", "data: " + string(b.Canonical())}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() && lines.Text() != want[0] {
	}
	for _, line := range want {
		if lines.Text() != line {
			t.Errorf("want %s, got %s", line, lines.Text())
		}
		lines.Scan()
	}
}

// stalledClient takes an event only when the test reads it.
type stalledClient struct {
	events chan client.Message
	pings  chan struct{}
}

func (s *stalledClient) send(ctx context.Context, e client.Message) error {
	select {
	case s.events <- e:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *stalledClient) flush() error { return nil }

func (s *stalledClient) ping(context.Context) error {
	select {
	case s.pings <- struct{}{}:
	default:
	}
	return nil
}

// TestSlowClientGetsEveryEvent checks that the node neither waits for a slow client nor keeps
// events for it.
func TestSlowClientGetsEveryEvent(t *testing.T) {
	n := newNode(t)
	tip := n.ledger.Tip()
	f, err := newFollower(n.Node, tip.Tip.Cursor(), false)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	slow := &stalledClient{events: make(chan client.Message)}
	done := make(chan error, 1)
	go func() { done <- f.run(ctx, slow, heartbeat) }()
	if e := <-slow.events; e.Event != client.EventStart {
		t.Fatalf("got %+v", e)
	}
	const blocks = 300
	n.grow(t, tip, "", blocks)
	for i := range uint64(blocks) {
		e := <-slow.events
		if at, err := client.ParseEventID(e.ID); err != nil || e.Event != client.EventBlock || at.Height != i+1 {
			t.Fatalf("want block %d, got %s %s", i+1, e.Event, e.ID)
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("got %v", err)
	}
}

func TestIdleStreamSendsComments(t *testing.T) {
	n := newNode(t)
	tip := n.ledger.Tip().Tip
	f, err := newFollower(n.Node, tip.Cursor(), false)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := &stalledClient{make(chan client.Message, 1), make(chan struct{})}
	done := make(chan error, 1)
	go func() { done <- f.run(ctx, c, time.Millisecond) }()
	for range 3 {
		<-c.pings
	}
	cancel()
	<-done
	w := httptest.NewRecorder()
	if err := (sseWriter{deadlineRecorder{w}, http.NewResponseController(deadlineRecorder{w})}).ping(ctx); err != nil || w.Body.String() != ":\n\n" {
		t.Errorf("want a comment, got %q, %v", w.Body, err)
	}
}

type deadlineRecorder struct{ *httptest.ResponseRecorder }

func (deadlineRecorder) SetWriteDeadline(time.Time) error { return nil }

func TestStreamsEndProperlyWhenTheServerStops(t *testing.T) {
	s := New(newNode(t).Node, Config{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, l) }()
	url := "http://" + l.Addr().String() + eventsPath
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	conn, _, err := websocket.Dial(t.Context(), url, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }()
	if _, _, err := conn.Read(t.Context()); err != nil {
		t.Fatal(err)
	}
	cancel()
	if text, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(text), "event: start") {
		t.Errorf("the stream ended with %v: %q", err, text)
	}
	if _, _, err := conn.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusGoingAway {
		t.Errorf("the WebSocket ended with %v", err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestFailedStreamIsAborted checks that the client can tell a failed stream from a complete
// one.
func TestFailedStreamIsAborted(t *testing.T) {
	n := newNode(t)
	tip := n.ledger.Tip().Tip
	f, err := newFollower(n.Node, tip.Cursor(), false)
	if err != nil {
		t.Fatal(err)
	}
	f.at.Height = 7 // reading from here fails
	var log bytes.Buffer
	h := &handlers{node: n.Node, log: slog.New(slog.NewTextHandler(&log, nil))}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.stream(w, r, f) }))
	resp, err := http.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err == nil {
		t.Errorf("the stream ended properly: %q", body)
	}
	server.Close()
	if !strings.Contains(log.String(), "event stream failed") {
		t.Errorf("got log %q", log.String())
	}
}
