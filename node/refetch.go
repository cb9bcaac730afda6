package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// A store that does not open cannot be repaired in place. The node sets it aside and fetches the chain
// again, as a new node would. Until it has come as far, it vouches for nothing and makes no blocks.

// certificatesWait is how long peers get to supply the old certificates, before the node decides to keep
// the damaged chain, which may have them.
const certificatesWait = 10 * time.Minute

// openOrSetAside opens the directory of a node. If its store is too damaged for that and the node has
// peers, it begins with a new store.
func openOrSetAside(s settings, m *metrics) (*Directory, error) {
	d, damage := openDirectory(s, Create, m)
	if !errors.Is(damage, store.ErrDamaged) || errors.Is(damage, store.ErrFailed) || !s.knowsPeers() {
		return d, damage
	}
	if params, err := ReadGenesis(s.FS, s.dir); err != nil || !bytes.Equal(params.Canonical(), s.rules.Params.Canonical()) {
		return nil, damage // it may be another chain than the peers have
	}
	lock, err := store.LockDir(s.dir, s.FS)
	if err == nil {
		err = errors.Join(lock.SetAside(s.rules), lock.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("the node does not repair its chain: %w: %w", err, damage)
	}
	s.Logger.Error("store damaged; fetching the chain again from the peers", "error", damage)
	return openDirectory(s, Create, m)
}

// knowsPeers reports whether there is a sign of another node of this chain.
func (s *settings) knowsPeers() bool {
	remembered, _ := bootstrap.Remembered(s.FS, s.path(bootstrap.BookName)) // none after an error
	return len(s.bootstrap) > 0 || len(s.Params.Validators) > 1 || len(remembered) > 0
}

// loadAside finds out whether the node is fetching its chain again. Then it trusts a final block of the
// old store, so that keys of former validators cannot mislead it.
func (n *Node) loadAside() error {
	aside, err := n.lock.Aside()
	if aside == nil || err != nil {
		return err
	}
	n.repairs.aside.Store(aside)
	if aside.Final.Height > 0 && n.cfg.Params.Validators != nil {
		n.cfg.Trust = aside.Final.Hash
	}
	return nil
}

// Refetching returns why the node lacks blocks that it once had, or "". It has then lost its store by
// damage, and fetches the chain again. It never blocks.
func (n *Node) Refetching() string {
	switch aside := n.repairs.aside.Load(); {
	case aside == nil:
		return ""
	case aside.Tip.Height == 0 || n.cfg.Params.Validators != nil: // its last blocks may never become final
		return "its store was damaged, and it is fetching the chain again"
	default:
		return fmt.Sprintf("its store was damaged, and it is fetching the chain again, up to block %d", aside.Tip.Height)
	}
}

// hasRefetched reports whether the node has all that it must wait for.
func (n *Node) hasRefetched(ctx context.Context, aside *store.Aside) bool {
	if n.hasEnded() { // The damaged store may have had blocks above the end, and no roll call finds a quorum.
		return n.ledger.Final().Height >= aside.Final.Height
	}
	return n.hasReachedTipOf(aside) || n.hasAllFinalBlocks(ctx, aside)
}

// hasAllFinalBlocks reports whether the node has the final blocks that it knew of, and a quorum of the
// validators knows no later one. The damaged store may have had further blocks that nobody else has seen.
// A node with a quorum of its own has forgotten what it made final, so it also needs a peer that has no more.
func (n *Node) hasAllFinalBlocks(ctx context.Context, aside *store.Aside) bool {
	if n.rollCall == nil || n.ledger.Final().Height < aside.Final.Height || n.lacksVotedBlock() != "" {
		return false
	}
	sync := n.net.Sync()
	return len(n.net.Nodes()) > 0 && !sync.Behind && !sync.MustCatchUp() && n.rollCall.Check(ctx).Current
}

// hasReachedTipOf reports whether the node has come as far as the damaged store, and as its peers.
func (n *Node) hasReachedTipOf(aside *store.Aside) bool {
	tip := n.ledger.Tip()
	if aside.Tip.Height == 0 { // only peers can tell how far that is
		refused := n.RefusedByPin()
		peers := slices.DeleteFunc(n.net.Peers(), func(p p2p.Peer) bool { return p.Kind != p2p.KindNode })
		hasMore := func(p p2p.Peer) bool {
			isRefused := slices.ContainsFunc(refused, func(r chainsync.Peer) bool { return r.ID == p.ID })
			return p.Head.Tip.Height > tip.Tip.Height && p.Head.Work.Cmp(tip.Work) > 0 && !isRefused
		}
		if len(peers) == 0 || slices.ContainsFunc(peers, hasMore) {
			return false
		}
	}
	hasTip, _ := n.store.Has(aside.Tip.Hash) // the file may have a damaged height, or a damaged hash
	return (hasTip || tip.Tip.Height >= aside.Tip.Height) && n.ledger.Final().Height >= aside.Final.Height && !n.net.Sync().MustCatchUp()
}

// finishRefetch waits until the node has caught up. It deletes the damaged chain only if the new one has
// all of it.
func (n *Node) finishRefetch(ctx context.Context) error {
	aside := n.repairs.aside.Load()
	if aside == nil {
		return nil
	}
	if n.pin != (chain.Hash{}) {
		n.salvagePin(ctx)
		if n.AwaitPin(ctx) != nil {
			return nil
		}
		n.salvageAbovePin(ctx, aside.Tip)
		if err := n.loadAside(); err != nil { // A new pin has made the damaged store's tip void.
			return err
		}
		aside = n.repairs.aside.Load()
	}
	for changed := n.ledger.Changed(); !n.hasRefetched(ctx, aside); changed = n.ledger.Changed() {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(100 * time.Millisecond): // sync does not notify
		}
	}
	dir, err := n.lock.EndAside()
	n.repairs.aside.Store(nil)
	n.repairs.done.Add(1)
	n.log.Warn("store repaired", "height", n.ledger.Tip().Tip.Height, "hint", "check the disk, which has lost or changed data")
	if err != nil {
		n.log.Warn("cannot rename the damaged chain; remove it yourself", "dir", aside.Dir, "error", err)
		return nil
	}
	for began := time.Now(); !n.hasAllOf(aside); {
		if time.Since(began) > certificatesWait || !waits.Sleep(ctx, time.Second) {
			n.log.Warn("the damaged chain is kept, because it may have blocks or certificates that no peer has sent", "dir", dir,
				"hint", "the node does not use it; remove it if you miss nothing")
			return nil
		}
	}
	if err := n.lock.FS().RemoveAll(dir); err != nil {
		n.log.Warn("cannot remove the damaged chain", "dir", dir, "error", err)
	}
	return nil
}

// hasAllOf reports whether the store has the last tip of a damaged one, and all certificates. After a
// power failure that tip may be old, so a node that makes blocks needs its votes as a witness.
func (n *Node) hasAllOf(aside *store.Aside) bool {
	validators := n.ledger.Final().Validators
	makesBlocks := validators[n.key.address] > 0 || n.miner != nil && !n.cfg.Params.HasSchedule()
	if makesBlocks && !n.hasVotes || n.lacksVotedBlock() != "" {
		return false
	}
	has, _ := n.store.Has(aside.Tip.Hash) // false after an error
	gaps, err := n.store.Finality().Gaps(1)
	return has && err == nil && len(gaps) == 0
}
