package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// waiter waits for the confirmations of a transaction. It shows on stderr how far the transaction
// is, and why it does not get further.
type waiter struct {
	node    *client.Client
	id      chain.Hash
	arrival time.Duration // in which a transaction that the node does not know may come from another node
	final   bool          // the user waits for a final block
	timeout time.Duration // from the node's first answer, or else from the first check; 0 is none
	at      string        // the block to which the receipt must lead, or ""
	flags   string        // that chose the node and the keys, for a suggested command
	line    *progress

	confirmations uint64 // that the user waits for without validators, if not the usual number

	mu    sync.Mutex             // guards line and the following
	state client.TxState         // that was shown last
	due   time.Time              // when warn should be called again
	shown map[client.Code]string // the reasons of the last check
	since *uint64                // the height at the first check
}

// checkInterval is how often a waiter looks for reasons why a transaction does not get further. If
// it has just sent the transaction, it first lets firstCheck pass, in which most get their receipt.
const (
	checkInterval = 5 * time.Second
	firstCheck    = time.Second
)

// errStillUnknown is a part of the error of a wait for a transaction that has not arrived.
var errStillUnknown = errors.New("still does not know")

func newWaiter(c *cli, node *client.Client, id chain.Hash) *waiter {
	return &waiter{flags: c.nodeFlags(), node: node, id: id, arrival: 30 * time.Second, due: time.Now().Add(firstCheck), line: c.progress("")}
}

// nodeFlags returns the flags that chose the node and the keys, for a suggested command.
func (c *cli) nodeFlags() string { return c.givenFlags("api", "data-dir") }

// givenFlags returns as flags those of the named settings that the user has given.
func (c *cli) givenFlags(names ...string) (flags string) {
	for _, name := range names {
		o := c.options
		if o == nil || !o.given(name) {
			continue
		}
		text := o.values[name].text
		if name == "api" {
			text = mapAddresses(text, withoutPassword)
		}
		if text == o.values[name].text || o.values[name].source != fromEnvironment { // the variable still has the password
			flags += " --" + name + " " + shellQuote(text)
		}
	}
	return flags
}

// checkIsDue reports whether it is time to call warn again.
func (w *waiter) checkIsDue() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !time.Now().Before(w.due)
}

// recordedText says what a transaction needs to count as recorded.
func (w *waiter) recordedText() string {
	if w.final {
		return waitText(client.UntilFinal)
	}
	return waitText(cmp.Or(w.confirmations, client.SettledConfirmations))
}

// receiptText says how far a transaction is on the way to its receipt.
func (w *waiter) receiptText(s *client.TxStatus) string {
	if s.State == client.StateUnknown { // the wait would have ended if the node had said so
		return abbrev.Shorten(w.id.String()) + ": the node has not answered yet"
	}
	goal := w.recordedText()
	if s.Included != nil && s.Included.Final {
		goal = "the next final block, to which the receipt leads"
	}
	return abbrev.Shorten(w.id.String()) + ": " + txState(s) + "; waiting for " + goal
}

// wait waits for confirmations, which goal describes, and returns the status that has them.
func (w *waiter) wait(ctx context.Context, confirmations uint64, goal string) (*client.TxStatus, error) {
	waiting, cancel := context.WithCancelCause(ctx)
	var unknown *time.Timer // runs from the first answer that does not know the transaction
	giveUp := func() {
		switch s, err := w.node.Transaction(waiting, w.id); { // WaitFor does not ask whether the node is behind
		case err != nil:
		case s.State != client.StateUnknown:
			return
		case s.Behind != "":
			cancel(notYet(w.node, "transaction "+w.id.String(), s.Behind))
			return
		}
		cancel(fmt.Errorf("the node at %s %w transaction %s after %s", w.node.Redacted(), errStillUnknown, w.id, w.arrival))
	}
	startTimeout := sync.OnceFunc(func() {
		if w.timeout > 0 {
			time.AfterFunc(w.timeout, func() { cancel(fmt.Errorf("transaction %s still waits for %s after %s", w.id, goal, w.timeout)) })
		}
	})
	var checker sync.WaitGroup
	checker.Go(func() {
		for waits.Sleep(waiting, checkInterval) {
			w.warn(waiting)
			startTimeout() // A node that is repairing its store answers only with errors.
		}
	})
	status, err := w.node.WaitFor(waiting, w.id, confirmations, func(s *client.TxStatus) {
		if unknown == nil {
			unknown = time.AfterFunc(w.arrival, giveUp)
		}
		if s.State != client.StateUnknown {
			unknown.Stop()
		}
		text := abbrev.Shorten(w.id.String()) + ": " + txState(s)
		if !s.Confirmed(confirmations) {
			text += "; waiting for " + goal
		}
		if changed := w.show(s.State, text); !changed {
			return
		}
		if s.Pending != nil && s.Pending.Dropped != (chain.Hash{}) { // No block will help.
			w.note(s.Detail)
		}
		w.warn(waiting)
		startTimeout()
	})
	cancel(err)
	checker.Wait()
	w.line.end()
	if err != nil {
		return nil, context.Cause(waiting)
	}
	return status, nil
}

