package node

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/producer"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// lanSearch is how long a node that knows no peers looks for some on the LAN
	// before it mines.
	lanSearch = 3 * time.Second
	// savedPeersWait is how long a node waits for peers of an earlier run before it
	// mines. They may never come back.
	savedPeersWait = time.Minute
)

func (n *Node) assembleMiner() (err error) {
	cfg, own := &n.cfg, n.key.address
	n.payee = cmp.Or(cfg.MinerAddress, own)
	n.producer = producer.New(producer.Config{
		Ledger: n.ledger, Peers: n.net, Finalizer: n.finalizer, Key: n.key, Submit: n.submitBlocks,
		Heartbeat: cfg.MineHeartbeat, Started: n.started, Now: cfg.Now, Logger: n.log,
	})
	sealer := cfg.Sealer
	switch {
	case cfg.Params.ByTurns() && n.payee != own:
		return fmt.Errorf("miner address %s: on chain %q, %w %s", n.payee, cfg.Params.ChainID, nodeerr.ErrMinerAddress, own)
	case sealer != nil:
	case cfg.Params.ByTurns():
		sealer = n.producer.Signer()
	default:
		n.cpu = miner.NewCPU(cfg.MinerThreads, cfg.MaxHashrate)
		sealer = n.cpu
	}
	n.miner, err = miner.New(n.producer, n.producer.Submit, miner.Config{
		Address: n.payee,
		Note:    cfg.BlockData,
		Sealer:  sealer,
		Empty:   cfg.MineEmpty,
		Needed:  n.producer.NeedsBlock,
		Policy:  n.policy,
		Logger:  n.log,
		Now:     cfg.Now,
	})
	return err
}

// miningPolicy decides whether the node mines. It implements miner.Policy.
type miningPolicy struct {
	node       *Node
	clock      clockMonitor
	conditions miningConditions // owned by run

	mu      sync.Mutex
	disk    string        // why nothing can be written; guarded by mu
	signer  string        // why no block can be signed; guarded by mu
	other   string        // why the conditions do not allow mining; guarded by mu
	changed chan struct{} // closed when one of them changes; guarded by mu
}

func newMiningPolicy(n *Node) *miningPolicy {
	return &miningPolicy{node: n, clock: newClockMonitor(n), changed: make(chan struct{})}
}

// Blocked returns why the node does not mine, or "", and a channel that is closed when
// that changes.
func (p *miningPolicy) Blocked() (reason string, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.disk, p.signer, p.other), p.changed
}

func (p *miningPolicy) setDisk(reason string) { p.set(&p.disk, reason) }

func (p *miningPolicy) set(field *string, reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reason != *field {
		*field = reason
		close(p.changed)
		p.changed = make(chan struct{})
	}
}

// miningConditions are the inputs of the decision whether to mine.
type miningConditions struct {
	sync         chainsync.State
	clock        string // why other nodes would reject this node's timestamps, or ""
	duplicate    string // why the node stays out of the network, or ""
	trust        string // why the node does not follow the network yet, or ""
	hasBootstrap bool   // the user has configured peers
	hasSaved     bool   // the node has saved peers in an earlier run
	freeHeaders  bool   // anybody can show headers with more work, and no certificate confirms them
	connected    bool   // a peer has connected in this run, or none is needed
	uptime       time.Duration
}

// blocked returns why not to mine and what to do about it, or "".
func (c *miningConditions) blocked() string {
	switch {
	case c.duplicate != "":
		return c.duplicate
	case c.sync.Claimed, c.sync.Proven && !c.freeHeaders:
		return describeCatchUp(c.sync)
	case c.trust != "":
		return c.trust
	case c.clock != "":
		return c.clock
	case c.connected:
		return ""
	case c.hasBootstrap:
		return "waiting for a known peer at the --bootstrap addresses (to produce blocks without one, start with --mine-alone)"
	case c.hasSaved && c.uptime < savedPeersWait:
		return "waiting for a known peer of the last run, for at most a minute (to produce blocks at once, start with --mine-alone)"
	case c.uptime < lanSearch:
		return "looking for peers on the LAN"
	}
	return ""
}

// describeCatchUp names the target only if it is higher, because a better chain need not be longer.
func describeCatchUp(state chainsync.State) string {
	if state.Target <= state.Height {
		return fmt.Sprintf("catching up from height %d", state.Height)
	}
	return fmt.Sprintf("catching up from height %d to %d", state.Height, state.Target)
}

// update reads the conditions and decides.
func (p *miningPolicy) update() {
	n, c := p.node, &p.conditions
	c.clock, c.trust = p.clock.check(), cmp.Or(n.needsUpgrade(), n.verifier.whyWrong(), n.awaitsTrusted())
	c.sync, c.duplicate = n.net.Sync(), ""
	c.freeHeaders = n.cfg.Params.ByTurns() && n.ledger.Certified().Height <= n.ledger.Tip().Tip.Height
	if d := n.connector.Duplicate(); d != nil && d.Yield {
		c.duplicate = d.String()
	}
	c.hasBootstrap, c.hasSaved = n.connector.HasEntries(), n.connector.HasPeers()
	c.connected = c.connected || n.cfg.MineAlone || len(n.net.Handshaked()) > 0
	p.set(&p.other, c.blocked())
}

// run keeps the policy up to date until ctx ends.
func (p *miningPolicy) run(ctx context.Context) error {
	started := time.Now()
	for tick := time.Tick(lanSearch); ; {
		var peersChanged, chainChanged <-chan struct{}
		if p.node.miner != nil { // other nodes only monitor their clock
			peersChanged, chainChanged = p.node.net.Changed(), p.node.ledger.Changed()
		}
		p.conditions.uptime = time.Since(started)
		p.update()
		if !p.conditions.sync.MustCatchUp() && p.conditions.trust == "" {
			chainChanged = nil // a block of this node cannot change the reason
		}
		select {
		case <-ctx.Done():
			return nil
		case <-peersChanged:
		case <-chainChanged:
		case <-tick: // the clock and the connector do not notify
		}
	}
}
