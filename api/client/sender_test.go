package client_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var (
	senderKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	owner     = chain.AddressOf(senderKey.Public().(ed25519.PublicKey))
	noWait    = client.SendOptions{NoWait: true}
	once      = client.SendOptions{NoWait: true, Once: true}
)

// testNode is a node without peers, whose blocks the test makes and passes on. It takes 64
// transactions of a key at a time.
type testNode struct {
	*node.Node
	t   *testing.T
	api *client.Client
}

func newTestNode(t *testing.T, changes ...func(*node.Config)) *testNode {
	cfg := nodetest.Config()
	cfg.Mine = true // so it needs no peers; it does not run
	p := &cfg.Params
	p.Timestamp, p.InitialDifficulty, p.MaxBlockBytes, p.MaxDataBytes = 1_700_000_000_000, 2, 16_384, 2000
	p.Allocations = map[chain.Address]uint64{owner: 1000}
	for _, change := range changes {
		change(&cfg)
	}
	n := nodetest.Open(t, cfg)
	server := httptest.NewServer(api.New(n, api.Config{}))
	t.Cleanup(server.Close)
	return &testNode{n, t, client.New(server.URL)}
}

func (n *testNode) sender(cfg client.SenderConfig) *client.Sender {
	return client.NewSender(n.api, senderKey, cfg)
}

// mine makes blocks, and gives them to the others too.
func (n *testNode) mine(count int, others ...*testNode) {
	for range count {
		b, _, err := n.Ledger().Template(chain.Address(n.ID()), "")
		if err != nil {
			n.t.Fatal(err)
		}
		for b.Hash = b.ComputeHash(); n.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
			b.Nonce++
		}
		for _, to := range append(others, n) {
			if _, err := to.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(b.Header, b.Transactions)); err != nil {
				n.t.Fatal(err)
			}
		}
	}
}

// mining returns options that call first when the node has the transaction, and then make blocks.
func (n *testNode) mining(first func(id chain.Hash)) client.SendOptions {
	var begin sync.Once
	return client.SendOptions{Progress: func(p client.SendProgress) {
		begin.Do(func() { first(p.Next) })
		n.mine(2)
	}}
}

// want empties the pool into a block, and compares the texts in the chain.
func (n *testNode) want(texts ...string) {
	n.t.Helper()
	n.mine(1)
	h, err := n.api.History(n.t.Context(), owner, "", 100)
	if err != nil {
		n.t.Fatal(err)
	}
	var got []string
	for _, e := range slices.Backward(h.Entries) {
		got = append(got, e.Transaction.Data)
	}
	if pool := n.Ledger().Pool().Len(); !slices.Equal(got, texts) || pool > 0 {
		n.t.Errorf("want %q, got %q and %d in the pool", texts, got, pool)
	}
}

func records(texts ...string) (txs []chain.Transaction) {
	for _, text := range texts {
		txs = append(txs, chain.Transaction{Data: text})
	}
	return txs
}

func send(t *testing.T, s *client.Sender, opts client.SendOptions, texts ...string) []client.Sent {
	t.Helper()
	sent, err := s.Send(t.Context(), opts, records(texts...)...)
	if err != nil {
		t.Error(err)
	}
	return sent
}

// losing is a transport that loses the response to a submission if the function returns true.
type losing func() bool

func (lose losing) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err == nil && r.Method == http.MethodPost && lose() {
		return nil, errors.Join(io.ErrUnexpectedEOF, resp.Body.Close())
	}
	return resp, err
}

func TestGoroutinesSendMoreThanThePoolTakes(t *testing.T) {
	tier.Need(t, tier.Slow)
	n := newTestNode(t)
	s, ids := n.sender(client.SenderConfig{Fee: new(uint64(1))}), make(chan chain.Hash, 90)
	for range cap(ids) {
		go func() { ids <- send(t, s, client.SendOptions{}, "x")[0].Transaction.ID() }()
	}
	nodetest.Await(t, "a full pool", func() bool { return n.Ledger().Pool().Len() == 64 })
	nodetest.Await(t, "all results", func() bool { n.mine(1); return len(ids) == cap(ids) })
	n.want(slices.Repeat([]string{"x"}, cap(ids))...)
}

func TestEqualTextsWithOneNonceStaySeparate(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	send(t, b.sender(client.SenderConfig{}), noWait, "x")
	send(t, a.sender(client.SenderConfig{}), a.mining(func(chain.Hash) { b.mine(1, a) }), "x")
	a.want("x", "x")
}