// show shows how far the transaction is, and reports whether it waits in a new state. Without a
// terminal it prints only new states.
func (w *waiter) show(state client.TxState, text string) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed = state != w.state && state != client.StateReplaced && state != client.StateExpired
	w.state = state
	w.line.line(text)
	if changed && !w.line.out.CanRedraw() {
		w.line.note(text)
	}
	return changed
}

func (w *waiter) note(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.line.note(printable(text))
}

// warn shows each new reason why the transaction does not get further. It reports whether it has found
// one that is likely to stay.
func (w *waiter) warn(ctx context.Context) (stalled bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	id, since := chain.Hash{}, uint64(0)
	if w.since != nil {
		id, since = w.id, *w.since
	}
	status, found := w.node.Diagnose(ctx, id, since)
	w.due = time.Now().Add(checkInterval)
	if ctx.Err() != nil {
		return false
	}
	if w.since == nil && status != nil {
		w.since = &status.Height
	}
	before := w.shown
	if _, wasAway := before[client.CodeAway]; wasAway && status != nil {
		w.line.note(backText)
	}
	w.shown = map[client.Code]string{}
	for _, d := range append(found, damageOf(status)...) {
		text, key := diagnosisText(d, status), d.Detail
		switch {
		case status == nil:
			d.Code, key = client.CodeAway, ""
		case d.Code == client.CodeCheckFailed, !w.final && (d.Code == client.CodeNoFinality || d.Code == client.CodeBehind):
			continue
		case d.Code == client.CodeNoFinality, d.Code == client.CodeBehind, d.Code == client.CodeSlowMining: // their details have durations and heights
			key = d.Fix
		}
		last, again := before[d.Code]
		if !again || last != key {
			w.line.note(text)
			w.showReplacement(d.Stuck)
		}
		w.shown[d.Code] = key
		stalled = stalled || status != nil && (again || d.Code != client.CodeBehind) // a new node is behind for a moment
	}
	return stalled
}

// damageOf returns a reason to wait while the node repairs its store, or lacks its pinned block. status may be nil.
func damageOf(status *client.Status) []client.Diagnosis {
	if status != nil {
		for _, p := range status.Problems {
			if p.Code == string(client.CodePinMissing) {
				return []client.Diagnosis{{Code: client.Code(p.Code), Detail: "the node confirms nothing, because it is " + p.Detail}}
			}
			if p.Code == "store_wrong" {
				return []client.Diagnosis{{Code: client.Code(p.Code), Detail: "the node's store is a damaged quick copy, so this is waiting until its operator replaces it", Fix: "see lp2pnode doctor, or use another node"}}
			}
			if p.Code == "store_damaged" || p.Code == "store_refetching" {
				return []client.Diagnosis{{Code: client.Code(p.Code), Detail: "the node's store is damaged, so this may be waiting for the repair", Fix: "see lp2pnode doctor, or use another node"}}
			}
		}
	}
	return nil
}

// diagnosisText adds to a diagnosis what the command knows. status is nil if the node is away.
func diagnosisText(d client.Diagnosis, status *client.Status) string {
	switch {
	case status == nil:
		return awayText(d.Detail)
	case d.Code == client.CodeNoFinality:
		d.Fix = cmp.Or(d.Fix, "see lp2pnode validator list")
	case d.Code == client.CodeNoBlocks && status.ChainID == devchain.ChainID && status.MiningPaused == "":
		return "no new blocks: this node does not mine, so add some with lp2pnode chain mine --blocks 6"
	case d.Code == client.CodeNoBlocks && !hasSchedule(status):
		return d.Detail + ". Mining is " + miningText(status)
	case d.Code == client.CodeNoBlocks && status.MiningPaused == "":
		return d.Detail + ". The node was started with mining turned off"
	}
	return d.String()
}

// showReplacement prints the command that raises the fee of a stuck transaction, if that helps.
func (w *waiter) showReplacement(s *client.Stuck) {
	if s == nil || s.Replace == nil {
		return
	}
	fmt.Fprintf(w.line.out, "To raise the fee, for which the key needs coins:\n\n    lp2pnode record --replace %s --fee %d --key %s%s\n\n",
		s.Replace.ID(), s.Fee, printable(shellQuote(string(s.Replace.From))), printable(w.flags))
	if s.Pending > 1 {
		fmt.Fprintf(w.line.out, "The key has %d pending transactions. To raise the fee of each, pass --replace all.\n", s.Pending)
	}
}
