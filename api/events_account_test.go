package api

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const payerKey, shopKey = 1, 2

var (
	_, payerAddress = keyOf(payerKey)
	_, shopAddress  = keyOf(shopKey)
)

// shopConfig is toyConfig with coins for the payer.
func shopConfig() node.Config {
	cfg := toyConfig()
	cfg.Params.Allocations = map[chain.Address]uint64{payerAddress: 1 << 40}
	return cfg
}

// extend adds a block with transactions to the ledger, so many milliseconds after its parent.
func (n *testNode) extend(t testing.TB, parent chain.State, note string, afterMS uint64, txs ...*chain.Transaction) chain.State {
	t.Helper()
	h := parent.NextHeader(testAddress, note, parent.Tip.Timestamp+afterMS)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	for h.Hash = h.ComputeHash(); n.Rules().Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
		h.Nonce++
	}
	if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs)); err != nil {
		t.Fatal(err)
	}
	return parent.Extend(&h)
}

// pay returns a payment of the payer.
func (n *testNode) pay(to chain.Address, nonce, amount uint64) *chain.Transaction {
	return n.sign(payerKey, chain.Transaction{To: to, Nonce: nonce, Amount: amount})
}

// shop is a program that follows its account. It stores its cursor together with its payments, and nothing else.
type shop struct {
	cursor   chain.Cursor
	payments []chain.Hash
}

// take applies an event.
func (s *shop) take(t *testing.T, e client.Event) {
	t.Helper()
	s.cursor = e.At
	if e.Account == nil {
		return
	}
	var ids []chain.Hash
	for _, tx := range e.Account.Transactions {
		ids = append(ids, tx.ID)
	}
	if e.Kind == client.EventBlock {
		s.payments = append(s.payments, ids...)
		return
	}
	kept := len(s.payments) - len(ids)
	if kept < 0 || !slices.Equal(s.payments[kept:], ids) {
		t.Fatalf("the revert of block %d has payments that were not the last", e.Account.Height)
	}
	s.payments = s.payments[:kept]
}

// accountStream opens the stream of the shop's account, and returns a reader of its events.
type accountStream func(t *testing.T, url string, from chain.Cursor, confirmations uint64) func() client.Event

// accountStreams are the ways to follow an account.
var accountStreams = map[string]accountStream{
	"server-sent events": rawAccountStream(func(t *testing.T, url string) func() client.Message { return readSSE(t, url) }),
	"WebSocket":          rawAccountStream(readWebSocket),
	"Go client": func(t *testing.T, url string, from chain.Cursor, confirmations uint64) func() client.Event {
		filter := client.EventFilter{Account: shopAddress, Confirmations: confirmations}
		next, stop := iter.Pull2(client.New(url).FilteredEvents(t.Context(), from, filter, client.EventBlock))
		t.Cleanup(stop)
		return func() client.Event {
			e, err, _ := next()
			if err != nil {
				t.Fatal(err)
			}
			return e
		}
	},
}

func rawAccountStream(open func(*testing.T, string) func() client.Message) accountStream {
	return func(t *testing.T, url string, from chain.Cursor, confirmations uint64) func() client.Event {
		url += fmt.Sprintf("/v1/events?kinds=block&account=%s&confirmations=%d", shopAddress, confirmations)
		if from != (chain.Cursor{}) {
			url += "&from=" + client.EventID(from)
		}
		read := open(t, url)
		return func() client.Event {
			m := read()
			at, err := client.ParseEventID(m.ID)
			e := client.Event{Kind: m.Event, At: at}
			if err == nil && m.Event != client.EventStart {
				err = json.Unmarshal(m.Data, &e.Account, json.RejectUnknownMembers(true))
			}
			if err != nil {
				t.Fatal(err)
			}
			return e
		}
	}
}

// modelBlock is a block of a shopModel, with what its branch has up to it.
type modelBlock struct {
	chain.State
	nonce    uint64       // the next one of the payer
	payments []chain.Hash // to the shop
}

