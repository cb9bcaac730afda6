package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/internal/apilist"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// balancesTimeout is how long key list waits for the next answer of a node. It is short, because the list is useful
// without a node. A test raises it.
var balancesTimeout = 2 * time.Second

// keyBalances is what a node has said about the coins of the user's keys and of its own key.
type keyBalances struct {
	balances map[chain.Address]uint64
	nodeKey  chain.Address // empty if it is unknown, or one of the user's keys
	nodeDir  string        // empty unless the node key is on this machine
}

// askBalances returns the balances that a node reports. The error says which are missing and why. There is none if the
// chain has no coins, or if the user just has no running node.
func (k *keyring) askBalances(ctx context.Context, entries []keys.Entry) (keyBalances, error) {
	if k.options.values["api"].text == "off" {
		return keyBalances{}, nil
	}
	node, err := k.nodeWithCoins(ctx)
	if err != nil && k.isWorthAWarning(err) {
		return keyBalances{}, fmt.Errorf("the balances are missing: %w", err)
	}
	if node == nil {
		return keyBalances{}, nil
	}

	var result keyBalances
	var accounts []chain.Address
	for _, e := range entries {
		accounts = append(accounts, e.Address)
	}
	brief, cancel := context.WithTimeout(ctx, balancesTimeout)
	defer cancel()
	var own chain.Address
	status, errStatus := localStatus(brief, node)
	if errStatus == nil {
		own, errStatus = chain.ParseAddress(status.PeerID)
	}
	if errStatus == nil && !slices.Contains(accounts, own) {
		result.nodeKey = own
		result.nodeDir = status.DataDir
		accounts = append(accounts, result.nodeKey)
	}
	result.balances, err = payments.Balances(ctx, node, accounts, balancesTimeout)

	missing := 0
	for _, e := range entries {
		if _, isKnown := result.balances[e.Address]; !isKnown {
			missing++
		}
	}
	if missing > 0 {
		return result, fmt.Errorf("the balance is missing for %d of %s: %w", missing, count(len(entries), "key"), err)
	}
	if cause := cmp.Or(errStatus, err); cause != nil {
		return result, fmt.Errorf("the balance of the node key is missing: %w", cause)
	}
	return result, nil
}

// nodeWithCoins returns the user's node, or nil if its chain has no coins.
func (k *keyring) nodeWithCoins(ctx context.Context) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, balancesTimeout)
	defer cancel()
	node, err := k.options.clientOfAnyHistory(ctx)
	if err != nil {
		return nil, withSilence(ctx, err)
	}
	warn := node.OnWarning(nil) // The state of the node matters only if the list has balances.
	params, err := node.Genesis(ctx)
	if err != nil || !hasCoins(*params) {
		return nil, withSilence(ctx, err)
	}
	node.OnWarning(warn)
	return node, nil
}

var errSilentNode = errors.New("the node has not answered")

// withSilence returns errSilentNode in place of an error that the deadline of a context has caused.
func withSilence(ctx context.Context, err error) error {
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w for %s", errSilentNode, balancesTimeout)
	}
	return err
}

// isWorthAWarning reports whether a failure to ask a node is more than the absence of a node that the user has not named.
func (k *keyring) isWorthAWarning(err error) bool {
	hasRefused := problemOf(err).Status != 0
	isPresent := hasRefused || errors.Is(err, errSilentNode)
	return isPresent || k.options.isFlag("api") || errors.Is(err, apilist.ErrInvalid)
}
