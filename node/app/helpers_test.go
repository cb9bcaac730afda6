package app

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// world is a real node whose blocks and decisions the test makes, so that nothing waits for a clock.
type world struct {
	t      *testing.T
	cfg    node.Config
	node   *nodetest.Node
	client *client.Client
}

func key(name string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))
}

func address(name string) chain.Address { return chain.AddressOf(key(name)[ed25519.SeedSize:]) }

// newWorld starts a chain. All have the same genesis, unless change makes it differ.
func newWorld(t *testing.T, change ...func(*chain.Params)) *world {
	cfg := nodetest.Config()
	cfg.Params.InitialDifficulty, cfg.Params.Timestamp, cfg.Params.Validators = 1, 1000, chain.Validators{address("validator"): 1}
	for _, f := range change {
		f(&cfg.Params)
	}
	cfg.FS, cfg.DataDir, cfg.Reach = vfs.NewMem(), "/data", false
	return startWorld(t, cfg)
}

func startWorld(t *testing.T, cfg node.Config) *world {
	n := nodetest.Start(t, cfg)
	return &world{t, cfg, n, api.New(n.Node, api.Config{}).Client()}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
			t.Fatalf("want one line with %q, got %v", part, err)
		}
	}
}

// submit puts a transaction into the pool.
func (w *world) submit(from string, t chain.Transaction) chain.Hash {
	w.t.Helper()
	account, err := w.node.Ledger().Account(address(from))
	check(w.t, err)
	t.Nonce = account.NextNonce
	tx := w.node.Rules().Sign(t, key(from).Seed())
	check(w.t, w.node.SubmitTransaction(w.t.Context(), tx))
	return tx.ID()
}

// block adds a block with the pool, and with ann's transactions for the application "test".
func (w *world) block(data ...string) (ids []chain.Hash) {
	w.t.Helper()
	for _, d := range data {
		ids = append(ids, w.submit("ann", chain.Transaction{Data: "lp2p.app:test:" + d}))
	}
	check(w.t, w.mine())
	return ids
}

func (w *world) mine() error {
	b, _, err := w.node.Ledger().Template(address("validator"), "")
	if err != nil {
		return err
	}
	h := b.Header
	h.Hash = h.ComputeHash()
	_, err = w.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(h, b.Transactions))
	return err
}

// finalize makes the tip final.
func (w *world) finalize() error {
	l := w.node.Ledger()
	tip, final := l.Tip().Tip, l.Final()
	set := final.Validators.Hash()
	vote := chain.NewVote(address("validator"), final.Seq+1, 0, chain.Finalize, chain.Candidate{Block: tip.Hash, Height: tip.Height, Next: set})
	vote.Sign(w.node.Rules().Genesis().Hash, set, key("validator").Seed())
	return l.Finality().Finalize(chain.Handover{Certificate: &chain.Certificate{
		Block: tip.Hash, Height: tip.Height, Next: set, Seq: vote.Seq,
		Signatures: map[chain.Address]chain.Signature{vote.From: vote.Signature},
	}})
}

// final is block, and makes the block final.
func (w *world) final(data ...string) []chain.Hash {
	w.t.Helper()
	ids := w.block(data...)
	check(w.t, w.finalize())
	nodetest.Await(w.t, "the status", func() bool {
		f, _ := w.node.Finality()
		return f.Final.Height == w.node.State().Height
	})
	return ids
}

// produce makes a final block whenever the pool has transactions, until the test ends.
func (w *world) produce() {
	var running sync.WaitGroup
	w.t.Cleanup(running.Wait)
	running.Go(func() {
		for w.t.Context().Err() == nil {
			changed := w.node.Ledger().Changed()
			if w.pending() > 0 {
				if err := errors.Join(w.mine(), w.finalize()); err != nil {
					w.t.Error(err)
					return
				}
			}
			select {
			case <-changed:
			case <-w.t.Context().Done():
			}
		}
	})
}

func (w *world) pending() int { return len(w.node.Ledger().Transactions().TransactionIDs(1000)) }

// instance is a running App.
type instance struct {
	*App
	t     *testing.T
	ended func() error // waits for Run
	log   *logBuffer
}

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// start runs the application "test" on a disk. It does not poll, so only events wake it.
func (w *world) start(fs vfs.FS, apply func(State, Transaction) (string, error), change ...func(*App)) *instance {
	w.t.Helper()
	log := &logBuffer{}
	a, err := open(w.t.Context(), w.client, Config{Name: "test", Apply: apply, Logger: slog.New(slog.NewTextHandler(log, nil))}, fs)
	check(w.t, err)
	a.poll = time.Hour
	for _, f := range change {
		f(a)
	}
	ended := make(chan error, 1)
	go func() { ended <- a.Run(context.Background()) }()
	w.t.Cleanup(func() {
		if w.t.Failed() {
			w.t.Log(log.text.String())
		}
		if err := a.Close(); err != nil && a.db.Failure() == nil {
			w.t.Error(err)
		}
	})
	return &instance{a, w.t, sync.OnceValue(func() error { return <-ended }), log}
}

// at waits for a height, and returns the state as text.
func (i *instance) at(height uint64) (state string) {
	i.t.Helper()
	check(i.t, i.Wait(i.t.Context(), func(v View) bool {
		state = list(v, "", "")
		return v.Height() >= height
	}))
	return state
}

func (i *instance) want(height uint64, state string) {
	i.t.Helper()
	if got := i.at(height); got != state {
		i.t.Fatalf("at height %d: got the state %q, want %q", height, got, state)
	}
}

func (i *instance) outcome(id chain.Hash) Outcome {
	i.t.Helper()
	o, err := i.Outcome(i.t.Context(), id)
	check(i.t, err)
	return o
}

func list(v View, prefix, from string) string {
	var pairs []string
	for key, value := range v.Range(prefix, from) {
		pairs = append(pairs, key+"="+value)
	}
	return strings.Join(pairs, " ")
}

// count adds 1 to the counter that each word names. The word "refuse" refuses.
func count(s State, tx Transaction) (result string, err error) {
	for word := range strings.FieldsSeq(tx.Data) {
		if word == "refuse" {
			return "ignored", errors.New("as you wish")
		}
		value, _ := s.Get(word)
		n, _ := strconv.Atoi(value)
		result = strconv.Itoa(n + 1)
		s.Set(word, result)
	}
	return result, nil
}
