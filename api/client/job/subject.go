package job

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Subject returns the subject that a typed name means to [Record] and [Withdraw]. If the name is the
// id of a transaction that the node has, that is the subject of this transaction.
func Subject(ctx context.Context, node *client.Client, name string) (string, error) {
	subject, _, err := resolveSubject(ctx, node, name)
	return subject, err
}

// resolveSubject is Subject, and also returns the named transaction, or nil.
func resolveSubject(ctx context.Context, node *client.Client, name string) (string, *client.TxStatus, error) {
	if id, err := input.Hash(name); err == nil {
		status, err := node.Transaction(ctx, id)
		if err != nil {
			return "", nil, err
		}
		if tx := status.Transaction.Transaction; tx != nil {
			return record.SubjectOf(tx), status, nil
		}
	}
	subject, err := record.CleanSubject(name)
	return subject, nil, withCode(CodeOptions, err)
}
