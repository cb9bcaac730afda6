package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// The pause between two attempts of a repair doubles.
const (
	firstRepairPause = 5 * time.Second
	lastRepairPause  = time.Hour
)

// repairs watches the store of a node, and repairs it. docs/repair.md describes the two ways.
type repairs struct {
	node  *Node
	aside atomic.Pointer[store.Aside] // the chain that the node is fetching again, or nil
	done  atomic.Uint64               // repairs since the start

	mu            sync.Mutex
	height, total uint64 // of the attempt under way; guarded by mu
	failure       error  // of the last attempt, or nil; guarded by mu

	began   time.Time  // of the attempt under way; guarded by mu
	damaged chain.Head // of the chain when the damage was found; guarded by mu
}

// run repairs all damage until ctx ends.
func (r *repairs) run(ctx context.Context) error {
	n := r.node
	for n.store.Watch(ctx, func() bool { return n.Disk().Paused != "" }) != nil {
		began, tip := time.Now(), n.ledger.Tip()
		r.mu.Lock()
		r.damaged = tip.Head()
		r.mu.Unlock()
		for pause := firstRepairPause; ; pause = min(2*pause, lastRepairPause) {
			err := r.attempt(ctx)
			if err == nil {
				break
			}
			if !n.awaitChance(ctx, err, pause) {
				return nil
			}
		}
		r.done.Add(1)
		n.log.Warn("store repaired", "took", time.Since(began).Round(time.Millisecond), "hint", "check the disk, which has lost or changed data")
		if err := n.ledger.AdoptPin(); err != nil { // The damage may have kept the ledger from the pinned branch.
			n.log.Error("cannot move to the trusted block", "error", err)
		}
	}
	return nil
}

// attempt returns nil if the store is whole again.
func (r *repairs) attempt(ctx context.Context) error {
	n := r.node
	r.mu.Lock()
	r.began = time.Now()
	r.mu.Unlock()
	err := n.store.Repair(ctx, repairPeers{n}, r.reserve(), func(height, total uint64) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.height, r.total = height, total
	})
	r.mu.Lock()
	r.height, r.total, r.failure = 0, 0, err
	r.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		n.log.Error("cannot repair the store yet", "error", err, "hint", health.RepairFix(n.cfg.path("chain")))
	}
	return err
}

// reserve returns the bytes that have to stay free beside the second copy.
func (r *repairs) reserve() uint64 {
	minFree := r.node.Disk().MinFree
	return minFree + minFree/4
}

// restoreFacts says how a restore compares with the repair.
func (r *repairs) restoreFacts() (facts health.Restore) {
	n := r.node
	disk, peers := n.Disk(), n.net.Peers()
	if m, ok := n.store.Metrics(); ok && !disk.Unknown {
		facts.LacksSpace = m.Table.Local.LiveSize+m.WAL.Size+r.reserve() > disk.Free
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if took := time.Since(r.began); r.height > 0 && took > time.Minute {
		const century = 100 * 365 * 24 * float64(time.Hour)
		facts.Remaining = time.Duration(min(float64(took)*float64(r.total-r.height)/float64(r.height), century))
	}
	facts.HasPeer = slices.ContainsFunc(peers, func(p p2p.Peer) bool {
		return p.IsConnectedNode() && r.damaged != chain.Head{} && !r.damaged.Better(p.Head)
	})
	return facts
}

// awaitChance waits for a peer if an attempt has failed for lack of one, and else for a pause. It returns false if ctx ends.
func (n *Node) awaitChance(ctx context.Context, failure error, pause time.Duration) bool {
	if !errors.Is(failure, errNoPeer) {
		return waits.Sleep(ctx, pause)
	}
	for changed := n.net.Changed(); len(n.net.Nodes()) == 0; changed = n.net.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// despiteDamage calls run until ctx ends or it returns an error that is not caused by damage. A task that
// needs a damaged row continues after the repair.
func despiteDamage(ctx context.Context, run func(context.Context) error) error {
	for {
		if err := run(ctx); !errors.Is(err, store.ErrDamaged) {
			return err
		}
		if !waits.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

var errNoPeer = errors.New("no peer is connected")

// repairPeers implements store.Peers. It asks the connected peers in turn.
type repairPeers struct{ node *Node }

// askAnyPeer returns the first good answer.
func (n *Node) askAnyPeer[T any](ask func(peer.ID) (T, error)) (answer T, err error) {
	peers := n.net.Nodes()
	err = errNoPeer
	for _, i := range rand.Perm(len(peers)) {
		if answer, err = ask(peers[i]); err == nil {
			break
		}
	}
	return answer, err
}

func (p repairPeers) Blocks(ctx context.Context, hashes []chain.Hash) ([]*chain.Block, error) {
	return p.node.askAnyPeer(func(id peer.ID) ([]*chain.Block, error) { return p.node.net.FetchBlocks(ctx, id, hashes) })
}

func (p repairPeers) Hashes(ctx context.Context, after chain.Hash, to chain.Cursor) ([]chain.Hash, error) {
	return p.node.askAnyPeer(func(id peer.ID) (hashes []chain.Hash, err error) {
		err = p.node.net.FetchHashes(ctx, id, []chain.Hash{after}, to, func(block chain.Cursor, _ chain.Hash) { hashes = append(hashes, block.Hash) })
		return hashes, err
	})
}

func (p repairPeers) Handovers(ctx context.Context, last chain.ProofStart) ([]chain.Handover, error) {
	return p.node.askAnyPeer(func(id peer.ID) ([]chain.Handover, error) { return p.handoversOf(ctx, id, last) })
}

// handoversOf asks one peer, and verifies its handovers from genesis on.
func (p repairPeers) handoversOf(ctx context.Context, id peer.ID, last chain.ProofStart) (handovers []chain.Handover, err error) {
	rules := p.node.cfg.rules
	var recoveries []chain.Hash
	for _, r := range rules.Recoveries {
		recoveries = append(recoveries, r.Hash())
	}
	at, newest := chain.ProofStart{Validators: rules.Params.Validators}, uint64(0)
	take := func(raw []byte) error {
		line, err := finality.ParseLine(raw)
		if line.Certificate != nil {
			newest = line.Certificate.Seq
		}
		if h := line.Handover; err == nil && h != nil {
			if newest = h.After().Seq; newest <= last.Seq {
				at, err = h.Verify(rules.Genesis().Hash, at, recoveries...)
				handovers = append(handovers, *h)
			}
		}
		return err
	}
	for before := -1; err == nil && before < len(handovers) && newest < last.Seq; { // an answer has a limit
		before = len(handovers)
		err = p.node.net.AskFinality(ctx, id, finality.Request{Seq: at.Seq + 1}, take)
	}
	if err == nil && (newest < last.Seq || !maps.Equal(at.Validators, last.Validators)) {
		err = fmt.Errorf("peer %s does not have decision %d", id, last.Seq)
	}
	return handovers, err
}

func (r *repairs) progress() health.Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	return health.Progress{Done: r.height, Total: r.total, Failure: textOf(r.failure)}
}
