package job

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/signedfor"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// localNodeTimeout is how long each of LocalNodes may take to show that it is up to date, so that a node
// that hangs does not block a verdict that needs no node.
const localNodeTimeout = 5 * time.Second

// ChooseLocalNode makes the first of LocalNodes that answers, and is up to date on the chain of Genesis, the required Client,
// or else the first that refuses its token. It always empties LocalNodes. Call it before you verify many receipts of one chain, because
// [Verify] would otherwise search for each of them.
func (o *VerifyOptions) ChooseLocalNode(ctx context.Context) { o.chooseLocalNode(ctx, nil) }

// chooseLocalNode is ChooseLocalNode for the chain of a transaction, unless that is nil.
func (o *VerifyOptions) chooseLocalNode(ctx context.Context, tx *chain.Transaction) {
	candidates := o.LocalNodes
	o.LocalNodes = nil
	var chosen *client.Client
	for _, node := range candidates {
		isWorthAsking, err := o.isWorthAsking(ctx, node, tx)
		if isWorthAsking {
			chosen = node
			break
		}
		if node.Token != "" && errors.As(markDenied(err), new(record.DeniedError)) {
			chosen = cmp.Or(chosen, node)
		}
	}
	if chosen != nil {
		o.Client = chosen
		o.IfNeeded = false
		o.Unanswered.Node = nil
	}
}

// isWorthAsking reports whether a local node answers, keeps the right chain, and is up to date. A node that is out of date
// counts only if it knows that the key of tx was stolen, because no later block takes that back. tx may be nil.
func (o *VerifyOptions) isWorthAsking(ctx context.Context, node *client.Client, tx *chain.Transaction) (bool, error) {
	// The recoveries of a node that is passed over must not reach the verdict. Those of the chosen node do so later.
	ctx, cancel := context.WithTimeout(client.WaitWhileBehind(guard.AcceptAll(ctx), 0), localNodeTimeout)
	defer cancel()
	params, err := node.Genesis(ctx)
	if err != nil {
		return false, err
	}
	rules, err := chain.NewRules(*params)
	if err != nil || !o.isAbout(rules, tx) {
		return false, err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return false, err
	}
	query := client.RecordQuery{Limit: 1, Truncate: true}
	if tx != nil {
		query.ID = chain.NewTransaction(*tx).ID()
	}
	page, err := node.FindRecords(ctx, query)
	if err != nil {
		return false, err
	}
	// With predecessors, a named recovery may belong to another of the ledgers.
	lacksRecovery := len(o.Predecessors) == 0 && len(recoveries.Unnamed(o.Recoveries, status.Recoveries)) > 0
	isUpToDate := page.Behind == "" && !lacksRecovery
	knowsTheft := tx != nil && len(page.Records) > 0 && page.Records[0].Standing.Status == record.Stolen
	return isUpToDate || knowsTheft, nil
}

// isAbout reports whether the verdict on a transaction, which may be nil, is about a chain. That is the chain whose genesis
// file the caller has passed, or else the one for which the sender has signed.
func (o *VerifyOptions) isAbout(rules *chain.Rules, tx *chain.Transaction) bool {
	ledger := o.Genesis
	if tx != nil {
		ledger = cmp.Or(signedfor.Chain(*tx, o.Predecessors...), o.Genesis, signedfor.Chain(*tx, rules))
	}
	return ledger != nil && ledger.Genesis().Hash == rules.Genesis().Hash
}
