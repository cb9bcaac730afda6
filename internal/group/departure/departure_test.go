package departure

import (
	"errors"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

// ledger returns a group that north owns. A, B and C are founders, and D came later.
func ledger() Group {
	g := Group{&client.Organisations{}, &client.Validators{}, &client.Members{Owner: "A", Nodes: []client.MemberNode{
		{ID: "A", Organisation: "north"}, {ID: "B", Organisation: "east"}, {ID: "C", Organisation: "south"}, {ID: "D", Name: "west"},
	}}}
	for _, n := range g.Members.Nodes {
		g.Members.Members = append(g.Members.Members, n.ID)
		g.Validators.Validators = append(g.Validators.Validators, client.Validator{Address: n.ID, Power: 1})
		g.Organisations.Organisations = append(g.Organisations.Organisations, client.Organisation{Name: n.Organisation + n.Name, Administrator: "key"})
	}
	return g
}

func TestPlanFindsTheNodesAndTheNextOwner(t *testing.T) {
	type ids = []chain.Address
	propose := func(voter chain.Address) func(Group) {
		return func(g Group) {
			g.Validators.Proposals = []client.Proposal{{Voter: voter, Validator: "X", Power: 1}}
		}
	}
	renamed := func(g Group) { g.Members.Nodes[3].Name = "other" }
	west := Plan{"west", ids{"D"}, "D", ""}
	for name, c := range map[string]struct {
		change  func(Group)
		request Request
		want    Plan
		refusal string
	}{
		"by its name":                 {request: Request{Organisation: "west"}, want: west},
		"the owner":                   {request: Request{Organisation: "north"}, want: Plan{"north", ids{"A"}, "A", "B"}},
		"the owner's key alone":       {request: Request{Nodes: ids{"A"}, Successor: "C"}, want: Plan{"", ids{"A"}, "A", "C"}},
		"a founder with a false name": {change: func(g Group) { g.Members.Nodes[1].Name = "west" }, request: Request{Organisation: "west"}, want: west},
		"a renamed node":              {change: renamed, request: Request{Organisation: "west"}, refusal: "may be one of D (other)"},
		"a renamed node by address":   {change: renamed, request: Request{Organisation: "west", Nodes: ids{"D"}}, want: west},
		"a node with another's name":  {change: func(g Group) { g.Members.Nodes[3].Name = "east" }, request: Request{Organisation: "west"}, refusal: "may be one of D (east)"},
		"a wrong address":             {change: renamed, request: Request{Organisation: "west", Nodes: ids{"X"}}, refusal: "X is neither"},
		"another vote":                {change: propose("B"), request: Request{Organisation: "west"}, want: west},
		"a vote of the leaver":        {change: propose("D"), request: Request{Organisation: "west"}, want: west},
		"a missing successor":         {change: func(g Group) { g.Validators.Validators[1].Missing = "off" }, request: Request{Organisation: "north"}, refusal: "B (east) is the first validator"},
		"the leaver as successor":     {request: Request{Organisation: "north", Successor: "A"}, refusal: "A leaves"},
		"a stranger as successor":     {request: Request{Organisation: "north", Successor: "X"}, refusal: "X is neither"},
		"a needless successor":        {request: Request{Organisation: "west", Successor: "B"}, refusal: "the owner of the network stays"},
		"all validators":              {request: Request{Nodes: ids{"A", "B", "C", "D"}}, refusal: "no validator would be left"},
		"a bonded validator":          {change: func(g Group) { g.Validators.Consensus = "stake" }, request: Request{Nodes: ids{"D"}}, refusal: "by its bond"},
	} {
		g := ledger()
		if c.change != nil {
			c.change(g)
		}
		got, err := NewPlan(g, c.request)
		if c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) || c.refusal == "" && (err != nil || !reflect.DeepEqual(got, c.want)) {
			t.Errorf("%s: got %+v, %v; want %+v %s", name, got, err, c.want, c.refusal)
		}
	}
}

func TestRemnantsAreFaultsOnlyAfterADecision(t *testing.T) {
	g := ledger()
	if left := g.Remnants([]chain.Address{"A", "B", "C"}); left != nil {
		t.Fatalf("a whole group has the remnants %v", left)
	}
	g.Organisations.Organisations[3].Administrator = ""
	g.Validators.Validators = g.Validators.Validators[2:]
	g.Members.Nodes[1].Leaving = true
	g.Members.Nodes = append(g.Members.Nodes, client.MemberNode{ID: "E", Name: "applicant"}, client.MemberNode{ID: "F", Name: "south"})
	want := []Remnant{{"A", "north", FormerValidator}, {"B", "east", Expelled}, {"D", "west", OrganisationRemoved}, {"E", "", Unaffiliated}}
	got := g.Remnants([]chain.Address{"A", "B", "C"})
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for i, fix := range []string{
		"if it should leave, run lp2pnode expel A on each validator",
		"run lp2pnode expel B on the owner of the network, A (north)",
		"run lp2pnode expel west on each validator and on the owner of the network, A (north)",
		"if it should leave, run lp2pnode expel E on the owner of the network, A (north)",
	} {
		if _, advice := g.Describe(got[i]); advice != fix || got[i].IsFault() != strings.HasPrefix(fix, "run") {
			t.Errorf("%v: got %q, want %q", got[i], advice, fix)
		}
	}
}

