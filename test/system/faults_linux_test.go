package system_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	jobs "github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// faultyNetwork is four validators whose processes and links fail while clients record.
type faultyNetwork struct {
	*validatorNetwork
	t     testing.TB
	apis  []atomic.Pointer[client.Client]
	links []nodeLinks

	scanned  []uint64              // for each node, the height up to which its receipts were fetched
	receipts map[chain.Hash][]byte // the first that any node has issued, by record
}

// nodeLinks is the state of all links of one node. Each write on them waits for a read lock.
type nodeLinks struct {
	sending, receiving sync.RWMutex
	slow, lags         atomic.Bool
}

func (l *nodeLinks) pass(sending bool) {
	direction := &l.receiving
	if sending {
		direction = &l.sending
	}
	direction.RLock()
	defer direction.RUnlock()
	if l.slow.Load() {
		<-time.After(300 * time.Millisecond)
	}
	if l.lags.Load() && !sending {
		<-time.After(2 * time.Second)
	}
}

func startFaultyNetwork(t *testing.T) *faultyNetwork {
	n := startFaultyNetworkWith(t, nil)
	awaitFinal(t, 0, n.nodes...)
	return n
}

func startFaultyNetworkWith(t testing.TB, genesisFlags []string, nodeFlags ...string) *faultyNetwork {
	const size = 4
	genesisFlags = append(genesisFlags, "--consensus", "authority", "--interval", "200ms")
	n := &faultyNetwork{
		validatorNetwork: startValidators(t, size, 0, genesisFlags, func(int) []string { return nodeFlags }),
		t:                t, apis: make([]atomic.Pointer[client.Client], size), links: make([]nodeLinks, size),
		scanned: make([]uint64, size), receipts: map[chain.Hash][]byte{},
	}
	for i, p := range n.nodes {
		n.apis[i].Store(p.API)
		n.relays[i].beforeWrite.Store(new(func(dialler net.IP, toDialler bool) {
			n.links[i].pass(toDialler)
			for j := range n.links {
				if dialler.Equal(loopback(j)) {
					n.links[j].pass(!toDialler)
				}
			}
		}))
	}
	return n
}

// fault is something that happens to validator i until end is called.
type fault struct {
	name  string
	begin func(i int) (end func())
}

func (n *faultyNetwork) faults() []fault {
	return []fault{
		{"is frozen", func(i int) func() {
			n.signal(i, syscall.SIGSTOP)
			return func() { n.signal(i, syscall.SIGCONT) }
		}},
		{"is killed", func(i int) func() {
			n.nodes[i].Kill()
			return func() {
				n.nodes[i].run()
				n.apis[i].Store(n.nodes[i].API)
			}
		}},
		{"is slow", func(i int) func() {
			n.links[i].slow.Store(true)
			return func() { n.links[i].slow.Store(false) }
		}},
		{"is cut off", func(i int) func() {
			n.cutOff(i)
			return n.rejoin
		}},
		{"cannot send", func(i int) func() {
			n.links[i].sending.Lock()
			return n.links[i].sending.Unlock
		}},
		{"cannot receive", func(i int) func() {
			n.links[i].receiving.Lock()
			return n.links[i].receiving.Unlock
		}},
	}
}

func (n *faultyNetwork) signal(i int, s syscall.Signal) {
	if err := n.nodes[i].Signal(s); err != nil {
		n.t.Fatal(err)
	}
}

// suffer lets one validator fail, while the others have to go on finalizing. Then a second one fails too for a
// moment, which may stop finality but must not harm safety.
func (n *faultyNetwork) suffer(rng *rand.Rand, first, second fault) {
	order := rng.Perm(len(n.nodes))
	healthy := n.nodes[order[3]]
	n.t.Logf("validator %d %s, and then validator %d %s", order[0], first.name, order[1], second.name)
	endFirst := first.begin(order[0])
	defer endFirst()
	awaitFinal(n.t, healthy.status().Height+2+rng.Uint64N(6), n.nodes[order[1]], n.nodes[order[2]], healthy)
	n.fetchReceipts(order[1])

	endSecond := second.begin(order[1])
	defer endSecond()
	<-time.After(time.Duration(rng.IntN(1500)) * time.Millisecond) // how long the fault lasts
	n.fetchReceipts(order[3])
}

