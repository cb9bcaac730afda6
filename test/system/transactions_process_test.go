package system_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// senders are funded accounts with known keys.
type senders struct {
	rules *chain.Rules
	seeds [][]byte
}

// fundedGenesis returns the genesis file of a chain with fast blocks and n funded accounts.
func fundedGenesis(t testing.TB, n int, units uint64, change map[string]any) (string, *senders) {
	t.Helper()
	bare, err := chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "x", Consensus: "pow", InitialDifficulty: 1, MaxBlockBytes: 4096,
	})
	if err != nil {
		t.Fatal(err)
	}
	s := &senders{}
	allocations := map[string]any{}
	for i := range n {
		seed := bytes.Repeat([]byte{byte(i + 1)}, 32)
		s.seeds = append(s.seeds, seed)
		allocations[string(bare.Sign(chain.Transaction{}, seed).From)] = units
	}
	all := map[string]any{"allocations": allocations}
	maps.Copy(all, change)
	path := fastGenesis(t, all)
	s.rules = rulesOf(t, path)
	return path, s
}

func (s *senders) address(i int) chain.Address {
	return s.rules.Sign(chain.Transaction{}, s.seeds[i]).From
}

// problem is an error response of the API.
type problem struct {
	Status int    `json:"status"`
	Rule   string `json:"rule"`
	Detail string `json:"detail"`
}

func (p *problem) Error() string { return fmt.Sprintf("%d rule %q: %s", p.Status, p.Rule, p.Detail) }

// submit posts a transaction. The error is a *problem if the node refused it.
func (p *process) submit(raw []byte) error {
	resp, err := http.Post(p.API.URL()+"/v1/transactions", "application/json", bytes.NewReader(raw))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusAccepted || resp.StatusCode == http.StatusOK {
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
	refusal := &problem{Status: resp.StatusCode}
	if err := json.NewDecoder(resp.Body).Decode(refusal); err != nil {
		return fmt.Errorf("%s with a body that is not a problem: %w", resp.Status, err)
	}
	return refusal
}

// splitNetwork is a network whose nodes a test can disconnect. Each node has a relay and a
// loopback address.
type splitNetwork struct {
	nodes  []*process
	relays []*relay
}

func loopback(i int) net.IP { return net.IPv4(127, 0, 0, byte(10+i)) }

// startSplitNetwork starts a node in each of these directories.
func startSplitNetwork(t testing.TB, dirs []string, genesis string, flags func(i int) []string) *splitNetwork {
	t.Helper()
	a := &splitNetwork{}
	for i, dir := range dirs {
		needLoopback(t, i)
		port := testenv.FreePort()
		r := newRelay(t, fmt.Sprintf("%s:%s", loopback(i), port))
		args := []string{
			"--genesis", genesis, "--announce", r.addr(), "--listen", fmt.Sprintf("/ip4/%s/tcp/%s", loopback(i), port),
		}
		args = append(args, flags(i)...)
		if i > 0 {
			args = append(args, "--bootstrap", a.relays[i-1].addr()+","+a.relays[0].addr())
		}
		p := newProcess(t, fmt.Sprint("node", i), dir, args...)
		p.run()
		a.nodes, a.relays = append(a.nodes, p), append(a.relays, r)
	}
	return a
}

// cutOff disconnects a node from all others.
func (a *splitNetwork) cutOff(i int) {
	for j, r := range a.relays {
		r.set(func(from net.IP) bool {
			if j == i {
				return true
			}
			for k := range a.relays {
				if k != i && from.Equal(loopback(k)) {
					return false
				}
			}
			return true
		})
	}
}

func (a *splitNetwork) rejoin() {
	for _, r := range a.relays {
		r.set(nil)
	}
}

// TestAcceptedTransactionsAreMinedOnce lets 20 senders submit transactions to random ones of
// five nodes. One node is killed and restarted, and another mines without connections for a
// while.
func TestAcceptedTransactionsAreMinedOnce(t *testing.T) {
	tier.Need(t, tier.Processes)
	each, cut := 8, 6*time.Second // transfers of each sender, and as many records
	if tier.Asked(tier.Long) {
		each, cut = 50, 20*time.Second
	}
	const people, units = 20, 1_000_000
	genesis, s := fundedGenesis(t, people, units, map[string]any{"initial_difficulty": 5000, "block_interval_ms": 1000})
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
	a := startSplitNetwork(t, dirs, genesis, func(int) []string { return []string{"--max-hashrate=4000"} })
	awaitSameTip(1, a.nodes...)

	var mu sync.Mutex
	accepted := map[chain.Hash]bool{}
	var wg sync.WaitGroup
	for i := range people {
		wg.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(i), 7))
			for nonce := range uint64(2 * each) {
				tx := chain.Transaction{Nonce: nonce, Fee: 1, Amount: 1 + rnd.Uint64N(50), To: s.address(rnd.IntN(people))}
				if nonce%2 == 1 {
					tx = chain.Transaction{Nonce: nonce, Fee: 1, Data: fmt.Sprintf("record %d of sender %d", nonce, i)}
				}
				signed := s.rules.Sign(tx, s.seeds[i])
				if !a.deliver(t, rnd, signed) {
					return
				}
				mu.Lock()
				accepted[signed.ID()] = true
				mu.Unlock()
			}
		})
	}
	a.cutOff(3)
	a.nodes[3].await("the loss of all peers", func() bool { return a.nodes[3].status().Peers == 0 })
	a.nodes[4].Kill()
	a.nodes[4].run()
	over := time.NewTimer(cut)
	<-over.C
	a.rejoin()
	wg.Wait()
	if t.Failed() {
		return
	}

	want := uint64(len(accepted))
	since := a.nodes[0].status().Height // the last height at which a transaction was missing
	a.nodes[0].await("every transaction some blocks below the tip", func() bool {
		height := a.nodes[0].status().Height
		for i := range people {
			var account struct{ Nonce uint64 }
			if a.nodes[0].get(fmt.Sprintf("/v1/accounts/%s", s.address(i)), &account) != nil || account.Nonce != uint64(2*each) {
				since = height
				return false
			}
		}
		return height > since+3
	})
	_, tip := awaitSameTip(1, a.nodes...)
	reorgs := 0
	for _, n := range a.nodes {
		n.requireEachOnce(t, s, tip, accepted, uint64(people*units)+50*tip.Height)
		reorgs += n.reorgs()
	}
	t.Logf("%d transactions of %d senders, each once, on five nodes at height %d, after %d reorgs", want, people, tip.Height, reorgs)
}

