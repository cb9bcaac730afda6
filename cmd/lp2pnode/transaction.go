package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// maxTries bounds how often a transaction is signed again because another program has used
// its nonce.
const maxTries = 50

// maxFeePerByte bounds the fee that a node can ask for without the user's consent.
const maxFeePerByte = 10

// sender is what the commands share that send transactions. It signs them itself, so that
// the node never gets the key.
type sender struct {
	keyring
	key string // --key
	fee string // --fee

	asNode bool // without --key, the node's own key signs
}

func newSender(t *terminal, s *settings, cmd *cobra.Command) *sender {
	tx := &sender{keyring: keyring{command: command{t: t, settings: s}}}
	tx.addFlags(cmd.Flags())
	s.addFlags(cmd.Flags(), "genesis")
	cmd.Flags().Lookup("genesis").Usage = "Genesis file of the chain to which the node must belong."
	cmd.Flags().StringVar(&tx.fee, "fee", "", "Fee for the miner in `UNITS`. Without it, the lowest that the node accepts.")
	cmd.Flags().StringVar(&tx.key, "key", "", "Sign with the key of this `NAME` or address. Without it, signs with your only key, or with default.")
	tx.addPassphrase(cmd.Flags())
	return tx
}

const aboutSending = `

The command signs the transaction, so that the node never gets your key. It finds the
nonce itself: you can send several in a row without waiting for a block.`

func newSend(t *terminal, s *settings) *cobra.Command {
	var data string
	cmd := &cobra.Command{
		Use:     "send TO AMOUNT",
		Short:   "Send units to an address, or to one of your keys by its name.",
		Long:    "Send units to an address, or to one of your keys by its name." + aboutSending,
		Example: "  lp2pnode send alice 100\n  lp2pnode send 12D3KooW… 5 --key alice --data 'for the tea'",
	}
	cmd.Flags().StringVar(&data, "data", "", "Record this `TEXT` too.")
	tx := newSender(t, s, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, err := tx.address(args[0])
		if err != nil {
			return err
		}
		amount, err := parseUnits(args[1])
		if err != nil {
			return usagef("AMOUNT: %w", err)
		}
		_, t, err := tx.send(cmd.Context(), chain.Transaction{To: to, Amount: amount, Data: data})
		if err != nil {
			return err
		}
		return show(&tx.command, tx.print)(sent{ID: t.ID(), Transaction: client.Transaction{Transaction: t}}, nil)
	}
	return cmd
}

// parseUnits reads an amount.
func parseUnits(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n > canonical.MaxInteger {
		return 0, fmt.Errorf("want a whole number of units up to %d, got %.60q", uint64(canonical.MaxInteger), s)
	}
	return n, nil
}

// signer signs transactions for the chain of a node.
type signer struct {
	node  *client.Client
	rules *chain.Rules
	key   keys.Key
	fees  map[int]uint64 // lowest fee by size; nil: the node is asked each time
}

// send completes, signs and submits a transaction. It returns the node that has it.
func (s *sender) send(ctx context.Context, t chain.Transaction) (node *client.Client, tx *chain.Transaction, err error) {
	if !utf8.ValidString(t.Data) {
		return nil, nil, usagef("want text in UTF-8, got %.60q", t.Data)
	}
	by, err := s.signer(ctx, &t)
	if err != nil {
		return nil, nil, err
	}
	tx, err = s.submit(ctx, by, t)
	return by.node, tx, s.explainBalance(ctx, by.key, err)
}

// explainBalance says how to get units if an error is about the balance.
func (s *sender) explainBalance(ctx context.Context, key keys.Key, err error) error {
	if refused := new(client.Problem); errors.As(err, &refused) && refused.Rule == string(chain.RuleBalance) {
		err = fmt.Errorf("the balance of %s is too low: want %s, got %s", key.Address(), refused.Want, refused.Got)
		if hint := s.rewards(ctx); hint != "" {
			err = fmt.Errorf("%w (%s)", err, hint)
		}
	}
	return err
}

// signer finds the node and the key for a transaction, and sets the fee of --fee.
func (s *sender) signer(ctx context.Context, t *chain.Transaction) (by *signer, err error) {
	if s.fee != "" {
		if t.Fee, err = parseUnits(s.fee); err != nil {
			return nil, usagef("--fee: %w", err)
		}
	}
	asNode := s.asNode && s.key == ""
	if _, _, err := s.choose(s.key); err != nil && !asNode { // before a node is asked
		if none := new(noKeyError); t.Amount > 0 && errors.As(err, &none) {
			none.fix = cmp.Or(s.rewards(ctx), none.fix)
		}
		return nil, err
	}
	by = &signer{}
	if by.node, err = s.client(); err != nil {
		return nil, err
	}
	if by.rules, err = s.rules(ctx, by.node); err != nil {
		return nil, err
	}
	if t.To != "" && t.To != chain.RegisterAddress {
		if err := s.checkReceiver(ctx, by.node, t); err != nil {
			return nil, err
		}
	}
	if asNode {
		by.key, err = s.nodeKey(ctx, by.node)
	} else {
		by.key, err = s.unlock(ctx, s.key)
	}
	return by, err
}

