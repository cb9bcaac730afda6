package node

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// A quick backup or restore leaves out the replay of the chain. A node on such a copy does it in the background.

// verificationPause is the time between two attempts of that, after an error that may pass.
const verificationPause = 10 * time.Second

// makerTag returns the text with which a backup shows to a node that this node has made it. Only the
// secret in node.key can compute it, and it reveals nothing of that secret.
func makerTag(key *nodekey.Key, genesis, tip chain.Hash) string {
	mac := hmac.New(sha256.New, key.Secret())
	fmt.Fprintf(mac, "lp2pnode backup %s %s", genesis, tip)
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// madeCopy reports whether the node with a key has made the backup from which an unverified store comes.
func (d *Directory) madeCopy(key *nodekey.Key, mark *store.Unverified) bool {
	want := makerTag(key, d.cfg.rules.Genesis().Hash, mark.Tip.Hash)
	return hmac.Equal([]byte(readManifest(d.cfg.FS, d.cfg.dir).Maker), []byte(want))
}

// tagBackup returns the makerTag for a new backup, or "" if the directory has no key. A quick backup of
// another node's unverified copy gets none either, because that would pass the copy off as this node's own.
func (d *Directory) tagBackup(b *Backup, source *store.Unverified) string {
	text, _ := readFile(d.cfg.FS, d.cfg.path(keyFile), maxSecretBytes)
	key, err := nodekey.Decode(text, nil)
	if err != nil {
		return ""
	}
	if b.Quick && source != nil && !d.madeCopy(key, source) {
		return ""
	}
	return makerTag(key, b.Genesis, b.Tip)
}

// copyManifest gives a data directory the description of the backup from which it is restored, which
// names the backup's maker. It removes that of an earlier backup.
func copyManifest(fs vfs.FS, backup, dir string) error {
	if manifest := readManifest(fs, backup); manifest.Backup != nil {
		manifest.Files = nil // the files of a data directory change
		return writeManifest(fs, dir, manifest)
	}
	if err := fs.Remove(fs.PathJoin(dir, backupFile)); !errors.Is(err, os.ErrNotExist) { // the source may be a data directory
		return err
	}
	return nil
}

// copyVerifier verifies the store of a node in the background, if that is a quick copy.
type copyVerifier struct {
	node *Node
	own  bool // this node has made the backup

	mu          sync.Mutex
	done, total uint64 // heights; guarded by mu
	delay       error  // why the last attempt has ended early, or nil; guarded by mu
}

func (v *copyVerifier) load(n *Node) {
	mark := n.store.Unverified()
	v.node, v.own = n, mark != nil && n.madeCopy(n.key.Key, mark)
}

// run returns when the store is verified or has turned out wrong, or when ctx ends.
func (v *copyVerifier) run(ctx context.Context) {
	n := v.node
	if n.store.Unverified() == nil {
		return
	}
	n.log.Warn("the store is a quick copy; verifying it in the background", "own_backup", v.own)
	for began := time.Now(); ctx.Err() == nil; waits.Sleep(ctx, verificationPause) {
		switch err := v.attempt(ctx); {
		case n.store.Unverified() == nil:
			n.log.Info("the quick copy is verified", "took", time.Since(began).Round(time.Millisecond))
			if n.finalizer != nil {
				n.finalizer.Wake()
			}
			return
		case errors.Is(err, store.ErrWrongRow):
			n.log.Error("the quick copy is wrong", "error", err, "hint", health.WrongCopyFix(n.cfg.path("chain")))
			return
		default:
			v.mu.Lock()
			v.delay = err
			v.mu.Unlock()
		}
	}
}

// attempt does not begin while the store needs a repair or the disk is full.
func (v *copyVerifier) attempt(ctx context.Context) error {
	n := v.node
	if err := errors.Join(n.store.Damage(), n.ledger.WritesPaused()); err != nil {
		return err
	}
	return n.store.FinishVerification(ctx, func(done, total uint64) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.done, v.total, v.delay = done, total, nil
	})
}

// whyForeign returns why a validator must not vote on this store yet, or "". It never blocks.
func (v *copyVerifier) whyForeign() string {
	if mark := v.node.store.Unverified(); mark != nil && mark.Fault == "" && !v.own {
		return "its store is a quick copy of a backup that this node has not made: it votes when it has verified the copy"
	}
	return ""
}

// whyWrongCopy returns why nothing in this store can be relied on, or "". It never blocks.
func (d *Directory) whyWrongCopy() string {
	if mark := d.store.Unverified(); mark != nil && mark.Fault != "" {
		return "its store is a quick copy that has failed its verification"
	}
	return ""
}

func (v *copyVerifier) progress() health.Progress {
	v.mu.Lock()
	defer v.mu.Unlock()
	return health.Progress{Done: v.done, Total: v.total, Failure: textOf(v.delay)}
}
