package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/miner"
)

func newTx(c *cli) *cobra.Command {
	var until string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "tx ID",
		Short: "Show where a transaction is, or wait until blocks confirm it.",
		Long: `Show the state of a transaction: pending, included in a block, replaced, expired or
unknown. With --wait the command waits until the transaction has that many confirmations, or
until it is final: on a chain with validators, no node ever reverts a final block. The
command fails if the transaction is replaced or expires, and if the node does not know it.`,
		Example: "  lp2pnode tx ID --wait 6 --timeout 10m\n  lp2pnode tx ID --wait final",
	}
	cmd.Flags().StringVar(&until, "wait", "", "Wait for this number of `CONFIRMATIONS`. With --wait final, wait until the block is final.")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "Stop waiting after `DURATION`, such as 10m.")
	return c.withNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		id, err := parseID(args[0])
		if err != nil {
			return err
		}
		if until != "" {
			ctx = c.keepTrying(ctx)
		}
		confirmations, err := parseWait(ctx, node, until)
		if err != nil {
			return err
		}
		var status *client.TxStatus
		if confirmations > 0 {
			w := newWaiter(c, node, id)
			w.timeout, w.final = timeout, confirmations == client.UntilFinal
			status, err = w.wait(ctx, confirmations, waitText(confirmations))
		} else {
			status, err = node.Transaction(ctx, id)
		}
		text := func(out *printer, s *client.TxStatus) {
			printTx(out, s, hasOrganisations(ctx, node))
			printTheft(ctx, out, node, s)
		}
		if err := show(c, text)(status, err); err != nil || status.State != client.StateUnknown {
			return err
		}
		return fmt.Errorf("the node at %s does not know transaction %s: check the id, or ask another node with --api; if record left its outcome open, do not repeat that command, but run lp2pnode record --resume %[2]s", node.Redacted(), id)
	})
}

// parseWait reads --wait: a number of confirmations, or final.
func parseWait(ctx context.Context, node *client.Client, text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	if n, err := strconv.ParseUint(text, 10, 32); err == nil {
		return n, nil
	} else if text != "final" {
		return 0, usagef("--wait: want a number of confirmations or final, got %.60q", text)
	}
	status, err := node.Status(ctx)
	if err == nil && status.Final == nil {
		err = fmt.Errorf("chain %s has no validators, so no block becomes final: wait for confirmations, such as --wait 6", status.ChainID)
	}
	return client.UntilFinal, err
}

// waitText says for what a command waits.
func waitText(confirmations uint64) string {
	if confirmations == client.UntilFinal {
		return "its block to be final"
	}
	return count(confirmations, "confirmation")
}

// parseID reads the id of a transaction.
func parseID(s string) (chain.Hash, error) {
	id, err := input.Hash(s)
	if err != nil {
		return id, usagef("want the id of a transaction, 64 hex digits, got %.80q", s)
	}
	return id, nil
}

func printTx(out *printer, s *client.TxStatus, named bool) {
	out.row("transaction", s.ID)
	out.row("state", txState(s))
	if in := s.Included; in != nil {
		out.row("block", fmt.Sprintf("%d, %s", in.Height, in.Block))
		out.row("index", in.Index)
	}
	if s.ReplacedBy != (chain.Hash{}) {
		out.row("replaced by", s.ReplacedBy)
	}
	if s.Detail != "" {
		out.row("reason", s.Detail)
	}
	if !s.Transaction.IsZero() {
		printTransaction(out, s.Transaction.Transaction, s.Organisation, named)
	}
}

// printTheft adds a row if the key of a transaction was reported stolen for the time of its block.
func printTheft(ctx context.Context, out *printer, node *client.Client, s *client.TxStatus) {
	if s.Organisation == "" || s.Included == nil || s.Transaction.IsZero() {
		return
	}
	if account, err := node.Account(ctx, s.Transaction.From); err != nil {
		out.row("warning", "it is not known whether its key was reported stolen: "+oneLine(err))
	} else if account.Writer.StolenAt(s.Included.Height) {
		out.row("warning", "STOLEN KEY: "+s.Organisation+" has reported it as "+writerState(account.Writer))
	}
}

// printTransaction adds the fields of a transaction to a table. organisation is that of its sender,
// or "". named says that the chain has organisations, so that no fee is needed.
func printTransaction(out *printer, tx *chain.Transaction, organisation string, named bool) {
	out.row("from", senderText(tx.From, organisation))
	if tx.To != "" {
		out.row("to", tx.To)
		out.row("amount", tx.Amount)
	}
	if !named || tx.Fee > 0 {
		out.row("fee", tx.Fee)
	}
	out.row("nonce", tx.Nonce)
	if tx.Data != "" {
		out.row("data", shorten(tx.Data, 400))
	}
}

