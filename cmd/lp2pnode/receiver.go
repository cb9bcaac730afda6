package main

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// An address has no checksum, so each command that directs coins to one refuses it if it can have no key,
// and warns if nobody has used it and it is none of the user's.

func unusedAddressText(address chain.Address) string {
	return fmt.Sprintf("nobody has used %s yet; if it is mistyped, the coins are lost", address)
}

// ownsAddress reports whether an address is that of a signing key or a node key, in one of the given data
// directories or in any that the machine knows.
func (e environment) ownsAddress(address chain.Address, dirs ...string) bool {
	return e.ownAddresses(dirs...)[address]
}

// ownAddresses returns all addresses for which ownsAddress holds.
func (e environment) ownAddresses(dirs ...string) map[chain.Address]bool {
	dirs = append(dirs, e.dataDir(), e.setting("data-dir"))
	for _, one := range e.localChains() {
		dirs = append(dirs, one.Dir)
	}
	own := map[chain.Address]bool{}
	for _, dir := range dirs {
		if dir == "" {
			continue
		}
		entries, _ := keysIn(dir).List() // key list reports the files that cannot be read
		for _, entry := range entries {
			own[entry.Address] = true
		}
		own[nodeAddressIn(dir)] = true
	}
	delete(own, "")
	return own
}

// ownAddresses returns the addresses of the keyring, and all others that are the user's.
func (k *keyring) ownAddresses() map[chain.Address]bool {
	l := k.options.location
	return k.env.ownAddresses(k.usualDir(), l.NodeKeys, l.SpareKeys)
}

// setMinerAddress takes an address, or the name of a key in the data directory or the default one.
func (o *options) setMinerAddress(s string) error {
	if s == "" {
		return nil
	}
	address, notAddress := chain.ParseAddress(s)
	if notAddress == nil {
		o.node.MinerAddress = address
		return payee.Check(address)
	}
	for _, dir := range []string{o.node.DataDir, o.location.NodeKeys, o.env.dataDir()} {
		if dir == "" {
			continue
		}
		entry, err := keysIn(dir).Get(s)
		if !errors.Is(err, keys.ErrNotFound) && !errors.Is(err, keys.ErrName) {
			o.node.MinerAddress = entry.Address
			return err
		}
	}
	return fmt.Errorf("%w, and none of your keys has this name", notAddress)
}

// checkAllocations refuses coins for an address that can have no key. An allocation of none may be a mark.
func checkAllocations(allocations map[chain.Address]uint64) error {
	for _, address := range slices.Sorted(maps.Keys(allocations)) {
		if err := payee.Check(address); err != nil && allocations[address] > 0 {
			return err
		}
	}
	return nil
}

// otherPayee returns a node's miner address, and whether rewards go there instead of to the node key. Validators that take
// turns are always paid themselves.
func otherPayee(n *node.Node) (_ chain.Address, isOther bool) {
	payee := n.MinerAddress()
	return payee, string(payee) != n.ID() && !n.Rules().Params.HasSchedule()
}

// warnOfUnusedMiner looks at the blocks that the node has at its start, before it can pay the address itself.
func (o *options) warnOfUnusedMiner(n *node.Node, log *slog.Logger) {
	address, isOther := otherPayee(n)
	if !isOther || o.env.ownsAddress(address, o.node.DataDir) {
		return
	}
	if account, err := n.Ledger().Account(address); err == nil && account.Balance == 0 && account.NextNonce == 0 {
		log.Warn("the rewards go to an address that is none of your keys", "warning", "as far as this node knows, "+unusedAddressText(address),
			"fix", "check "+o.values["miner-address"].at("miner-address"))
	}
}
