package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

const aboutEnd = `Once validators with more than two thirds of the voting power have voted to end the ledger:

  - Nobody can add a record to it.
  - Nobody can withdraw or replace a record, so one that is current stays current for ever.
  - Nobody can report a writer's key as stolen.
  - No vote can reopen the ledger.

Its records, receipts and proofs stay valid, and a single node can serve them. Do not end a ledger
whose records may still need to be withdrawn.`

func newChainEnd(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "end NAME",
		Short: "Vote to end the ledger for good, and keep it as an archive.",
		Long: `Vote to end the ledger that is called NAME. The name guards against ending the wrong ledger, and
lp2pnode status shows it. Each validator's operator runs this command, which waits until the vote is
final. Until enough have voted, the ledger works as before, and lp2pnode validator withdraw takes
your vote back.

On a terminal, the command asks for confirmation. In a script, NAME is the only confirmation. Unless
you name the node with --data-dir or --api, it has to be your only node of that ledger, or the one
that you have chosen with lp2pnode chain use.

` + aboutEnd,
		Example: "  lp2pnode chain end union-2026",
	}
	withoutFee(c.withOrder(cmd, func(ctx context.Context, s *sender, name string) error {
		s.fee = cmp.Or(s.fee, "0")
		s.wait = true
		return s.voteToEnd(c.keepTrying(ctx), name)
	}))
	cmd.Flags().Lookup("wait").Hidden = true // it always waits
	return withOneAddress(cmd)
}

// endVote is the JSON of chain end.
type endVote struct {
	Ended  *client.LastBlock `json:"ended,omitempty"`
	Power  uint64            `json:"power,omitempty"` // of the votes so far, while the ledger goes on
	Needed uint64            `json:"needed,omitempty"`
}

func (s *sender) voteToEnd(ctx context.Context, name string) error {
	status, err := localStatus(ctx, s.node)
	if err != nil {
		return err
	}
	if name != status.ChainID {
		named := s.keys.env.chainsWhere(func(one localChain) bool { return one.ID == name })
		return fmt.Errorf("the node keeps the ledger %s, not %.60q, so nothing was sent: pass %s", status.ChainID, name, nodeChoices(named))
	}
	if status.Ended != nil {
		return s.showEnd(ctx, status)
	}
	if err := ballot.CheckEnd(status); err != nil {
		return err
	}
	if err := s.keys.options.requireMeantNode(status, s.node); err != nil {
		return err
	}
	if err := s.prepare(ctx, &chain.Transaction{To: chain.SystemAddress}); err != nil {
		return err
	}
	before, err := s.node.Validators(ctx)
	if err != nil {
		return err
	}
	b, err := ballot.ToEnd(before, s.key.Address())
	if err != nil {
		return err
	}
	if !ballot.HasEnded(before.AtTip()) && !ballot.HasCast(before, s.key.Address(), b) {
		if err := s.castEnd(ctx, status.ChainID, before, b); err != nil {
			return err
		}
	}
	return s.showEndVote(ctx, b)
}

func (s *sender) castEnd(ctx context.Context, name string, before *client.Validators, b chain.Ballot) error {
	if err := s.keys.confirmEnd(ctx, name); err != nil {
		return err
	}
	order := chain.Transaction{Data: chain.ProposeOrder(b.Validator, b.Power)}
	result, err := job.Order(ctx, s.node, jobSender{s}, order, func(*job.Error) error {
		return nil // To lose the quorum is the purpose of this vote.
	})
	if result == nil {
		return err
	}
	if result.Done {
		s.noteReplacedProposal(ctx, b, before)
		return nil
	}
	if rule := brokenRule(result.Err).Rule; rule == chain.RuleSystemAccount || rule == chain.RuleWriter {
		return nil // The votes of the others have passed first, or changed the validators. The count shows which.
	}
	_, unsent := s.conclude(ctx, result.Sent)
	return cmp.Or(unsent, err)
}

