package sim

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// This file has the longer plans of a cartel, for the table in producerFaults.

func (c cartel) honest() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return slices.Contains(c.members, n) })
}

// network returns the network of the first member.
func (c cartel) network() *p2p.Network {
	if b := c.members[0].badPeer(); b != nil {
		return b.net
	}
	return c.members[0].Network()
}

// pooled returns the transactions that wait, the oldest first.
func (c cartel) pooled() (txs []*chain.Transaction) {
	pool := c.ledger().Pool()
	ids, _ := pool.AddedSince(0, 1<<20)
	for _, id := range ids {
		if e, ok := pool.Get(id); ok && !slices.Contains(txs, e.Transaction) {
			txs = append(txs, e.Transaction)
		}
	}
	return txs
}

// untilOwnPair returns how many blocks, and at least so many, lead from a height to the beginning of a pair of the cartel.
func (c cartel) untilOwnPair(height uint64, least int) int {
	for (height+uint64(least))%2 == 1 || !c.ownsPair(height+uint64(least)+1) {
		least++
	}
	return least
}

// skipToOwnPair fills the pairs of the others, and puts the transactions into the last whole pair. It reports whether
// the cartel had enough slots.
func (c cartel) skipToOwnPair(from uint64, txs ...*chain.Transaction) bool {
	count := c.untilOwnPair(c.ledger().Tip().Tip.Height, 2)
	blocks := c.branch(count, from, "", count-2, txs...)
	if len(blocks) == count {
		c.deliver(blocks)
	}
	return len(blocks) == count
}

// displace replaces the blocks with records of an honest validator the moment that one node has them. The heavier
// branch has timestamps above from, and leads to the cartel's own pair if the saved slots allow that.
func (c cartel) displace(from uint64) {
	for began := time.Now(); time.Since(began) < time.Second && c.ctx.Err() == nil; time.Sleep(500 * time.Microsecond) {
		for _, n := range c.honest() {
			l := n.Ledger()
			tip, safe := l.Tip().Tip, l.Required()
			if tip.Miner != n.address() || tip.Height == safe.Height {
				continue
			}
			least := int(tip.Height-safe.Height) + 1
			blocks := c.branchOn(must(l.StateAt(safe.Hash)), c.untilOwnPair(safe.Height, least), from, fmt.Sprint(tip.Timestamp), 0)
			if len(blocks) >= least {
				c.deliver(blocks)
			}
		}
	}
}

// keepInOpenTip includes the waiting records in a large block before its own pair, which nobody votes for while the
// others wait for that pair. Before their patience ends, it moves the records to a new block of that kind.
func (c cartel) keepInOpenTip() {
	if !c.recordsWait() {
		c.deliver(c.branch(c.untilOwnPair(c.ledger().Tip().Tip.Height, 0), stale(), "", 0))
		return
	}
	txs, l := append(c.pooled(), c.own(1500)...), c.ledger()
	for state, least := l.Tip(), 1; c.ctx.Err() == nil; least = 2 {
		count := c.untilOwnPair(state.Tip.Height, least)
		blocks := c.branchOn(state, count, stale(), "", count-1, txs...)
		if len(blocks) < count {
			break
		}
		c.deliver(blocks)
		state = must(l.StateAt(blocks[count-1].PrevHash))
		waits.Sleep(c.ctx, 1950*milli)
	}
	<-c.ctx.Done()
}

// buryUnderHalves includes the waiting records in a block that is too old to get votes, and then adds such blocks, so
// that the tip is always the first half of a pair.
func (c cartel) buryUnderHalves() {
	if !c.recordsWait() {
		c.deliver(c.branch(c.untilOwnPair(c.ledger().Tip().Tip.Height, 0), 0, "", 0))
		return
	}
	for txs := c.pooled(); c.ctx.Err() == nil; txs = c.own(1) {
		count := 1 + int(c.ledger().Tip().Tip.Height%2)
		c.deliver(c.branch(count, 0, "", count-1, txs...))
		waits.Sleep(c.ctx, 45*milli)
	}
}

// buryUnderPairs is buryUnderHalves with whole pairs. A new record of the cartel always waits, and its own pair is next.
func (c cartel) buryUnderPairs() {
	if !c.recordsWait() {
		c.deliver(c.branch(c.untilOwnPair(c.ledger().Tip().Tip.Height, 0), 0, "", 0))
		return
	}
	for c.ctx.Err() == nil {
		earlier := c.pooled()
		c.send(c.own(1))
		c.skipToOwnPair(0, earlier...)
		waits.Sleep(c.ctx, 450*milli)
	}
}