// shopModel makes random blocks and reorgs, and knows which payments are confirmed.
type shopModel struct {
	random        *rand.Rand
	confirmations uint64
	best          []modelBlock
	wasConfirmed  map[chain.Cursor]bool
	shortenings   int // reorgs that have left a confirmed block on the best chain, with too few confirmations
}

func (m *shopModel) confirmed() modelBlock {
	return m.best[max(0, len(m.best)-int(m.confirmations))]
}

// mine adds blocks after the first ones of the best chain until they have won. Their pace changes the difficulty.
func (m *shopModel) mine(t *testing.T, n *testNode, kept int, paceMS uint64) {
	branch := slices.Clone(m.best[:kept])
	for hasWon := false; !hasWon; {
		b := branch[len(branch)-1]
		b.payments = slices.Clone(b.payments)
		var txs []*chain.Transaction
		for range m.random.IntN(3) {
			to := []chain.Address{shopAddress, testAddress}[m.random.IntN(2)]
			tx := n.pay(to, b.nonce, 1+m.random.Uint64N(2)) // Two branches often have the same payment.
			txs = append(txs, tx)
			b.nonce++
			if to == shopAddress {
				b.payments = append(b.payments, tx.ID())
			}
		}
		afterMS := paceMS
		if b.Tip.Difficulty > 100 { // The test has to find each block.
			afterMS = 1500
		}
		b.State = n.extend(t, b.State, fmt.Sprint(m.random.Uint64()), afterMS, txs...)
		branch = append(branch, b)
		hasWon = n.ledger.Tip().Tip.Hash == b.Tip.Hash
	}
	before := m.confirmed().Tip.Height
	m.best = branch
	if after := m.confirmed().Tip.Height; after < before && after+1 < uint64(kept) {
		m.shortenings++
	}
	for _, b := range branch[:m.confirmed().Tip.Height+1] {
		m.wasConfirmed[b.Tip.Cursor()] = true
	}
}

// step extends the best chain, or replaces its last blocks.
func (m *shopModel) step(t *testing.T, n *testNode) {
	if m.random.IntN(4) > 0 {
		m.mine(t, n, len(m.best), 12_000)
		return
	}
	m.mine(t, n, max(1, len(m.best)-1-m.random.IntN(8)), 10)
}

// In each life of the node, the shop connects several times, and may leave in the middle of a reorg.
func TestShopThatStoresOnlyItsCursorHasExactlyTheConfirmedPayments(t *testing.T) {
	transports := []string{"server-sent events", "WebSocket", "Go client"}
	shortenings := 0
	for seed := range uint64(tier.Size(3, 60, 300)) {
		cfg := shopConfig()
		cfg.Params.InitialDifficulty = 100
		cfg.Params.RetargetWindow = 10
		cfg.FS = vfs.NewMem()
		cfg.DataDir = "/data"
		m := &shopModel{random: rand.New(rand.NewPCG(seed, 4)), confirmations: 1 + (2*seed+5)%7, wasConfirmed: map[chain.Cursor]bool{}}
		var s shop
		follow := func(t *testing.T, n *testNode, url string, open accountStream) {
			read := open(t, url, s.cursor, m.confirmations)
			if s.cursor == (chain.Cursor{}) {
				s.take(t, read())
			}
			for range 4 {
				m.step(t, n)
				want := m.confirmed()
				for patience := m.random.IntN(12); patience > 0 && s.cursor != want.Tip.Cursor(); patience-- {
					e := read()
					if e.Kind == client.EventBlock && !m.wasConfirmed[e.At] {
						t.Fatalf("block %d has never had %d confirmations", e.At.Height, m.confirmations)
					}
					s.take(t, e)
				}
				if s.cursor == want.Tip.Cursor() && !slices.Equal(s.payments, want.payments) {
					t.Fatalf("at block %d: want the payments %v, got %v", s.cursor.Height, want.payments, s.payments)
				}
			}
		}
		for life := range 2 {
			t.Run(fmt.Sprintf("seed %d, life %d", seed, life), func(t *testing.T) {
				n := openNode(t, cfg)
				url, _ := serve(t, n)
				if life == 0 {
					m.best = []modelBlock{{State: n.ledger.Tip()}}
				}
				for _, i := range m.random.Perm(len(transports)) {
					t.Run(transports[i], func(t *testing.T) { follow(t, n, url, accountStreams[transports[i]]) })
					m.step(t, n)
				}
				m.mine(t, n, max(1, len(m.best)-int(m.confirmations)-3), 10) // The node stops with the shop left on a side branch.
			})
		}
		shortenings += m.shortenings
	}
	if shortenings == 0 {
		t.Error("no reorg has taken the confirmations of a block that it has kept")
	}
}