// confirmEnd says what the end means. On a terminal, it then returns an error unless the user agrees.
func (c *cli) confirmEnd(ctx context.Context, name string) error {
	c.explain(aboutEnd)
	if !c.canAsk() {
		return nil
	}
	yes, err := c.confirm(ctx, fmt.Sprintf("Vote to end %s?", printable(name)))
	if err == nil && !yes {
		return errors.New("nothing was sent")
	}
	return err
}

// showEndVote says how far the vote is, or names the last block if it has passed.
func (s *sender) showEndVote(ctx context.Context, b chain.Ballot) error {
	v, err := s.awaitEndCount(ctx, b)
	if err != nil {
		return err
	}
	status, err := localStatus(ctx, s.node)
	if err != nil {
		return err
	}
	tally := job.Count(b, v, nil)
	switch {
	case status.Ended != nil:
		return s.showEnd(ctx, status)
	case tally.Decided:
		return errors.New("the vote has passed, but this node has adopted a later recovery: let it catch up, and repeat the command")
	case !ballot.HasCast(v, s.key.Address(), b):
		return errors.New("the validators have changed meanwhile, which discards all open votes: repeat the command")
	}
	const text = "You have voted to end %s: %s.\n" +
		"The ledger works as before until enough validators have voted. To take your vote back, type:\n\n    %s\n"
	return s.keys.showf(endVote{Power: tally.Power, Needed: tally.Needed}, text, status.ChainID, tally, s.withdrawCommand(status))
}

// awaitEndCount is ballot.AwaitCount, but says what it waits for if the deciding vote takes long to become final.
func (s *sender) awaitEndCount(ctx context.Context, b chain.Ballot) (*client.Validators, error) {
	brief, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	v, err := ballot.AwaitCount(brief, s.node, s.key.Address(), b)
	if err == nil || brief.Err() == nil {
		return v, err
	}
	if v, err = s.node.Validators(ctx); err != nil {
		return nil, err
	}
	for _, vote := range v.Decided {
		fmt.Fprintln(s.keys.err, printable(decidedText(vote.Goal, vote.DecidedAt)), "Waiting until enough validators are online.")
	}
	return ballot.AwaitCount(ctx, s.node, s.key.Address(), b)
}

// withdrawCommand always names the node, because the successor may be the user's default by the time that it is needed.
func (s *sender) withdrawCommand(status *client.Status) string {
	flags := s.keys.nodeFlags()
	if flags == "" {
		flags = " --data-dir " + shellQuote(status.DataDir)
	}
	if s.keyName != "" {
		flags += " --key " + shellQuote(s.keyName)
	}
	return "lp2pnode validator withdraw" + flags
}

func (s *sender) showEnd(ctx context.Context, status *client.Status) error {
	if _, err := s.node.ProvedEnd(ctx, status); err != nil { // The user is about to publish the hash.
		return err
	}
	last := status.Ended
	const text = "The ledger %s has ended. Its last block is block %d of %s, whose hash is\n\n    %s\n\n" +
		"Record that hash in the next ledger or publish it, so that nobody can pass off another history as this one.\n"
	return s.keys.showf(endVote{Ended: last}, text, status.ChainID, last.Height, timestampText(last.Timestamp), last.Hash)
}

// hasLedgerEnded takes a node's word, so it is only good for choosing advice. The node may be nil.
func hasLedgerEnded(ctx context.Context, node *client.Client) bool {
	if node == nil {
		return false
	}
	status, err := node.Status(ctx)
	return err == nil && status.Ended != nil
}

// endedText describes the last block for lp2pnode status.
func endedText(last *client.LastBlock) string {
	when := time.UnixMilli(int64(last.Timestamp)).Local().Format(time.DateOnly)
	return fmt.Sprintf("on %s with block %d, so this node is an archive and takes no records", when, last.Height)
}
