package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// withValidators runs a test with four validators in virtual time.
func withValidators(t *testing.T, test func(*testing.T, *histories)) {
	tier.Need(t, tier.Simulation)
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	synctest.Test(t, func(t *testing.T) {
		h := newHistories(t, 1, true)
		defer h.close()
		test(t, h)
	})
}

func (h *histories) client(address string) *client.Client {
	c := client.New(address)
	c.HTTP.Transport = h.virtualNetwork
	return c
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestRefusalsOfOneNodeLeadToAnotherWithinFifteenSeconds(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		for _, refusal := range []struct {
			method     string // or "" for all
			status     int
			retryAfter string
			code       client.Code // of the node's own problem
		}{
			{http.MethodPost, 401, "", ""},
			{http.MethodPost, 403, "", ""},
			{http.MethodPost, 405, "", ""},
			{http.MethodPost, 429, "", ""},
			{http.MethodPost, 429, "1", ""},
			{http.MethodPost, 401, "", client.CodeTokenInvalid},
			{"", 403, "", ""},
			{"", 429, "", ""},
			{"", 429, "25", ""},
			{"", 401, "", client.CodeTokenInvalid},
		} {
			var refuses atomic.Bool
			c := client.New(h.address)
			c.HTTP.Transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
				if !refuses.Load() || r.URL.Host != virtualAddress(0) || refusal.method != "" && refusal.method != r.Method {
					return h.RoundTrip(r)
				}
				w := httptest.NewRecorder()
				w.Header().Set("Retry-After", refusal.retryAfter)
				if refusal.code != "" {
					w.Header().Set("Content-Type", "application/problem+json")
				}
				w.WriteHeader(refusal.status)
				fmt.Fprintf(w, `{"status":%d,"code":%q}`, refusal.status, refusal.code)
				response := w.Result()
				response.Request = r
				return response, nil
			})
			sender := client.NewSender(c, h.gatewayKey.Private(), client.SenderConfig{})
			before, err := sender.Record(t.Context(), "before")
			h.check(err)
			refuses.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			if r, err := sender.Record(ctx, "during"); err != nil || r.Transaction.Nonce != before.Transaction.Nonce+1 || c.Failover().InUse == 0 {
				t.Errorf("%+v: want the next record at another node, got %v and %+v", refusal, err, c.Failover())
			}
			cancel()
		}
	})
}

func TestOldReceiptCanBeReadWithoutAQuorumAfterItsNodeHasDied(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		c := h.client(h.address)
		held, err := client.NewSender(c, h.gatewayKey.Private(), client.SenderConfig{}).Record(t.Context(), "a")
		h.check(err)
		h.awaitOneLedger(h.nodes)
		h.nodes[0].stop()
		h.nodes[3].stop()
		time.Sleep(5 * time.Second)
		began := time.Now()
		r, err := c.Receipt(t.Context(), chain.NewTransaction(held.Transaction).ID())
		if err != nil || r.Header != held.Header || time.Since(began) > 15*time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}

// The stream begins before the block that only its first node gets, or at that block.
func TestEventsRevertABlockThatTheNextNodeHasNeverSeen(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		follow := func(kinds ...client.EventKind) (events chan client.Event) {
			events = make(chan client.Event, 1000)
			go func() {
				defer close(events)
				for e, err := range h.client(h.address).Events(t.Context(), chain.Cursor{}, kinds...) {
					if err != nil {
						h.note("events: %v", err)
						return
					}
					events <- e
					if e.Kind == client.EventFinal && e.Final.Height > 4 {
						return
					}
				}
			}()
			time.Sleep(10 * time.Second)
			return events
		}
		early := follow(client.EventBlock, client.EventFinal)
		for _, n := range h.nodes[1:] {
			n.stop()
		}
		h.nodes[0].stop()
		h.nodes[0].cfg.MineAlone = true
		h.start(h.nodes[0])
		_, err := client.NewSender(h.client(virtualAddress(0)), h.gatewayKey.Private(), client.SenderConfig{}).
			Send(t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{Data: "only at the first node"})
		h.check(err)
		h.await("a block", func() bool { return h.nodes[0].Ledger().Tip().Tip.TxCount > 0 })
		lone := h.nodes[0].Ledger().Tip().Tip.Hash
		late, finals := follow(client.EventBlock, client.EventFinal), follow(client.EventFinal)
		time.Sleep(10 * time.Second)
		h.nodes[0].stop()
		for _, n := range h.nodes[1:] {
			h.start(n)
		}
		h.awaitOneLedger(h.nodes[1:])
		for i := range 4 {
			if !h.try(0, fmt.Sprintf("file-%d_", i)) {
				t.Fatal("cannot record")
			}
		}
		for name, events := range map[string]chan client.Event{"early": early, "late": late, "finals": finals} {
			var all []client.Event
			for e := range events {
				all = append(all, e)
			}
			reverts := slices.ContainsFunc(all, func(e client.Event) bool { return e.Kind == client.EventRevert && e.Header.Hash == lone })
			if len(all) == 0 || all[len(all)-1].Final.Height <= 4 || reverts == (name == "finals") {
				t.Errorf("%s: want the stream to go on, got %d events, with a revert: %v", name, len(all), reverts)
			}
		}
	})
}

