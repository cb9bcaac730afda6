package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// North floods with three keys through three nodes, and south with one through the fourth. Each validator has
// its own pool, and its own budget.
func TestFourValidatorsKeepOneRecordRateAndShareIt(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		const rate, measured = 9, time.Minute // so low that about one block is saved up
		cfg := scheduleConfig(time.Second)
		cfg.Nodes, cfg.Chain.MaxBlockBytes, cfg.Chain.MaxDataBytes = 0, 1<<16, 2048
		named := foundOrganisations(&cfg.Chain)
		l := &life{Sim: New(t, cfg), organisations: named}
		for range cfg.Validators {
			n := l.addNode()
			n.configure = func(cfg *node.Config) { cfg.MineEmpty, cfg.RecordRate = false, rate }
			n.entries = addrsOf(l.Nodes[:n.Index])
		}
		l.team = l.Nodes
		l.Restart(l.Nodes...)
		writers := []*signer{l.newSigner("north"), l.newSigner("north"), l.newSigner("north"), l.newSigner("south")}
		owners := map[chain.Address]string{}
		for _, w := range writers {
			owners[w.address] = w.organisation
			l.awaitFinal("a writer", l.administer(l.Nodes[0], w.organisation, chain.AddWriterOrder(l.rules.SignWriterRequest(w.organisation, w.seed))))
		}
		flood := func(i, count, size int) {
			for range count {
				must(l.submit(l.Nodes[i], writers[i], chain.Transaction{Data: strings.Repeat("x", size)}))
			}
		}
		flood(0, 42, 2000) // about what is saved up
		time.Sleep(10 * time.Second)
		for _, n := range l.Nodes {
			n.Ledger().SetRecordRate(100 * rate)
		}
		for i := range writers {
			flood(i, 100, 100)
		}
		synctest.Wait()
		from := l.Nodes[0].Ledger().Tip().Tip.Height // another node may be a block ahead, which this budget does not count
		saved, _, err := l.Nodes[0].Ledger().FreeBudget()
		must(0, err)
		time.Sleep(measured)
		total, south := 0, 0
		for height := from + 1; height <= l.Nodes[0].Ledger().Final().Height; height++ {
			st := l.Nodes[0].Node.Store()
			for _, tx := range must(st.Block(must(st.HashAt(height)))).Transactions {
				if total += len(tx.Raw()); owners[tx.From] == "south" {
					south += len(tx.Raw())
				}
			}
		}
		t.Logf("%d bytes, %d of them for south", total, south)
		if want := int(saved) + 100*rate*int(measured.Seconds()); total < want*9/10 || total > want+2500 || south*100 < total*45 || south*100 > total*55 {
			t.Errorf("want %d bytes, half of them for south", want)
		}
	})
}
