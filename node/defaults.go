package node

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
)

// ConfigFor returns the configuration with which `lp2pnode` runs a chain without further flags,
// except for DataDir, which is empty. Unlike with DefaultConfig, a chain with organisations rests
// while it is idle, and the sizes are those of the profile laptop on this machine.
//
// chain.ParseParams reads the parameters from a genesis file, and ReadGenesis from a data directory.
func ConfigFor(params chain.Params) Config {
	cfg := DefaultConfig()
	cfg.Params = params
	cfg.MineHeartbeat = params.Organisations != nil
	cfg.MineEmpty = !cfg.MineHeartbeat || !defaults.MayRest(params)
	cfg.setSizes(defaults.Laptop)
	return cfg
}

// SetProfile sets CacheSize, MaxPeers, MaxGuests and SyncAhead for this machine, as `lp2pnode --profile` does.
// The name is pi, laptop or server. The limit of the Go heap is left to your program.
func (c *Config) SetProfile(name string) error {
	p, err := defaults.FindProfile(name)
	if err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	c.setSizes(p)
	return nil
}

func (c *Config) setSizes(p defaults.Profile) {
	memory := defaults.Memory()
	c.CacheSize, c.MaxPeers, c.SyncAhead = int64(p.Cache.Of(memory)<<20), int(p.Peers.Of(memory)), p.SyncAhead(memory)
	c.MaxGuests = p.Guests
}
