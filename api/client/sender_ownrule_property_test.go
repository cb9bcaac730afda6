package client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sharedOutbox has a node with a rule of its own, and the outbox of several commands with one key.
type sharedOutbox struct {
	*testNode
	dir     string
	running sync.WaitGroup // commands and delayed submissions
}

// unreliableLink disturbs the submissions of one command.
type unreliableLink struct {
	*sharedOutbox
	rng  *rand.Rand
	kill func()
}

func (l *unreliableLink) RoundTrip(r *http.Request) (*http.Response, error) {
	direct := l.api.HTTP.Transport
	if r.Method != http.MethodPost {
		return direct.RoundTrip(r)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	r = r.Clone(l.t.Context())
	r.Body = io.NopCloser(bytes.NewReader(body))
	deliver := func() {
		if resp, err := direct.RoundTrip(r); err == nil {
			_ = resp.Body.Close()
		}
	}
	switch l.rng.IntN(5) {
	case 0: // The request is lost.
	case 1: // The answer is lost.
		deliver()
	case 2:
		delay := time.Duration(l.rng.IntN(8000)) * time.Millisecond
		l.running.Go(func() {
			time.Sleep(delay)
			deliver()
		})
	default:
		return direct.RoundTrip(r)
	}
	if l.rng.IntN(4) == 0 {
		l.kill()
	}
	return nil, io.ErrUnexpectedEOF
}

// command runs one call of a new Sender over an unreliable link, and kills it after a few seconds at the latest.
func (o *sharedOutbox) command(rng *rand.Rand, call func(context.Context, *client.Sender)) {
	ctx, kill := context.WithTimeout(o.t.Context(), time.Duration(1+rng.IntN(6))*time.Second+time.Microsecond)
	defer kill()
	c := client.New("localhost")
	c.HTTP.Transport = &unreliableLink{sharedOutbox: o, rng: rand.New(rand.NewPCG(rng.Uint64(), 0)), kill: kill}
	call(ctx, client.NewSender(c, senderKey, client.SenderConfig{Dir: o.dir}))
}

func TestSendersOfOneOutboxRecordEachValidRecordOnce(t *testing.T) {
	for seed := range uint64(tier.Size(12, 300, 3000)) {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playSharedOutbox(t, seed) })
		})
	}
}

func playSharedOutbox(t *testing.T, seed uint64) {
	cfg := nodetest.Config()
	cfg.Mine = true // so it needs no peers; it does not run
	cfg.Params.InitialDifficulty = 2
	withOwnRule(&cfg)
	cfg.Reach = false
	machine, err := simnet.NewNetwork(simnet.OneLAN(), seed).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9})
	if err != nil {
		t.Fatal(err)
	}
	cfg.Listen = []string{"/ip4/" + machine.Addr().String() + "/tcp/1"}
	cfg.Libp2p = machine.HostOptions()
	n := nodetest.Open(t, cfg)
	o := &sharedOutbox{testNode: &testNode{n, t, api.New(n, api.Config{}).Client()}, dir: t.TempDir()}
	defer o.api.HTTP.CloseIdleConnections()

	var mu sync.Mutex
	want := map[string]int{} // guarded by mu, like refusals
	refusals := 0
	// Nobody repeats a record that a call has left on its way, so only the outbox and the node can save it.
	send := func(ctx context.Context, s *client.Sender, opts client.SendOptions, texts []string) {
		sent, _ := s.Send(ctx, opts, records(texts...)...)
		mu.Lock()
		defer mu.Unlock()
		for i, text := range texts {
			if text[:3] == "bad" {
				refusals++
			} else if sent[i].Transaction != nil {
				want[text] = 1
			}
		}
	}
	batch := func(rng *rand.Rand, name string) []string {
		texts := []string{name + " a", name + " b", name + " c"}
		for i := range 1 + rng.IntN(2) {
			texts = slices.Insert(texts, rng.IntN(len(texts)), fmt.Sprint("bad ", name, i))
		}
		return texts
	}
	files := batch(rand.New(rand.NewPCG(seed, 0)), "file")
	for user := range 2 + seed%2 {
		o.running.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 1+user))
			for turn := range 3 {
				time.Sleep(time.Duration(rng.IntN(1_000_000)) * time.Microsecond)
				o.command(rng, func(ctx context.Context, s *client.Sender) {
					opts := client.SendOptions{NoWait: rng.IntN(2) == 0}
					switch rng.IntN(4) {
					case 0:
						_, _ = s.Resume(ctx, opts, chain.Hash{})
					case 1:
						send(ctx, s, opts, batch(rng, fmt.Sprint("reading ", user, turn)))
					default:
						opts.Once = true
						send(ctx, s, opts, files)
					}
				})
				o.mine(rng.IntN(4))
			}
		})
	}
	o.running.Wait()

	last := o.sender(client.SenderConfig{Dir: o.dir})
	for i := range refusals {
		send(t.Context(), last, noWait, []string{fmt.Sprint("next ", i)})
	}
	o.mine(1)
	history, err := o.api.History(t.Context(), owner, "", 100)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for _, e := range history.Entries {
		got[e.Transaction.Data]++
	}
	if left := n.Ledger().Pool().Len(); !maps.Equal(got, want) || left > 0 {
		t.Errorf("want %v,\ngot  %v, and %d in the mempool", want, got, left)
	}
}
