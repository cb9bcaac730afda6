package p2p

import (
	"bytes"
	"cmp"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestTopicBlocksKeepsItsOutcomesAndItsLastRejection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil, func(c *Config) { c.Agent = "test/1 mallory" })
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		counts := b.Network.BlocksTopic

		good := child(a.memory.Tip(), "good")
		if err := a.PublishBlock(t.Context(), good); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, good.Hash)
		b.gossip.countRejection(topicTransactions, "signature", a.host.ID())
		b.gossip.countRejection("unknown", "signature", a.host.ID())
		if got := counts(); got.Accept != 1 || got.Reject != 0 || got.LastRejection != nil || len(b.gossip.lastRejection) != 1 {
			t.Errorf("after a valid block: got %+v", got)
		}

		// The second forgery gets its sender banned.
		for i, raw := range []string{" " + string(good.Compact()), strings.Replace(string(good.Compact()), "good", "evil", 1)} {
			if err := a.gossip.blocks.Publish(t.Context(), []byte(raw)); err != nil {
				t.Fatal(err)
			}
			await(t, "a rejection", func() bool { return counts().Reject == uint64(i+1) })
		}
		await(t, "the ban", func() bool { return b.remote(a.host.ID()) == nil })
		last := counts().LastRejection
		if last.Rule != string(chain.RuleHash) || last.Peer != a.host.ID().String() || last.Agent != "test/1 mallory" || time.Since(last.At) > time.Minute {
			t.Errorf("got %+v", last)
		}

		// A check can end after its sender has left.
		b.gossip.countRejection(topicBlocks, "late", a.host.ID())
		if last := counts().LastRejection; last.Rule != "late" || last.Agent != "test/1 mallory" {
			t.Errorf("after the sender has left: got %+v", last)
		}
	})
}

// failingLedger fails each block at one of the three steps of its way.
type failingLedger struct {
	*memory
	header, check, add error
}

func (l failingLedger) CheckHeader(h *chain.Header) error {
	return cmp.Or(l.header, l.memory.CheckHeader(h))
}

func (l failingLedger) CheckBlock(src chain.Source, b *chain.Block) error {
	return cmp.Or(l.check, l.memory.CheckBlock(src, b))
}

func (l failingLedger) AddBlocks(src chain.Source, blocks ...*chain.Block) (int, error) {
	if l.add != nil {
		return 0, l.add
	}
	return l.memory.AddBlocks(src, blocks...)
}

func TestEachBlockOfTheTopicIsInOneCount(t *testing.T) {
	replacing := func(old, new string) func(*chain.Block) []byte {
		return func(b *chain.Block) []byte { return bytes.Replace(b.Raw(), []byte(old), []byte(new), 1) }
	}
	for name, row := range map[string]struct {
		ledger       failingLedger
		message      func(*chain.Block) []byte // nil is the whole block
		transactions int
		isOverRate   bool
		want         string
	}{
		"valid":                          {want: "accepted"},
		"relayed in another form":        {message: (*chain.Block).Compact, want: "accepted"},
		"known":                          {ledger: failingLedger{header: chain.ErrKnown}},
		"discarded before the validator": {isOverRate: true},
		"malformed":                      {message: replacing("{", "{ "), want: "rejected form"},
		"forged":                         {message: replacing("good", "evil"), want: "rejected hash"},
		"wrong difficulty":               {ledger: failingLedger{header: chain.Invalid(chain.RuleDifficulty, 2, 1)}, want: "rejected difficulty"},
		"a program's rule":               {ledger: failingLedger{check: chain.Invalid("own", 2, 1)}, want: "rejected own"},
		"later version":                  {message: replacing(`"version":1`, `"version":2`), want: "dropped version"},
		"orphan":                         {ledger: failingLedger{header: chain.ErrUnknownParent}, want: "dropped unknown parent"},
		"withheld transactions":          {message: (*chain.Block).Compact, transactions: 3, want: "dropped missing transactions"},
		"ahead of the clock":             {ledger: failingLedger{check: chain.ErrFuture}, want: "dropped future"},
		"stale":                          {ledger: failingLedger{check: chain.ErrPolicy}, want: "dropped policy"},
		"overspending":                   {ledger: failingLedger{add: chain.InvalidState(chain.RuleBalance, 2, 1)}, want: "dropped balance"},
		"parent not stored":              {ledger: failingLedger{add: chain.ErrUnknownParent}, want: "dropped unknown parent"},
		"full disk":                      {ledger: failingLedger{add: chain.ErrWritesPaused}, want: "dropped writes paused"},
		"broken store":                   {ledger: failingLedger{add: io.ErrUnexpectedEOF}, want: "dropped internal error"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				row.ledger.memory = newMemory(rules)
				a, b := start(t, newMemory(rules), nil), start(t, row.ledger.memory, row.ledger)
				a.dial(t, b)
				awaitMesh(t, a, b)
				if row.isOverRate {
					b.reputation.Limits(a.host.ID()).Blocks.SetBurst(0)
				}
				block := child(a.memory.Tip(), "good", records(rules, row.transactions)...)
				message := block.Raw()
				if row.message != nil {
					message = row.message(block)
				}
				if err := a.gossip.blocks.Publish(t.Context(), message); err != nil {
					t.Fatal(err)
				}
				time.Sleep(30 * time.Second)

				counts := b.gossip.blockCounts()
				got := strings.Repeat("accepted", int(counts.Accept-counts.DroppedAfterRelay))
				for range counts.Reject {
					got += "rejected " + counts.LastRejection.Rule
				}
				for range counts.Dropped {
					got += "dropped " + counts.LastDrop.Reason
				}
				if got != row.want || len(b.MessageCounts()) == 0 {
					t.Errorf("want %q, got %q from %v", row.want, got, b.MessageCounts())
				}
				if isBlamed := b.eventOf(a, reputation.EventPenalized).Times > 0; isBlamed != (counts.Reject > 0) {
					t.Errorf("the peer has the events %+v", b.peer(a).Events)
				}
			})
		})
	}
}
