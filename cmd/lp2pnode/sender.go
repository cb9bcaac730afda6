package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentlist"
)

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