func TestValidatorOfARemovedOrganisationIsNamedWhateverItCallsItself(t *testing.T) {
	for _, name := range []string{"", "other", "east"} { // a node that is off has none
		g := ledger()
		g.Members.Nodes[3].Name = name
		if left := g.Remnants(nil); left != nil {
			t.Errorf("%q: a whole group has the remnants %v", name, left)
		}
		g.Organisations.Organisations[3].Administrator = ""
		if left, want := g.Remnants(nil), []Remnant{{"D", "", Unaffiliated}}; !reflect.DeepEqual(left, want) {
			t.Errorf("%q: got %v, want %v", name, left, want)
		}
		if plan, err := NewPlan(g, Request{Organisation: "west"}); !errors.Is(err, ErrNoNode) {
			t.Errorf("%q: want a question for the node, got %+v, %v", name, plan, err)
		}
	}
}

func TestPlanKnowsWhenNoValidatorMayFail(t *testing.T) {
	plan := Plan{Nodes: []chain.Address{"D"}, Validator: "D"}
	for power, want := range []bool{true, false, true} { // of a fifth validator
		g := ledger()
		g.Validators.Validators = append(g.Validators.Validators, client.Validator{Address: "E", Power: uint64(power)})
		if got := plan.LeavesNoTolerance(g); got != want || (Plan{}).LeavesNoTolerance(g) {
			t.Errorf("power %d: got %t, want %t, and false for an empty plan", power, got, want)
		}
	}
}

func TestNodeRecognisesTheRemovalOfItsOrganisation(t *testing.T) {
	g := ledger()
	g.Organisations.Organisations[3].Administrator, g.Validators.Validators = "", g.Validators.Validators[:3]
	if got := g.DescribeOwnRemoval("D", false); !strings.Contains(got, "west was removed") || g.DescribeOwnRemoval("A", false) != "" {
		t.Errorf("want only the removal of west, got %q", got)
	}
	g.Members.Nodes[3] = client.MemberNode{ID: "D", FormerValidator: true} // as after a restore
	if got := g.DescribeOwnRemoval("D", false); !strings.Contains(got, "and of west") || g.DescribeOwnRemoval("D", true) != "" {
		t.Errorf("want the removal only for a node without peers, got %q", got)
	}
	g.Members.Nodes = g.Members.Nodes[:3] // it has still received the list without itself
	if got := g.Including(client.MemberNode{ID: "D", Name: "west"}).DescribeOwnRemoval("D", false); !strings.Contains(got, "west was removed") {
		t.Errorf("want the removal of west, got %q", got)
	}
}

func TestWithdrawalFindsWhatBelongsToAVote(t *testing.T) {
	type ids = []chain.Address
	g := ledger()
	votes := ballot.Votes{Organisation: chain.OrganisationBallot{Organisation: "south"}, Validator: chain.Ballot{Validator: "C"}}
	g.Organisations.Proposals = []client.OrganisationProposal{{Voter: "A", Organisation: "south"}}
	g.Validators.Proposals = []client.Proposal{{Voter: "A", Ballot: votes.Validator}}
	g.Members.Nodes[2].Leaving, g.Members.Nodes[3].Leaving = true, true
	all := g.IntentOf("A")
	if want := (Intent{votes, ids{"C", "D"}}); !reflect.DeepEqual(all, want) || g.IntentOf("B").Votes != (ballot.Votes{}) {
		t.Errorf("got %+v, want %+v, and no votes of B", all, want)
	}
	for subject, want := range map[string]Intent{
		"south": {votes, ids{"C"}}, "C": {ballot.Votes{Validator: votes.Validator}, ids{"C"}}, "west": {Removals: ids{"D"}}, "east": {},
	} {
		if got := g.About(all, subject); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", subject, got, want)
		}
	}
	for replaced, want := range map[ballot.Votes]ids{
		{Organisation: votes.Organisation}: {"C"}, {Validator: votes.Validator}: {"C"}, {Validator: chain.Ballot{Validator: "C", Power: 2}}: nil, {}: nil,
	} {
		if got := g.ScheduledWith(replaced); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: got %v, want %v", replaced, got, want)
		}
	}
}

func TestAdviceNamesAnElectedOwnerThatHasNotTakenOver(t *testing.T) {
	elected := client.Nominee{ID: "D", Power: 2, Needed: 2}
	for name, c := range map[string]struct {
		nominee client.Nominee
		leaver  chain.Address
		want    string
	}{
		"an open nomination": {client.Nominee{ID: "D", Power: 1, Needed: 2}, "C", `^on the owner of the network, A \(north\)$`},
		"a confirmed owner":  {client.Nominee{ID: "A", Power: 2, Needed: 2}, "C", `^on the owner of the network, A \(north\)$`},
		"a member":           {elected, "C", `^on the elected owner D \(west\) once it is online.*validator nominate A$`},
		"the present owner":  {elected, "A", `^on the elected owner D .*validator nominate with the address of another member$`},
		"the elected owner":  {elected, "D", `^on each validator once the elected owner D .*validator nominate A$`},
		"a validator":        {elected, "B", `^on each validator and on the elected owner D .*validator nominate A$`},
	} {
		g := ledger()
		g.Validators.Validators = g.Validators.Validators[1:2]
		g.Members.Nominees = []client.Nominee{c.nominee}
		if got := g.WhereToExpel(c.leaver); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: got %q, want %s", name, got, c.want)
		}
	}
}

func TestNobodyIsAdvisedToExpelABondedValidator(t *testing.T) {
	for consensus, want := range map[string]string{"authority": "lp2pnode expel B", "pow": "lp2pnode expel B", "stake": "lp2pnode validator unbond"} {
		if got := HowToRemoveValidator(&client.Validators{Consensus: consensus}, "B"); !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want %q", consensus, got, want)
		}
	}
}
