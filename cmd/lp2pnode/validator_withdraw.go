package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/group/departure"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// pendingVoteTime is how long withdraw waits for a vote that is still in the mempool.
const pendingVoteTime = 10 * time.Second

func newValidatorWithdraw(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "withdraw [NAME]",
		Short: "Take back your open votes on validators and organisations.",
		Long: `Take back your open votes on validators and organisations, and cancel the removals that lp2pnode expel
has scheduled on your node. With NAME, which is an organisation or the address of a node, the command
takes back only what concerns it. Once the deciding vote is in a block, it is too late, even if that
block is not final yet, and the command fails.

The command replaces each vote with a placeholder that no other validator casts, and waits until a
block has it.`,
		Example: "  lp2pnode validator withdraw\n  lp2pnode validator withdraw fifth",
	}
	withoutFee(c.withOrder(cmd, func(ctx context.Context, s *sender, name string) error {
		s.fee, s.wait = cmp.Or(s.fee, "0"), true
		return s.withdrawVotes(ctx, name)
	}))
	cmd.Flags().Lookup("wait").Hidden = true // it always waits
	return withOneAddress(cmd)
}

// withdrawnVotes is the JSON of validator withdraw.
type withdrawnVotes struct {
	Organisation chain.OrganisationBallot `json:"organisation,omitzero"` // each vote is absent if none was open
	Validator    chain.Ballot             `json:"validator,omitzero"`
	Removals     []chain.Address          `json:"removals"` // that are no longer scheduled
}

func (s *sender) withdrawVotes(ctx context.Context, name string) error {
	subject, err := parseVoteSubject(name)
	if err != nil {
		return err
	}
	status, err := authorize(ctx, s.node)
	if err != nil {
		return err
	}
	if err := s.prepare(ctx, &chain.Transaction{To: chain.SystemAddress}); err != nil {
		return err
	}
	pending := s.awaitPendingVotes(ctx)
	g, err := departure.Read(ctx, s.node, s.rules.Params)
	if err != nil {
		return err
	}
	voter := s.key.Address()
	late := g.Late(voter, subject)
	if pending != nil {
		return cmp.Or(tooLate(late), pending)
	}
	intent := g.IntentOf(voter)
	if open := intent.Goals(g.Validators, g.Organisations); subject != "" {
		intent = g.About(intent, subject)
		isEmpty := intent.Votes == ballot.Votes{} && len(intent.Removals) == 0
		if isEmpty && len(open) > 0 && len(late) == 0 {
			return fmt.Errorf("you have no open vote on %s, only to %s: leave out the name to withdraw all your votes", subject, strings.Join(open, ", and to "))
		}
	}
	for _, vote := range late { // What is scheduled with a decided vote has to follow it.
		due := g.ScheduledWith(ballot.VotesOf(vote))
		intent.Removals = slices.DeleteFunc(intent.Removals, func(id chain.Address) bool { return slices.Contains(due, id) })
	}
	if len(late) > 0 && intent.Votes != (ballot.Votes{}) { // The placeholders wait for the same final block.
		fmt.Fprintln(s.keys.err, "warning:", printable(tooLate(late).Error()))
	}
	if err := s.castPlaceholders(ctx, intent.Votes); err != nil {
		return cmp.Or(s.checkOvertaken(ctx, g, intent), err)
	}
	if err := g.Cancel(ctx, s.node, chain.Address(status.PeerID), intent.Removals); err != nil {
		return err
	}
	if err := s.checkOvertaken(ctx, g, intent); err != nil {
		return err
	}
	return s.showWithdrawal(ctx, g, intent, late)
}

// tooLate returns the error for votes that have passed in blocks that are not final yet, or nil if there are none.
func tooLate(votes []client.Vote) error {
	if len(votes) == 0 {
		return nil
	}
	var details []string
	for _, vote := range votes {
		details = append(details, vote.Detail)
	}
	return fmt.Errorf("the withdrawal came too late: %s; it becomes final as soon as enough validators are online", strings.Join(details, "; "))
}

// checkOvertaken fails if the other validators have decided a vote while the command was withdrawing it.
func (s *sender) checkOvertaken(ctx context.Context, before departure.Group, intent departure.Intent) error {
	now, err := departure.Read(ctx, s.node, s.rules.Params)
	if err != nil {
		return err
	}
	if late := intent.Decided(now.Validators, now.Organisations).Goals(before.Validators, before.Organisations); len(late) > 0 {
		return fmt.Errorf("the withdrawal came too late, because the validators have just decided to %s; lp2pnode doctor shows what is left to do", strings.Join(late, ", and to "))
	}
	return nil
}

