package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/group/departure"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// removalTime is how long expel waits for the owner's new member list after the deciding vote.
	removalTime  = 5 * time.Second
	removalEvery = 100 * time.Millisecond
)

func newExpel(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "expel NAME",
		Short: "Vote to remove an organisation, its validator and its membership.",
		Long: `Vote to remove an organisation permanently, and to remove its node from both the validators and the
member list. If that node is the network's owner, the command also votes for a new owner. If NAME is
the address of a node, only that node is removed, and its organisation remains.

Each operator runs the command once on their validator's machine, and so does the network's owner.
The votes take effect once validators with more than two thirds of the voting power have cast them,
and the owner's node then removes the member automatically. The command waits until your votes are
included in a block. It skips anything that has already been decided, so it is safe to repeat. Your
votes replace any that you have open, and lp2pnode validator withdraw takes them back.` + aboutQuorum,
		Example: "  lp2pnode expel fifth\n  lp2pnode expel north --owner 12D3KooW…\n  lp2pnode expel 12D3KooW…",
	}
	nodes := cmd.Flags().StringSlice("node", nil, "Also remove the organisation's node with this `ADDRESS`. You can repeat this flag.")
	owner := cmd.Flags().String("owner", "", "If the owner is removed, nominate this `ADDRESS` instead of the first remaining validator.")
	withoutFee(c.withOrder(cmd, func(ctx context.Context, s *sender, arg string) error {
		s.fee, s.wait = "0", true // an order that comes too late is dropped, and the next one must not follow it
		e := &expulsion{sender: s}
		if err := e.read(ctx); err != nil {
			return err
		}
		request, err := e.parseRequest(arg, *nodes, *owner)
		if err != nil {
			return err
		}
		if e.plan, err = departure.NewPlan(e.group, request); err != nil {
			return adviseOnPlan(err)
		}
		return e.run(ctx, arg)
	}))
	cmd.Flags().Lookup("wait").Hidden = true // it always waits
	cmd.Flags().Lookup("key").Hidden = true  // only the node itself can nominate and remove
	return withOneAddress(cmd)
}

// adviseOnPlan adds the flag that helps against an error of departure.NewPlan.
func adviseOnPlan(err error) error {
	switch {
	case errors.Is(err, departure.ErrNoNode):
		return fmt.Errorf("%w: pass its address with --node, or if the organisation has no node, run lp2pnode organisation remove", err)
	case errors.Is(err, departure.ErrOwnerStays):
		return fmt.Errorf("%w: leave out --owner", err)
	case errors.Is(err, departure.ErrSuccessor):
		return fmt.Errorf("%w: agree with the other operators on a node of lp2pnode member list, and pass its address with --owner", err)
	}
	return err
}

// expulsion is one operator's part in a departure.
type expulsion struct {
	*sender
	self     chain.Address // of the node
	hasEnded bool          // the ledger
	group    departure.Group
	plan     departure.Plan
	result   expelled
	text     strings.Builder
}

// expelled is the JSON of expel.
type expelled struct {
	Done         bool             `json:"done"`                   // nothing is left of the member
	Organisation *voteResult      `json:"organisation,omitempty"` // each vote is absent if this node has none to cast
	Owner        *validatorResult `json:"owner,omitempty"`        // the vote for the next owner
	Validator    *validatorResult `json:"validator,omitempty"`
	Remaining    []chain.Address  `json:"remaining"` // its nodes that are still validators or members

	OpenInvitations []string `json:"open_invitations,omitempty"` // their IDs, on the owner's node
}

func (e *expulsion) sayf(format string, args ...any) { fmt.Fprintf(&e.text, format+"\n", args...) }

// read gets the chain's rules and its three lists.
func (e *expulsion) read(ctx context.Context) error {
	status, err := authorize(ctx, e.node)
	if err != nil {
		return err
	}
	if err := e.fetchRules(ctx); err != nil {
		return err
	}
	e.self = chain.Address(status.PeerID)
	e.hasEnded = status.Ended != nil
	return e.refresh(ctx)
}

func (e *expulsion) refresh(ctx context.Context) (err error) {
	e.group, err = departure.Read(ctx, e.node, e.rules.Params)
	return err
}

func (e *expulsion) parseRequest(name string, nodes []string, owner string) (r departure.Request, err error) {
	if owner != "" {
		if r.Successor, err = input.Address(owner); err != nil {
			return r, usagef("--owner: %w", err)
		}
	}
	for _, text := range nodes {
		id, err := input.Address(text)
		if err != nil {
			return r, usagef("--node: %w", err)
		}
		r.Nodes = append(r.Nodes, id)
	}
	id, notAddress := input.Address(name)
	switch {
	case notAddress == nil:
		r.Nodes = append(r.Nodes, id)
		return r, nil
	case e.rules.Params.Organisations == nil || strings.HasPrefix(name, "12D3"):
		return r, usagef("NAME: %w; lp2pnode member list shows the addresses of the nodes", notAddress)
	}
	o, err := activeOrganisation(e.group.Organisations, name)
	if err != nil && !errors.Is(err, errRemoved) {
		return r, fmt.Errorf("%w; to expel a node that has none, pass its address", err)
	}
	r.Organisation = o.Name
	return r, nil
}