// checkReceiver asks whether to pay an address that is new to the chain and to the user. An
// address has no checksum, so it may be mistyped. Without a terminal it only prints a warning.
func (s *sender) checkReceiver(ctx context.Context, node *client.Client, t *chain.Transaction) error {
	store, err := s.open()
	if err != nil {
		return err
	}
	if own, _ := store.List(); slices.ContainsFunc(own, func(e keys.Entry) bool { return e.Address == t.To }) {
		return nil
	}
	account, err := node.Account(ctx, t.To)
	if err != nil || account.Balance > 0 || account.NextNonce > 0 {
		return err
	}
	_, canAnswer := terminalOf(s.t.in)
	if _, canRead := terminalOf(s.t.err); !canAnswer || !canRead {
		fmt.Fprintf(s.t.err, "warning: nobody has used %s yet; if it is mistyped, the units are lost\n", t.To)
		return nil
	}
	yes, err := s.t.confirm(ctx, fmt.Sprintf("Nobody has used %s yet. Send %s to it?", t.To, count(t.Amount, "unit")))
	if err == nil && !yes {
		err = errors.New("nothing was sent")
	}
	return err
}

// rules returns the rules of the node's chain. It checks that this is the chain of the
// genesis file, if there is one: a signature is valid on one chain only.
func (s *sender) rules(ctx context.Context, node *client.Client) (*chain.Rules, error) {
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return nil, err
	}
	o, err := s.settings.options("genesis")
	if err != nil || o.genesisFile == "" {
		return rules, err
	}
	want, err := genesisHash(o.node.Params)
	if err == nil && want != rules.Genesis().Hash {
		err = fmt.Errorf("the node at %s belongs to chain %s, genesis %s, but %s is chain %s, genesis %s",
			node.URL(), params.ChainID, rules.Genesis().Hash, o.genesisFile, o.node.Params.ChainID, want)
	}
	return rules, err
}

// submit finds the nonce, signs and submits. If another program has used the nonce
// meanwhile, it tries the next one, but never signs a payment twice.
func (s *sender) submit(ctx context.Context, by *signer, t chain.Transaction) (*chain.Transaction, error) {
	var refused error
	for range maxTries {
		account, err := by.node.Account(ctx, by.key.Address())
		if err != nil {
			return nil, err
		}
		if refused != nil && account.NextNonce == t.Nonce {
			break
		}
		if refused != nil && t.Amount > 0 { // the node has a signed payment, and could use both
			return nil, fmt.Errorf("the payment was refused, since another program has used its nonce %d: %w; if lp2pnode account shows that it was not paid, run the command again", t.Nonce, refused)
		}
		t.Nonce = account.NextNonce
		tx, err := s.sign(ctx, by, t)
		if err != nil {
			return nil, err
		}
		if _, refused = by.node.Submit(ctx, tx); refused == nil {
			return tx, nil
		}
		if problem := new(client.Problem); !errors.As(refused, &problem) {
			return nil, fmt.Errorf("%w; lp2pnode tx %s shows whether the node has the transaction", refused, tx.ID())
		}
	}
	return nil, refused
}

// sign signs t. Without --fee it first finds the lowest fee that the node accepts, which
// depends on the size of the transaction and so on the fee itself.
func (s *sender) sign(ctx context.Context, by *signer, t chain.Transaction) (*chain.Transaction, error) {
	for {
		tx := by.key.Sign(by.rules, t)
		if s.fee != "" {
			return tx, nil
		}
		least, err := by.minFee(ctx, len(tx.Raw()))
		if err != nil || least <= t.Fee {
			return tx, err
		}
		if least > maxFeePerByte*uint64(len(tx.Raw())) {
			return nil, fmt.Errorf("the node at %s asks for a fee of %d units, which is unusually high: to pay it, pass --fee %[2]d", by.node.URL(), least)
		}
		t.Fee = least
	}
}

// minFee returns the lowest fee that the node accepts for size bytes.
func (by *signer) minFee(ctx context.Context, size int) (uint64, error) {
	if least, known := by.fees[size]; known {
		return least, nil
	}
	pool, err := by.node.Pool(ctx, 0, size)
	if err != nil {
		return 0, err
	}
	if by.fees != nil {
		by.fees[size] = pool.MinFee
	}
	return pool.MinFee, nil
}

// sent is the JSON of a transaction that the node accepted.
type sent struct {
	ID          chain.Hash         `json:"id"`
	Transaction client.Transaction `json:"transaction"`
	Receipt     *written           `json:"receipt,omitempty"`
}

func printSent(out io.Writer, tx sent) error {
	table := newTable(out)
	table.row("transaction", tx.ID)
	table.transaction(tx.Transaction.Transaction)
	return table.flush()
}

// print prints a transaction, and on a terminal the next command.
func (s *sender) print(out io.Writer, tx sent) error {
	err := printSent(out, tx)
	if _, ok := terminalOf(s.t.err); ok && err == nil {
		fmt.Fprintf(s.t.err, "\nTo wait until it is confirmed, and get a receipt:\n\n    lp2pnode receipt %s --out receipt.json\n", tx.ID)
	}
	return err
}