// The writer accepts any recovery, as that of an application does, so it changes histories while its record waits.
func TestRecordThatWaitsBehindGivenUpNoncesIsFreed(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		recovery := h.loseQuorum(h.nodes[0])
		h.cut(0) // Otherwise its records reach the others by gossip.
		h.nodes[0].cfg.MineAlone = true
		h.adopt(h.nodes[0], recovery)
		h.nodes[1].stop() // The client follows the history of most nodes that answer.
		c := client.New(h.address)
		c.HTTP.Transport = h.virtualNetwork
		sender := client.NewSender(c, keys.Generate().Private(), client.SenderConfig{Dir: t.TempDir()})
		ctx, cancel := context.WithTimeout(guard.AcceptAll(t.Context()), 5*time.Minute)
		defer cancel()
		send := func(text string) error {
			_, err := sender.Send(ctx, client.SendOptions{}, chain.Transaction{Data: text})
			return err
		}
		h.check(send("lone-1"))
		h.check(send("lone-2"))
		h.nodes[0].stop()
		h.nodes[0].cfg.Mine = false // So the next record stays in its mempool.
		h.start(h.nodes[0])
		done := make(chan error)
		go func() { done <- send("waiting") }()
		h.await("the record", func() bool { return h.nodes[0].Ledger().Pool().Len() > 0 })
		h.ledger = h.nodes[1:]
		h.start(h.nodes[1])
		h.start(h.nodes[2])
		h.start(h.nodes[3])
		err := <-done
		if counts := h.counts(); err != nil || counts["waiting"] != 1 || counts["nonce-0"] != 1 || counts["nonce-1"] != 1 || counts["nonce-2"] != 0 {
			t.Errorf("want the record once, after two others, got %v and %v", counts, err)
		}
	})
}

func TestRecordThatWaitsAtALoneNodeIsRepeatedOnceOnTheLedger(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		recovery := h.loseQuorum(h.nodes[0])
		h.cut(0) // Otherwise its records reach the others by gossip.
		h.nodes[0].cfg.MineAlone = true
		h.adopt(h.nodes[0], recovery)
		h.named = []chain.Hash{recovery.Hash()}
		for _, name := range []string{"lone-1_", "lone-3_"} {
			if !h.try(0, name) {
				t.Fatal("cannot record at the lone node")
			}
		}
		h.nodes[0].stop()
		h.nodes[0].cfg.Mine = false // So the next record stays in its mempool.
		h.start(h.nodes[0])
		if h.try(0, "waiting-5_") || h.nodes[0].Ledger().Pool().Len() == 0 {
			t.Fatal("want a record that waits at the lone node")
		}
		h.named = nil // The user learns that the others have not agreed, and repeats the command.
		h.ledger = h.nodes[1:]
		h.start(h.nodes[2])
		h.start(h.nodes[3])
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		succeeded := h.recordFile(ctx, "waiting-5_")
		if counts := h.counts(); !succeeded || counts["waiting-5_"] != 1 {
			t.Errorf("want the record once, got %v", counts)
		}
	})
}

