package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/signedfor"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// needsNode reports whether the verdict on a receipt takes the node's answers.
func (o *VerifyOptions) needsNode(r *chain.Receipt) bool {
	switch {
	case o.Client == nil:
		return false
	case !o.IfNeeded || o.Current || o.demandsName(r):
		return true
	}
	rules := cmp.Or(signedfor.Chain(r.Transaction, o.Predecessors...), o.Genesis)
	return o.Trust == nil && (rules == nil || rules.VerifyFinality(r, o.Recoveries...) != nil)
}

// demandsName reports whether the subject is demanded of an archive or a log, whose name only a node knows.
func (o *VerifyOptions) demandsName(r *chain.Receipt) bool {
	_, err := record.ParseBatch(r.Transaction.Data)
	return err == nil && o.Subject != "" && o.Subject != chain.NewTransaction(r.Transaction).ID().String()
}

// preferChain makes Client choose among the nodes of a ledger, which may be nil, if the caller allows that.
func (o *VerifyOptions) preferChain(ledger *chain.Rules) {
	if o.PreferChain && o.Client != nil && ledger != nil {
		o.Client.PreferChain(ledger.Genesis().Hash)
	}
}

// askNode adds to facts all that the node knows about a receipt, or why it has not answered.
func (o *VerifyOptions) askNode(ctx context.Context, r *chain.Receipt, facts *record.Options) {
	o.preferChain(signedfor.Chain(r.Transaction, o.Predecessors...))
	node, err := askAboutBlocks(ctx, o.Client, r)
	if refusal := o.refuseChain(node, r); refusal != nil {
		facts.Unanswered.Node = refusal
		facts.Unanswered.Standing = refusal
		return
	}
	if node != nil {
		node.Predecessor = predecessorOf(ctx, o.Client, node.Genesis, r)
	}
	if node != nil && !o.IfNeeded && o.isOfOtherChain(node, r) {
		node, err = nil, signedfor.ErrOtherChain
	}
	// A node at hand is asked only if needed, so its refusal explains a failure. But witnesses need no node.
	explainsFailure := errors.Is(err, recoveries.ErrOther) && o.Policy == nil
	if !o.IfNeeded || explainsFailure {
		facts.Unanswered.Node = markDenied(err)
	}
	if node == nil {
		if o.Current || o.Trust != nil || o.demandsName(r) {
			facts.Unanswered.Standing = err
		}
		return
	}
	facts.Node, node.Name, node.Assumed = node, o.nodeName(), o.IfNeeded
	page, err := o.Client.FindRecords(ctx, client.RecordQuery{ID: chain.NewTransaction(r.Transaction).ID(), Truncate: true})
	switch {
	case err != nil:
		facts.Unanswered.Standing = err
		if !o.IfNeeded {
			facts.Unanswered.Node = markDenied(err)
		}
	case len(page.Records) == 0 || page.Records[0].Block != r.Header.Hash:
		facts.Unanswered.Standing = fmt.Errorf("%s does not have the record's block", node.Name)
	case page.Standing() == nil:
		facts.Unanswered.Standing = fmt.Errorf("%s may lack the latest records, because %s", node.Name, page.Behind)
	default:
		facts.Standing = page.Standing()
	}
	if err == nil && len(page.Records) > 0 && page.Records[0].Block == r.Header.Hash {
		facts.Lineage = o.askAboutLineage(ctx, &r.Transaction, page.Records[0])
	}
	node.CutOff = o.Client.CutOff()
	node.Behind = err != nil || page.Lag() != ""
	if b, err := record.ParseBatch(r.Transaction.Data); err == nil && b.Lines > 0 {
		facts.Later, facts.Unanswered.Continued = laterBatches(ctx, o.Client, &r.Transaction, facts.LaterNeeded())
		if len(facts.Later) > 0 {
			facts.Continued = facts.Later[0].ID
		}
		mayLack := node.Behind || node.CutOff != ""
		if mayLack && len(facts.Later) < facts.LaterNeeded() && facts.Unanswered.Continued == nil {
			facts.Unanswered.Continued = fmt.Errorf("%s may be out of date", node.Name)
		}
	}
}

// refuseChain returns the error of CheckChain about a node, which may be nil.
func (o *VerifyOptions) refuseChain(node *record.Node, r *chain.Receipt) error {
	if node == nil || o.CheckChain == nil || signedfor.Chain(r.Transaction, o.Predecessors...) != nil {
		return nil
	}
	return o.CheckChain(node.Genesis.Genesis().Hash)
}

