// Package joining does what the command join does with an invitation, up to the start of the node.
package joining

import (
	"cmp"
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/node"
)

// AskError means that the inviter has not admitted the node. All other errors of Accept concern the data directory.
type AskError struct{ error }

func (e AskError) Unwrap() error { return e.error }

// Accept asks the inviter for the chain and the member list, and writes them to the data directory of a stopped node.
// known is the genesis hash of the chain in that directory, or zero if it has none.
func Accept(ctx context.Context, cfg node.Config, token invite.Token, known chain.Hash) (params chain.Params, err error) {
	disk := cmp.Or(cfg.FS, vfs.Default)
	if err := founding.CheckChain(disk, cfg.DataDir, known); err != nil {
		return params, err
	}
	address, err := node.Address(cfg)
	if err != nil {
		return params, err
	}
	ask := invite.Join
	if known != (chain.Hash{}) { // The node can start without an answer, and its invitation may have ended long ago.
		ask = invite.JoinOnce
	}
	params, group, err := ask(ctx, token, address, cfg.Agent, cfg.Libp2p...)
	if err != nil {
		return params, AskError{err}
	}
	if err := node.SaveTrust(disk, cfg.DataDir, token.Trust); err != nil {
		return params, err
	}
	book := disk.PathJoin(cfg.DataDir, bootstrap.BookName) // for a node that stops before it has connected
	if err := bootstrap.Remember(disk, book, peer.AddrInfo{ID: token.Inviter, Addrs: token.Addrs}, time.Now()); err != nil {
		return params, err
	}
	// The genesis file comes last. After a crash before it, a new directory has no chain, and the node asks again.
	return params, node.Join(disk, cfg.DataDir, params, group)
}
