package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

// checkNewDirectory refuses a data directory that the user has named or chosen, if it would be new and is
// probably not what the user means.
func (o *options) checkNewDirectory() error {
	if err := o.location.checkChoice(); err != nil && o.location.purpose == toStart { // other commands may not need it
		return err
	}
	setting, dir := o.values["data-dir"], o.node.DataDir
	if !o.given("data-dir") || dir == "" || userdir.IsUsed(dir) {
		return nil
	}
	if err := userdir.CheckNew(dir, input.Trim(o.writtenDir)); err != nil {
		return usagef("%s: %w", setting.at("data-dir"), err)
	}
	// Whoever types a flag sees the working directory, but a service manager or cron chooses it silently.
	isImplicit := setting.source == fromFile && !userdir.Same(".", o.configDir)
	if twin, found := o.findNamesake(); found && isImplicit && !exists(dir) {
		return usagef("%s: the relative path %q leads to %s, which does not exist, but this machine has %s: write the absolute path of the directory that you mean",
			setting.at("data-dir"), o.writtenDir, dir, chainAndDir(twin))
	}
	return nil
}

const missedNamesakeText = "the relative path in LP2P_DATA_DIR leads to a new data directory"

// missedNamesake returns the chain that a relative LP2P_DATA_DIR reaches from another working directory, if it
// reaches nothing from this one. That is only worth a warning, because a script may want a node in each.
func (o *options) missedNamesake() *localChain {
	if o.values["data-dir"].source != fromEnvironment || exists(o.node.DataDir) {
		return nil
	}
	if twin, found := o.findNamesake(); found {
		return &twin
	}
	return nil
}

func (l *location) namesakeFix() string {
	return "if you mean " + chainAndDir(*l.namesake) + ", set the variable to that absolute path"
}

// checkLinks refuses a data directory whose disk is missing, before the node takes it for a new one.
func (o *options) checkLinks() error {
	if o.ephemeral {
		return nil
	}
	return datadir.CheckLinks(vfs.Default, o.node.DataDir)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// findNamesake returns a chain to which the relative path of the data directory leads from another working
// directory, unless --genesis names another chain.
func (o *options) findNamesake() (localChain, bool) {
	path, _ := o.env.cleanPath(input.Trim(o.writtenDir))
	if path == "" || filepath.IsAbs(path) {
		return localChain{}, false
	}
	suffix := filepath.Join(string(filepath.Separator), path) // which drops a leading ..
	for _, one := range slices.Backward(o.env.localChains()) {
		if strings.HasSuffix(one.Dir, suffix) && (o.genesisFile == "" || one.Genesis == genesisHash(o.node.Params)) {
			return one, true
		}
	}
	return localChain{}, false
}

// warnOfNewTrial warns before a node starts on the built-in chain in a new directory, if the path may have
// missed an existing node.
func (o *options) warnOfNewTrial(log *slog.Logger) {
	isNewTrial := !o.ephemeral && !hasChain(o.node.DataDir) && isTrial(genesisHash(o.node.Params))
	if !isNewTrial || !o.given("data-dir") || o.genesisFile != "" {
		return
	}
	if o.location.namesake != nil { // warnOfOtherDirectories names the cause
		return
	}
	meant := slices.DeleteFunc(o.env.localChains(), func(one localChain) bool { return one.IsTrial })
	if twin, found := o.findNamesake(); found {
		meant = []localChain{twin}
	}
	fix := "if you meant an existing node, stop this one and correct " + o.values["data-dir"].at("data-dir") + ", or mount its disk"
	if userdir.IsListed(userdir.ListFile(o.env.get), o.node.DataDir) {
		fix = "this path had a chain before, so if you have not deleted it, stop this node and check that its disk is mounted"
	} else if len(meant) > 0 {
		fix = "if you meant an existing node, stop this one and pass " + dataDirChoices(meant)
	} else if o.isFlag("data-dir") {
		return
	}
	log.Warn("this is a new node on the built-in chain lan", "path", o.node.DataDir, "fix", fix)
}

// nodeAddress is node.Address, and says so if that begins a new data directory. chainID is "" if the
// command does not know the chain.
func nodeAddress(stderr io.Writer, cfg node.Config, chainID string) (chain.Address, error) {
	isNew := !userdir.IsUsed(cfg.DataDir)
	address, err := node.Address(cfg)
	if err == nil && isNew {
		sayCreated(stderr, cfg.DataDir, chainID)
	}
	return address, err
}

// sayCreated reports a new data directory for a command that has no log.
func sayCreated(out io.Writer, dir, chainID string) {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if chainID == "" {
		fmt.Fprintf(out, "Created the data directory %s, which has no chain yet.\n", printable(dir))
		sayServices(out, dir)
		return
	}
	fmt.Fprintf(out, "Created the data directory %s for chain %s.\n", printable(dir), chainID)
}

// rememberDirectory notes the data directory, so that later commands know of its chain. A home directory
// that cannot be written only costs them that. A development chain is not noted, so that no command asks whether it is meant.
func (o *options) rememberDirectory() {
	if o.node.DataDir != "" && !devchain.IsIn(o.node.DataDir) {
		o.env.remember(o.node.DataDir)
	}
}

func (e environment) remember(dir string) {
	var dirs []string
	if !userdir.Same(dir, e.dataDir()) {
		dirs = append(dirs, dir)
	}
	_ = userdir.Remember(userdir.ListFile(e.get), hasChain, dirs...)
}
