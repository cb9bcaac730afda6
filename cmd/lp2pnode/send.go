package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentlist"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

const aboutSending = `

The command signs the transaction locally, so the node never sees your key. It also chooses the
nonce, which lets you send several transactions in a row without waiting for a block.`

const aboutResumingPayments = `

Each run makes a new payment. If the outcome of one is not known, or the node has dropped it, do not
repeat the command, but pass its ID to --resume. That completes the payment, or says what has become
of it. To raise the fee of a pending payment, run lp2pnode record --replace.`

const aboutSystemAccount = `

On a proof-of-stake chain, coins for the system account become your bond, as with lp2pnode validator
bond. On any other chain, the command refuses to send coins to that account.`

func newSend(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "send TO AMOUNT",
		Short: "Send coins to an address, or to one of your keys by name.",
		Long:  "Send coins to an address, or to one of your keys by name." + aboutSending + aboutResumingPayments + aboutPaymentFiles + aboutSystemAccount,
		Example: "  lp2pnode send alice 100\n  lp2pnode send alice 5 --node-key\n  lp2pnode send 12D3KooW… 5 --key alice --text 'for the tea'\n" +
			"  lp2pnode send alice 5 --confirmations 12 --timeout 1h\n  lp2pnode send --list payouts.csv --out payouts.jsonl",
	}
	p := &sendCommand{}
	cmd.Flags().StringVar(&p.text, "text", "", "Attach this public `TEXT` to the payment.")
	cmd.Flags().StringVar(&p.resume, "resume", "", "Resume your interrupted or dropped payment with this `ID`, instead of making a new one.")
	cmd.Flags().Bool("node-key", false, "Pay with the key of the node on this machine, which receives its rewards by default.")
	p.waits.add(cmd)
	p.file.add(cmd)
	cmd.Args = p.checkArgs
	return c.withSender(cmd, func(ctx context.Context, s *sender, args []string) error {
		s.isPayer = true
		s.confirmations = p.waits.confirmations
		return withTimeout(ctx, p.waits.timeout, func(ctx context.Context) error { return p.run(ctx, s, args) })
	})
}

// sendCommand is the send command, with its own flags.
type sendCommand struct {
	text, resume string
	waits        waitFlags
	file         fileFlags
}

func (p *sendCommand) checkArgs(cmd *cobra.Command, args []string) error {
	if err := cmp.Or(p.file.check(cmd, args), p.waits.check(cmd)); err != nil {
		return err
	}
	has := cmd.Flags().Changed
	switch {
	case has("resume") && p.resume == "":
		return usagef("--resume: want the ID of a payment, got nothing")
	case has("resume") && (len(args) > 0 || has("text") || has("out")):
		return usagef("--resume makes no new payment: leave out TO, AMOUNT, --text and --out")
	case has("resume"), has("list"):
		return nil
	}
	return matchUsageLine(cmd, args)
}

func (p *sendCommand) run(ctx context.Context, s *sender, args []string) error {
	if p.resume != "" {
		return s.continueSent(ctx, p.resume, "")
	}
	if p.file.list != "" {
		return p.file.signList(ctx, s)
	}
	to, err := s.keys.address(args[0])
	if err != nil {
		return err
	}
	amount, err := parseUnits(args[1])
	if err != nil {
		return usagef("AMOUNT: %w", err)
	}
	t := chain.Transaction{To: to, Amount: amount, Data: p.text}
	if p.file.out != "" {
		if err := paymentlist.CheckReceiver(to); err != nil {
			return asUsage(err)
		}
		return p.file.sign(ctx, s, []paymentlist.Payment{{Transaction: t}})
	}
	if err := payee.Check(to); err != nil && amount > 0 {
		return asUsage(err)
	}
	if to == chain.SystemAddress {
		return s.showConfirmed(ctx)(s.sendToSystemAccount(ctx, t))
	}
	return s.showConfirmed(ctx)(s.send(ctx, t))
}

// showConfirmed returns a showSent that first waits for the confirmations of --confirmations.
func (s *sender) showConfirmed(ctx context.Context) func(*sent, error) error {
	return func(tx *sent, err error) error {
		if err == nil {
			err = s.awaitConfirmations(ctx, tx)
		}
		return s.keys.showSent(tx, err)
	}
}

