package client

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Address returns the address of the Sender's key.
func (s *Sender) Address() chain.Address { return s.from }

// Rules returns the rules of the node's chain, for which it asks once. It fails if the Sender may not sign for that chain.
func (s *Sender) Rules(ctx context.Context) (*chain.Rules, error) { return s.fetchRules(ctx) }

// RecordOnce is like Record, but uses SendOptions.Once. So you can repeat it after an error.
func (s *Sender) RecordOnce(ctx context.Context, text string) (*chain.Receipt, error) {
	return s.record(ctx, SendOptions{Once: true}, text)
}

// Client returns the client of the node to which the Sender submits.
func (s *Sender) Client() *Client { return s.client }
