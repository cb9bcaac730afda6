package sim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// crashingLink carries a client's requests to the present run of a node.
type crashingLink struct {
	mu        sync.Mutex
	transport http.RoundTripper // nil while the node is down; guarded by mu
	run       context.Context   // ends with the run, and with it its streams; guarded by mu
	end       context.CancelFunc

	losesAnswer atomic.Bool // the next submission reaches the node, which is gone before it answers
}

func (l *crashingLink) connect(ctx context.Context, n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.transport = apiOf(n.Node).Client().HTTP.Transport
	l.run, l.end = context.WithCancel(ctx)
}

func (l *crashingLink) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.transport != nil {
		l.end()
		l.transport.(*http.Transport).CloseIdleConnections()
		l.transport = nil
	}
}

func (l *crashingLink) RoundTrip(r *http.Request) (*http.Response, error) {
	l.mu.Lock()
	transport, run := l.transport, l.run
	l.mu.Unlock()
	if transport == nil {
		return nil, io.ErrUnexpectedEOF
	}
	ctx, cancel := context.WithCancel(r.Context())
	context.AfterFunc(run, cancel)
	response, err := transport.RoundTrip(r.WithContext(ctx))
	if err == nil && r.Method == http.MethodPost && l.losesAnswer.Swap(false) {
		_ = response.Body.Close()
		l.cut()
		return nil, io.ErrUnexpectedEOF
	}
	return response, err
}

func TestValidRecordsPassRefusalsAReorgAndACrashExactlyOnce(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playRefusedRecords(t, seed) })
		})
	}
}

func playRefusedRecords(t *testing.T, seed uint64) {
	params := ToyChain(1)
	params.RetargetWindow = 0
	s := New(t, Config{Seed: seed, Chain: params, Log: slog.LevelError + 1})
	for i := range 2 {
		n := s.addNode()
		n.entries = addrsOf(s.Nodes[:i])
		n.configure = withOwnRule
		s.start(n)
	}
	home, other := s.Nodes[0], s.Nodes[1]
	time.Sleep(10 * time.Second)

	link := &crashingLink{}
	link.connect(t.Context(), home)
	defer link.cut()
	c := client.New("localhost")
	c.HTTP.Transport = link
	sender := client.NewSender(c, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), client.SenderConfig{RetryFor: time.Hour})

	want := map[string]int{}
	var open atomic.Int64
	// send begins a call with a refused record somewhere before its last one, and returns how many are refused.
	send := func() (refusals int) {
		var txs []chain.Transaction
		for range 2 + s.rng.IntN(5) {
			text := fmt.Sprint("reading ", len(want))
			want[text] = 1
			txs = append(txs, chain.Transaction{Data: text})
		}
		refusals = 1 + s.rng.IntN(2)
		for range refusals {
			txs = slices.Insert(txs, s.rng.IntN(len(txs)), chain.Transaction{Data: []string{"bad", "panic"}[s.rng.IntN(2)]})
		}
		open.Add(1)
		go func() {
			defer open.Add(-1)
			sent, _ := sender.Send(t.Context(), client.SendOptions{}, txs...)
			for i, tx := range txs {
				state := client.SendRecorded
				if tx.Data == "bad" || tx.Data == "panic" {
					state = client.SendRefused
				}
				if sent[i].State != state && t.Context().Err() == nil {
					t.Errorf("%s is %s: %v", tx.Data, sent[i].State, sent[i].Err)
				}
			}
		}()
		return refusals
	}
	mine := func(n *Node, count int) {
		for range count {
			time.Sleep(5 * time.Second)
			template, _, err := n.Ledger().Template(chain.Address(n.Node.ID()), "")
			must(0, err)
			must(0, n.Node.SubmitBlock(t.Context(), seal(template.Header, template.Transactions...)))
		}
	}

	send()
	send()
	mine(other, 1)
	s.RequireOneTip(time.Minute)

	s.Partition([]int{0}, []int{1})
	send()
	mine(home, 1+s.rng.IntN(2))
	mine(other, 3)
	s.Heal()
	s.RequireOneTip(5 * time.Minute)
	if len(home.Ledger().Stats().Depths) == 0 {
		t.Fatal("there was no reorg")
	}

	link.losesAnswer.Store(true)
	refusals := send()
	s.await("the submission", time.Minute, func() bool { return !link.losesAnswer.Load() })
	s.Crash(home)
	mine(other, s.rng.IntN(3))
	s.Restart(home)
	link.connect(t.Context(), home)
	s.RequireOneTip(5 * time.Minute)

	// The refusals in the lost answer have left their nonces unused.
	for i := range refusals {
		text := fmt.Sprint("next ", i)
		want[text] = 1
		must(sender.Send(t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{Data: text}))
	}
	for i := 0; open.Load() > 0; i++ {
		if i == 40 {
			t.Fatalf("%d calls still wait", open.Load())
		}
		mine(s.Nodes[s.rng.IntN(2)], 1)
	}
	s.RequireOneTip(time.Minute)
	for _, n := range s.Nodes {
		got := map[string]int{}
		for _, h := range n.headers() {
			for _, tx := range must(n.Ledger().Store().Block(h.Hash)).Transactions {
				got[tx.Data]++
			}
		}
		if !maps.Equal(got, want) || n.Ledger().Pool().Len() > 0 {
			t.Errorf("%s: want %v, got %v and %d in the mempool", n, want, got, n.Ledger().Pool().Len())
		}
	}
}