// parseUnits reads an amount.
func parseUnits(s string) (uint64, error) {
	n, err := input.Uint(s, 0, canonical.MaxInteger)
	if err != nil {
		return 0, fmt.Errorf("want a whole number of coins up to %d, got %.60q", uint64(canonical.MaxInteger), s)
	}
	return n, nil
}

// sender has the flags of commands that send transactions, and makes a client.Sender from them.
type sender struct {
	keys         keyring
	keyName      string // --key
	fee          string // --fee
	wait         bool   // --wait
	waitBriefly  bool   // without --wait, wait while validators make blocks final within seconds
	once         bool   // see client.SendOptions
	needsReceipt bool   // the command uses the receipt, even if its job writes none
	continues    bool   // it resumes or replaces transactions, so the outbox has even a payment
	filler       string // the text of its record, if that has the form that is advised for a missing nonce
	isService    bool   // it runs unattended, so it asks no question about stranded payments
	asNode       bool   // without --key, the node's own key signs
	useNodeKey   bool   // --node-key
	isPayer      bool   // the command is send

	confirmations uint64                // --confirmations, or 0
	listed        []paymentlist.Payment // that the command signs into a file

	planned       int  // transactions of a job that sends in several calls
	budgetChecked bool // by warnOfBudget

	node     *client.Client
	surveyed survey         // set by prepare
	rules    *chain.Rules   // set by prepare
	key      signingKey     // set by prepare
	library  *client.Sender // set by prepare
	name     string         // the organisation of key, or ""; set by prepare
}

// withSender makes a command send transactions.
func (c *cli) withSender(cmd *cobra.Command, run func(ctx context.Context, s *sender, args []string) error) *cobra.Command {
	s := &sender{keys: keyring{cli: c}}
	c.withSettings(withPurpose(c.withAPI(cmd), toSign), func(ctx context.Context, args []string) (err error) {
		if err := c.checkSwallowedFlags(cmd); err != nil {
			return err
		}
		s.useNodeKey, _ = cmd.Flags().GetBool("node-key") // Only send and record have it.
		if s.useNodeKey && s.keyName != "" {
			return usagef("--key and --node-key do not go together: leave out one of them")
		}
		signsFile := cmd.Name() == "send" && cmd.Flags().Changed("out")
		if signsFile && c.options.values["api"].text == "off" {
			return run(ctx, s, args)
		}
		if s.node, err = c.options.client(ctx); err != nil {
			return err
		}
		if s.wait || cmd.Flags().Changed("receipt") && !cmd.Flags().Changed("lines") { // lines do not wait for the node
			return run(c.keepTrying(ctx), s, args)
		}
		return run(c.keepTryingFor(ctx, 30*time.Second), s, args)
	}, "data-dir", "genesis")
	cmd.Flags().Lookup("genesis").Usage = "Require the node to be on the chain that this genesis file defines."
	cmd.Flags().StringVar(&s.fee, "fee", "", "Pay the block producer a fee of `AMOUNT` coins. The default is the lowest fee that the node accepts.")
	cmd.Flags().StringVar(&s.keyName, "key", "", "Sign with the key that has this `NAME` or address. Otherwise, your only key or the key named default is used.")
	cmd.Flags().BoolVar(&s.wait, "wait", false, "Wait until the transaction is finalized or has 6 confirmations. Pass --wait=false to return without waiting for blocks.")
	return s.keys.withPassphrase(cmd)
}

// send sends one transaction. With an error, it returns the transaction if that may still reach the chain.
func (s *sender) send(ctx context.Context, t chain.Transaction) (*sent, error) {
	if err := s.prepare(ctx, &t); err != nil {
		return nil, err
	}
	s.warnOfBudget(ctx, []chain.Transaction{t})
	results, _ := s.watch(ctx, 1, func(ctx context.Context, opts client.SendOptions) ([]client.Sent, error) {
		return s.library.Send(ctx, opts, t)
	})
	return s.conclude(ctx, results[0]) // it has the error
}

