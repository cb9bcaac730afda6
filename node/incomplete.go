package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// ErrIncomplete means that a store is known to lack a part of its chain, so that a backup, an export
// or a verification of it would be mistaken for one of the whole chain.
var ErrIncomplete = errors.New("the node has only a part of the chain")

// ErrNotCaughtUp is the case of ErrIncomplete in which a stopped node had not reached its peers, or the block of Config.Trust.
var ErrNotCaughtUp = fmt.Errorf("%w", ErrIncomplete)

// catchUpFile exists in a data directory while its node lacks a part of the chain. It tells the
// commands that read the directory of a stopped node, which have no peers to ask.
const catchUpFile = datadir.CatchUpName

// A node that follows the chain is often a moment behind its peers. It counts as catching up only if
// it lacks more than the blocks of maxLag, and more than maxLagBlocks.
const (
	maxLag       = 5 * time.Second
	maxLagBlocks = 2
)

// catchUpNote is the content of catchUpFile.
type catchUpNote struct {
	Height    uint64 `json:"height"`              // the note is out of date once the store has come so far
	NeedsPeer bool   `json:"needs_peer,omitzero"` // only a peer can show that the node has caught up
	Searching int64  `json:"searching,omitzero"`  // when the first search for certificates was last under way, in Unix seconds
}

// readCatchUpNote returns the zero value if there is no valid note.
func readCatchUpNote(fs vfs.FS, dir string) (note catchUpNote) {
	raw, err := readFile(fs, fs.PathJoin(dir, catchUpFile), maxSecretBytes)
	if err != nil || json.Unmarshal(raw, &note) != nil {
		return catchUpNote{}
	}
	return note
}

