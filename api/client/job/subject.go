package job

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// Subject returns the subject that a typed name means to [Record] and [Withdraw]. If the name is the
// id of a transaction that the node has, that is the subject of this transaction. A node that is
// behind cannot tell that an id is none of a transaction, so Subject then fails with [CodeBehind].
func Subject(ctx context.Context, node *client.Client, name string) (string, error) {
	subject, _, err := certainSubject(ctx, node, name)
	return subject, err
}

// resolveOwnSubject returns the Subject of a recording. It warns if that names a payment or an order, whose effect stays.
func (r *recording) resolveOwnSubject(ctx context.Context) (string, error) {
	subject, status, err := certainSubject(ctx, r.node, r.Subject)
	if status != nil && hasReceiver(status) {
		r.warn(errorf(CodeNotUndone, "the subject %s is a payment or a governance transaction, which a later record does not undo", status.ID.Short()))
	}
	return subject, err
}

// hasReceiver reports whether the node has a transaction, and it is a payment or an order.
func hasReceiver(status *client.TxStatus) bool {
	return !status.Transaction.IsZero() && status.Transaction.To != ""
}

// certainSubject is resolveSubject, but fails if the node may lack the named transaction.
func certainSubject(ctx context.Context, node *client.Client, name string) (string, *client.TxStatus, error) {
	subject, status, err := resolveSubject(ctx, node, name)
	if err == nil && status != nil && status.Lag() != "" {
		return "", nil, errorf(CodeBehind, "the subject %s may be a transaction that the node at %s does not have yet, because %s: wait, or use another node",
			status.ID, node.Redacted(), status.Behind)
	}
	return subject, status, err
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