func TestStreamWithConfirmationsBeginsAfterTheLastConfirmedBlock(t *testing.T) {
	for name, open := range accountStreams {
		t.Run(name, func(t *testing.T) {
			n := openNode(t, shopConfig())
			url, _ := serve(t, n)
			states := n.grow(t, n.ledger.Tip(), "", 2)
			payment := n.pay(shopAddress, 0, 37)
			paid := n.extend(t, states[2], "", 1000, payment, n.pay(testAddress, 1, 5))
			read := open(t, url, chain.Cursor{}, 3)
			if e := read(); e.Kind != client.EventStart || e.At != states[1].Tip.Cursor() {
				t.Fatalf("want a start at block 1, got %+v", e)
			}
			n.grow(t, paid, "", 2)
			read()
			want := []client.AccountTransaction{{ID: payment.ID(), From: payerAddress, To: shopAddress, Amount: 37}}
			if b := read().Account; b.Hash != paid.Tip.Hash || b.Timestamp != paid.Tip.Timestamp || !slices.Equal(b.Transactions, want) {
				t.Errorf("want only the shop's payment, got %+v", b)
			}
		})
	}
}

func TestStreamThatHasWaitedForThePinBeginsAfterTheLastConfirmedBlock(t *testing.T) {
	n, pinned := withoutItsPin(t, 5)
	url, _ := serve(t, n)
	read := readWebSocket(t, url+"/v1/events?kinds=block&confirmations=2")
	if err := n.SubmitBlock(t.Context(), pinned); err != nil {
		t.Fatal(err)
	}
	if m := read(); m.ID != client.EventID(n.Rules().Genesis().Cursor()) {
		t.Errorf("want a start at the genesis block, got %s", m)
	}
	n.grow(t, n.ledger.Tip(), "", 1)
	if m := read(); m.ID != client.EventID(pinned.Cursor()) || string(m.Data) != string(pinned.Raw()) {
		t.Errorf("want the pinned block, got %s", m)
	}
}

func TestWithValidatorsOnlyFinalBlocksAreConfirmed(t *testing.T) {
	for name, open := range accountStreams {
		t.Run(name, func(t *testing.T) {
			n := newValidatedNode(t)
			url, _ := serve(t, n.testNode)
			genesis := n.ledger.Tip()
			n.grow(t, n.extend(t, genesis, "", 1000, n.sign(shopKey, chain.Transaction{Data: "lost"})), "", 3)
			read := open(t, url, chain.Cursor{}, 2)
			if e := read(); e.At != genesis.Tip.Cursor() {
				t.Fatalf("want a start at the genesis block, got %+v", e)
			}
			kept := n.sign(shopKey, chain.Transaction{Data: "kept"})
			final := n.extend(t, genesis, "", 1000, kept)
			n.finalize(&chain.Block{Header: final.Tip})
			if e := read(); e.Kind != client.EventBlock || e.At != final.Tip.Cursor() || e.Account.Transactions[0].ID != kept.ID() {
				t.Errorf("want the final block, got %+v", e)
			}
		})
	}
}

func TestAccountStreamSkipsManyForeignTransactions(t *testing.T) {
	n := openNode(t, shopConfig())
	f, err := newFollower(n.Node, n.Rules().Genesis().Cursor(), false)
	if err != nil {
		t.Fatal(err)
	}
	f.filter.Account = shopAddress
	f.shared = &sharedBlocks{}
	for nonce := range uint64(maxTransactions) {
		n.add(t, n.pay(testAddress, nonce, 1))
	}
	own := n.add(t, n.pay(shopAddress, maxTransactions, 1))
	if events, err := f.next(t.Context()); err != nil || len(events) != 1 || !strings.Contains(string(events[0].Data), own.ID().String()) {
		t.Errorf("want only the shop's payment, got %s, %v", events, err)
	}
}

