package client

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/internal/failover"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// PreferChain makes a client of several nodes use only those of the chain with a genesis hash, instead of
// the chain that most of them have. If all answer and none has that chain, the client behaves as without this
// call, so still check the chain, as SenderConfig.Genesis does. Call it before the first request.
func (c *Client) PreferChain(genesis chain.Hash) {
	if c.list != nil {
		c.list.genesis.Store(&genesis)
	}
}

// TrustRecoveries names the recoveries that count. The client then refuses, with [CodeRecovery], each node that lacks one
// of them, and each node and each receipt that depends on another one. Without arguments, it says that there was none.
// Call it before the first request.
//
// Without this call, no recovery counts for a [Sender] or a verdict, because a recovery has no signatures and a single
// operator can make one. Other reads accept a node with any recovery.
func (c *Client) TrustRecoveries(hashes ...chain.Hash) {
	c.trusted = new(slices.Clone(hashes))
}

// TrustedRecoveries returns the hashes of [Client.TrustRecoveries]. The result is nil only if that was never called.
func (c *Client) TrustedRecoveries() []chain.Hash {
	if c == nil || c.trusted == nil {
		return nil
	}
	return append([]chain.Hash{}, *c.trusted...)
}

// otherRecoveriesError is the refusal of a node that does not have exactly the named recoveries.
type otherRecoveriesError struct{ error }

func (e otherRecoveriesError) Unwrap() []error { return []error{e.error, recoveries.ErrOther} }

// checkTrust returns an error if TrustRecoveries refuses one of a node's recoveries.
func (c *Client) checkTrust(adopted []chain.Hash) error {
	if c.trusted == nil {
		return nil
	}
	unnamed := recoveries.Unnamed(adopted, *c.trusted)
	if unnamed == nil {
		c.refused.Store(nil)
		return nil
	}
	c.refused.Store(&unnamed)
	return c.refusalFor(unnamed)
}

func (c *Client) refusalFor(unnamed []chain.Hash) error {
	return otherRecoveriesError{lasting(CodeRecovery,
		"the node at %s has adopted %w, %s: use another node, or name it if the validators' operators have agreed on it",
		c.base, failover.ErrUntrusted, strings.ReplaceAll(string(chainview.JoinRecoveries(unnamed)), " ", " and "))}
}

// checkAdopted is checkTrust for all recoveries of a node, which must also include each named one. The lack of one
// may pass, because the node's operator can still adopt it.
func (c *Client) checkAdopted(adopted []chain.Hash) error {
	if err := c.checkTrust(adopted); err != nil || c.trusted == nil {
		return err
	}
	for _, hash := range *c.trusted {
		if !slices.Contains(adopted, hash) {
			return otherRecoveriesError{passing(CodeRecovery,
				"the node at %s has not adopted the recovery %s, which you have named: have its operator adopt it, or use another node", c.base, hash)}
		}
	}
	return nil
}

// guardResult returns the result of a call, or a refusal in its place if the call is a part of a write or a verdict, and the
// node has a recovery that does not count there. A node of a list leaves that to the list's client, because the selector
// may hold back its answer.
func (c *Client) guardResult(ctx context.Context, result error) error {
	if c.isListed {
		return result
	}
	hasAnswered := result == nil || errors.As(result, new(*Problem))
	if !hasAnswered {
		c.reportRefused(ctx)
		return result
	}
	if unnamed := guard.Refused(ctx, recoveries.Unnamed(c.adoptedRecoveries().Hashes(), c.TrustedRecoveries())); unnamed != nil {
		return c.inUse().refusalFor(unnamed)
	}
	return result
}

// reportRefused tells the guard of a call that has failed for which recoveries the client has refused its nodes. The
// error of a list names only one node, which may simply be down.
func (c *Client) reportRefused(ctx context.Context) {
	nodes := []*Client{c}
	if c.list != nil {
		nodes = c.list.clients
	}
	for _, node := range nodes {
		if unnamed := node.refused.Load(); unnamed != nil {
			guard.Refused(ctx, *unnamed)
		}
	}
}

// adoptedRecoveries returns the recoveries that the node in use has last shown.
func (c *Client) adoptedRecoveries() chainview.Recoveries {
	if known := c.inUse().adopted.Load(); known != nil {
		return *known
	}
	return ""
}

// noteProvedRecoveries takes the recoveries from a proof or a status. A proxy or a dishonest node may have left them out of
// the headers. A receipt has only those before its block, so a shorter list says nothing.
func (c *Client) noteProvedRecoveries(hashes []chain.Hash) error {
	if err := c.checkTrust(hashes); err != nil {
		return err
	}
	if proved := chainview.JoinRecoveries(hashes); len(proved) > len(c.adoptedRecoveries()) {
		c.adopted.Store(&proved)
	}
	return nil
}

// blockAt returns the hash of a block that one node has to have.
func (c *Client) blockAt(ctx context.Context, height uint64) (chain.Hash, error) {
	ctx, cancel := c.activity.WithTimeout(unconfirmed(ctx), probeTimeout)
	defer cancel()
	headers, err := c.Headers(ctx, height, 1)
	if err != nil {
		return chain.Hash{}, err
	}
	if len(headers) == 0 {
		return chain.Hash{}, passing(CodeBehind, "it has lost block %d", height)
	}
	return headers[0].Hash, nil
}
