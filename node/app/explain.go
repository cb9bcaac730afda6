package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// explain adds what a call has waited for, if the end of ctx caused its error. It asks the node for
// at most a.poll. id is zero if the call has no transaction.
func (a *App) explain(ctx context.Context, id chain.Hash, err error) error {
	if ctx.Err() == nil || !errors.Is(err, context.Cause(ctx)) {
		return err
	}
	brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.poll)
	defer cancel()
	asking, release := a.untilStopped(brief)
	defer release()
	var reasons []string
	a.mu.Lock()
	if !a.started {
		reasons = append(reasons, "Run was not called")
	}
	a.mu.Unlock()
	reasons = append(reasons, a.obstacles(asking, id)...)
	if len(reasons) == 0 || a.whyStopped() != nil { // a stop has cut the questions short
		return err
	}
	return fmt.Errorf("%w (%s)", err, strings.Join(reasons, "; "))
}

// obstacles returns what keeps this instance from applying a transaction, or from catching up.
func (a *App) obstacles(ctx context.Context, id chain.Hash) (reasons []string) {
	applied := a.db.height()
	s, found := a.node.Diagnose(ctx, chain.Hash{}, 0)
	if s == nil {
		return []string{"the node is offline: " + found[0].Detail}
	}
	if why := a.notReady(s, applied); why != "" && why != s.Lag() { // found has the lag
		reasons = append(reasons, why)
	} else if why == "" && applied < s.Final.Height {
		reasons = append(reasons, fmt.Sprintf("this instance has applied %d of %d final blocks", applied, s.Final.Height))
	}
	if id != (chain.Hash{}) {
		switch tx, err := a.node.Transaction(ctx, id); {
		case err != nil:
		case tx.Included == nil:
			reasons = append(reasons, fmt.Sprintf("the transaction is in no block, and %s on the node", tx.State))
		case !tx.Included.Final:
			reasons = append(reasons, fmt.Sprintf("the transaction is in block %d, which is not final", tx.Included.Height))
		}
	}
	for _, d := range found {
		reasons = append(reasons, d.String())
	}
	return reasons
}

// explainAddress adds what to do if no node answers.
func explainAddress(err error) error {
	if code := client.CodeOf(err); code == client.CodeNoNode || code == client.CodeUnreachable {
		return fmt.Errorf("%w; start a node, or give client.New the URL of its API", err)
	}
	return err
}

// explainFee says what to do if a transaction was refused because its key cannot pay.
func explainFee(from chain.Address, err error) error {
	own, nodes := &chain.RuleError{}, &client.Problem{}
	if !errors.As(err, &own) && !errors.As(err, &nodes) || cmp.Or(own.Rule, chain.Rule(nodes.Rule)) != chain.RuleBalance {
		return err
	}
	return fmt.Errorf("key %s cannot pay the fee that the node asks for, because of its --min-fee or a full mempool: %w "+
		"(give the key coins with `lp2pnode send %[1]s AMOUNT`, or use a node that asks for no fee)", from, err)
}
