package api

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const upgradeHeaders = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"

// smallBuffers lets a few blocks fill the connection of a client that does not read.
type smallBuffers struct{ net.Listener }

func (l smallBuffers) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		err = conn.(*net.TCPConn).SetWriteBuffer(4096)
	}
	return conn, err
}

// A stream that does not end in time keeps its slot beyond maxQueueing, so the next one gets status 503.
func TestStreamIsReplacedWhateverItsClientDoes(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	n := newNode(t)
	n.grow(t, n.ledger.Tip(), strings.Repeat("x", 250), 1500)
	for name, row := range map[string]struct {
		query, headers, sends string
		isTLS                 bool
	}{
		"an idle WebSocket":           {headers: upgradeHeaders},
		"a full WebSocket":            {query: "?from=genesis", headers: upgradeHeaders},
		"a full WebSocket with TLS":   {query: "?from=genesis", headers: upgradeHeaders, isTLS: true},
		"one that has sent a message": {headers: upgradeHeaders, sends: "\x81\x81\x00\x00\x00\x00x"},
		"one within a message":        {headers: upgradeHeaders, sends: "\x81\x85\x00\x00\x00\x00x"},
		"full server-sent events":     {query: "?from=genesis"},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(n.Node, Config{})
			s.limits = newLimits(1)
			var served atomic.Pointer[httpguard.Transfer]
			handler := s.handler
			s.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				served.Store(httpguard.TransferOf(r.Context()))
				handler.ServeHTTP(w, r)
			})
			server := httptest.NewUnstartedServer(s)
			server.Listener = smallBuffers{server.Listener}
			defer server.Close()
			if row.isTLS {
				server.StartTLS()
			} else {
				server.Start()
			}
			conn, err := net.Dial("tcp", server.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if row.isTLS {
				conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
			}
			fmt.Fprintf(conn, "GET %s%s HTTP/1.1\r\nHost: %s\r\n%s\r\n", eventsPath, row.query, server.Listener.Addr(), row.headers)
			if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(conn, row.sends)
			if row.query != "" {
				nodetest.Await(t, "the connection to be full", func() bool {
					_, isWaiting := served.Load().RecentBytes()
					return isWaiting
				})
			}

			next, err := server.Client().Get(server.URL + eventsPath)
			if err != nil {
				t.Fatal(err)
			}
			defer next.Body.Close()
			if next.StatusCode != http.StatusOK {
				t.Errorf("the next stream gets %s", next.Status)
			}
		})
	}
}

func TestLimitOfStreamsGrowsWithThatOfConnections(t *testing.T) {
	for connections, want := range map[int]int{96: 256, 384: 256, 768: 512, 4096: 1024} {
		if got := streamLimit(connections); got != want {
			t.Errorf("%d connections: want %d streams, got %d", connections, want, got)
		}
	}
}

func TestThe257thStreamOfASmallMachineEndsTheOldestWithCode1001(t *testing.T) {
	s := New(newNode(t).Node, Config{})
	s.limits = newLimits(minStreams)
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	url := server.URL
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var oldest *websocket.Conn
	closed := make(chan error, 1)
	for i := range minStreams + 1 {
		conn, _, err := websocket.Dial(ctx, url+eventsPath, nil)
		if err != nil {
			t.Fatalf("stream %d: %v", i+1, err)
		}
		defer func() { _ = conn.CloseNow() }()
		if _, _, err := conn.Read(ctx); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			oldest = conn
			go func() {
				_, _, err := oldest.Read(ctx)
				closed <- err
			}()
		}
	}
	if err := <-closed; websocket.CloseStatus(err) != websocket.StatusGoingAway {
		t.Errorf("the oldest stream has ended with %v", err)
	}
}

func TestWebSocketThatSendsAMessageGetsCode1008(t *testing.T) {
	url, _ := serve(t, newNode(t))
	conn, _, err := websocket.Dial(t.Context(), url+eventsPath, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }()
	for err = conn.Write(t.Context(), websocket.MessageText, []byte("hello")); err == nil; {
		_, _, err = conn.Read(t.Context())
	}
	if websocket.CloseStatus(err) != websocket.StatusPolicyViolation {
		t.Errorf("the stream has ended with %v", err)
	}
}

// The ledger keeps its last full block for the streams, which lag behind by different numbers of events here.
func TestStreamsGetTheBlocksOfTheStoreThroughReorgs(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	random := rand.New(rand.NewPCG(3, 4))
	genesis := n.Rules().Genesis().Cursor()
	type stream struct {
		read func() client.Message
		at   chain.Cursor
	}
	var streams []*stream
	for _, query := range []string{"", "", "&headers=true"} {
		streams = append(streams, &stream{readSSE(t, url+"/v1/events?kinds=block&from=genesis"+query), genesis})
	}
	best := []chain.State{n.ledger.Tip()}
	for round := range 30 {
		length := len(best) + 1
		best = best[:len(best)-random.IntN(min(3, len(best)))]
		for len(best) < length {
			var txs []*chain.Transaction
			for range random.IntN(3) { // Each is the first one of its key.
				seed := make([]byte, 32)
				copy(seed, fmt.Sprint(random.Uint64()))
				txs = append(txs, n.Rules().Sign(chain.Transaction{Data: fmt.Sprint(round)}, seed))
			}
			parent := best[len(best)-1]
			h := parent.NextHeader(testAddress, fmt.Sprint(round), parent.Tip.Timestamp+1000)
			h.TxCount, h.TxRoot = chain.TxSummary(txs)
			for h.Hash = h.ComputeHash(); n.Rules().Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
				h.Nonce++
			}
			if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs)); err != nil {
				t.Fatal(err)
			}
			best = append(best, parent.Extend(&h))
		}
		for i, s := range streams {
			for isDue := round%(i+1) == 0; isDue && s.at != best[len(best)-1].Tip.Cursor(); {
				m := s.read()
				after, err := client.ParseEventID(m.ID)
				if err != nil {
					t.Fatal(err)
				}
				concerns := after
				if m.Event == client.EventRevert {
					concerns = s.at
				}
				stored, err := n.ledger.Store().Block(concerns.Hash)
				if err != nil {
					t.Fatal(err)
				}
				want := stored.Raw()
				if m.Event == client.EventRevert || i == 2 {
					want = stored.Header.Canonical()
				}
				if m.Event != client.EventStart && !bytes.Equal(m.Data, want) {
					t.Fatalf("stream %d, %s %s: want %s, got %s", i, m.Event, m.ID, want, m.Data)
				}
				s.at = after
			}
		}
	}
}
