package serve

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// sendGathered sends the requests that arrive within gatherFor.
func (rec *recorder) sendGathered(ctx context.Context) {
	waits.Sleep(ctx, gatherFor)
	rec.mu.Lock()
	group := rec.gathered
	rec.gathered = nil
	rec.mu.Unlock()
	rec.send(ctx, group...)
}

// send gives requests to the Sender in one call, and ends those that it records. Each of the others goes
// on alone until the chain has its record, until it never will, or until ctx ends.
func (rec *recorder) send(ctx context.Context, group ...*request) {
	hooks := make([]*sendhook.Hook, len(group))
	txs := make([]chain.Transaction, len(group))
	for i, r := range group {
		hooks[i] = &sendhook.Hook{Journal: rec, Request: r.key, Earlier: r.earlier, Quiet: quietFor, Deferred: &rec.deferred}
		txs[i].Data = r.data
	}
	records := make([]recorded, len(group))
	progress := func(p client.SendProgress) {
		for i, r := range group {
			rec.delayed(r, p.Delay)
			if at := hooks[i].Recorded; at.ID != (chain.Hash{}) {
				records[i] = recorded{at.ID, client.Location{Height: at.Height, Index: at.Index, Block: at.Block}, hooks[i].Final}
			}
		}
		rec.finish(ctx, group, records) // a final record does not wait for the others; an error comes up again below
	}
	results, _ := rec.sender.Send(sendhook.With(ctx, hooks...), client.SendOptions{Progress: progress}, txs...) // each result has its error
	for i, sent := range results {
		if sent.State == client.SendRecorded {
			records[i] = recorded{sent.Transaction.ID(), sent.Location, hooks[i].Final}
		}
	}
	for i, err := range rec.finish(ctx, group, records) {
		r, sent := group[i], results[i]
		if r.hasEnded() {
			continue
		}
		if errors.Is(err, errTaken) {
			r.earlier = nil
			rec.running.Go(func() { rec.send(ctx, r) })
			continue
		}
		if err != nil {
			sent.Err = err
		}
		rec.running.Go(func() { rec.retry(ctx, r, sent) })
	}
}

// finish ends the open requests whose element of records has an id. For each request, it returns
// why the journal does not take its record, or nil.
func (rec *recorder) finish(ctx context.Context, group []*request, records []recorded) []error {
	claims := make([]claim, 0, len(group))
	indexes := make([]int, 0, len(group))
	settled := make([]recorded, 0, len(group))
	for i, r := range group {
		if records[i].id != (chain.Hash{}) && !r.hasEnded() {
			claims = append(claims, claim{r.key, records[i].id})
			indexes = append(indexes, i)
			settled = append(settled, records[i])
		}
	}
	errs := make([]error, len(group))
	// The journal learns the time of the blocks before it dates their keys, or a slow clock would let these expire
	// early. A crash between the two steps leaves the keys open, and the next start finds their records again.
	if err := rec.observeBlocksOf(ctx, settled); err != nil {
		for _, i := range indexes {
			errs[i] = err
		}
		return errs
	}
	for n, err := range rec.journal.finish(claims...) {
		i := indexes[n]
		errs[i] = err
		if err == nil {
			rec.end(group[i], records[i], nil)
		}
	}
	return errs
}

// retry ends a request for which a call of the Sender has brought no record, or sends it again after a pause.
func (rec *recorder) retry(ctx context.Context, r *request, sent client.Sent) {
	r.earlier = sent.Transaction
	if r.earlier == nil { // nothing is on its way
		err := rec.finish(ctx, []*request{r}, []recorded{{id: rec.awaitCertainty(ctx, r)}})[0]
		if r.hasEnded() {
			return
		}
		if err != nil && !errors.Is(err, errTaken) { // The key has a record, so no refusal of a second one may free it.
			sent = client.Sent{Err: err}
		}
	}
	why := sent.Err
	if p := refusalOf(sent); p != nil {
		why = rec.journal.forget(r.key)
		if why == nil {
			rec.warn.Do(func() { rec.log.Warn("a record is refused", "error", sent.Err) })
			rec.end(r, recorded{}, p)
			return
		}
	}
	if ctx.Err() == nil {
		rec.delayed(r, why)
	}
	if !waits.Sleep(ctx, retryPause) {
		rec.end(r, recorded{}, errStopping)
		return
	}
	rec.send(ctx, r)
}

// awaitCertainty is hasReturned for a request that must not be sent while the nodes cannot tell. Signed would
// refuse its whole batch.
func (rec *recorder) awaitCertainty(ctx context.Context, r *request) chain.Hash {
	for {
		back, err := rec.hasReturned(ctx, r.key)
		if err == nil || !waits.Sleep(ctx, retryPause) {
			return back
		}
		rec.delayed(r, err)
	}
}

// delayed notes why a request has to wait, or nil.
func (rec *recorder) delayed(r *request, why error) {
	r.delay.Store(&why)
	if why != nil {
		rec.warn.Do(func() { rec.log.Warn("records are waiting", "error", why) })
	}
}

// refusalOf returns the answer to a record that the chain's rules or the node's fee keep out, or nil
// if it may still get in.
func refusalOf(sent client.Sent) *problem {
	if sent.State != client.SendRefused || client.MayPass(sent.Err) {
		return nil
	}
	p, _ := errors.AsType[*client.Problem](sent.Err)
	switch code := client.CodeOf(sent.Err); {
	case p != nil && p.Rule != "", errors.As(sent.Err, new(*chain.RuleError)), code == client.CodeHighFee:
		return &problem{http.StatusForbidden, "refused", fmt.Sprintf("nothing was recorded: %v", sent.Err)}
	}
	return nil
}
