package job

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Subject returns the subject that a typed name means to [Record] and [Withdraw]. If the name is the
// id of a transaction that the node has, that is the subject of this transaction. A node that is
// behind cannot tell that an id is none of a transaction, so Subject then fails with [CodeBehind].
func Subject(ctx context.Context, node *client.Client, name string) (string, error) {
	subject, status, err := resolveSubject(ctx, node, name)
	if err == nil && status != nil && status.Lag() != "" {
		return "", errorf(CodeBehind, "the subject %s may be a transaction that the node at %s does not have yet, because %s: wait, or use another node",
			status.ID, node.Redacted(), status.Behind)
	}
	return subject, err
}

// resolveSubject returns the subject by what the node has. If the name has the form of an id, it also
// returns the status of that transaction.
func resolveSubject(ctx context.Context, node *client.Client, name string) (_ string, status *client.TxStatus, _ error) {
	if id, err := input.Hash(name); err == nil {
		status, err = node.Transaction(ctx, id)
		if err != nil {
			return "", nil, err
		}
		if tx := status.Transaction.Transaction; tx != nil {
			return record.SubjectOf(tx), status, nil
		}
	}
	subject, err := record.CleanSubject(name)
	return subject, status, withCode(CodeOptions, err)
}
