package client_test

import (
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// A batch may overtake the one that it follows by a limit. Within the limit it is current, and a later
// branch sees it. Beyond the limit it could hide from that branch, so it is never current itself.
func TestOfTwoBranchesAtTheLimitOfOvertakingOneIsCurrent(t *testing.T) {
	const limit = 5
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone = vfs.NewMem(), "/data", true, true
	validator, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{validator: 1}, 1, 100
	p.Timestamp -= p.Timestamp % p.BlockIntervalMS
	c := api.New(nodetest.Start(t, cfg).Node, api.Config{}).Client()
	for between, tooFar := range map[int]bool{limit - 1: false, limit: true} {
		first := record.Batch{Lines: 1, Root: chain.Hash{byte(between)}}
		earlier := record.Batch{After: 1, Lines: 1, Previous: sha256.Sum256([]byte(first.String())), Root: chain.Hash{1}}
		later := earlier
		later.Root = chain.Hash{2}
		txs := slices.Concat([]chain.Transaction{{Data: earlier.String()}}, slices.Repeat([]chain.Transaction{{Data: "noise"}}, between),
			[]chain.Transaction{{Data: first.String()}, {Data: later.String()}})
		sent, err := client.NewSender(c, keys.Generate().Private(), client.SenderConfig{}).Send(t.Context(), client.SendOptions{Receipt: true}, txs...)
		if err != nil {
			t.Fatal(err)
		}
		earlierID := sent[0].Transaction.ID()
		if fork, err := forkOfLog(t, c, earlierID, limit); fork != (chain.Hash{}) || (err != nil) != tooFar {
			t.Errorf("%d records between: the earlier branch has the fork %s, and the error %v", between, fork, err)
		}
		if fork, err := forkOfLog(t, c, sent[len(sent)-1].Transaction.ID(), limit); !tooFar && (fork != earlierID || err != nil) {
			t.Errorf("%d records between: the later branch has the fork %s, and the error %v", between, fork, err)
		}
	}
}

// forkOfLog returns the fork of the log that ends with a record, under a limit of overtaking.
func forkOfLog(t *testing.T, c *client.Client, id chain.Hash, limit int) (chain.Hash, error) {
	page, err := c.FindRecords(t.Context(), client.RecordQuery{ID: id})
	if err != nil {
		t.Fatal(err)
	}
	r := page.Records[0]
	last, _ := logchain.NewEntry(r.Text, r.ID, r.Location, "")
	_, fork, err := logchain.Trace(t.Context(), c, r.From, last, limit)
	return fork.ID, err
}
