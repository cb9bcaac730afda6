package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/producer"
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
		Data: cfg.NextBlockData, Heartbeat: cfg.MineHeartbeat, Started: n.started, Now: cfg.Now, Logger: n.log,
	})
	n.policy = &miningPolicy{conditions: &n.conditions}
	sealer := cfg.Sealer
	switch {
	case cfg.Params.HasSchedule() && n.payee != own:
		return fmt.Errorf("miner address %s: on chain %q, %w %s", n.payee, cfg.Params.ChainID, nodeerr.ErrMinerAddress, own)
	case sealer != nil:
	case cfg.Params.HasSchedule():
		sealer = n.producer.Signer()
	default:
		n.cpu = miner.NewCPU(cfg.MinerThreads, cfg.MaxHashrate)
		sealer = n.cpu
	}
	config := miner.Config{
		Address: n.payee,
		Note:    cfg.BlockData,
		Sealer:  n.limitNewcomer(sealer),
		Empty:   cfg.MineEmpty,
		Needed:  n.producer.NeedsBlock,
		Policy:  n.policy,
		Logger:  n.log,
		Now:     cfg.Now,

		HasSchedule: cfg.Params.HasSchedule(),
	}
	n.miner, err = miner.New(n.producer, n.producer.Submit, config)
	return err
}

// miningPolicy tells the miner whether it may produce blocks. It implements miner.Policy.
type miningPolicy struct {
	conditions *condition.Probes

	mu      sync.Mutex
	found   condition.Finding // guarded by mu
	changed waits.Signal      // notified when found changes
}

// Blocked returns why the node does not mine, and a channel that is closed when that changes.
func (p *miningPolicy) Blocked() (why miner.Pause, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	why.Reason = p.found.Why
	if p.found.Cause == condition.PausedByUser {
		why.Cause = miner.PausedByUser
	}
	return why, p.changed.Next()
}

// update asks the table again, and reports whether the miner is blocked. It does nothing if p is nil.
func (p *miningPolicy) update() (blocked bool) {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.conditions.Why(condition.NoBlocks); found != p.found {
		p.found = found
		p.changed.Notify()
	}
	return p.found.Holds()
}

// NoExternalMining returns why a miner outside the node must not extend the tip now, as the code of a check and a
// sentence, or two empty strings. It asks the table itself, because a node that does not mine
// has no miningPolicy. An operator who starts a miner has decided not to wait for a first peer, and one who
// pauses the node's own miner means no other.
func (n *Node) NoExternalMining() (code, why string) {
	probes := n.conditions // a copy
	probes[condition.Starting] = nil
	probes[condition.PausedByUser] = nil
	found := probes.Why(condition.NoBlocks)
	return found.Code(), found.Why
}

// runPolicy watches the clock and keeps the mining policy up to date, until ctx ends.
func (n *Node) runPolicy(ctx context.Context, clock *clockMonitor) {
	for tick := time.Tick(lanSearch); ; {
		var peersChanged, chainChanged <-chan struct{}
		if n.policy != nil { // other nodes only monitor their clock
			peersChanged, chainChanged = n.net.Changed(), n.ledger.Changed()
		}
		if !n.hadPeer.Load() && n.net.HasMetNetwork() {
			n.hadPeer.Store(true)
		}
		clock.check()
		if blocked := n.policy.update(); !blocked && !n.net.Sync().MustCatchUp() {
			chainChanged = nil // a block of this node cannot change the reason
		}
		select {
		case <-ctx.Done():
			return
		case <-peersChanged:
		case <-chainChanged:
		case <-tick: // the clock and the connector do not notify
		}
	}
}

// start is what a miner knows before its first peer.
type start struct {
	hasBootstrap bool // the user has configured peers
	hasSaved     bool // the node has saved peers in an earlier run
	hasFounders  bool // the configured peers are the other founders, and not those of --bootstrap
	needsOthers  bool // there are other validators, so --mine-alone would not help
	usesMDNS     bool
	uptime       time.Duration
}

// whyStarting returns why the miner waits for its first peer, or "".
func (n *Node) whyStarting() string {
	if n.cfg.MineAlone || n.hadPeer.Load() {
		return ""
	}
	return start{
		hasBootstrap: n.connector.HasEntries(),
		hasSaved:     n.connector.HasPeers(),
		hasFounders:  n.connector.HasEntries() && len(n.cfg.Bootstrap) == 0,
		needsOthers:  n.hasOtherValidator(),
		usesMDNS:     n.cfg.MDNS && n.admission.isOpen() && time.Since(n.running) < lanSearch && hasLAN(),
		uptime:       time.Since(n.running),
	}.whyWaiting()
}

func hasLAN() bool {
	interfaces, _ := netif.List() // Without the list, the reason does not speak of a LAN.
	return slices.ContainsFunc(interfaces, netif.Interface.MayLeadToLAN)
}

func (s start) whyWaiting() string {
	awaitsSaved := s.hasSaved && s.uptime < savedPeersWait
	switch {
	case s.needsOthers && (s.hasBootstrap || awaitsSaved):
		return "waiting for a known peer to connect"
	case s.hasFounders:
		return "waiting for a known peer to connect (to produce blocks without one, start with --mine-alone)"
	case s.hasBootstrap:
		return "waiting for a known peer at the --bootstrap addresses (to produce blocks without one, start with --mine-alone)"
	case awaitsSaved:
		return "waiting for a known peer of the last run, for at most a minute (to produce blocks at once, start with --mine-alone)"
	case s.uptime < lanSearch && s.usesMDNS:
		return "looking for peers on the LAN"
	case s.uptime < lanSearch:
		return "waiting a few seconds for peers to connect"
	}
	return ""
}