func (e *expulsion) run(ctx context.Context, name string) error {
	owner := e.group.Members.Owner
	switch votes := e.group.IsValidator(e.self); {
	case e.plan.Organisation == "" && len(e.plan.Nodes) == 0:
		e.sayf("%s is neither a validator nor a member, so there is nothing to do.", name)
		e.result = expelled{Done: true, Remaining: []chain.Address{}}
		return e.keys.showLines(e.result, e.text.String())
	case !votes && e.self != owner && e.self != e.plan.Successor:
		return fmt.Errorf("only validators and the owner of the network can expel, and %s is neither: run the command on one of their machines", e.self)
	}
	if e.hasToVoteOnValidator() {
		if err := e.checkLaterOrder(ctx, e.self, chain.ProposeOrder(e.plan.Validator, 0)); err != nil {
			return err
		}
	}
	if !e.hasEnded && e.plan.LeavesNoTolerance(e.group) {
		fmt.Fprintln(e.keys.err, "warning: the remaining validators tolerate no failure: finality can stop while a single one is offline")
	}
	if err := e.scheduleRemoval(ctx); err != nil {
		return err
	}
	// The vote on the validator is the last one, because a change of the validators ends all open votes.
	for _, step := range []func(context.Context) error{e.voteOnOrganisation, e.voteOnOwner, e.voteOnValidator, e.conclude, e.nameInvitations} {
		if err := step(ctx); err != nil {
			fmt.Fprint(e.keys.err, e.text.String())
			return err
		}
	}
	return e.keys.showLines(e.result, e.text.String())
}

// scheduleRemoval tells the node whom to take off the member list, should it own the group by then.
func (e *expulsion) scheduleRemoval(ctx context.Context) error {
	if e.group.Members.Open {
		return nil
	}
	for _, id := range e.plan.Nodes {
		if _, err := e.node.ScheduleRemoval(ctx, client.RemovalRequest{ID: string(id), Organisation: e.plan.Organisation}); err != nil {
			return fmt.Errorf("schedule the removal of %s: %w", id, err)
		}
	}
	return nil
}

func (e *expulsion) voteOnOrganisation(ctx context.Context) error {
	if e.plan.Organisation == "" || !e.group.IsValidator(e.self) {
		return nil
	}
	v := &vote{sender: e.sender, ballot: chain.OrganisationBallot{Organisation: e.plan.Organisation}, all: e.group.Organisations, leavers: e.plan.Nodes}
	if err := v.cast(ctx, chain.RemoveOrganisationOrder(e.plan.Organisation)); err != nil {
		return err
	}
	result, text := v.result()
	e.result.Organisation = &result
	e.text.WriteString(text)
	return nil
}

func (e *expulsion) voteOnOwner(ctx context.Context) error {
	next := e.plan.Successor
	if next == "" || !e.group.IsValidator(e.self) {
		return nil
	}
	group, err := e.node.NominateOwner(ctx, string(next))
	if err != nil {
		return err
	}
	e.result.Owner = &validatorResult{Address: next, Decided: true}
	for _, n := range group.Nominees {
		if n.ID == next && n.Power < n.Needed {
			e.result.Owner = &validatorResult{Address: next, Missing: n.Needed - n.Power}
			e.sayf("You vote to let %s own the network: %s.", e.group.Label(next), job.Count(n, nil, nil))
			return nil
		}
	}
	e.sayf("The validators have named %s as the owner of the network.", e.group.Label(next))
	return nil
}

// hasToVoteOnValidator reports whether the plan removes a validator, and this node's vote on that is still missing.
func (e *expulsion) hasToVoteOnValidator() bool {
	v := e.group.Validators
	vote := client.Proposal{Voter: e.self, Validator: e.plan.Validator}
	return e.group.IsValidator(e.self) && ballot.IsValidator(v.AtTip(), vote.Validator) && !slices.Contains(v.Proposals, vote)
}

