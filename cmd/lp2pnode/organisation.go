package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const aboutVotes = `

The vote takes effect once validators with more than two thirds of the voting power have cast the
same vote. Each validator can have only one open vote on organisations, so its next vote replaces
this one, and lp2pnode validator withdraw takes it back.`

func newOrganisation(c *cli) *cobra.Command {
	return group(&cobra.Command{
		Use:     "organisation",
		Aliases: []string{"organization"},
		Short:   "Show, admit and remove the organisations that may write.",
		Example: "  lp2pnode organisation list\n  lp2pnode organisation admit fifth:12D3KooW…:5f0c…",
	}, newOrganisationList(c), newOrganisationAdmit(c), newOrganisationReplaceKey(c), newOrganisationRemove(c))
}

var errRemoved = errors.New("a name is never used again")

// activeOrganisation returns the organisation with a typed name. If the validators have removed it,
// there is also an error that matches errRemoved.
func activeOrganisation(all *client.Organisations, text string) (client.Organisation, error) {
	name, err := input.Organisation(text)
	if err != nil {
		return client.Organisation{}, usagef("NAME: %w", err)
	}
	i := slices.IndexFunc(all.Organisations, func(o client.Organisation) bool { return o.Name == name })
	switch {
	case i < 0:
		return client.Organisation{}, fmt.Errorf("there is no organisation %s%s; lp2pnode organisation list shows them", name, similarOrganisation(all, name))
	case all.Organisations[i].Administrator == "":
		return all.Organisations[i], fmt.Errorf("the validators have removed %s, and %w", name, errRemoved)
	}
	return all.Organisations[i], nil
}

func similarOrganisation(all *client.Organisations, name string) string {
	var names []string
	for _, o := range all.Organisations {
		names = append(names, o.Name)
	}
	return didYouMean(name, names)
}

// organisationReport is the JSON of organisation list.
type organisationReport struct {
	*client.Organisations
	Votes []tally `json:"votes"` // the proposals, counted
}

// tally is how far a vote on an organisation is.
type tally struct {
	Organisation  string        `json:"organisation"`
	Administrator chain.Address `json:"administrator,omitempty"` // absent in a vote to remove it
	Power         uint64        `json:"power"`                   // of the validators that have voted
	Missing       uint64        `json:"missing"`                 // power

	text string
}

// countVotes counts the votes for a ballot. These include the vote of also, which may not be in a block yet.
func countVotes(all *client.Organisations, v *client.Validators, b chain.OrganisationBallot, also chain.Address) tally {
	t := job.Count(b, v, all, also)
	return tally{b.Organisation, b.Administrator, t.Power, t.Needed - min(t.Needed, t.Power), ballot.OrganisationGoal(all, b) + ": " + t.String()}
}

func newOrganisationList(c *cli) *cobra.Command {
	return c.withNode(onlyReads(c.withWide(&cobra.Command{
		Use:     "list",
		Short:   "Show the organisations, their administration keys, and open votes.",
		Example: "  lp2pnode organisation list",
	})), func(ctx context.Context, node *client.Client, _ []string) error {
		all, err := node.Organisations(ctx)
		if err != nil {
			return err
		}
		v, err := node.Validators(ctx)
		if err != nil {
			return err
		}
		report := organisationReport{all, []tally{}}
		for _, p := range all.Proposals {
			if t := countVotes(all, v, ballot.OnOrganisation(p), ""); !slices.Contains(report.Votes, t) {
				report.Votes = append(report.Votes, t)
			}
		}
		c.warnIfBehind(all)
		return c.show(printOrganisations)(report, nil)
	})
}

// warnIfBehind says that a list of organisations or keys may be out of date.
func (c *cli) warnIfBehind(all *client.Organisations) {
	if all.Behind != "" {
		c.settings.warnings.discard()
		fmt.Fprintln(c.err, "warning: the node may lack the latest governance transactions, such as a revocation, because", printable(all.Behind))
	}
}

func printOrganisations(out *printer, r organisationReport) {
	out.headings("ORGANISATION", "ADMINISTRATION KEY").abridgeIfNeeded()
	for _, o := range r.Organisations.Organisations {
		out.row(o.Name, cmp.Or(o.Administrator, "removed"))
	}
	for _, vote := range r.Decided {
		out.printf("\n%s\n", decidedText(vote.Goal, vote.DecidedAt))
	}
	for _, t := range r.Votes {
		out.printf("\nOpen vote to %s.\n", t.text)
	}
}

