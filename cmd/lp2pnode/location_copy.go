package main

import (
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// warnOfOtherDirectories warns if a node that has just been opened may not be the one that the user means.
func (o *options) warnOfOtherDirectories(n *node.Node, log *slog.Logger) {
	if o.ephemeral {
		return
	}
	if o.location.namesake != nil {
		log.Warn(missedNamesakeText, "path", o.node.DataDir, "fix", o.location.namesakeFix())
	}
	o.warnOfNewerCopies(n.Rules(), chain.Address(n.ID()), n.Ledger().Tip().Tip.Height, log)
}

// A newerCopy is a known directory with the same chain and node key that is running or has more blocks. The times of
// the files would not do, because copying changes them.
type newerCopy struct {
	dir    string
	height uint64 // 0 if it is running
	found  string
	fix    string
}

func (o *options) findNewerCopies(rules *chain.Rules, self chain.Address, height uint64) (copies []newerCopy) {
	for _, one := range o.env.localChains() {
		isCopy := one.Genesis == rules.Genesis().Hash && nodeAddressIn(one.Dir) == self
		if !isCopy || userdir.Same(one.Dir, o.node.DataDir) {
			continue
		}
		dir := shellQuote(one.Dir)
		theirs, err := storedHeight(one.Dir, rules)
		switch {
		case hasType[*store.LockedError](err):
			copies = append(copies, newerCopy{
				dir: one.Dir, found: "this machine is already running a copy of this node",
				fix: "run only one of them, because two nodes must not share a key",
			})
		case err == nil && theirs > height:
			copies = append(copies, newerCopy{
				dir: one.Dir, height: theirs, found: "this machine has a newer copy of this node",
				fix: "if you have moved the node there, run that one instead: pass --data-dir " + dir +
					", or make it the default with lp2pnode chain use " + dir,
			})
		}
	}
	return copies
}

func (o *options) warnOfNewerCopies(rules *chain.Rules, self chain.Address, height uint64, log *slog.Logger) {
	for _, c := range o.findNewerCopies(rules, self, height) {
		if c.height == 0 {
			log.Warn(c.found, "path", c.dir, "fix", c.fix)
		} else {
			log.Warn(c.found, "path", c.dir, "its_height", c.height, "height", height, "fix", c.fix)
		}
	}
}

// checkCopies returns, as notes of doctor, the warnings about copies that the start of a stopped node would give.
func (o *options) checkCopies() (notes []doctor.Result) {
	dir := o.node.DataDir
	if isStored, _ := store.Exists(dir, vfs.Default); o.ephemeral || !isStored {
		return nil
	}
	self := nodeAddressIn(dir)
	rules, err := chain.NewRules(o.node.Params)
	if err != nil || self == "" {
		return nil
	}
	height, err := storedHeight(dir, rules)
	if err != nil { // The node is running, or another check has reported its store.
		return nil
	}
	for _, c := range o.findNewerCopies(rules, self, height) {
		found := "the start will warn: " + c.found + " in " + c.dir
		notes = append(notes, doctor.Result{Check: "directory", OK: true, Note: true, Found: found, Fix: c.fix})
	}
	return notes
}

// nodeAddressIn returns the address of the node key in a data directory, or "" if it cannot be read.
func nodeAddressIn(dir string) chain.Address {
	raw, err := readInput(filepath.Join(dir, "node.key"), nil, keys.MaxBytes)
	if err != nil {
		return ""
	}
	key, err := nodekey.Decode(raw, nil)
	if err != nil {
		return ""
	}
	return key.Address()
}

// storedHeight returns the height of the chain in a directory that no node uses. It does not change the store.
func storedHeight(dir string, rules *chain.Rules) (height uint64, err error) {
	lock, err := store.LockDir(dir, vfs.Default)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	s, err := store.Open(lock, rules, store.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	state, err := s.Tip()
	return state.Tip.Height, errors.Join(err, s.Close())
}