// txState shows a transaction's state and how far it is.
func txState(s *client.TxStatus) string {
	switch {
	case s.Included != nil && s.Included.Final:
		return fmt.Sprintf("%s and final, %s", s.State, count(s.Included.Confirmations, "confirmation"))
	case s.Included != nil:
		return fmt.Sprintf("%s, %s", s.State, count(s.Included.Confirmations, "confirmation"))
	case s.Pending != nil && s.Pending.Waiting:
		return fmt.Sprintf("%s, waits for an earlier one of its sender", s.State)
	case s.Pending != nil:
		return fmt.Sprintf("%s, %d before it", s.State, s.Pending.Position)
	}
	return string(s.State)
}

// waiter waits for the confirmations of a transaction. It shows on stderr how far the transaction
// is, and why it does not get further.
type waiter struct {
	node    *client.Client
	id      chain.Hash
	arrival time.Duration // in which a transaction that the node does not know may come from another node
	final   bool          // the user waits for a final block
	timeout time.Duration // from the node's first answer; 0 is none
	at      string        // the block to which the receipt must lead, or ""
	flags   string        // that chose the node and the keys, for a suggested command
	checks  <-chan time.Time
	line    *progress

	mu         sync.Mutex     // guards line and the following
	state      client.TxState // that was shown last
	noBlocks   string         // the reason that was shown last
	noFinality string         // the advice that was shown last
	stuck      string         // the reason that was shown last
	away       bool           // the node failed at the last check
	since      *uint64        // the height at the first check
}

// checkInterval is how often a waiter looks for reasons why a transaction does not get further.
const checkInterval = 5 * time.Second

func newWaiter(c *cli, node *client.Client, id chain.Hash) *waiter {
	return &waiter{flags: c.nodeFlags(), node: node, id: id, arrival: 30 * time.Second, checks: time.Tick(checkInterval), line: c.progress("")}
}

// nodeFlags returns the flags that chose the node and the keys, for a suggested command.
func (c *cli) nodeFlags() (flags string) {
	for _, name := range []string{"api", "data-dir"} {
		o := c.options
		if o == nil || !o.given(name) {
			continue
		}
		text := o.values[name].text
		if name == "api" {
			text = withoutPassword(text)
		}
		if text == o.values[name].text || o.values[name].source != fromEnvironment { // the variable still has the password
			flags += " --" + name + " " + shellQuote(text)
		}
	}
	return flags
}

// checkIsDue reports whether it is time to call warn again.
func (w *waiter) checkIsDue() bool {
	select {
	case <-w.checks:
		return true
	default:
		return false
	}
}

// recordedText says what a transaction needs to count as recorded.
func (w *waiter) recordedText() string {
	if w.final {
		return waitText(client.UntilFinal)
	}
	return waitText(receiptConfirmations)
}

