package node

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/governancelog"
)

// These functions start what Node.Run runs beside discovery, gossip and the miner. Each goroutine ends with ctx, and
// an error of one of them stops the node.

// startFinality starts what a chain with validators needs: their votes, their clocks, and the adoption of new rules.
func (n *Node) startFinality(ctx context.Context, g *errgroup.Group) {
	if n.finalizer != nil {
		governance := governancelog.New(governancelog.Config{
			Logger: n.log, Store: n.store, HasOrganisations: n.cfg.Params.Organisations != nil, Final: n.ledger.Final,
			IsSynced: func() bool { return !n.conditions.Why(condition.NotSynced).Holds() },
		})
		g.Go(func() error { governance.Run(ctx); return nil })
		g.Go(func() error { return despiteDamage(ctx, n.finalizer.Run) })
		g.Go(func() error { n.watchFinality(ctx); return nil })
		g.Go(func() error { n.watchEnd(ctx); return nil })
		g.Go(func() error { n.repeatRollCalls(ctx); return nil })
	}
	if n.clockPaths != nil {
		g.Go(func() error { n.clockPaths.Run(ctx); return nil })
	}
	g.Go(func() error { n.adoption.Run(ctx); return nil })
}

// startMembership keeps the member list of a permissioned network current, and registers a founder's first writer.
func (n *Node) startMembership(ctx context.Context, g *errgroup.Group) {
	g.Go(func() error { return n.admission.members.Run(ctx, n.host, n.net, n.log, n.admission.updateInvited) })
	g.Go(func() error { n.admission.runDepartures(ctx); return nil })
	g.Go(func() error { return n.addFirstWriter(ctx) })
	if n.cfg.Params.Organisations != nil {
		g.Go(func() error { n.watchRemoval(ctx); return nil })
	}
	if n.admission.members.Waiting() {
		g.Go(func() error { watchMemberList(ctx, n.log, n.isMemberListDue); return nil })
	}
}

// startMaintenance watches the node's key, clock, progress and disk, and checks and repairs its store.
func (n *Node) startMaintenance(ctx context.Context, g *errgroup.Group, clock *clockMonitor) {
	g.Go(func() error { n.key.Watch(ctx, n.signerChanged); return nil })
	g.Go(func() error { n.runPolicy(ctx, clock); return nil })
	g.Go(func() error { n.catchUp.run(ctx, n); return nil })
	g.Go(func() error { n.logPin(ctx); return nil })
	g.Go(func() error { return n.monitorDisk(ctx, time.Second, func(string) { n.policy.update() }) })
	g.Go(func() error { n.usage.run(ctx, n); return nil })
	g.Go(func() error { n.watchTrial(ctx); return nil })

	g.Go(func() error { return n.store.Wait(ctx) })
	g.Go(func() error { n.verifier.run(ctx); return nil })
	g.Go(func() error { return n.repairs.run(ctx) })
	g.Go(func() error { n.checkOlderBlocks(ctx); return nil })
	g.Go(func() error {
		if err := n.finishRefetch(ctx); err != nil {
			return err
		}
		n.ledger.Transactions().SaveLater(ctx) // not earlier: during a refetch, a client's copy would not store a transaction
		return nil
	})
}
