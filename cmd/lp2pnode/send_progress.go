package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// briefWait is how long a command without --wait goes on while nothing changes.
const briefWait = 30 * time.Second

var errNoProgress = errors.New("stopped waiting (--wait keeps trying)")

// sendProgress shows how far a call of client.Sender is, and decides when to stop waiting.
type sendProgress struct {
	*waiter
	total   int  // transactions; 0 if the node has all of them from the start
	verbose bool // show the states of one transaction also without a terminal
	last    client.SendProgress
	changed time.Time // when last did
	noted   time.Time // when the counts were printed without a terminal
	delayed bool      // a reason for a delay was shown since the last change
	gap     string    // what was last shown about an unused nonce

	voter     chain.Address // who sends a validator's order, until a decision was shown; otherwise ""
	askedVote time.Time     // when noteDecision last asked the node
}

// watch runs a call of client.Sender with the options of the command, and shows its progress.
func (s *sender) watch(ctx context.Context, total int, call func(context.Context, client.SendOptions) ([]client.Sent, error)) ([]client.Sent, error) {
	ctx, stop := context.WithCancelCause(s.withAdvice(ctx))
	defer stop(nil)
	view := &sendProgress{waiter: newWaiter(s.keys.cli, s.node, chain.Hash{}), total: total, verbose: s.wait, changed: time.Now(), noted: time.Now()}
	view.final, view.line.task = len(s.rules.Params.Validators) > 0, "recording"
	view.confirmations = s.confirmations
	if s.asNode {
		view.voter = s.key.Address()
		view.askedVote = time.Now()
	}
	defer view.line.end()
	waits := s.wait && s.settlesFirst() || s.waitBriefly && view.final && 3*s.rules.Params.BlockInterval() <= briefWait
	results, err := call(ctx, client.SendOptions{Once: s.once, NoWait: !waits, Progress: func(p client.SendProgress) {
		if err := view.update(ctx, p); err != nil && !s.wait {
			stop(err)
		}
	}})
	if len(results) > 0 {
		err = nil
	}
	for i, r := range results {
		if r.State == client.SendPending && errors.Is(r.Err, errNoProgress) {
			results[i].Err = nil
		}
		err = cmp.Or(err, results[i].Err)
	}
	return results, err
}

// update shows p. It returns an error that matches errNoProgress if the rest may take long.
func (v *sendProgress) update(ctx context.Context, p client.SendProgress) error {
	delay := p.Delay
	counts := client.SendProgress{Recorded: p.Recorded, Pending: p.Pending, Refused: p.Refused, Next: p.Next}
	if counts != v.last {
		v.last, v.changed, v.delayed = counts, time.Now(), false
	}
	first := v.id == chain.Hash{} && p.Pending > 0 && !v.verbose // the command may not have to wait at all
	behind := client.CodeOf(delay) == client.CodeBehind
	v.id = p.Next
	v.draw(ctx, p)
	v.noteDecision(ctx)
	stalled := (first || v.checkIsDue()) && v.warn(ctx)
	idle := time.Since(v.changed)
	if client.CodeOf(delay) == client.CodeLeftOut {
		v.noteGap(delay)
	} else if delay != nil && !v.delayed && (behind || idle > checkInterval) {
		v.delayed = true
		v.line.note("trying again: " + delay.Error())
	}
	submitted := p.Recorded+p.Pending+p.Refused >= v.total
	switch {
	case submitted && (stalled || idle > briefWait):
		return errNoProgress
	case (v.total == 1 || behind) && idle > briefWait && delay != nil:
		return fmt.Errorf("%w; %w", delay, errNoProgress)
	case v.total == 1 && idle > briefWait:
		return errNoProgress
	}
	return nil
}

// noteGap says once for each unused nonce that the transactions wait behind it, and how to fill it.
func (v *sendProgress) noteGap(why error) {
	if text := oneLine(why); text != v.gap {
		v.gap = text
		v.line.note("waiting, because " + text)
	}
}

// noteDecision tells a voter who has to wait for a final block that the vote is decided already.
func (v *sendProgress) noteDecision(ctx context.Context) {
	if v.voter == "" || time.Since(v.askedVote) < countTime {
		return
	}
	v.askedVote = time.Now()
	status, err := v.node.Status(client.KeepTrying(ctx, 0, nil))
	if err != nil {
		return // The sender reports a node that fails.
	}
	voter := v.voter
	for _, vote := range status.Votes {
		if vote.DecidedAt > 0 && slices.Contains(vote.Voters, voter) {
			v.line.note(printable(vote.Detail))
			v.voter = ""
		}
	}
}

func (v *sendProgress) draw(ctx context.Context, p client.SendProgress) {
	switch {
	case v.total > 1 && v.line.out.CanRedraw(): // submitting is one half of the work
		v.line.show(uint64(2*(p.Recorded+p.Refused)+p.Pending), uint64(2*v.total))
	case v.total > 1 && v.changed.Sub(v.noted) > checkInterval:
		v.noted = time.Now()
		v.line.note(fmt.Sprintf("%d of %d recorded, %d pending", p.Recorded, v.total, p.Pending))
	case v.total <= 1 && p.Status != nil:
		v.show(p.Status.State, v.receiptText(p.Status))
	case v.total <= 1 && p.Pending > 0 && (v.line.out.CanRedraw() || v.verbose):
		if s, err := v.node.Transaction(client.KeepTrying(ctx, 0, nil), v.id); err == nil && (s.Included == nil || !s.Included.Final) {
			v.show(s.State, v.receiptText(s))
		}
	}
}