// requireEachOnce fails unless the node's chain has each of these transactions once and no
// others, and the balances add up to the issued units.
func (p *process) requireEachOnce(t *testing.T, s *senders, tip status, accepted map[chain.Hash]bool, issued uint64) {
	t.Helper()
	once, sum := p.countTransactions(t, s, tip)
	for id := range accepted {
		if once[id] != 1 {
			t.Errorf("%s has transaction %s %d times", p.name, id, once[id])
		}
	}
	if got, want := len(once), len(accepted); got != want {
		t.Errorf("%s has %d transactions, want %d", p.name, got, want)
	}
	if sum != issued {
		t.Errorf("%s: got balances of %d in total, want %d", p.name, sum, issued)
	}
}

// deliver submits a transaction to random nodes until one accepts it. A node may be down, or
// may not know the previous transaction yet.
func (a *splitNetwork) deliver(t *testing.T, rnd *rand.Rand, tx *chain.Transaction) bool {
	limit := time.NewTimer(2 * time.Minute)
	defer limit.Stop()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := a.nodes[rnd.IntN(len(a.nodes))].submit(tx.Raw())
		var refusal *problem
		if err == nil {
			return true
		}
		if errors.As(err, &refusal) && refusal.Rule != "" && refusal.Rule != "nonce" && refusal.Rule != "balance" {
			t.Errorf("refused: %v", refusal)
			return false
		}
		select {
		case <-tick.C:
		case <-limit.C:
			t.Errorf("no node accepted nonce %d of %s: %v", tx.Nonce, tx.From, err)
			return false
		}
	}
}

// countTransactions reads the whole chain from a node. It returns how often each transaction
// is in it, and the sum of all balances.
func (p *process) countTransactions(t *testing.T, s *senders, tip status) (map[chain.Hash]int, uint64) {
	t.Helper()
	once := map[chain.Hash]int{}
	accounts := map[chain.Address]chain.Account{}
	for a, units := range s.rules.Params.Allocations {
		accounts[a] = chain.Account{Balance: units}
	}
	for height := uint64(1); height <= tip.Height; height++ {
		var raw json.RawMessage
		if err := p.get(fmt.Sprintf("/v1/blocks/%d", height), &raw); err != nil {
			t.Fatal(err)
		}
		b, err := s.rules.DecodeBlock(bytes.TrimSpace(raw))
		if err != nil {
			t.Fatalf("block %d: %v", height, err)
		}
		diff, err := s.rules.Execute(b, func(a chain.Address) (chain.Account, error) { return accounts[a], nil })
		if err != nil {
			t.Fatalf("block %d: %v", height, err)
		}
		for _, c := range diff {
			accounts[c.Address] = c.New
		}
		for _, tx := range b.Transactions {
			once[tx.ID()]++
		}
	}
	var sum uint64
	for a, account := range accounts {
		sum += account.Balance
		var got struct{ Balance, Nonce uint64 }
		if err := p.get("/v1/accounts/"+string(a), &got); err != nil || got.Balance != account.Balance || got.Nonce != account.Nonce {
			if p.status().Tip == tip.Tip { // otherwise there was a new block meanwhile
				t.Errorf("%s: got %+v for %s, want %+v by its blocks (%v)", p.name, got, a, account, err)
			}
		}
	}
	return once, sum
}

// badTransaction breaks a rule.
type badTransaction struct {
	what string
	raw  []byte
	rule chain.Rule
}

