package batchfile

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Sender is archive.Sender.
type Sender interface {
	Address() chain.Address
	Rules(context.Context) (*chain.Rules, error)
	RecordOnce(ctx context.Context, text string) (*chain.Receipt, error)
}

// Chain is all that a recorder may ask of its sender. A field is zero if the sender cannot supply it.
type Chain struct {
	Sender
	Node *client.Client
	Name string // the subject under which the logs are recorded

	// Renew is client.Sender.RenewReceipt.
	Renew func(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error)
	// Continue is called before an existing receipt file gets a new batch. last has its last batch
	// with a receipt, if there is one, and those without. An error that matches ErrExists means that
	// the log has gone on in another copy of the file. After any other error, the call is repeated.
	Continue func(ctx context.Context, receiptFile string, last []record.Batch) error
}

// NewChain finds out what a sender can do. No other code looks for its optional methods.
func NewChain(s Sender) Chain {
	c := Chain{Sender: s}
	if s, ok := s.(interface{ Client() *client.Client }); ok {
		c.Node = s.Client()
	}
	if s, ok := s.(interface{ LogName() string }); ok {
		c.Name = s.LogName()
	}
	if s, ok := s.(interface {
		RenewReceipt(context.Context, *chain.Receipt) (*chain.Receipt, error)
	}); ok {
		c.Renew = s.RenewReceipt
	}
	if s, ok := s.(interface {
		CheckLog(context.Context, string, []record.Batch) error
	}); ok {
		c.Continue = s.CheckLog
	}
	return c
}