func TestRecoveryFlagAdmitsOnlyTheNamedRecovery(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		recovery := h.loseQuorum(h.nodes[0])
		h.adopt(h.nodes[0], recovery)
		hash := recovery.Hash().String()
		if _, _, errs := execute(t, h.env, "record", "--text", "x", "--key", "files", "--wait", "--api", virtualAddress(0)); !strings.Contains(errs, "a recovery that you have not named, "+hash) {
			t.Errorf("want a refusal without the flag, got %s", errs)
		}
		silent := roundTripFunc(func(r *http.Request) (*http.Response, error) { // like a faulty proxy, or a dishonest node
			response, err := h.RoundTrip(r)
			if err == nil {
				response.Header.Del("Lp2p-Height")
			}
			return response, err
		})
		for _, transport := range []http.RoundTripper{h.virtualNetwork, silent} {
			apiTransport = func() http.RoundTripper { return transport }
			for _, c := range []struct {
				flag string
				code int
				text string
			}{
				{"none", exitFailure, "a recovery that you have not named, " + hash},
				{strings.Repeat("1", 64), exitFailure, "a recovery that you have not named, " + hash},
				{hash, exitSuccess, ""},
				{"none," + hash, exitUsage, "--recovery: want hashes"},
				{"", exitUsage, "--recovery is empty"},
			} {
				var errs lockedText
				args := []string{"record", "--text", "x", "--key", "files", "--wait", "--api", virtualAddress(0), "--recovery", c.flag}
				code := run(t.Context(), args, h.env, strings.NewReader(""), io.Discard, &errs)
				if code != c.code || !strings.Contains(errs.text.String(), c.text) {
					t.Errorf("--recovery %q: want status %d and %q, got %d and %s", c.flag, c.code, c.text, code, &errs.text)
				}
			}
		}
	})
}

// The first half has the second batch, and loses. The log goes on in the other half, and each run is a new process.
func TestLogGetsBackTheBatchThatASplitHasLost(t *testing.T) {
	tier.Need(t, tier.Simulation)
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	synctest.Test(t, func(t *testing.T) {
		h := newHistories(t, 0, false)
		defer h.close()
		run := func() {
			if !h.command(t.Context(), "record @app.log --lines --key log --receipt @app.receipts") {
				t.Fatal("cannot record the log")
			}
		}
		run()
		h.cut(1, 3)
		h.appendLine()
		run()
		h.nodes[0].stop()
		h.nodes[2].stop()
		time.Sleep(time.Minute)
		h.appendLine()
		run()
		h.cut()
		h.start(h.nodes[0])
		h.start(h.nodes[2])
		h.awaitOneLedger(h.nodes)
		run()
		h.awaitValidLog()
		if left, _ := filepath.Glob(filepath.Join(h.dir, ".*")); len(left) > 0 {
			t.Errorf("want no hidden file, got %v", left)
		}
	})
}

func TestBalancerThatTakesTurnsStarvesNoRecord(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		h.cut(1)
		h.await("a node that knows it", func() bool { code, _ := h.nodes[1].CutOff(); return code != "" })
		for name, other := range map[string]http.RoundTripper{
			"a node that lags": h.nodes[1].api.Load(),
			"status 502": roundTripFunc(func(*http.Request) (*http.Response, error) {
				w := httptest.NewRecorder()
				w.WriteHeader(http.StatusBadGateway)
				return w.Result(), nil
			}),
		} {
			var turn atomic.Int64
			c := client.New(balancerAddress)
			c.HTTP.Transport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
				if turn.Add(1)%2 == 0 {
					return other.RoundTrip(r)
				}
				return h.nodes[0].api.Load().RoundTrip(r)
			})
			sender := client.NewSender(c, h.gatewayKey.Private(), client.SenderConfig{})
			for i := range 5 {
				text := fmt.Sprint(name, i)
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				if _, err := sender.RecordOnce(ctx, text); err != nil || h.countsAt(0)[text] != 1 {
					t.Errorf("%s: want one record within 15 s, got %v", text, err)
				}
				cancel()
			}
		}
	})
}