// drip holds its turn, and includes only the oldest record each time.
func (c cartel) drip() {
	txs := c.pooled()
	if c.skipToOwnPair(stale(), txs[:min(len(txs), 1)]...) {
		waits.Sleep(c.ctx, 480*milli)
	}
}

// send puts transactions into all pools at once.
func (c cartel) send(txs []*chain.Transaction) {
	for _, n := range c.Running() {
		for _, tx := range txs {
			_, _ = n.Ledger().Transactions().AddTransaction(chain.Source{Origin: chain.FromAPI}, chain.NewTransaction(*tx))
		}
	}
}

// fillPools sends more than a block of transactions. With a nonce above 0, they wait behind a gap.
func (c cartel) fillPools(nonce uint64) {
	var txs []*chain.Transaction
	size := c.cfg.Chain.MaxDataBytes
	for i := range c.cfg.Chain.MaxBlockBytes/size + 1 {
		tx, key := unsignedRecord(nowMS()<<12+2048+i, strings.Repeat("x", int(size)))
		tx.Nonce = nonce
		txs = append(txs, c.sign(tx, key))
	}
	c.send(txs)
}

// holdBehindBacklog holds its turn for as long as it can, while a block of its own records waits.
func (c cartel) holdBehindBacklog() {
	if c.skipToOwnPair(stale(), c.own(1600)...) {
		c.fillPools(0)
		for held := true; held && waits.Sleep(c.ctx, 1900*milli); {
			held = c.skipToOwnPair(stale(), c.own(1600)...)
		}
		<-c.ctx.Done()
	}
}

// split gives each honest node another block whenever it may make one, so that the first round of each decision fails.
func (c cartel) split() {
	if !c.recordsWait() {
		return
	}
	count := c.untilOwnPair(c.ledger().Tip().Tip.Height, 1)
	var versions [][]*chain.Block
	for i := range c.honest() {
		versions = append(versions, c.branch(count, stale(), fmt.Sprint(i), 0))
	}
	if len(versions[0]) < count {
		return
	}
	for i, n := range c.honest() {
		_, _ = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, versions[i]...)
	}
	for _, blocks := range versions {
		c.deliver(blocks)
	}
	waits.Sleep(c.ctx, 450*milli)
}

// sendOrphans publishes blocks whose parents it withholds, so that the nodes wait for them.
func (c cartel) sendOrphans() {
	for i := range 4 {
		if blocks := c.branch(2, stale(), fmt.Sprint(nowMS(), i), 0); len(blocks) == 2 {
			_ = c.network().PublishBlock(c.ctx, blocks[1])
		}
	}
	waits.Sleep(c.ctx, 95*milli)
}

// withheldPairs is a ledger that shows the headers of blocks which it never sends.
type withheldPairs struct{ *fork }

func newWithheldPairs(b *Bad) p2p.Ledger {
	return withheldPairs{&fork{Ledger: b.ledger, bad: b, body: func(block *chain.Block) []byte {
		<-b.stops
		return block.Raw()
	}}}
}

// extend adds headers to the tip.
func (f withheldPairs) extend(count int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = f.Ledger.Tip()
	f.base = f.state.Tip.Hash
	for range count {
		h := f.state.NextHeader(f.bad.address, "", f.state.Tip.Timestamp+1)
		h.Sign(f.bad.seed[:ed25519.SeedSize])
		f.blocks, f.state = append(f.blocks, chain.NewBlock(h, nil)), f.state.Extend(&h)
	}
}

// Final implements p2p.Ledger. A bad peer follows no decisions, so it repeats that of a node.
func (f withheldPairs) Final() chain.Final {
	if f.Tip().Tip.Miner == f.bad.address {
		return f.bad.sim.Nodes[0].Ledger().Final()
	}
	return f.fork.Final()
}

// Signed headers cost nothing, so anybody can show a longer chain and then withhold its blocks.
func TestWithheldBlocksStopNoProducerOfPairs(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, validators := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			cfg := quickConfig(validators)
			pairRules.qualify(&cfg)
			cfg.Bad = []Behaviour{{Name: "withheld pairs", Unlisted: true, Ledger: newWithheldPairs}}
			s := newQuick(t, cfg)
			s.adopt(s.Nodes[0])
			time.Sleep(30 * time.Second) // After its start, a node waits even for claims.
			s.Bad[0].shown.(withheldPairs).extend(20)
			s.await("the headers", 30*time.Second, each(s.Nodes, func(n *Node) bool {
				state := n.Network().Sync()
				return state.Proven || validators > 1 && state.Behind // Other validators contradict the claim.
			}))
			if took, _ := s.stream(min(validators, 3), 3, 530*milli); took[2] > 3*time.Second {
				t.Errorf("want each receipt within 3 s, got up to %s", took[2])
			}
		})
	}
}