func TestRecordThatAReorgDisplacesIsSentAgain(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	send(t, b.sender(client.SenderConfig{}), noWait, "rival")
	send(t, a.sender(client.SenderConfig{}), a.mining(func(chain.Hash) { a.mine(2); b.mine(3, a) }), "x")
	a.want("rival", "x")
}

// TestRivalThatIsNotSettledFreesNoNonce lets the rival win first, and then lose in a reorg.
func TestRivalThatIsNotSettledFreesNoNonce(t *testing.T) {
	a, b, c := newTestNode(t), newTestNode(t), newTestNode(t)
	send(t, b.sender(client.SenderConfig{}), noWait, "rival")
	var first chain.Hash
	reorg := sync.OnceFunc(func() { c.mine(7, a) })
	send(t, a.sender(client.SenderConfig{}), client.SendOptions{Progress: func(p client.SendProgress) {
		if first == (chain.Hash{}) {
			first = p.Next
			e, _ := a.Ledger().Pool().Get(first)
			if _, err := c.api.Submit(t.Context(), e.Transaction); err != nil {
				t.Fatal(err)
			}
			b.mine(5, a)
		} else if p.Next != first {
			if reorg(); p.Pending > 0 {
				t.Fatal("the record was signed again")
			}
		}
	}}, "x")
	a.want("x")
}

func TestLostResponseDoublesNothing(t *testing.T) {
	n, posts := newTestNode(t), 0
	n.api.HTTP.Transport = losing(func() bool { posts++; return posts == 1 })
	send(t, n.sender(client.SenderConfig{}), noWait, "a", "b")
	n.want("a", "b")
}

// TestInterruptedCallContinuesThroughAnotherNode needs the outbox: b knows nothing of a's pool.
func TestInterruptedCallContinuesThroughAnotherNode(t *testing.T) {
	a, b, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	ctx, interrupt := context.WithCancel(t.Context())
	a.api.HTTP.Transport = losing(func() bool { interrupt(); return true })
	if sent, err := a.sender(cfg).Send(ctx, once, records("a", "b")...); !errors.Is(err, client.ErrUndecided) || sent[1].State != client.SendUnknown {
		t.Fatalf("got %+v, %v", sent, err)
	}
	send(t, b.sender(cfg), once, "new", "a", "b")
	a.mine(1, b)
	b.want("a", "b", "new")
	b.mine(6)
	send(t, b.sender(cfg), noWait, "next")
	if left, _ := filepath.Glob(filepath.Join(cfg.Dir, "*", "*.jsonl")); len(left) != 1 {
		t.Errorf("want only the pending batch in the outbox, got %q", left)
	}
}

func TestProgramsOfOneMachineDoNotCompeteForNonces(t *testing.T) {
	a, b, dir := newTestNode(t), newTestNode(t), t.TempDir()
	send(t, a.sender(client.SenderConfig{Dir: dir}), noWait, "free")
	send(t, b.sender(client.SenderConfig{Dir: dir, Fee: new(uint64(5))}), noWait, "paid")
	b.want("free", "paid")
}

func TestOnceFindsRecordsWithoutAnOutbox(t *testing.T) {
	n := newTestNode(t)
	texts := strings.Split("abcdefghijklm", "") // more than the first page of the history
	send(t, n.sender(client.SenderConfig{Fee: new(uint64(1))}), once, append(texts, "a")...)
	for _, state := range []client.SendState{client.SendPending, client.SendRecorded} {
		for _, text := range []string{"a", "m"} {
			if got := send(t, n.sender(client.SenderConfig{}), once, text)[0]; !got.Reused || got.State != state {
				t.Errorf("%s: want it reused and %s, got %+v", text, state, got)
			}
		}
		n.mine(6)
	}
	n.want(texts...)
}

func TestRefusalsLeaveNoGapAndNothingBehind(t *testing.T) {
	n := newTestNode(t)
	s := n.sender(client.SenderConfig{Dir: t.TempDir(), Fee: new(uint64(400))})
	sent, _ := s.Send(t.Context(), noWait, records("a", strings.Repeat("x", 2001), "\xff", "b", "unpaid", "unpaid too")...)
	for i, got := range sent {
		if refused := i != 0 && i != 3; refused != (got.State == client.SendRefused) || refused != (got.Err != nil) {
			t.Errorf("record %d: got %+v", i, got)
		}
	}
	send(t, n.sender(client.SenderConfig{}), noWait, "next")
	n.want("a", "b", "next")
}

