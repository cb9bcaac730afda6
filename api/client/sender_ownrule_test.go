package client_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// withOwnRule refuses the texts that begin with "bad", and panics for those that begin with "panic".
func withOwnRule(cfg *node.Config) {
	cfg.CheckTransaction = func(t chain.Transaction, _ uint64) error {
		switch {
		case strings.HasPrefix(t.Data, "bad"):
			return errors.New("a bad text")
		case strings.HasPrefix(t.Data, "panic"):
			panic("a bug of the program")
		}
		return nil
	}
}

// sendPastRule sends transactions, and requires that withOwnRule refuses its texts and that all others are pending.
func sendPastRule(t *testing.T, s *client.Sender, opts client.SendOptions, txs ...chain.Transaction) {
	t.Helper()
	sent, _ := s.Send(t.Context(), opts, txs...)
	for i, tx := range txs {
		p, _ := errors.AsType[*client.Problem](sent[i].Err)
		isRefused := sent[i].State == client.SendRefused && p != nil && p.Rule == "own"
		isBad := strings.HasPrefix(tx.Data, "bad") || strings.HasPrefix(tx.Data, "panic")
		if isBad != isRefused || !isBad && sent[i].State != client.SendPending {
			t.Errorf("%.10s is %s: %v", tx.Data, sent[i].State, sent[i].Err)
		}
	}
}

func TestRecordThatAnOwnRuleRefusesCostsOnlyItself(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	s := n.sender(client.SenderConfig{Dir: t.TempDir()})
	sendPastRule(t, s, noWait, records("a", "bad", "b", "panic", "bad", "c")...)
	sendPastRule(t, s, noWait, records("panic")...)
	sendPastRule(t, s, noWait, records("d")...)
	n.want("a", "b", "c", "d")
}

func TestRecordsKeepTheirNoncesIfTheAnswerWithARefusalIsLost(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	posts := 0
	n.api.HTTP.Transport = losing(func() bool { posts++; return posts == 1 })
	s := n.sender(client.SenderConfig{Dir: t.TempDir()})
	sendPastRule(t, s, noWait, records("a", "bad", "b", "panic", "bad", "c")...)
	sendPastRule(t, s, noWait, records("panic")...)
	sendPastRule(t, s, noWait, records("d", "e", "f", "g")...)
	n.want("a", "d", "b", "e", "f", "c", "g")
}

func TestCallThatWaitsBehindARefusedRecordLearnsWhatFreesIt(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	other := client.NewSender(client.New(n.api.Redacted()), senderKey, client.SenderConfig{})
	posts := 0
	n.api.HTTP.Transport = losing(func() bool { posts++; return posts == 1 })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var reason string
	sent, _ := n.sender(client.SenderConfig{}).Send(ctx, client.SendOptions{Progress: func(p client.SendProgress) {
		if reason == "" && client.CodeOf(p.Delay) == client.CodeLeftOut {
			reason = p.Delay.Error()
			send(t, other, noWait, "next")
			n.mine(client.SettledConfirmations)
		}
	}}, records("bad", "a")...)
	if sent[1].State != client.SendRecorded || !strings.Contains(reason, "lp2pnode record --text nonce-0") {
		t.Errorf("the record is %s, after the reason %q", sent[1].State, reason)
	}
	n.want("next", "a")
}

func TestPaymentBehindARefusedRecordIsPaid(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	payment := chain.Transaction{To: chain.Address(n.ID()), Amount: 1, Data: "paid"}
	sendPastRule(t, n.sender(client.SenderConfig{}), noWait, append(records("bad"), payment)...)
	n.want("paid")
}

func TestConcurrentCallsPassThoseThatAnOwnRuleRefuses(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	s := n.sender(client.SenderConfig{})
	var calls sync.WaitGroup
	for _, text := range slices.Repeat([]string{"a", "bad", "a", "a", "panic"}, 4) {
		calls.Go(func() { sendPastRule(t, s, noWait, records(text)...) })
	}
	calls.Wait()
	n.want(slices.Repeat([]string{"a"}, 12)...)
}

func TestRepeatedCallPassesARefusedRecordThatTheOutboxHasKept(t *testing.T) {
	for _, repeated := range [][]string{{"bad", "a", "b"}, {"a", "b"}, {}} {
		n := newTestNode(t, withOwnRule)
		cfg := client.SenderConfig{Dir: t.TempDir()}
		ctx, interrupt := context.WithCancel(t.Context())
		n.api.HTTP.Transport = losing(func() bool { interrupt(); return true })
		if sent, err := n.sender(cfg).Send(ctx, once, records("bad", "a", "b")...); sent[1].State != client.SendUnknown {
			t.Fatalf("got %+v, %v", sent, err)
		}
		n.api = client.New(n.api.Redacted())
		sendPastRule(t, n.sender(cfg), once, records(repeated...)...)
		sendPastRule(t, n.sender(cfg), noWait, records("c")...)
		n.want("c", "a", "b")
		if batches, _ := filepath.Glob(filepath.Join(cfg.Dir, "*", "*.jsonl")); len(batches) == 0 {
			t.Error("the outbox has lost the pending records")
		}
	}
}