// markDenied lets a verdict tell a node that refuses the client's credentials from one that is silent.
func markDenied(err error) error {
	switch client.CodeOf(err) {
	case client.CodeTokenNeeded, client.CodeTokenInvalid, client.CodeUnauthorized:
		return record.DeniedError{Err: err}
	}
	return err
}

// isOfOtherChain reports whether a node keeps another chain than the one on which the caller's anchor puts a receipt.
// That is not held against a node if the receipt is of an earlier ledger, whose nodes may all be gone.
func (o *VerifyOptions) isOfOtherChain(node *record.Node, r *chain.Receipt) bool {
	isOfEarlierLedger := node.Predecessor != nil || signedfor.Chain(r.Transaction, o.Predecessors...) != nil
	leadsToTrust := o.Trust != nil && (*o.Trust == r.Tip.Hash || *o.Trust == r.Header.Hash)
	hasAnchor := o.Genesis != nil || leadsToTrust && o.MayKeepOtherChain
	return hasAnchor && !isOfEarlierLedger && !o.isAbout(node.Genesis, &r.Transaction)
}

// predecessorOf returns the earlier ledger of a receipt, if a node of a later one names it, or nil.
func predecessorOf(ctx context.Context, c *client.Client, present *chain.Rules, r *chain.Receipt) *chain.Rules {
	if signedfor.Chain(r.Transaction, present) != nil {
		return nil
	}
	named, _ := c.Predecessors(ctx) // They only add a hint.
	for _, params := range named {
		if rules, err := chain.NewRules(params); err == nil && signedfor.Chain(r.Transaction, rules) != nil {
			return rules
		}
	}
	return nil
}

func (o *VerifyOptions) nodeName() string {
	return cmp.Or(o.NodeName, "the node at "+o.Client.Redacted())
}

// askAboutBlocks returns which blocks a node has at the heights of a receipt. If only the last
// question fails, it returns the other answers with the error, because they may contradict the receipt.
func askAboutBlocks(ctx context.Context, c *client.Client, r *chain.Receipt) (*record.Node, error) {
	status, err := statusFor(ctx, c, r) // before the blocks, which cannot change once they are final
	if err != nil {
		return nil, err
	}
	params, err := c.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	final := status.SettledHeight()
	node := &record.Node{Final: r.Tip.Height <= final, RecordFinal: r.Header.Height <= final}
	if status.Ended != nil {
		node.Ended = time.UnixMilli(int64(status.Ended.Timestamp))
	}
	if node.Genesis, err = chain.NewRules(*params); err != nil {
		return nil, err
	}
	if node.Block, err = hashAt(ctx, c, r.Tip.Height); err != nil {
		return nil, err
	}
	if node.Block == r.Tip.Hash {
		node.RecordBlock = r.Header.Hash // the history of that block has it
		return node, nil
	}
	if tx, err := c.Transaction(ctx, chain.NewTransaction(r.Transaction).ID()); err == nil { // It only adds advice.
		node.Pending = tx.Pending != nil
		if tx.Included != nil {
			node.Included = tx.Included.Height
		}
	}
	node.RecordBlock, err = hashAt(ctx, c, r.Header.Height)
	node.Final = node.Final && !isUnconfirmed(ctx, c, &r.Tip, node.Block)
	node.RecordFinal = node.RecordFinal && !isUnconfirmed(ctx, c, &r.Header, node.RecordBlock)
	return node, err
}

// isUnconfirmed reports whether a node has named another block in place of a header, but no single answer
// shows that the header is given up. The status may have come from another node than that block.
func isUnconfirmed(ctx context.Context, c *client.Client, h *chain.Header, named chain.Hash) bool {
	if named == h.Hash || named == (chain.Hash{}) {
		return false
	}
	isGivenUp, err := c.IsGivenUp(ctx, h.Cursor())
	return !isGivenUp && (err == nil || client.CodeOf(err) == client.CodeBehind)
}

// statusFor returns the status of a node. If the receipt is ahead of the node, it first lets the node
// catch up, so that the status and the later answers fit together.
func statusFor(ctx context.Context, c *client.Client, r *chain.Receipt) (*client.Status, error) {
	status, err := c.Status(ctx)
	if err != nil || status.Height >= r.Tip.Height {
		return status, err
	}
	if _, err := hashAt(ctx, c, r.Tip.Height); err != nil {
		return nil, err
	}
	return c.Status(ctx)
}

// hashAt returns the hash of a block of the node's best chain, or zero if that is shorter.
func hashAt(ctx context.Context, c *client.Client, height uint64) (none chain.Hash, err error) {
	headers, err := c.Headers(ctx, height, 1)
	if len(headers) == 0 {
		return none, err
	}
	return headers[0].Hash, err
}