// gossipBad publishes bad transactions, each from another peer, and then a valid one. The node
// accepts only the valid one, and logs the rule if the sender is to blame.
func gossipBad(t *testing.T, node *process, s *senders, bads []badTransaction) {
	t.Helper()
	params := parse(t, s.rules.Params.Canonical())
	publish := func(raw []byte) {
		t.Helper()
		if err := newProtocolPeer(t, newReplica(t, params), node.Addr()).publishTransaction(raw); err != nil {
			t.Fatal(err)
		}
	}
	for _, bad := range bads {
		publish(bad.raw)
	}
	good := s.rules.Sign(chain.Transaction{Data: "good"}, s.seeds[1])
	publish(good.Raw())
	state := func(id chain.Hash) string {
		var got struct{ State string }
		if err := node.get("/v1/transactions/"+id.String(), &got); err != nil {
			t.Fatal(err)
		}
		return got.State
	}
	node.await("the valid transaction", func() bool { return state(good.ID()) == "pending" })
	for _, bad := range bads {
		if got := state(sha256.Sum256(bad.raw)); got != "unknown" {
			t.Errorf("%s by gossip: %s", bad.what, got)
		}
		switch bad.rule {
		case chain.RuleSignature, chain.RuleForm, chain.RuleData:
			node.await("a log line with the rule of "+bad.what, func() bool {
				return strings.Contains(node.Log(), "peer penalized") && strings.Contains(node.Log(), "rule "+string(bad.rule))
			})
		}
	}
}

// TestBadTransactionsAreRefusedWithTheirRule submits them to the API and by gossip.
func TestBadTransactionsAreRefusedWithTheirRule(t *testing.T) {
	tier.Need(t, tier.Processes)
	genesis, s := fundedGenesis(t, 2, 1000, nil)
	node := start(t, "node", "--genesis", genesis, "--mine=false", "--log-level=debug")
	other, err := chain.NewRules(func() chain.Params {
		p := s.rules.Params
		p.ChainID = "another"
		return p
	}())
	if err != nil {
		t.Fatal(err)
	}
	pay := func(tx chain.Transaction) []byte { return s.rules.Sign(tx, s.seeds[0]).Raw() }
	spoil := func(from, to string) []byte {
		return bytes.Replace(pay(chain.Transaction{Data: "honest"}), []byte(from), []byte(to), 1)
	}
	foreign := s.rules.Sign(chain.Transaction{}, s.seeds[1])
	forged := *s.rules.Sign(chain.Transaction{}, s.seeds[0])
	forged.Signature = foreign.Signature
	unsigned := *s.rules.Sign(chain.Transaction{}, s.seeds[0])
	unsigned.Signature = chain.Signature{}
	const most = 1<<53 - 1
	bads := []badTransaction{
		{"overdraft", pay(chain.Transaction{Amount: 1001, To: s.address(1)}), chain.RuleBalance},
		{"overdraft by the fee", pay(chain.Transaction{Fee: 1001}), chain.RuleBalance},
		{"overflow", pay(chain.Transaction{Amount: most, Fee: most, To: s.address(1)}), chain.RuleBalance},
		{"a nonce far ahead", pay(chain.Transaction{Nonce: 1000}), chain.RuleNonce},
		{"replay from another chain", other.Sign(chain.Transaction{Data: "x"}, s.seeds[0]).Raw(), chain.RuleSignature},
		{"unsigned", chain.NewTransaction(unsigned).Raw(), chain.RuleSignature},
		{"signed by another key", chain.NewTransaction(forged).Raw(), chain.RuleSignature},
		{"malleated data", spoil("honest", "humble"), chain.RuleSignature},
		{"amount without a receiver", pay(chain.Transaction{Amount: 1}), chain.RuleForm},
		{"data too long", pay(chain.Transaction{Data: string(bytes.Repeat([]byte("x"), 4097))}), chain.RuleData},
		{"no JSON", []byte("money, please"), chain.RuleForm},
	}
	for _, bad := range bads {
		var refusal *problem
		if err := node.submit(bad.raw); !errors.As(err, &refusal) || refusal.Rule != string(bad.rule) {
			t.Errorf("%s: want rule %s, got %v", bad.what, bad.rule, err)
		}
	}
	// The API accepts any JSON, and gossip only canonical bytes.
	bads = append(bads, badTransaction{"white space", spoil(`{"amount"`, `{ "amount"`), chain.RuleForm})
	gossipBad(t, node, s, bads)
	first := pay(chain.Transaction{Amount: 600, Fee: 1, To: s.address(1)})
	if err := node.submit(first); err != nil {
		t.Fatal(err)
	}
	var refusal *problem
	if err := node.submit(pay(chain.Transaction{Amount: 600, Fee: 1, To: s.address(0)})); !errors.As(err, &refusal) {
		t.Errorf("double spend at the same fee: want a refusal, got %v", err)
	}
	if err := node.submit(pay(chain.Transaction{Nonce: 1, Amount: 600, To: s.address(1)})); !errors.As(err, &refusal) || refusal.Rule != string(chain.RuleBalance) {
		t.Errorf("spending what the pool has spent: want rule balance, got %v", err)
	}
}