func (e *expulsion) voteOnValidator(ctx context.Context) error {
	b := chain.Ballot{Validator: e.plan.Validator}
	if b.Validator == "" || !e.group.IsValidator(e.self) {
		return nil
	}
	label := e.group.Label(b.Validator)
	if err := e.refresh(ctx); err != nil { // the others may have decided meanwhile
		return err
	}
	if e.hasToVoteOnValidator() {
		_, done, err := e.ensureOrder(ctx, chain.ProposeOrder(b.Validator, 0))
		if err == nil && !done {
			err = errors.New("no block has your vote on the validator yet: repeat the command")
		}
		if err == nil {
			e.noteReplacedProposal(ctx, b, e.group.Validators, e.plan.Nodes...)
			err = e.refresh(ctx)
		}
		if err != nil {
			return err
		}
	}
	t := job.Count(b, e.group.Validators, nil)
	e.result.Validator = &validatorResult{Address: b.Validator, Decided: t.Decided, DecidedAt: t.DecidedAt}
	switch {
	case t.DecidedAt > 0:
		e.sayf("%s", decidedText("remove the validator "+label, t.DecidedAt))
	case t.Decided:
		e.sayf("%s is no longer a validator.", label)
	case t.Power == 0: // another change has discarded the votes
		e.sayf("The validators have just changed. lp2pnode validator list shows whether %s is among them.", label)
	default:
		e.result.Validator.Missing = t.Needed - min(t.Needed, t.Power)
		e.sayf("You vote to remove the validator %s: %s.", label, t)
	}
	return nil
}

// votesAreOpen reports whether the departure waits for further validators.
func (e *expulsion) votesAreOpen() bool {
	onOrganisation := job.Count(chain.OrganisationBallot{Organisation: e.plan.Organisation}, e.group.Validators, e.group.Organisations)
	return e.plan.Organisation != "" && !onOrganisation.Decided || e.group.IsValidator(e.plan.Validator) || e.result.Owner != nil && !e.result.Owner.Decided
}

// awaitRemoval gives the owner's node a few seconds to change the member list, if the votes are decided.
func (e *expulsion) awaitRemoval(ctx context.Context) error {
	deadline := time.After(removalTime)
	for tick := time.Tick(removalEvery); ; {
		if err := e.refresh(ctx); err != nil {
			return err
		}
		e.result.Remaining = slices.DeleteFunc(append([]chain.Address{}, e.plan.Nodes...), func(id chain.Address) bool {
			return !e.group.IsMember(id) && !e.group.IsValidator(id)
		})
		if e.votesAreOpen() || len(e.result.Remaining) == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return nil
		case <-tick:
		}
	}
}

// conclude says what is left, and who has to act.
func (e *expulsion) conclude(ctx context.Context) error {
	if err := e.awaitRemoval(ctx); err != nil {
		return err
	}
	open := e.votesAreOpen()
	e.result.Done = !open && len(e.result.Remaining) == 0
	for _, id := range e.plan.Nodes {
		switch remains := slices.Contains(e.result.Remaining, id); {
		case remains && open:
			e.sayf("Until the votes are decided, %s stays %s.", id, e.group.Roles(id))
		case remains:
			e.sayf("%s is still %s. To end that, run this command %s.", id, e.group.Roles(id), e.group.WhereToExpel(id))
		case !e.group.Members.Open:
			e.sayf("%s is no longer a member, and all members disconnect it.", id)
		}
	}
	switch {
	case e.group.Members.Open:
		e.sayf("This network admits every node, so a node that leaves can still read the chain.")
	case len(e.plan.Nodes) == 0:
		e.sayf("No member or validator is known to belong to %s. lp2pnode member list shows all.", e.plan.Organisation)
	}
	tokens, err := e.node.Tokens(ctx)
	if len(tokens) > 0 {
		e.sayf("This node has %s. If the member holds one, end it with lp2pnode token revoke.", count(len(tokens), "reading token"))
	}
	return err
}

// nameInvitations tells the owner with which invitations the member could come back.
func (e *expulsion) nameInvitations(ctx context.Context) (err error) {
	e.result.OpenInvitations, err = e.group.OpenInvitations(ctx, e.node, e.self)
	if len(e.result.OpenInvitations) > 0 {
		e.sayf("Note that %s.", departure.DescribeInvitations(e.result.OpenInvitations))
	}
	return err
}

// warnOfRemnants says what a vote that removes an organisation or a validator has left of it.
func (s *sender) warnOfRemnants(ctx context.Context, organisation string, validator chain.Address) {
	if _, err := authorize(ctx, s.node); err != nil {
		return // the vote needs no token, and only the member list does
	}
	g, err := departure.Read(ctx, s.node, s.rules.Params)
	if err != nil {
		return
	}
	for _, r := range g.Remnants([]chain.Address{validator}) {
		if r.Node == validator || organisation != "" && r.Organisation == organisation {
			found, fix := g.Describe(r)
			fmt.Fprintf(s.keys.err, "warning: %s; %s\n", printable(found), printable(fix))
		}
	}
}