func removeCatchUpNote(fs vfs.FS, dir string) error {
	if err := fs.Remove(fs.PathJoin(dir, catchUpFile)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// reached returns the height up to which the store has the chain that others have too. On a chain with
// validators, a node may have made the blocks after the last final one alone.
func (d *Directory) reached() uint64 {
	if d.cfg.Params.Validators != nil {
		return d.ledger.Final().Height
	}
	return d.ledger.Tip().Tip.Height
}

// Incomplete returns an error that matches ErrIncomplete if the directory's node was stopped while it
// fetched the chain again after damage, or while it caught up with its peers. Otherwise it returns nil.
// The directory of a running node returns that error while the node does either, or lacks a block that it
// knows to be final. Both return ErrFetchingCertificates during the first search for missing certificates.
func (d *Directory) Incomplete() error {
	if d.nodeIncomplete != nil {
		return d.nodeIncomplete()
	}
	if d.hasEnded() && !datadir.HasAside(d.cfg.FS, d.cfg.dir) { // The note may name a block above the end.
		return d.checkSearchEnded()
	}
	return cmp.Or(checkComplete(d.cfg.FS, d.cfg.dir, d.reached()), d.checkSearchEnded())
}

// checkComplete is Directory.Incomplete for a directory whose store has reached a height.
func checkComplete(fs vfs.FS, dir string, reached uint64) error {
	if datadir.HasAside(fs, dir) {
		return fmt.Errorf("%w: the store in %s was damaged, and the node has not finished fetching the chain again; let it run until the repair has ended (lp2pnode help repair)", ErrIncomplete, dir)
	}
	if reached < readCatchUpNote(fs, dir).Height {
		return fmt.Errorf("%w: it was stopped before it had caught up with its peers; let it run until it has, or remove %s if no node has the rest", ErrNotCaughtUp, fs.PathJoin(dir, catchUpFile))
	}
	return nil
}

// incomplete is Directory.Incomplete for the directory of a running node. It asks no peer.
func (n *Node) incomplete() error {
	switch found := n.conditions.Why(condition.Incomplete); {
	case !found.Holds():
		return nil
	case found.Cause == condition.PartialChain:
		return fmt.Errorf("%w: %s; wait until it has caught up; if no node has the rest, stop it and remove %s from its data directory", ErrIncomplete, found.Why, catchUpFile)
	case found.Cause == condition.FetchingCertificates:
		return fmt.Errorf("%w: %s; wait until it is ready; it gives up after %s without progress", ErrFetchingCertificates, found.Why, finalizer.SearchTimeout)
	default:
		return fmt.Errorf("%w: %s; lp2pnode doctor says what to do", ErrIncomplete, found.Why)
	}
}

// whyPartial returns why the node is known to lack more than the latest blocks, or "".
func (n *Node) whyPartial() string {
	switch target := n.catchUp.update(n); target {
	case 0:
		return ""
	case 1:
		return "its store is new, and no peer has sent the chain yet"
	default:
		return n.catchingUpWith(target)
	}
}

// catchUp remembers that the node is behind its peers, also after they have left.
type catchUp struct {
	mu     sync.Mutex
	target uint64 // the height to reach: 1 if a new store has met no peer yet, and 0 if there is none; guarded by mu

	saved catchUpNote // what catchUpFile has; owned by run
}

// load continues where the last run has stopped.
func (c *catchUp) load(n *Node) {
	c.saved = readCatchUpNote(n.cfg.FS, n.cfg.dir)
	if n.finalizer != nil && c.saved != (catchUpNote{}) { // A crash may have come before the search was noted.
		n.finalizer.ResumeSearch()
	}
	switch {
	case c.saved.NeedsPeer:
		c.target = c.saved.Height
	case n.ledger.Tip().Tip.Height == 0 && n.cfg.knowsPeers():
		c.target = 1
	}
}

// update compares the node with its peers, and returns the target.
func (c *catchUp) update(n *Node) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	age := n.cfg.Now().Sub(time.UnixMilli(int64(n.ledger.Tip().Tip.Timestamp)))
	switch state := n.net.Sync(); {
	case n.hasEnded():
		c.target = 0
	case lagsFar(state, n.cfg.Params.BlockInterval(), n.ledger.RulesVersion(), age):
		c.target = state.Target
	case state.Proven && state.Target > state.Height+maxLagBlocks && n.whySlowLink() != "": // Even a few blocks then take long.
		c.target = state.Target
	case n.reached() >= c.target && (c.target > 1 || !state.MustCatchUp()):
		c.target = 0
	case !state.Behind && !state.MustCatchUp() && c.peersSuffice(n):
		c.target = 0
	}
	return c.target
}

// lagsFar reports whether a node lacks more than the blocks of maxLag. Under chain.PairRules, hundreds of blocks can come
// in a second, so the age of its tip has to show that too.
func lagsFar(state chainsync.State, interval time.Duration, rules uint64, tipAge time.Duration) bool {
	if rules == chain.PairRules && tipAge <= maxLag {
		return false
	}
	return state.Proven && state.Target > state.Height+max(maxLagBlocks, uint64(maxLag/interval))
}

// peersSuffice reports whether the node may take itself for whole if no connected peer has more. The
// peers may have lost their disks too, so on a chain with validators, a node that lacks the blocks of
// its target needs a quorum. The caller holds mu.
func (c *catchUp) peersSuffice(n *Node) bool {
	peers, validators := n.net.Nodes(), n.ledger.Final().Validators
	if len(peers) == 0 {
		return false
	}
	if len(validators) == 0 || c.target > 1 && n.ledger.Tip().Tip.Height >= c.target {
		return true
	}
	power := validators[n.key.address]
	for _, id := range peers {
		power += validators[chain.Address(id.String())]
	}
	return validators.HasQuorum(power)
}

// note returns what catchUpFile should have now, or the zero value.
func (c *catchUp) note(n *Node) catchUpNote {
	note := c.noteOfBlocks(n)
	if n.whyFetchingCertificates() != "" {
		note.Searching = n.cfg.Now().Unix()
	}
	return note
}

// noteOfBlocks is note without the search for certificates. A refetch needs no note, because the store that was set
// aside shows it.
func (c *catchUp) noteOfBlocks(n *Node) catchUpNote {
	if target := c.update(n); target > 0 && n.Refetching() == "" {
		return catchUpNote{Height: target, NeedsPeer: true}
	}
	if voted := n.voted.Load(); voted != nil && n.lacksVotedBlock() != "" {
		return catchUpNote{Height: voted.Height}
	}
	if (n.awaitsTrusted() != "" || n.ledger.LacksPin()) && n.Refetching() == "" {
		return catchUpNote{Height: n.reached() + 1}
	}
	return catchUpNote{}
}

// save brings catchUpFile up to date. After a failure, the next call tries again.
func (c *catchUp) save(n *Node) {
	note := c.note(n)
	var err error
	switch {
	case note == c.saved:
		return
	case note == catchUpNote{}:
		err = removeCatchUpNote(n.cfg.FS, n.cfg.dir)
	default:
		raw, _ := json.Marshal(note) // numbers and a bool
		err = datadir.Replace(n.cfg.FS, n.cfg.path(catchUpFile), append(raw, '\n'))
	}
	if err != nil {
		n.log.Debug("cannot note whether the node is catching up", "error", err)
		return
	}
	c.saved = note
}

// run keeps catchUpFile up to date until ctx ends.
func (c *catchUp) run(ctx context.Context, n *Node) {
	for {
		peersChanged, chainChanged := n.net.Changed(), n.ledger.Changed()
		c.save(n)
		if !waits.Sleep(ctx, 200*time.Millisecond) { // a busy chain changes all the time
			return
		}
		var tick <-chan time.Time
		if c.saved != (catchUpNote{}) { // the finalizer does not notify
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-peersChanged:
		case <-chainChanged:
		case <-tick:
		}
	}
}