func newOrganisationAdmit(c *cli) *cobra.Command {
	return c.withVote(&cobra.Command{
		Use:   "admit LINE",
		Short: "Vote to admit a new organisation.",
		Long: `Vote to admit a new organisation. The organisation first creates its administration key, runs
lp2pnode writer request with that key, and sends the resulting line to the validators.` + aboutLine + aboutVotes,
		Example: "  lp2pnode organisation admit fifth:12D3KooW…:5f0c…\n  lp2pnode organisation admit request.txt",
	}, func(s *sender, all *client.Organisations, arg string) (chain.OrganisationBallot, string, error) {
		q, err := s.readRequest(arg, "")
		if err == nil {
			err = checkNewName(all, q)
		}
		return chain.OrganisationBallot{Administrator: q.Key, Organisation: q.Organisation}, chain.AdministratorOrder(q), err
	})
}

// checkNewName says what to do if the name of a request belongs to another key, or to nobody any more.
func checkNewName(all *client.Organisations, q chain.WriterRequest) error {
	if ballot.IsPlaceholderName(q.Organisation) {
		return fmt.Errorf("%s: %w", q.Organisation, ballot.ErrPlaceholder)
	}
	if o, why := activeOrganisation(all, q.Organisation); errors.Is(why, errRemoved) {
		return fmt.Errorf("%w: ask for a line with another name", why)
	} else if why == nil && o.Administrator != q.Key {
		return fmt.Errorf("the organisation %s exists already: ask for a line with another name; if it has lost its key, see lp2pnode organisation replace-key --help", o.Name)
	}
	return nil
}

func newOrganisationReplaceKey(c *cli) *cobra.Command {
	return c.withVote(&cobra.Command{
		Use:   "replace-key LINE",
		Short: "Vote to replace an organisation's lost or compromised administration key.",
		Long: `Vote to replace an organisation's lost or compromised administration key. The organisation first
creates a new key, runs lp2pnode writer request with it, and sends the resulting line to the
validators. The replacement retires the old key, and does not affect the organisation's writers.` + aboutLine + aboutVotes,
		Example: "  lp2pnode organisation replace-key north:12D3KooW…:5f0c…\n  lp2pnode organisation replace-key request.txt",
	}, func(s *sender, all *client.Organisations, arg string) (chain.OrganisationBallot, string, error) {
		q, err := s.readRequest(arg, "")
		if err == nil {
			if _, err = activeOrganisation(all, q.Organisation); err != nil && !errors.Is(err, errRemoved) {
				err = fmt.Errorf("%w, and lp2pnode organisation admit adds one", err)
			}
		}
		return chain.OrganisationBallot{Administrator: q.Key, Organisation: q.Organisation}, chain.AdministratorOrder(q), err
	})
}

func newOrganisationRemove(c *cli) *cobra.Command {
	return c.withVote(&cobra.Command{
		Use:   "remove NAME",
		Short: "Vote to remove an organisation permanently.",
		Long: `Vote to remove an organisation permanently. Its keys can no longer write, and its name cannot be
reused, although existing records and receipts still show the name. If the organisation runs a node,
use lp2pnode expel instead, because this command leaves that node a validator and a member.` + aboutVotes,
		Example: "  lp2pnode organisation remove fifth",
	}, func(_ *sender, all *client.Organisations, arg string) (chain.OrganisationBallot, string, error) {
		o, err := activeOrganisation(all, arg)
		if errors.Is(err, errRemoved) {
			err = nil
		}
		return chain.OrganisationBallot{Organisation: o.Name}, chain.RemoveOrganisationOrder(o.Name), err
	})
}

// withVote makes a command send a validator's vote. parse returns its ballot and order.
func (c *cli) withVote(cmd *cobra.Command, parse func(*sender, *client.Organisations, string) (chain.OrganisationBallot, string, error)) *cobra.Command {
	return withoutFee(c.withOrder(cmd, func(ctx context.Context, s *sender, arg string) error {
		all, err := s.beginOrder(ctx, cmd)
		if err != nil {
			return err
		}
		b, order, err := parse(s, all, arg)
		if err != nil {
			return err
		}
		v := &vote{sender: s, ballot: b, all: all, replaces: cmd.Name() == "replace-key"}
		if err := v.cast(ctx, order); err != nil {
			return err
		}
		result, text := v.result()
		if result.Decided && b.Administrator == "" {
			s.warnOfRemnants(ctx, b.Organisation, "")
		}
		return c.showLines(result, text)
	}))
}

// vote is a vote that the command casts.
type vote struct {
	*sender
	ballot     chain.OrganisationBallot
	all        *client.Organisations
	validators *client.Validators
	order      *sent // nil if none was needed
	counted    bool  // the tip has order
	replaces   bool  // the organisation had another administration key

	leavers []chain.Address // whose removal is scheduled with this vote
}