// conclude adds to the error of a result what the user can do. After an interrupt, whose error is not printed, it
// prints that advice.
func (s *sender) conclude(ctx context.Context, r client.Sent) (tx *sent, err error) {
	if r.Transaction != nil {
		tx = s.newSent(r)
	}
	switch {
	case r.Err == nil:
		return tx, nil
	case r.State == client.SendRefused:
		return nil, s.nothingSent(ctx, s.explainBalance(ctx, r.Err))
	case r.State == client.SendRecorded, r.Transaction == nil && !client.MayPass(r.Err): // repeating would not help
		return tx, r.Err
	case s.once:
		return tx, s.repeatToContinue(ctx, r.Err)
	case r.Transaction.To == "" || s.continues || s.isPayer && r.State == client.SendPending:
		return tx, s.continueWith(ctx, r.Err, s.resumeCommand(tx.ID.String()))
	}
	return tx, s.continueWith(ctx, r.Err, fmt.Sprintf("lp2pnode tx %s%s", tx.ID, s.keys.nodeFlags()))
}

const interruptedRepeatText = "Interrupted. The outcome is not known yet. To continue, repeat the command."

// repeatToContinue adds to the error of an unknown outcome that the command is safe to repeat.
func (s *sender) repeatToContinue(ctx context.Context, err error) error {
	if isInterrupt(ctx, err) {
		fmt.Fprintln(s.keys.err, interruptedRepeatText)
	}
	return fmt.Errorf("%w; to continue, repeat the command", err)
}

// continueWith adds to the error of an unknown outcome the command to run, because repeating would send a second transaction.
func (s *sender) continueWith(ctx context.Context, err error, command string) error {
	if isInterrupt(ctx, err) {
		fmt.Fprintf(s.keys.err, "Interrupted. The outcome is not known yet. The transaction may still reach the chain, "+
			"so do not send it again, but run:\n\n    %s\n\n", printable(command))
	}
	return fmt.Errorf("%w; it may still reach the chain, so do not send it again, but run %s", err, command)
}

// isInterrupt reports whether a signal has caused an error. A command that ends with such an error prints none.
func isInterrupt(ctx context.Context, err error) bool {
	return ctx.Err() != nil && errors.Is(err, context.Canceled)
}

// nothingSent returns err. After an interrupt, whose error is not printed, it says that nothing is left.
func (s *sender) nothingSent(ctx context.Context, err error) error {
	if isInterrupt(ctx, err) {
		fmt.Fprintln(s.keys.err, "Interrupted. Nothing was sent.")
	}
	return err
}

// resumeCommand returns the command that continues a record, or all.
func (s *sender) resumeCommand(id string) string {
	return s.advisedCommands().Resume(id)
}

// advisedCommands returns the flags with which an advised command uses the key and the node of this one.
func (s *sender) advisedCommands() gapadvice.Commands {
	flags := " --key " + string(s.key.Address()) + s.keys.nodeFlags()
	wait := " --wait"
	if s.confirmations > 0 {
		wait = fmt.Sprintf(" --confirmations %d", s.confirmations)
	}
	commands := gapadvice.Commands{ResumeFlags: wait + flags, FillFlags: flags}
	if s.useNodeKey { // An imported copy of that key may have another outbox.
		commands.ResumeFlags = wait + s.keys.nodeKeyFlags(s.key.dataDir)
	}
	if s.isPayer {
		return commands.ForPayment()
	}
	return commands
}

// withAdvice returns a context in which a client.Sender advises the commands of advisedCommands.
func (s *sender) withAdvice(ctx context.Context) context.Context {
	return sendhook.WithCommands(ctx, s.advisedCommands())
}

// parseFee returns the fee of --fee, or nil without that flag.
func (s *sender) parseFee() (*uint64, error) {
	if s.fee == "" {
		return nil, nil
	}
	fee, err := parseUnits(s.fee)
	if err != nil {
		return nil, usagef("--fee: %w", err)
	}
	return &fee, nil
}

