package system_test

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestValidatorsOfDifferentPacesShareALedger records steadily under rules 2. Of the four validators, one
// counts blocks by its setting. In the tier long, the load outlasts its allowance of 1,000 blocks.
func TestValidatorsOfDifferentPacesShareALedger(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	const slot = time.Second // longer than anybody waits for an owner, and slow enough for a busy machine to spend the allowance
	c := consortiumOf(t, "lp2pnode", 0)
	c.setInterval(t, slot)
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)}
	var nodes []*process
	for i, key := range c.validators {
		nodes = append(nodes, newProcess(t, organisationName(i), c.dataDir(t, "", key),
			"--genesis", c.genesis, "--listen", addrs[i], "--bootstrap", addrs[0]+","+addrs[1]))
	}
	nodes[3].Args = append(nodes[3].Args, "--blocks-per-slot=1")
	apis := make([]atomic.Pointer[client.Client], len(nodes))
	for i, p := range nodes {
		p.run()
		apis[i].Store(p.API)
	}
	var final finalBlocks
	final.follow(t, nodes)
	c.adopt(&consortiumNetwork{t, nodes})
	for i, p := range nodes { // the keys of recordSteadily
		request := c.rules.SignWriterRequest(p.name, bytes.Repeat([]byte{byte(i + 1)}, ed25519.SeedSize))
		order := c.rules.Sign(chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(request)}, c.administrators[i].private.Seed())
		if _, err := p.API.Submit(t.Context(), order); err != nil {
			t.Fatal(err)
		}
	}

	finish := recordSteadily(t, c.rules, apis)
	began := time.Now()
	isEnough := func(pairs int) bool {
		refilled := int(time.Since(began) / slot)
		return pairs >= tier.Size(30, 1050+refilled, 1050+refilled)
	}
	for pairs := 0; !isEnough(pairs); pairs += 10 {
		awaitFinal(t, uint64(2*(pairs+10)), nodes...)
		requireNobodyAccused(t, nodes...)
	}
	accepted := finish()
	for _, p := range nodes {
		p.requireFinalOnce(accepted)
	}
	requireNoPenalty(t, nodes...)
	requireHonest(t, nodes...)
	t.Logf("%d records, each once in %d final blocks, in %s", len(accepted), final.highest(), time.Since(began).Round(time.Second))
}

// setInterval gives the chain another block interval.
func (c *consortium) setInterval(t *testing.T, interval time.Duration) {
	t.Helper()
	p := c.rules.Params
	p.BlockIntervalMS = uint64(interval.Milliseconds())
	if err := os.WriteFile(c.genesis, p.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	c.rules = rulesOf(t, c.genesis)
}

// requireNobodyAccused fails if a node says that a validator is missing or leaves records out.
func requireNobodyAccused(t *testing.T, nodes ...*process) {
	t.Helper()
	for _, p := range nodes {
		for _, c := range p.Status().Problems {
			if c.Name == "inclusion" {
				t.Fatalf("%s says that records are left out: %s", p.name, c.Detail)
			}
		}
		list, err := p.API.Validators(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range list.Validators {
			if v.Missing != "" {
				t.Fatalf("%s says that %s is missing: %s", p.name, v.Address, v.Missing)
			}
		}
	}
}

// TestPacedValidatorsShareALedgerWithAnUnpacedOne records steadily on a ledger whose history has used up the burst.
// Three validators have a pace of one second, and the fourth has none.
func TestPacedValidatorsShareALedgerWithAnUnpacedOne(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	c := consortiumOf(t, "lp2pnode", 0)
	history := c.withHistory(t, t.TempDir(), pastLoad{pairs: 1020, records: 1, every: 2 * time.Millisecond})
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)}
	nodes := []*process{newProcess(t, "unpaced", c.dataDir(t, history, c.validators[0]), "--genesis", c.genesis, "--listen", addrs[0])}
	for i := 1; i < len(addrs); i++ { // They download the history, and so count its pairs.
		nodes = append(nodes, newProcess(t, organisationName(i), c.dataDir(t, "", c.validators[i]),
			"--genesis", c.genesis, "--listen", addrs[i], "--bootstrap", strings.Join(addrs[:i], ","), "--pace=1s"))
	}
	apis := make([]atomic.Pointer[client.Client], len(nodes))
	for i, p := range nodes {
		p.run()
		apis[i].Store(p.API)
	}
	const historyHeight = 2 * 1020
	awaitFinal(t, historyHeight, nodes...)
	for i, p := range nodes { // the keys of recordSteadily
		request := c.rules.SignWriterRequest(organisationName(i), bytes.Repeat([]byte{byte(i + 1)}, ed25519.SeedSize))
		order := chain.Transaction{To: chain.SystemAddress, Nonce: loadWriters / loadNodes, Data: chain.AddWriterOrder(request)}
		if _, err := p.API.Submit(t.Context(), c.rules.Sign(order, c.administrators[i].private.Seed())); err != nil {
			t.Fatal(err)
		}
	}

	finish := recordSteadily(t, c.rules, apis)
	const pairs = 30
	awaitFinal(t, historyHeight+2*pairs, nodes...)
	accepted := finish()
	for _, p := range nodes {
		p.requireFinalOnce(accepted)
	}
	requireNobodyAccused(t, nodes...)
	requireNoPenalty(t, nodes...)
	requireHonest(t, nodes...)

	var paced, first, last uint64
	for height := historyHeight; height <= historyHeight+2*pairs; height++ {
		b, err := nodes[1].API.Block(t.Context(), fmt.Sprint(height))
		if err != nil {
			t.Fatal(err)
		}
		first = cmp.Or(first, b.Timestamp)
		last = b.Timestamp
		if b.TxCount > 0 && b.Miner != c.validators[0].address {
			paced++
		}
	}
	const exempt = 8 // pairs with the four orders, and after open tips
	if seconds := (last - first) / 1000; paced > seconds+exempt {
		t.Errorf("the validators with a pace have made %d of %d pairs in %d s of the chain's time", paced, pairs, seconds)
	}
}