// wait waits for confirmations, which goal describes, and returns the status that has them.
func (w *waiter) wait(ctx context.Context, confirmations uint64, goal string) (*client.TxStatus, error) {
	waiting, cancel := context.WithCancelCause(ctx)
	unknown := time.AfterFunc(w.arrival, func() {
		cancel(fmt.Errorf("the node at %s still does not know transaction %s after %s", w.node.Redacted(), w.id, w.arrival))
	})
	var checker sync.WaitGroup
	checker.Go(func() {
		for {
			select {
			case <-waiting.Done():
				return
			case <-w.checks:
				w.warn(waiting)
			}
		}
	})
	status, err := w.node.WaitFor(waiting, w.id, confirmations, func(s *client.TxStatus) {
		if s.State != client.StateUnknown {
			unknown.Stop()
		}
		text := w.id.Short() + ": " + txState(s)
		if in := s.Included; in == nil || in.Confirmations < confirmations && !(in.Final && (confirmations == client.UntilFinal || s.Organisation != "")) {
			text += "; waiting for " + goal
		}
		if changed := w.show(s.State, text); !changed {
			return
		}
		w.warn(waiting)
		if w.timeout > 0 { // the first of these timers counts
			time.AfterFunc(w.timeout, func() { cancel(fmt.Errorf("transaction %s still waits for %s after %s", w.id, goal, w.timeout)) })
		}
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
	if changed && w.line.width == 0 {
		w.line.note(text)
	}
	return changed
}

// warn says once why no blocks come, why none becomes final, and why they leave out the transaction.
// It reports whether it has found such a reason.
func (w *waiter) warn(ctx context.Context) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx = client.KeepTrying(ctx, 0, nil)
	s, err := w.node.Status(ctx)
	if err != nil && !w.away && ctx.Err() == nil {
		w.line.note(awayText(err.Error()))
	}
	if w.away = err != nil; w.away {
		return false
	}
	if why := noBlocks(ctx, w.node, s); why != w.noBlocks {
		if w.noBlocks = why; why != "" {
			w.line.note(why)
		}
	}
	for _, p := range s.Problems {
		// The detail has a duration, so the advice shows whether the reason is new.
		if fix := cmp.Or(p.Fix, "see lp2pnode validator list"); p.Name == "finality" && w.final && fix != w.noFinality {
			w.noFinality = fix
			w.line.note("finality: " + p.Detail + "; " + fix)
		}
	}
	if w.since == nil {
		w.since = &s.Height
	} else if stuck, err := w.node.Stuck(ctx, w.id, *w.since); err == nil && stuck != nil {
		w.showStuck(stuck)
		return true
	}
	return w.noBlocks != "" || w.noFinality != ""
}

// showStuck prints a new reason, with the command that raises the fee.
func (w *waiter) showStuck(s *client.Stuck) {
	if s.Reason == w.stuck {
		return
	}
	w.stuck = s.Reason
	w.line.note(s.Reason)
	if s.Replace == nil {
		return
	}
	fmt.Fprintf(w.line.out, "To raise the fee, for which the key needs units:\n\n    lp2pnode record --replace %s --fee %d --key %s%s\n\n",
		s.Replace.ID(), s.Fee, printable(shellQuote(string(s.Replace.From))), printable(w.flags))
	if s.Pending > 1 {
		fmt.Fprintf(w.line.out, "The key has %d pending transactions. To raise the fee of each, pass --replace all.\n", s.Pending)
	}
}

// A waiting user learns that no blocks come if the tip is older than stalledAfter, and older than
// so many intervals of the chain.
const (
	stalledAfter     = 2 * time.Minute
	stalledIntervals = 10
)

// noBlocks returns why the node gets no blocks, or "" if they come or may come soon.
func noBlocks(ctx context.Context, node *client.Client, s *client.Status) string {
	if s.Mining || s.MiningPaused == miner.Idle || s.MiningPaused == "looking for peers on the LAN" { // that takes three seconds
		return ""
	}
	others := "it has no peers"
	if s.Peers > 0 {
		params, err := node.Genesis(ctx)
		if err != nil || time.Since(time.UnixMilli(int64(s.TipTimestamp))) < max(stalledAfter, stalledIntervals*params.BlockInterval()) {
			return ""
		}
		if params.RetargetWindow == 0 && !slices.ContainsFunc(s.Problems, func(p client.Check) bool { return p.Name == "tip" }) {
			return "" // the chain may rest, so an old tip shows nothing
		}
		others = "its peers send none"
	}
	if byTurns(s) {
		return fmt.Sprintf("no new blocks: this node makes none (%s), and %s", strings.TrimPrefix(miningText(s), "no: "), others)
	}
	return fmt.Sprintf("no new blocks: this node does not mine, and %s. Mining is %s", others, miningText(s))
}

func newPool(c *cli) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:     "pool",
		Short:   "List waiting transactions in the order of mining, and show the lowest fee.",
		Example: "  lp2pnode pool --limit 5",
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "List at most `N` transactions, up to 1000.")
	return c.withNode(c.withWide(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
		return show(c, func(out *printer, p *client.Pool) { printPool(out, p, hasOrganisations(ctx, node)) })(node.Pool(ctx, limit, 0))
	})
}

// printPool shows a pool. named says that its chain has organisations.
func printPool(out *printer, p *client.Pool, named bool) {
	out.row("waiting", fmt.Sprintf("%s, %d bytes of memory", count(p.Count, "transaction"), p.Bytes))
	if !named {
		out.row("lowest fee", fmt.Sprintf("%d per 1,000 bytes", p.MinFee))
	}
	if len(p.Transactions) == 0 {
		return
	}
	out.printf("\n")
	out.row("TRANSACTION", "FROM", "NONCE", "TO", "AMOUNT", "FEE", "BYTES", "SEEN", "STATE").fit("BYTES", "NONCE")
	var txs []*chain.Transaction
	for _, e := range p.Transactions {
		tx, state := e.Transaction, "ready"
		if e.Waiting {
			state = "waits for an earlier one"
		}
		out.row(e.ID, senderText(tx.From, e.Organisation), tx.Nonce, cmp.Or(tx.To, "-"), tx.Amount, tx.Fee, len(tx.Raw()), ago(e.Seen), state)
		txs = append(txs, tx.Transaction)
	}
	if named {
		dropUnitColumns(out, txs)
	}
}