func (v *vote) isDecided() bool { return job.Count(v.ballot, v.validators, v.all).Decided }

// cast sends the order, unless the vote is decided or the validator has cast it before.
func (v *vote) cast(ctx context.Context, order string) (err error) {
	if v.validators, err = v.node.Validators(ctx); err != nil {
		return err
	}
	if v.isDecided() {
		return nil
	}
	if err := v.check(ctx); err != nil {
		return err
	}
	open := ballot.Of(v.key.Address(), v.validators, v.all).Organisation
	if open == v.ballot {
		return nil
	}
	if v.order, v.counted, err = v.ensureOrder(ctx, order); err != nil {
		return err
	}
	if v.order != nil {
		v.noteReplaced(ctx, ballot.Votes{Organisation: open}, v.validators, v.all, v.leavers...)
	}
	if now, err := v.node.Organisations(ctx); err == nil {
		v.all = now
	} else if v.counted {
		return err
	}
	return nil
}

// check loads the key, and says why the vote cannot count.
func (v *vote) check(ctx context.Context) error {
	if key := v.ballot.Administrator; key != "" {
		account, err := v.node.Account(ctx, key)
		if err != nil {
			return err
		}
		if err := checkCandidate(account, v.ballot.Organisation); err != nil {
			return err
		}
	}
	if v.library == nil {
		if err := v.prepare(ctx, &chain.Transaction{To: chain.SystemAddress}); err != nil {
			return err
		}
	}
	if !ballot.IsValidator(v.validators.AtTip(), v.key.Address()) {
		return fmt.Errorf("only validators vote, and %s is none: run the command on the machine of a validator, without --key", v.key.Address())
	}
	return nil
}

// checkCandidate says what to do if a key cannot become the administration key of an organisation.
// A key of that organisation can, if it has never written (protocol §12.11).
func checkCandidate(key *client.Account, name string) error {
	if w := key.Writer; w.Organisation == name && (key.Nonce == 0 || w.State == chain.WriterAdministrator) {
		return nil
	} else if w.Organisation == name {
		return fmt.Errorf("%s has sent %s for %s, and only an unused key can become the administration key: make a new one with lp2pnode key new NAME, and do not use it before the vote has taken effect", key.Address, count(key.Nonce, "transaction"), name)
	}
	return checkNewKey(key.Address, key.Writer, name)
}

// voteResult is the JSON of a vote on an organisation.
type voteResult struct {
	tally
	Decided   bool   `json:"decided"`
	DecidedAt uint64 `json:"decided_at,omitempty"` // the block with the deciding vote, while it is not final
	Order     *sent  `json:"order,omitempty"`      // absent if none was needed
}

// result says how far the vote is after cast.
func (v *vote) result() (voteResult, string) {
	b := v.ballot
	t := job.Count(b, v.validators, v.all)
	answer := voteResult{tally{Organisation: b.Organisation, Administrator: b.Administrator}, t.Decided, t.DecidedAt, v.order}
	if answer.Decided {
		begin, result := "The vote has taken effect", fmt.Sprintf("%s is an organisation with the administration key %s", b.Organisation, b.Administrator)
		if b.Administrator == "" {
			result = b.Organisation + " is removed"
		}
		if v.order == nil {
			begin = "The validators have decided already, so your vote is not needed"
		}
		if t.DecidedAt > 0 {
			result += fmt.Sprintf(".\nBlock %d with the deciding vote is not final yet", t.DecidedAt)
		}
		if v.replaces {
			return answer, fmt.Sprintf("%s: %s.\nThe old key is retired, and the writers stay. If it was compromised, review them with lp2pnode writer list %s.\n", begin, result, b.Organisation)
		}
		return answer, fmt.Sprintf("%s: %s.\n", begin, result)
	}
	answer.tally = countVotes(v.all, v.validators, b, v.key.Address())
	switch {
	case v.order == nil:
		return answer, fmt.Sprintf("You have voted already to %s.\n", answer.text)
	case !v.counted:
		return answer, fmt.Sprintf("You vote to %s.\nYour vote is pending. lp2pnode organisation list shows it once a block has it.\n", answer.text)
	}
	return answer, fmt.Sprintf("You vote to %s.\n", answer.text)
}

// showLines is showf for a text of several lines.
func (c *cli) showLines(answer any, text string) error {
	return c.show(func(out *printer, _ any) {
		for line := range strings.Lines(text) {
			out.printf("%s\n", strings.TrimSuffix(line, "\n"))
		}
	})(answer, nil)
}
