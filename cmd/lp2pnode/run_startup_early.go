package main

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

const (
	tokenName = "api.token"
	// tokenPatience is how long probes wait for the node to write the token of a restored directory.
	tokenPatience = 3 * time.Second
)

// openEarlyAPI opens the API's address for found and join, which have work to do before their node starts. That
// node takes the address over. The caller must call closeEarlyAPI.
func (c *cli) openEarlyAPI(ctx context.Context) {
	// The start of the node reports an error. Until then, the command may find a better reason, such as a node
	// that runs already.
	address, _ := c.options.listenForProbes(ctx, slog.New(slog.DiscardHandler))
	c.settings.earlyAPI = address
	c.options.earlyAPI = address
}

func (c *cli) closeEarlyAPI() {
	if address := c.settings.earlyAPI; address != nil {
		address.Close()
	}
}

// listensLike reports whether two sets of options give the API the same address and certificate.
func (o *options) listensLike(other *options) bool {
	return o.api == other.api && o.access.certFile == other.access.certFile && o.access.keyFile == other.access.keyFile
}

// reportActivity says at /readyz what found or join is doing.
func (o *options) reportActivity(activity string) {
	if o.earlyAPI != nil {
		o.earlyAPI.Report(activity)
	}
}

// beginInDirectory reports the first activity for which the data directory is known. address may be nil. Scripts read
// api.token as soon as a probe is answered, so that file comes first.
func (o *options) beginInDirectory(address *apiAddress, activity string) {
	switch {
	case address == nil:
	case o.ephemeral || provideToken(o.node.DataDir):
		address.Report(activity)
	default:
		time.AfterFunc(tokenPatience, func() { address.Report(activity) })
	}
}

// beginAskingPeers is beginInDirectory for a command that must leave nothing behind if the answer of the peers
// does not lead to a node in its directory. The caller must call the result.
func (o *options) beginAskingPeers(address *apiAddress) (cleanUp func()) {
	dir := o.node.DataDir
	hadDirectory := exists(dir)
	hadToken := exists(filepath.Join(dir, tokenName))
	o.beginInDirectory(address, askingPeers)
	return func() {
		entries, _ := os.ReadDir(dir)
		if hadToken || len(entries) != 1 || entries[0].Name() != tokenName {
			return
		}
		_ = os.Remove(filepath.Join(dir, tokenName)) // What remains does no harm.
		if !hadDirectory {
			_ = os.Remove(dir)
		}
	}
}

// provideToken reports whether a data directory has api.token, which it writes if there is neither a store nor a
// member list. In any other directory, the lack of that file tells the node that it was restored from a backup.
// After a failure, the node tries again and explains it.
func provideToken(dir string) bool {
	path := filepath.Join(dir, tokenName)
	if exists(path) {
		return true
	}
	if dir == "" || exists(filepath.Join(dir, datadir.DatabaseName)) || exists(filepath.Join(dir, "members.json")) {
		return false
	}
	disk := datadir.KeepOwner(vfs.Default)
	if datadir.CheckLinks(disk, dir) != nil || datadir.MakeDir(disk, dir) != nil {
		return false
	}
	return safefile.Write(path, []byte(token.Generate()+"\n"), 0o600) == nil // It never replaces the token of a node.
}
