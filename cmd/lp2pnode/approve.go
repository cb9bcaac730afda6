package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

func newApprove(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "approve LINE",
		Short: "Vote to admit an organisation that has joined, optionally as a validator.",
		Long: `Vote to admit a new organisation. With --validator, you also vote to add its node to the validators.
The organisation first runs lp2pnode join with --organisation, which prints a request as a single
line, and sends that line to each operator.` + aboutLine + `

A vote takes effect once validators with more than two thirds of the voting power have cast it. The
command waits until your votes are included in a block. It skips anything that has already been
decided, so it is safe to repeat. Your votes replace any that you have open, and
lp2pnode validator withdraw takes them back.`,
		Example: "  lp2pnode approve fifth:12D3KooW…:5f0c…:12D3KooW… --validator\n  lp2pnode approve mail.txt",
	}
	asValidator := cmd.Flags().Bool("validator", false, "Also vote to add the organisation's node to the validators.")
	withoutFee(c.withOrder(cmd, func(ctx context.Context, s *sender, arg string) error {
		all, err := s.beginOrder(ctx, cmd)
		if err != nil {
			return err
		}
		line, err := s.readLine(arg, "")
		if err != nil {
			return err
		}
		if err := checkNewName(all, line.WriterRequest); err != nil {
			return err
		}
		a := &approval{sender: s, ballot: line.Ballot(), all: all, line: line, asValidator: *asValidator}
		return a.run(ctx)
	}))
	cmd.Flags().Lookup("wait").Hidden = true // it always waits
	return cmd
}

// approval is a vote on an organisation, and then perhaps on its node.
type approval struct {
	vote
	line        applicant.Line
	asValidator bool
}

// approved is the JSON of approve.
type approved struct {
	voteResult
	Validator *validatorResult `json:"validator,omitempty"` // only with --validator
}

// validatorResult is how far the vote on a new validator is.
type validatorResult struct {
	Address   chain.Address `json:"address"`
	Decided   bool          `json:"decided"`
	DecidedAt uint64        `json:"decided_at,omitempty"` // the block with the deciding vote, while it is not final
	Missing   uint64        `json:"missing"`              // power
}

// run votes on the organisation first, because a change of the validators ends all open votes.
func (a *approval) run(ctx context.Context) error {
	if err := a.checkApplicant(ctx); err != nil {
		return err
	}
	a.wait = true // an order that comes too late is dropped, and the next one must not follow it
	if err := a.cast(ctx, chain.AdministratorOrder(a.line.WriterRequest)); err != nil {
		return err
	}
	result, text := a.result()
	if !a.asValidator {
		return a.keys.showLines(approved{result, nil}, text)
	}
	node, more, err := a.voteOnNode(ctx)
	if err != nil {
		return fmt.Errorf("the vote on the organisation is done, but not that on its node: %w", err)
	}
	return a.keys.showLines(approved{result, node}, text+more)
}

// checkApplicant says why not to vote now. It does not mind what is decided already.
func (a *approval) checkApplicant(ctx context.Context) (err error) {
	if a.asValidator && a.line.Node == "" {
		return usagef("the line names no node: ask for the one that lp2pnode join --organisation prints, or leave out --validator")
	}
	if a.validators, err = a.node.Validators(ctx); err != nil {
		return err
	}
	onNode := a.asValidator && !ballot.IsValidator(a.validators.AtTip(), a.line.Node)
	if a.isDecided() && !onNode {
		return nil
	}
	if err := a.check(ctx); err != nil {
		return err
	}
	if !onNode {
		return nil
	}
	return a.line.AwaitNode(ctx, a.node, a.validators.Final.Height)
}

func (a *approval) voteOnNode(ctx context.Context) (_ *validatorResult, text string, err error) {
	b := chain.Ballot{Validator: a.line.Node, Power: 1}
	if !ballot.IsValidator(a.validators.AtTip(), b.Validator) {
		var done bool
		if _, done, err = a.ensureOrder(ctx, chain.ProposeOrder(b.Validator, b.Power)); err == nil && !done {
			err = errors.New("no block has it yet: repeat the command")
		}
		if err != nil {
			return nil, "", err
		}
		a.noteReplacedProposal(ctx, b, a.validators)
		if a.validators, err = a.node.Validators(ctx); err != nil {
			return nil, "", err
		}
	}
	result, t := &validatorResult{Address: b.Validator}, job.Count(b, a.validators, nil)
	switch {
	case t.DecidedAt > 0:
		result.DecidedAt = t.DecidedAt
		text = decidedText(fmt.Sprintf("make the node of %s a validator", a.line.Organisation), t.DecidedAt) + "\n"
	case ballot.IsValidator(a.validators, b.Validator) && ballot.IsValidator(a.validators.AtTip(), b.Validator):
		result.Decided, text = true, fmt.Sprintf("The node of %s is a validator.\n", a.line.Organisation)
	case t.Power == 0: // another change has discarded the votes
		text = "The validators have just changed. lp2pnode validator list shows whether the new node is among them.\n"
	default:
		result.Missing, text = t.Needed-min(t.Needed, t.Power), fmt.Sprintf("You vote to make its node %s a validator: %s.\n", b.Validator, t)
	}
	return result, text, nil
}