// parseVoteSubject returns an address, the name of an organisation, or "".
func parseVoteSubject(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	address, name, err := input.Issuer(text)
	if err != nil {
		return "", usagef("NAME: %w", err)
	}
	return cmp.Or(name, string(address)), nil
}

// awaitPendingVotes waits until the system account shows every vote that the key has sent.
func (s *sender) awaitPendingVotes(ctx context.Context) error {
	deadline := time.After(pendingVoteTime)
	for tick := time.Tick(removalEvery); ; {
		account, err := s.node.Account(ctx, s.key.Address())
		if err != nil || account.NextNonce == account.Nonce {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return errors.New("your last vote is in no block yet, so it cannot be replaced: repeat the command when lp2pnode validator list or organisation list shows it")
		case <-tick:
		}
	}
}

func (s *sender) castPlaceholders(ctx context.Context, votes ballot.Votes) error {
	var orders []string
	if votes.Organisation.Organisation != "" {
		orders = append(orders, chain.AdministratorOrder(ballot.OrganisationPlaceholder(s.rules, s.key.Address())))
	}
	if votes.Validator.Validator != "" {
		b := ballot.ValidatorPlaceholder(s.key.Address())
		orders = append(orders, chain.ProposeOrder(b.Validator, b.Power))
	}
	for _, order := range orders {
		if _, err := s.sendOrder(ctx, chain.Transaction{Data: order}); err != nil {
			return err
		}
	}
	return nil
}

// showWithdrawal prints what was withdrawn, and then fails if it was too late for other votes.
func (s *sender) showWithdrawal(ctx context.Context, before departure.Group, intent departure.Intent, late []client.Vote) error {
	var text strings.Builder
	for _, goal := range intent.Goals(before.Validators, before.Organisations) {
		fmt.Fprintf(&text, "You have withdrawn your vote to %s.\n", goal)
	}
	for _, id := range intent.Removals {
		fmt.Fprintf(&text, "The removal of %s is no longer scheduled on this node.\n", before.Label(id))
	}
	if len(late) > 0 {
		for line := range strings.Lines(text.String()) {
			fmt.Fprintln(s.keys.err, printable(strings.TrimSuffix(line, "\n")))
		}
		return tooLate(late)
	}
	result := withdrawnVotes{intent.Organisation, intent.Validator, append([]chain.Address{}, intent.Removals...)}
	if text.Len() == 0 {
		fmt.Fprintf(&text, "You have no open vote on the ledger %s, so there is nothing to withdraw%s.\n",
			s.rules.Params.ChainID, s.keys.env.adviseOnPredecessors(ctx, s.node))
	}
	if ballot.HasEnded(before.Validators) {
		fmt.Fprintf(&text, "The validators have ended the ledger with block %d.\n", before.Validators.Final.Height)
	}
	for _, vote := range ballot.Decided(before.Validators, before.Organisations) {
		if intent.Votes == (ballot.Votes{}) { // Otherwise the command has waited for a later block.
			fmt.Fprintln(&text, decidedText(vote.Goal, vote.DecidedAt))
		}
	}
	return s.keys.showLines(result, text.String())
}

// noteReplaced says which open votes a new one has replaced, and cancels the removals that were
// scheduled with them, except those of keep.
func (s *sender) noteReplaced(ctx context.Context, old ballot.Votes, v *client.Validators, all *client.Organisations, keep ...chain.Address) {
	if old == (ballot.Votes{}) {
		return
	}
	for _, goal := range old.Goals(v, all) {
		fmt.Fprintf(s.keys.err, "warning: this replaces your open vote to %s\n", goal)
	}
	status, err := authorize(ctx, s.node)
	if err != nil || status.PeerID != string(s.key.Address()) {
		return // only the node's own votes come with removals
	}
	g, err := departure.Read(ctx, s.node, s.rules.Params)
	if err == nil {
		removals := slices.DeleteFunc(g.ScheduledWith(old), func(id chain.Address) bool { return slices.Contains(keep, id) })
		err = g.Cancel(ctx, s.node, s.key.Address(), removals)
	}
	if err != nil {
		fmt.Fprintf(s.keys.err, "warning: a removal may still be scheduled with that vote (%s); lp2pnode member list shows it, and lp2pnode validator withdraw NAME cancels it\n", printable(err.Error()))
	}
}

// noteReplacedProposal is noteReplaced after the vote b on a validator. v is from before that vote.
func (s *sender) noteReplacedProposal(ctx context.Context, b chain.Ballot, v *client.Validators, keep ...chain.Address) {
	none := &client.Organisations{}
	if old := ballot.Of(s.key.Address(), v, none); old.Validator != b {
		s.noteReplaced(ctx, old, v, none, keep...)
	}
}