// prepare checks a transaction, gives it the fee of --fee, and makes the client.Sender.
func (s *sender) prepare(ctx context.Context, t *chain.Transaction) (err error) {
	if !utf8.ValidString(t.Data) {
		return usagef("want text in UTF-8, got %.60q", t.Data)
	}
	fee, err := s.parseFee()
	if err != nil {
		return err
	}
	if fee != nil {
		t.Fee = *fee
	}
	if err := s.loadKey(ctx, t); err != nil {
		return s.nothingSent(ctx, err)
	}
	mayRelease, err := s.mayRelease(ctx, t)
	if err != nil {
		return err
	}
	if err := s.confirmLastCoins(ctx, t); err != nil {
		return err
	}
	s.name = s.surveyed.account.Organisation
	cfg := client.SenderConfig{Dir: s.outboxDir(), Rules: s.rules, Fee: fee, KeepStranded: !mayRelease}
	s.library, err = client.NewSenderWithSigner(s.node, s.key.signer, cfg)
	return err
}

// outboxDir returns the directory for transactions that are on their way, or "". It is beside the
// user's keys, or in the user's cache if those are read-only. Orders of a node's key need none, unless
// that key is in ssh-agent, or has signed a file whose nonces are reserved there.
func (s *sender) outboxDir() string {
	isOrderOfNode := s.asNode && s.keyName == "" && !s.key.inAgent
	if isOrderOfNode && !job.HasOpenFile(s.keys.outboxParent(s.key), s.key.Address()) {
		return ""
	}
	dir, err := job.OutboxDir(s.keys.outboxParent(s.key))
	if err != nil && s.once {
		s.keys.progress("").note("warning: " + err.Error() + ", so repeating this command after a crash may record a file twice")
	}
	return dir
}

// loadKey gets the rules and the key.
func (s *sender) loadKey(ctx context.Context, t *chain.Transaction) (err error) {
	if s.useNodeKey || s.asNode && s.keyName == "" {
		return s.loadNodeKey(ctx, t)
	}
	entry, err := s.keys.choose(s.keyName)
	if isMissingKey(err) && isLocalNode(ctx, s.node, s.keyName) {
		// Advice about an earlier transaction, also that of the node, names the key by its address.
		if s.continues || s.filler != "" || s.asNode {
			return s.loadNodeKey(ctx, t)
		}
		return usagef("--key names the node's own key: to pay with it, run lp2pnode send with --node-key instead")
	}
	if errors.Is(err, errNoKey) && hasLedgerEnded(ctx, s.node) { // A new key would not help.
		return errors.New("the ledger has ended, and takes no more records: name a node of the next ledger with --data-dir or --api")
	}
	const orNodeKey = "if the node's own key has signed the transaction, add --node-key"
	if errors.Is(err, errNoKey) && s.continues {
		return s.keys.noKey(cmp.Or(s.keys.keysElsewhere(), orNodeKey))
	}
	if errors.Is(err, errSeveralKeys) && s.continues {
		return fmt.Errorf("%w; %s", err, orNodeKey)
	}
	if errors.Is(err, errNoKey) && t.Amount > 0 {
		return s.keys.noKey(s.keys.rewardsHint(ctx, s.node, ""))
	} else if err != nil {
		return err
	}
	if err := s.survey(ctx, entry.Address); err != nil {
		return err
	}
	if err := s.checkReceivers(ctx, t); err != nil {
		return err
	}
	s.key, err = s.keys.open(ctx, entry)
	return err
}

// loadNodeKey is loadKey for the node's own key.
func (s *sender) loadNodeKey(ctx context.Context, t *chain.Transaction) (err error) {
	if s.key, err = nodeKey(ctx, s.node); err != nil {
		return err
	}
	if o := s.keys.options; s.useNodeKey && o.namesOtherDirectory(s.key.dataDir) {
		return usagef("%s names %s, but the node at %s has its key in %s: name the directory and the API of the same node",
			o.values["data-dir"].at("data-dir"), o.node.DataDir, s.node.Redacted(), s.key.dataDir)
	}
	if err := s.survey(ctx, s.key.Address()); err != nil {
		return err
	}
	return s.checkReceivers(ctx, t)
}

// brokenRule returns the rule that the node or the client found broken, or the zero RuleError.
func brokenRule(err error) *chain.RuleError {
	if rule, ok := errors.AsType[*chain.RuleError](err); ok {
		return rule
	}
	p := problemOf(err)
	return &chain.RuleError{Rule: chain.Rule(p.Rule), Want: p.Want, Got: p.Got}
}