// TestRecordThatTheNodeHoldsKeepsItsNonceWhenARuleBegins loses the response to a batch that the node has accepted. The
// rule then begins, and the node refuses the first record when it comes again, but still has the second.
func TestRecordThatTheNodeHoldsKeepsItsNonceWhenARuleBegins(t *testing.T) {
	var hasBegun atomic.Bool
	n := newTestNode(t, func(cfg *node.Config) {
		cfg.CheckTransaction = func(t chain.Transaction, _ uint64) error {
			if t.Data == "bad" && hasBegun.Load() {
				return errors.New("a bad text")
			}
			return nil
		}
	})
	n.api.HTTP.Transport = losing(func() bool {
		if hasBegun.Swap(true) {
			return false
		}
		n.mine(1)
		return true
	})
	s := n.sender(client.SenderConfig{})
	_, _ = s.Send(t.Context(), noWait, records("bad", "a")...)
	sendPastRule(t, s, noWait, records("b")...)
	n.want("b", "a")
}

// TestRefusalReachesTheEndOfALargeBatch has more bytes than the API takes at a time, and than one request may have.
func TestRefusalReachesTheEndOfALargeBatch(t *testing.T) {
	tier.Need(t, tier.Slow)
	n := newTestNode(t, withOwnRule, func(cfg *node.Config) {
		cfg.Params.MaxBlockBytes = 1 << 20
		cfg.Params.MaxDataBytes = 500_000
	})
	texts := append([]string{"bad"}, slices.Repeat([]string{strings.Repeat("x", 450_000)}, 10)...)
	n.api.HTTP.Transport = losing(func() bool {
		if gap := n.Ledger().Pool().Gap(owner); gap.Stranded > 0 {
			t.Errorf("records wait behind a gap: %+v", gap)
		}
		return false
	})
	sendPastRule(t, n.sender(client.SenderConfig{}), noWait, records(texts...)...)
}

func TestResumedRecordsWaitBehindARefusedOne(t *testing.T) {
	n := newTestNode(t, withOwnRule)
	cfg := client.SenderConfig{Dir: t.TempDir()}
	ctx, interrupt := context.WithCancel(t.Context())
	n.api.HTTP.Transport = losing(func() bool { interrupt(); return true })
	_, _ = n.sender(cfg).Send(ctx, noWait, records("bad", "a", "b")...)

	n.api = client.New(n.api.Redacted())
	sent, _ := n.sender(cfg).Resume(t.Context(), noWait, chain.Hash{})
	want := []client.SendState{client.SendRefused, client.SendPending, client.SendPending}
	if !slices.EqualFunc(sent, want, func(s client.Sent, state client.SendState) bool { return s.State == state }) {
		t.Fatalf("want %s, got %+v", want, sent)
	}
	if kept, err := n.sender(cfg).Resume(t.Context(), noWait, chain.Hash{}); len(kept) != 2 || err != nil {
		t.Fatalf("want the two valid records in the outbox, got %+v, %v", kept, err)
	}
	sendPastRule(t, n.sender(cfg), noWait, records("c")...)
	n.want("c", "a", "b")
}

func TestRecordsBehindARefusedOneOutlastTheMempool(t *testing.T) {
	dear := strings.Repeat("d", 1500) // Its fee would replace a waiting record.
	for _, pause := range []time.Duration{11 * time.Minute, 24 * time.Hour} {
		n := newTestNode(t, withOwnRule, func(cfg *node.Config) { cfg.MinFee = 1 })
		cfg := client.SenderConfig{Dir: t.TempDir()}
		posts := 0
		n.api.HTTP.Transport = losing(func() bool { posts++; return posts == 1 })
		sendPastRule(t, n.sender(cfg), noWait, records("bad", "a", "bad", "b")...)
		for _, next := range [][]string{{"c"}, {"e", dear, "f"}} {
			n.mine(1)
			n.Ledger().Pool().Expire(time.Now().Add(pause))
			batches, _ := filepath.Glob(filepath.Join(cfg.Dir, "*", "*.jsonl"))
			for _, batch := range batches {
				if err := os.Chtimes(batch, time.Time{}, time.Now().Add(-pause)); err != nil {
					t.Fatal(err)
				}
			}
			sendPastRule(t, n.sender(cfg), noWait, records(next...)...)
		}
		n.want("c", "a", "e", "b", dear, "f")
	}
}
