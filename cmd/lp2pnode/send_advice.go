package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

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
