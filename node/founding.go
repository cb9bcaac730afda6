package node

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
)

// resubmitEvery is how often the node offers the order for its first writer to the pool.
const resubmitEvery = 2 * time.Second

// checkFounding keeps a directory with an unfinished founding from getting another chain.
func checkFounding(fs vfs.FS, dir string, rules *chain.Rules) error {
	if _, err := fs.Stat(fs.PathJoin(dir, GenesisFile)); err == nil {
		return nil
	}
	return founding.CheckChain(fs, dir, rules.Genesis().Hash)
}

// loadFounding reads the founding of the node's chain, if there was one. The node can do without it.
func (a *Admission) loadFounding() error {
	cfg := &a.node.cfg
	if err := checkFounding(cfg.FS, cfg.dir, cfg.rules); err != nil { // only a dry run comes this far
		return err
	}
	s, err := founding.Load(cfg.FS, cfg.dir)
	if err != nil {
		a.node.log.Warn("starting without the addresses of the founders", "path", cfg.path(founding.FileName), "fix", "the file is damaged, so remove it; if the node finds no peer, pass --bootstrap")
	} else if s != nil && s.Confirmed && s.Rules().Genesis().Hash == cfg.rules.Genesis().Hash {
		a.founding = s
		a.isNewlyFounded = a.node.ledger.Final().Height == 0
	}
	return nil
}

// entries returns the bootstrap entries of the user, or else the addresses of the founders that
// are still members.
func (a *Admission) entries(given []bootstrap.Entry) []bootstrap.Entry {
	if len(given) > 0 || a.founding == nil {
		return given
	}
	for _, text := range a.founding.Entries(func(id peer.ID) bool { return a.members.Waiting() || a.members.Admits(id) }) {
		parsed, _ := bootstrap.ParseEntries([]string{text}) // none if no transport dials it
		given = append(given, parsed...)
	}
	return given
}

// founderOf returns the organisation that had this node in the founding, or "".
func (a *Admission) founderOf(node chain.Address) string {
	if a.founding != nil {
		for _, m := range a.founding.List.Members {
			if m.Node == node {
				return m.Organisation
			}
		}
	}
	return ""
}

// addFirstWriter submits the saved order for the first writer until a final block has it. The first
// blocks of a chain are often reverted, because its validators start one by one.
func (n *Node) addFirstWriter(ctx context.Context) error {
	path := n.cfg.path(founding.WriterFile)
	order, writer, err := founding.FirstWriter(n.cfg.FS, n.cfg.dir)
	if order != nil {
		order, err = n.cfg.rules.DecodeTransaction(order.Raw())
	}
	if err != nil {
		n.log.Warn("the transaction for the first writer is damaged", "error", err, "kept as", path+".damaged", "fix", "run lp2pnode writer add default")
		_ = n.cfg.FS.Rename(path, path+".damaged") // or the next start warns again
	}
	if order == nil || err != nil {
		return nil
	}
	for tick, due := time.Tick(resubmitEvery), true; ; {
		changed := n.ledger.Changed()
		final := n.ledger.Final().Height
		admin, errAdmin := n.ledger.Account(order.From)
		account, errWriter := n.ledger.Account(writer)
		switch w := account.Writer(); {
		case errAdmin != nil || errWriter != nil:
		case w.Name() != "" && w.Added <= final:
			_ = n.cfg.FS.Remove(path) // or the next start does
			n.log.Info("the first writer can record", "organisation", w.Name(), "key", writer)
			return nil
		case w.Name() == "" && admin.Nonce > 0 && n.ledger.Changed() == changed: // both accounts are of one tip
			_ = n.cfg.FS.Remove(path)
			n.log.Warn("the transaction for the first writer is void, because the administration key has sent another transaction", "fix", "run lp2pnode writer add default")
			return nil
		case admin.NextNonce == 0 && due:
			if err := n.SubmitTransaction(ctx, order); err != nil {
				n.log.Debug("the transaction for the first writer has to wait", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			due = false
		case <-tick:
			due = true
		}
	}
}