func newTx(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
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
		confirmations, err := parseWait(ctx, node, until)
		if err != nil {
			return err
		}
		var status *client.TxStatus
		if confirmations > 0 {
			status, err = c.wait(ctx, node, id, confirmations, unknownTimeout, timeout)
		} else {
			status, err = node.Transaction(ctx, id)
		}
		if err := show(c, printTx)(status, err); err != nil || status.State != client.StateUnknown {
			return err
		}
		return fmt.Errorf("the node at %s does not know transaction %s: check the id, or ask another node with --api", node.URL(), id)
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
	id, err := chain.ParseHash(s)
	if err != nil {
		return id, usagef("want the id of a transaction, 64 lowercase hex digits, got %.80q", s)
	}
	return id, nil
}

func printTx(out io.Writer, s *client.TxStatus) error {
	table := newTable(out)
	table.row("transaction", s.ID)
	table.row("state", txState(s))
	if in := s.Included; in != nil {
		table.row("block", fmt.Sprintf("%d, %s", in.Height, in.Block))
		table.row("index", in.Index)
	}
	if s.ReplacedBy != (chain.Hash{}) {
		table.row("replaced by", s.ReplacedBy)
	}
	if s.Detail != "" {
		table.row("reason", s.Detail)
	}
	if !s.Transaction.IsZero() {
		table.transaction(s.Transaction.Transaction)
	}
	return table.flush()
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

// unknownTimeout is the time in which a transaction that the node does not know may arrive
// from another node.
const unknownTimeout = 30 * time.Second

// A waiting user learns that no blocks come if the tip is older than stalledAfter, and older than
// so many intervals of the chain.
const (
	stalledAfter     = 2 * time.Minute
	stalledIntervals = 10
)

// noBlocks returns why the node gets no blocks, or "" if they come or may come soon.
func noBlocks(ctx context.Context, node *client.Client) string {
	s, err := node.Status(ctx)
	if err != nil || s.Mining {
		return ""
	}
	others := "it has no peers"
	if s.Peers > 0 {
		params, err := node.Genesis(ctx)
		if err != nil || time.Since(time.UnixMilli(int64(s.TipTimestamp))) < max(stalledAfter, stalledIntervals*params.BlockInterval()) {
			return ""
		}
		others = "its peers send none"
	}
	if byTurns(s) {
		return fmt.Sprintf("no new blocks: this node makes none (%s), and %s", strings.TrimPrefix(miningText(s), "no: "), others)
	}
	return fmt.Sprintf("no new blocks: this node does not mine, and %s. Mining is %s", others, miningText(s))
}

// wait waits for confirmations and returns the status that has them. It shows on stderr how far
// the transaction is, and why no blocks come. It gives up if the node does not know the
// transaction for the time unknown, or at the end of timeout after the first answer (0: never).
func (c *command) wait(ctx context.Context, node *client.Client, id chain.Hash, confirmations uint64, unknown, timeout time.Duration) (confirmed *client.TxStatus, err error) {
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(unknown, func() {
		cancel(fmt.Errorf("the node at %s still does not know transaction %s after %s", node.URL(), id, unknown))
	})
	defer timer.Stop()
	states, done := make(chan *client.TxStatus), make(chan error, 1)
	go func() {
		var err error
		confirmed, err = node.WaitFor(waiting, id, confirmations, func(s *client.TxStatus) {
			select {
			case states <- s:
			case <-waiting.Done():
			}
		})
		done <- err
	}()
	line := c.t.progress("")
	defer line.end()
	check := time.NewTicker(5 * time.Second)
	defer check.Stop()
	problem, shown := "", client.TxState("")
	warn := func() {
		if now := noBlocks(waiting, node); now != problem {
			if problem = now; now != "" {
				line.end()
				fmt.Fprintln(c.t.err, printable(now))
			}
		}
	}
	for {
		select {
		case err := <-done:
			if err != nil && waiting.Err() != nil {
				err = context.Cause(waiting)
			}
			return confirmed, err
		case <-check.C:
			warn()
		case s := <-states:
			if s.State == client.StateReplaced || s.State == client.StateExpired { // the error says so
				continue
			}
			if s.State != client.StateUnknown {
				timer.Stop()
			}
			text := fmt.Sprintf("%s: %s", id.Short(), txState(s))
			if in := s.Included; in == nil || in.Confirmations < confirmations && !(in.Final && confirmations == client.UntilFinal) {
				text += "; waiting for " + waitText(confirmations)
			}
			if line.line(text); line.out == nil && shown != s.State {
				fmt.Fprintln(c.t.err, printable(text))
			}
			if shown != s.State {
				warn()
			}
			if shown == "" && timeout > 0 {
				defer time.AfterFunc(timeout, func() {
					cancel(fmt.Errorf("transaction %s still waits for %s after %s", id, waitText(confirmations), timeout))
				}).Stop()
			}
			shown = s.State
		}
	}
}