// The stream reads these blocks in batches, of which the first ends early.
func TestReplayHasEveryTransactionOfTheAccountOnce(t *testing.T) {
	n := openNode(t, shopConfig())
	url, _ := serve(t, n)
	genesis := n.ledger.Tip()
	tip := genesis
	var want []chain.Hash
	var nonce uint64
	pay := func(to chain.Address) *chain.Transaction {
		nonce++
		return n.sign(payerKey, chain.Transaction{To: to, Nonce: nonce - 1, Amount: 1, Data: strings.Repeat("x", 1000)})
	}
	for round := range uint64(minReplay) {
		own := []*chain.Transaction{pay(shopAddress), n.sign(shopKey, chain.Transaction{To: shopAddress, Nonce: round, Amount: 1})}
		for round == 1 && len(own) < maxReplayBytes/1000 {
			own = append(own, pay(shopAddress))
		}
		for _, tx := range own {
			want = append(want, tx.ID())
		}
		tip = n.extend(t, tip, "", 1000, append(own, pay(testAddress))...)
		tip = n.extend(t, tip, "", 1000, pay(testAddress))
		tip = n.extend(t, tip, "", 1000)
	}
	read := accountStreams["Go client"](t, url, genesis.Tip.Cursor(), 0)
	var s shop
	for s.cursor != tip.Tip.Cursor() {
		s.take(t, read())
	}
	if !slices.Equal(s.payments, want) {
		t.Errorf("want %d transactions, got %d", len(want), len(s.payments))
	}
}

func TestFilteredStreamsShareOneReadOfABlock(t *testing.T) {
	n := openNode(t, shopConfig())
	genesis := n.ledger.Tip()
	paid := n.extend(t, genesis, "", 1000, n.pay(shopAddress, 0, 1))
	var blocks sharedBlocks
	kept := blocks.entry(paid.Tip.Hash) // The collector would be free to take it between two streams.
	var first *chain.Block
	for _, filter := range []client.EventFilter{{Account: shopAddress}, {Account: payerAddress}, {Confirmations: 1}} {
		f := &follower{node: n.Node, filter: filter, at: genesis.Tip.Cursor(), shared: &blocks}
		if events, err := f.blockEvents(t.Context(), nil); err != nil || len(events) != 1 || !strings.Contains(string(events[0].Data), `"amount":1`) {
			t.Errorf("%v: want the payment, got %s, %v", filter, events, err)
		}
		first = cmp.Or(first, kept.block)
		if first == nil || kept.block != first {
			t.Errorf("%v: the stream has read a block of its own", filter)
		}
	}
}

func TestSharedPathHoldsOnlyForTheSameQueryAndChain(t *testing.T) {
	n := newNode(t)
	genesis := n.Rules().Genesis().Cursor()
	var blocks sharedBlocks
	want := func(confirmations uint64, length int) {
		t.Helper()
		if path, err := blocks.path(n.ledger, pathQuery{genesis, confirmations, maxReplay}); err != nil || len(path.Apply) != length {
			t.Errorf("with %d confirmations: want %d blocks, got %+v, %v", confirmations, length, path, err)
		}
	}
	n.grow(t, n.ledger.Tip(), "", 2)
	want(1, 2)
	want(2, 1)
	n.grow(t, n.ledger.Tip(), "", 1)
	want(2, 2)
}