// explainBalance says how to get units if an error is about the balance, and where other keys are if the key may not write.
func (s *sender) explainBalance(ctx context.Context, err error) error {
	if brokenRule(err).Rule == chain.RuleBalance && !hasCoins(s.rules.Params) {
		advice := "to write to it, run lp2pnode record without --fee"
		if s.continues { // A new record could become a second copy.
			advice = "to continue a transaction, run lp2pnode record --resume with its ID"
		}
		return fmt.Errorf("the chain %s has no coins, so nobody can pay an amount or a fee on it: %s", s.rules.Params.ChainID, advice)
	}
	if p := brokenRule(err); p.Rule == chain.RuleBalance {
		err = fmt.Errorf("the balance of %s is too low: want %s, got %s", s.key.Address(), p.Want, p.Got)
		if hint := s.keys.rewardsHint(ctx, s.node, s.key.Address()); hint != "" {
			err = fmt.Errorf("%w (%s)", err, hint)
		}
	}
	if brokenRule(err).Rule == chain.RuleWriter {
		return s.keys.withKeysOfServices(err)
	}
	return err
}

// hasCoins reports whether the genesis or the rewards of a chain give coins to anybody.
func hasCoins(p chain.Params) bool {
	for _, amount := range p.Allocations {
		if amount > 0 {
			return true
		}
	}
	return p.Reward > 0 || p.Consensus == "stake"
}

// sent is the JSON of a transaction that the node accepted.
type sent struct {
	ID          chain.Hash         `json:"id"`
	Transaction client.Transaction `json:"transaction"`
	Receipt     *receiptFile       `json:"receipt,omitempty"`
	State       client.SendState   `json:"state"`
	Reused      bool               `json:"reused,omitempty"`

	Confirmations uint64 `json:"confirmations,omitempty"` // with --confirmations

	Organisation string `json:"organisation,omitempty"` // of the sender
}

func (s *sender) newSent(r client.Sent) *sent {
	return &sent{ID: r.Transaction.ID(), Transaction: client.Transaction{Transaction: r.Transaction}, State: r.State, Reused: r.Reused, Organisation: s.name}
}

// printSent shows a transaction and its state. On a terminal, a record lacks its nonce and data, which tx shows.
func printSent(out *printer, tx *sent) {
	out.row("transaction", tx.ID)
	t := tx.Transaction.Transaction
	isRecord := t.To == ""
	if isRecord && out.isTerminal() {
		out.row("from", senderText(t.From, tx.Organisation))
		if t.Fee > 0 {
			out.row("fee", t.Fee)
		}
	} else {
		printTransaction(out, t, tx.Organisation, tx.Organisation != "")
	}
	out.row("state", sentStateText(tx))
}

// sentStateText calls a payment settled where a record is recorded.
func sentStateText(tx *sent) string {
	done := "settled"
	if to := tx.Transaction.To; to == "" || to == chain.SystemAddress {
		done = string(client.SendRecorded)
	}
	switch {
	case tx.State == client.SendPending && tx.Confirmations > 0:
		return fmt.Sprintf("in a block with %s, but not %s yet", count(tx.Confirmations, "confirmation"), done)
	case tx.State == client.SendPending:
		return fmt.Sprintf("pending: the node has it, but it is not %s yet", done)
	case tx.State == client.SendRecorded && tx.Confirmations > 0:
		return fmt.Sprintf("%s, with %s", done, count(tx.Confirmations, "confirmation"))
	case tx.State == client.SendRecorded:
		return done
	}
	return string(tx.State)
}

// showSent prints a transaction, and on a terminal the next command.
func (c *cli) showSent(tx *sent, err error) error {
	if err = c.show(printSent)(tx, err); err == nil && !c.json && c.err.IsTerminal() {
		file := "receipt.json"
		if _, err := os.Lstat(file); err == nil {
			file = "receipt-" + tx.ID.String()[:12] + ".json"
		}
		fmt.Fprintf(c.err, "\nTo get a receipt:\n\n    lp2pnode receipt %s --out %s%s\n", tx.ID, file, c.nodeFlags())
	}
	return err
}