func TestWaitingSenderAcceptsTheReplacement(t *testing.T) {
	n, producer := newTestNode(t), newTestNode(t)
	sent := send(t, n.sender(client.SenderConfig{}), n.mining(func(id chain.Hash) {
		producer.mine(4, n)
		if stuck, err := n.api.Stuck(t.Context(), id, 0); stuck != nil || err != nil {
			t.Errorf("after four blocks: got %+v, %v", stuck, err)
		}
		producer.mine(1, n)
		stuck, err := n.api.Stuck(t.Context(), id, 0)
		if stuck == nil || stuck.Replace.ID() != id {
			t.Fatalf("after five blocks: got %+v, %v", stuck, err)
		}
		if _, err := n.sender(client.SenderConfig{}).Replace(t.Context(), noWait, chain.Hash{}, stuck.Fee); err != nil {
			t.Fatal(err)
		}
	}), "x", "y")
	if n.want("x", "y"); sent[1].Transaction.Fee != 1 {
		t.Errorf("got %s", sent[1].Transaction.Raw())
	}
}

func TestOutboxDoesNotStopAChainThatWasStartedAgain(t *testing.T) {
	old, fresh, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	send(t, old.sender(cfg), old.mining(func(chain.Hash) {}), "old")
	nodetest.Await(t, "a later tip", func() bool {
		fresh.mine(1)
		a, errA := old.api.Status(t.Context())
		b, errB := fresh.api.Status(t.Context())
		return errA == nil && errB == nil && b.TipTimestamp > a.TipTimestamp
	})
	send(t, fresh.sender(cfg), noWait, "new")
	fresh.want("new")
}

// TestNodeThatIsBehindGetsNothing matters because "old" would get nonce 1, which is free.
func TestNodeThatIsBehindGetsNothing(t *testing.T) {
	ahead, behind, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir(), RetryFor: time.Nanosecond}
	send(t, ahead.sender(cfg), ahead.mining(func(chain.Hash) {}), "old")
	if _, err := behind.sender(cfg).Send(t.Context(), once, records("new", "old")...); err == nil || !strings.Contains(err.Error(), "is behind") {
		t.Errorf("got %v", err)
	}
	behind.want()
}

func TestOutboxEntriesBelowTheMinimumFeeGetIn(t *testing.T) {
	for _, how := range []string{"repeat", "fee", "resume", "replace", "replace all"} {
		lost, n, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
		id := send(t, lost.sender(cfg), once, "a")[0].Transaction.ID()
		n.Ledger().Pool().SetMinFee(1)
		fee := uint64(1)
		if how == "fee" {
			fee, cfg.Fee = 3, &fee
		}
		var sent []client.Sent
		var err error
		switch s := n.sender(cfg); how {
		case "resume":
			sent, err = s.Resume(t.Context(), noWait, id)
		case "replace":
			sent, err = s.Replace(t.Context(), noWait, id, fee)
		case "replace all":
			sent, err = s.Replace(t.Context(), noWait, chain.Hash{}, fee)
		default:
			sent = send(t, s, once, "a", "a")
		}
		if err != nil || sent[0].Transaction.Fee != fee {
			t.Fatalf("%s: got %+v, %v", how, sent, err)
		}
		send(t, n.sender(cfg), once, "a", "b")
		n.want("a", "b")
	}
}

func TestRecordBelowTheMinimumFeeKeepsItsNonce(t *testing.T) {
	follower, n, cfg := newTestNode(t), newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	n.Ledger().Pool().SetMinFee(5)
	send(t, follower.sender(cfg), noWait, "free")
	if sent, _ := n.sender(cfg).Send(t.Context(), noWait, records("x")...); sent[0].State != client.SendRefused {
		t.Fatalf("got %+v", sent)
	}
	if _, err := n.sender(cfg).Resume(t.Context(), noWait, chain.Hash{}); err != nil {
		t.Fatal(err)
	}
	send(t, n.sender(cfg), noWait, "x")
	n.want("free", "x")
}

func TestLostReplacementWarnsOfTheWaitingCommand(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	send(t, b.sender(client.SenderConfig{}), noWait, "rival")
	s := a.sender(client.SenderConfig{})
	id := send(t, s, noWait, "x")[0].Transaction.ID()
	if _, err := s.Replace(t.Context(), a.mining(func(chain.Hash) { b.mine(1, a) }), id, 1); err == nil || !strings.Contains(err.Error(), "only if none did") {
		t.Errorf("got %v", err)
	}
	a.want("rival")
}