func TestWrongFiltersAndUnknownCursorsAreRefused(t *testing.T) {
	url, _ := serve(t, newMiner(t))
	filter := "confirmations=3&account=" + string(shopAddress)
	for _, row := range []struct {
		query  string
		status int
		words  string
	}{
		{"account=shop", 422, "query.account"},
		{"account=", 422, "query.account"},
		{"confirmations=", 422, "query.confirmations"},
		{"confirmations=-1", 422, "query.confirmations"},
		{fmt.Sprint("confirmations=", client.MaxConfirmations+1), 422, "query.confirmations"},
		{filter + "&from=7:" + strings.Repeat("ab", 32), 410, "unknown cursor"},
		{filter + "&from=" + client.EventID(chain.Cursor{}), 410, "unknown cursor"},
	} {
		for _, lines := range [][]string{nil, upgrade} {
			resp, body := call(t, "GET", url+"/v1/events?"+row.query, lines...)
			wantProblem(t, resp, body, row.status, row.words)
		}
	}
}

// switchable serves the API of a node until its stop is called. A change, if not nil, is applied to each request.
func switchable(t *testing.T, n *testNode, change func(*http.Request)) (url string, stop func()) {
	s := New(n.Node, Config{})
	var isDown atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isDown.Load() {
			panic(http.ErrAbortHandler)
		}
		if change != nil {
			change(r)
		}
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, func() {
		isDown.Store(true)
		server.CloseClientConnections()
	}
}

// newLoneShopNode returns a node with shopConfig that is not behind.
func newLoneShopNode(t *testing.T) *testNode {
	cfg := shopConfig()
	cfg.Mine = true
	return openNode(t, cfg)
}

// The second node has never seen the blocks of the first, one of which the shop got before it was started again.
func TestAccountStreamRevertsByItselfAtAnotherNode(t *testing.T) {
	first := newLoneShopNode(t)
	second := newLoneShopNode(t)
	genesis := first.ledger.Tip()
	earlier := first.pay(shopAddress, 0, 1)
	stored := first.extend(t, genesis, "first", 1000, earlier)
	last := first.extend(t, stored, "first", 1000, first.pay(shopAddress, 1, 2))
	kept := second.pay(shopAddress, 0, 3)
	won := second.grow(t, second.extend(t, genesis, "second", 1000, kept), "second", 2)[2]
	firstURL, stopFirst := switchable(t, first, nil)
	secondURL, _ := switchable(t, second, nil)

	s := shop{cursor: stored.Tip.Cursor(), payments: []chain.Hash{earlier.ID()}}
	for _, err := range client.New(secondURL).FilteredEvents(t.Context(), s.cursor, client.EventFilter{Account: shopAddress}) {
		if !errors.Is(err, client.ErrUnknownBranch) {
			t.Fatalf("the second node alone: want ErrUnknownBranch, got %v", err)
		}
	}
	read := accountStreams["Go client"](t, firstURL+","+secondURL, s.cursor, 1)
	s.take(t, read())
	if s.cursor != last.Tip.Cursor() {
		t.Fatalf("want the first node's tip, got %v", s.cursor)
	}
	stopFirst()
	for s.cursor != won.Tip.Cursor() {
		s.take(t, read())
	}
	if !slices.Equal(s.payments, []chain.Hash{kept.ID()}) {
		t.Errorf("want only the second node's payment, got %v", s.payments)
	}
}

func TestClientLeavesANodeThatIgnoresTheFilter(t *testing.T) {
	n := newLoneShopNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 3)
	ignoring, _ := switchable(t, n, func(r *http.Request) { r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "confirmations=3&", "", 1) })
	filtering, _ := switchable(t, n, nil)
	firstEvent := func(url string) (client.Event, error) {
		next, stop := iter.Pull2(client.New(url).FilteredEvents(t.Context(), chain.Cursor{}, client.EventFilter{Confirmations: 3}))
		defer stop()
		e, err, _ := next()
		return e, err
	}
	for _, url := range []string{ignoring, ignoring + "," + strings.Replace(ignoring, "127.0.0.1", "localhost", 1)} {
		if e, err := firstEvent(url); err == nil || !strings.Contains(err.Error(), "does not filter") {
			t.Errorf("%s: want an error, got %+v, %v", url, e, err)
		}
	}
	if e, err := firstEvent(ignoring + "," + filtering); err != nil || e.At != states[1].Tip.Cursor() {
		t.Errorf("want a start at block 1, got %+v, %v", e, err)
	}
}