// record lets one client at each node submit a few records, and repeat each until the node acknowledges it. Their
// number is fixed, so that a slow machine gets no more work. finish waits for the clients, and returns the texts.
func (n *faultyNetwork) record(rules *chain.Rules, phase int) (finish func() []string) {
	const each = 15
	var clients sync.WaitGroup
	ctx, texts := n.t.Context(), make([]string, each*len(n.apis))
	for i := range n.apis {
		clients.Go(func() {
			seed := bytes.Repeat([]byte{byte(phase), byte(i)}, 16)
			for nonce, tick := 0, time.Tick(200*time.Millisecond); nonce < each && ctx.Err() == nil; <-tick {
				tx := rules.Sign(chain.Transaction{Nonce: uint64(nonce), Data: fmt.Sprint("record ", phase, i, nonce)}, seed)
				if _, err := n.apis[i].Load().Submit(ctx, tx); err == nil {
					texts[i*each+nonce] = tx.Data
					nonce++
				}
			}
		})
	}
	return func() []string {
		clients.Wait()
		return texts
	}
}

// fetchReceipts gets the receipts that a node has for new records.
func (n *faultyNetwork) fetchReceipts(i int) {
	p, ctx := n.nodes[i], n.t.Context()
	for final := p.Status().Final.Height; n.scanned[i]+1 < final; n.scanned[i]++ {
		b, err := p.API.Block(ctx, fmt.Sprint(n.scanned[i]+1))
		if err != nil {
			n.t.Fatal(err)
		}
		for _, tx := range b.Transactions {
			if n.receipts[tx.ID()] != nil {
				continue
			}
			receipt, err := p.API.Receipt(ctx, tx.ID())
			if err != nil {
				n.t.Fatal(err)
			}
			n.receipts[tx.ID()], err = canonical.Marshal(receipt)
			if err != nil {
				n.t.Fatal(err)
			}
		}
	}
}

// requireValid verifies each receipt with the genesis file and the chain of a node.
func (n *faultyNetwork) requireValid(p *process, rules *chain.Rules) {
	for id, receipt := range n.receipts {
		options := jobs.VerifyOptions{Genesis: rules, Receipt: bytes.NewReader(receipt), Client: p.API}
		v, err := jobs.Verify(n.t.Context(), "receipt", options)
		if err != nil || v.Result != record.Valid || !v.Final {
			n.t.Fatalf("%s: want a VALID and final receipt of %s, got %v, %v", p.name, id, v, err)
		}
	}
}

func TestNoRecordIsLostWhileValidatorsFail(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	for seed := range tier.Size[uint64](1, 3, 10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			n, rng := startFaultyNetwork(t), rand.New(rand.NewPCG(seed, 0))
			rules, faults := rulesOf(t, n.genesis), n.faults()
			var accepted []string
			order := rng.Perm(len(faults))
			for i, first := range order {
				finish := n.record(rules, i)
				n.suffer(rng, faults[first], faults[order[(i+1)%len(order)]])
				accepted = append(accepted, finish()...)
				awaitFinal(t, n.final.highest(), n.nodes...)
			}
			for _, p := range n.nodes {
				p.requireFinalOnce(accepted)
			}
			awaitFinal(t, n.nodes[0].status().Height, n.nodes[0])
			n.fetchReceipts(0)
			if len(n.receipts) < len(accepted) {
				t.Fatalf("want receipts for %d records, got %d", len(accepted), len(n.receipts))
			}
			awaitFinal(t, n.nodes[0].status().Height, n.nodes...)
			for _, p := range n.nodes {
				n.requireValid(p, rules)
			}
			requireHonest(t, n.nodes...)
			requireNoPenalty(t, n.nodes...)
			t.Logf("%d records in %d final blocks", len(accepted), n.final.highest())
		})
	}
}
