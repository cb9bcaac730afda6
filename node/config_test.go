package node_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestInvalidConfigurationIsRejectedInOneLine(t *testing.T) {
	for what, row := range map[string]struct {
		change func(*node.Config)
		want   string
	}{
		"an unknown engine":          {func(c *node.Config) { c.Params.Consensus = "luck" }, `"consensus"`},
		"a bad address to listen on": {func(c *node.Config) { c.Listen = []string{"9470"} }, "/ip4/0.0.0.0/tcp/9470"},
		"a bad announced address":    {func(c *node.Config) { c.Announce = []string{"me"} }, "announce"},
		"a bad bootstrap entry":      {func(c *node.Config) { c.Bootstrap = []string{"/ip4/1.2.3.400/tcp/1"} }, "1.2.3.400"},
		"a bad miner address":        {func(c *node.Config) { c.MinerAddress = "me" }, "miner address"},
		"a keyless miner address":    {func(c *node.Config) { c.MinerAddress = chain.AddressOf(make([]byte, 32)) }, "no key can have"},
		"a validator that mines for somebody else": {func(c *node.Config) {
			c.Params.Consensus, c.Params.RetargetWindow, c.Params.InitialDifficulty = "authority", 0, 1
			c.Params.Timestamp, c.MinerAddress = 0, keys.Generate().Address()
			c.Params.Validators = chain.Validators{c.MinerAddress: 1}
		}, "only make blocks for its own address"},
		"a note too long":   {func(c *node.Config) { c.BlockData = strings.Repeat("x", 257) }, "256"},
		"no mining threads": {func(c *node.Config) { c.MinerThreads = 0 }, "threads"},
		"data without a miner": {func(c *node.Config) {
			c.Mine = false
			c.NextBlockData = func(chain.Header) (string, bool) { return "", false }
		}, "turn on Mine"},
		"data for a validator": {func(c *node.Config) {
			c.Params.Consensus, c.Params.RetargetWindow, c.Params.InitialDifficulty = "authority", 0, 1
			c.Params.Timestamp = 0
			c.Params.Validators = chain.Validators{keys.Generate().Address(): 1}
			c.NextBlockData = func(chain.Header) (string, bool) { return "", false }
		}, "needs proof of work"},
		"no empty blocks although the difficulty changes": {func(c *node.Config) { c.MineEmpty = false }, "retarget_window"},
	} {
		cfg := node.DefaultConfig()
		cfg.Params = node.LANParams()
		row.change(&cfg)
		n, err := node.Open(cfg)
		if err == nil {
			_ = n.Close()
			t.Errorf("%s: want an error, got none", what)
			continue
		}
		if !strings.Contains(err.Error(), row.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: want one line with %q, got %q", what, row.want, err)
		}
	}
}
