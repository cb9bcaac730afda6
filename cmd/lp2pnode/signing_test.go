package main

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// signingCell is what a command does on some kinds of chain.
type signingCell struct {
	kinds   chainKinds
	status  int
	effect  string // as changeOfFacts describes it
	pattern string // of the output; its named groups become variables for the later rows
}

func doesOn(kinds chainKinds, effect, pattern string) signingCell {
	return signingCell{kinds, exitSuccess, effect, pattern}
}

func refusesOn(kinds chainKinds, pattern string) signingCell {
	return signingCell{kinds, exitFailure, "", pattern}
}

// notOn leaves out a row that needs the transaction of an earlier row, which these kinds of chain have refused.
func notOn(kinds chainKinds) signingCell { return signingCell{kinds: kinds, status: cellLeftOut} }

const cellLeftOut = -1

// signingRow is a command line with its cells. The first cell that has a kind of chain applies to that kind.
type signingRow struct {
	line  string
	cells []signingCell
}

func signing(line string, cells ...signingCell) signingRow { return signingRow{line, cells} }

// savedID returns the pattern that saves the id of a command's transaction as a variable.
func savedID(name string) string { return `transaction +(?P<` + name + `>[0-9a-f]{64})` }

var (
	endedRefusal        = refusesOn(kindEnded, "ledger.* ended")
	noOrganisations     = refusesOn(kindsWithoutNames, "no organisations")
	noStakeForMiners    = refusesOn(kindsWithMiners, "is a mined chain .* has no stake")
	noStakeForAuthority = refusesOn(kindsWithAuthority, "is a proof-of-authority chain and has no stake")
)

// signingTable has every command that signs, against every kind of chain. The rows build on each other.
var signingTable = []signingRow{
	signing("record --text one --wait=false", doesOn(kindsRunning, "sent+1", savedID("RECORD")), endedRefusal),
	signing("withdraw $RECORD --wait=false", doesOn(kindsRunning, "sent+1", `^transaction`), endedRefusal),
	signing("serve --address 127.0.0.1:0 --token-file $DIR/serve.token", doesOn(kindsRunning, "sent+1", "by the gateway"), endedRefusal),

	signing("send payee 5", doesOn(kindsWithCoins, "paid+5 sent+1", savedID("PAYMENT")), refusesOn(kindOrganisations, "test has no coins"), endedRefusal),
	signing("withdraw $PAYMENT", refusesOn(kindsWithCoins, "is a payment, which no command undoes"), notOn(everyKind)),
	signing("send payee 5 --text tea", doesOn(kindsWithCoins, "paid+5 sent+1", savedID("PAYMENT")), refusesOn(kindOrganisations, "test has no coins"), endedRefusal),
	signing("withdraw $PAYMENT --wait=false", doesOn(kindsWithCoins, "sent+1", "the coins stay paid"), notOn(everyKind)),
	signing("send payee 5000", refusesOn(kindsWithCoins, "balance of .* is too low"), refusesOn(kindOrganisations, "test has no coins"), endedRefusal),

	signing("send $SYSTEM 7", doesOn(kindStake, "bonded+7 sent+1", "bonds 7 coins.*validator unbond 7 --key.*"+savedID("BOND")), noStakeForMiners, noStakeForAuthority),
	signing("withdraw $BOND", refusesOn(kindStake, "is a bond.*validator unbond 7 --key 12D3"), notOn(everyKind)),
	signing("send $SYSTEM 7 --text tea", refusesOn(kindStake, "a bond has no text"), noStakeForMiners, noStakeForAuthority),
	signing(payForm+" $SYSTEM", refusesOn(everyKind, "system account")),
	signing(payForm+" $PAYEE", doesOn(kindsWithCoins, "paid+600 sent+1", ""), refusesOn(kindOrganisations, "balance"), endedRefusal),
	signing("validator bond 30", doesOn(kindStake, "bonded+30 sent+1", ""), noStakeForMiners, noStakeForAuthority),
	signing("validator unbond 20", doesOn(kindStake, "bonded-20 sent+1", savedID("UNBONDING")), noStakeForMiners, noStakeForAuthority),
	signing("withdraw $UNBONDING", refusesOn(kindStake, "is an unbonding.*validator bond 20( --api \\S+| --data-dir \\S+)*\n"), notOn(everyKind)),

	signing("validator propose $MINOR --wait", doesOn(kindsWithVotes, "sent+1 validators+1", "has taken effect"),
		refusesOn(kindMined, "no validators"), refusesOn(kindStake, "bonds decide"), endedRefusal),
	signing("validator propose $PAYEE --key minor --json", doesOn(kindsWithVotes, "sent+1 votes+1", `"id": "(?P<VOTE>\w+)"`), notOn(everyKind)),
	signing("withdraw $VOTE --key minor", refusesOn(kindsWithVotes, "is a governance vote.*validator withdraw --key 12D3"), notOn(everyKind)),
	signing("validator withdraw --key minor", doesOn(kindsWithVotes, "sent+1 votes-1", "have withdrawn"), doesOn(everyKind, "", "nothing to withdraw")),

	signing("writer request north --key clerk", doesOn(kindsWithWriters|kindEnded, "", "north:12D3"), noOrganisations),
	signing("writer add clerk --key default", doesOn(kindsWithWriters, "sent+1 writers+1", ""), noOrganisations, endedRefusal),
	signing("writer revoke clerk --key default", doesOn(kindsWithWriters, "sent+1 writers-1", ""), noOrganisations, refusesOn(kindEnded, "nothing to revoke")),
	signing("organisation admit $WESTLINE", doesOn(kindsWithWriters, "organisations+1 sent+1", ""), noOrganisations, endedRefusal),
	signing("organisation replace-key $SUCCESSORLINE", doesOn(kindsWithWriters, "sent+1", ""), noOrganisations, refusesOn(kindEnded, "west")),
	signing("approve $EASTLINE", doesOn(kindsWithWriters, "organisations+1 sent+1", ""), noOrganisations, endedRefusal),
	signing("organisation remove east", doesOn(kindsWithWriters, "organisations-1 sent+1", ""), noOrganisations, refusesOn(kindEnded, "east")),

	signing("invite", doesOn(everyKind, "", "lp2p1")),
	signing("member add $PAYEE", doesOn(everyKind, "members+1", "")),
	signing("member remove $PAYEE", doesOn(everyKind, "members-1", "")),
	signing("member add $WEST", doesOn(everyKind, "members+1", "")),
	signing("expel $WEST", doesOn(everyKind, "members-1", "is no longer a member")),
	signing("member remove $MINOR", refusesOn(kindsWithVotes, "stays admitted.*lp2pnode expel"), refusesOn(everyKind, "is not a member")),
	signing("member remove $NODE", refusesOn(kindStake, "stays admitted.*has to run lp2pnode validator unbond"), refusesOn(everyKind, "owns the network")),
	signing("expel $NODE", refusesOn(kindStake, "validator by its bond"), notOn(everyKind)),
	signing("expel $MINOR", doesOn(kindsWithVotes, "sent+1 validators-1", "no longer a validator"), doesOn(everyKind, "", "nothing to do")),
	signing("validator nominate $NODE", refusesOn(kindMined, "validator"), doesOn(everyKind, "", "owns the network")),
	signing("validator adopt 2", doesOn(kindAuthority|kindOrganisations, "rules+2 sent+1", ""), refusesOn(kindsRunning, "authority"),
		doesOn(kindEnded, "", "The ledger has ended")),
	signing("chain end test", doesOn(kindsWithVotes, "ended+1 sent+1 validators+1", "has ended"), doesOn(kindEnded, "", "has ended"),
		refusesOn(kindMined|kindStake, "nobody can vote to end it")),
}

func TestEveryCommandThatSignsHasItsEffectOrRefusesOnEveryKindOfChain(t *testing.T) {
	tier.Need(t, tier.Slow)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	t.Parallel()
	var chains sync.WaitGroup // They mostly wait for blocks, so all run at once, whatever the limit of t.Parallel is.
	for kind, name := range chainKindNames {
		chains.Go(func() { t.Run(name, func(t *testing.T) { runSigningTable(t, kind) }) })
	}
	chains.Wait()
}

func runSigningTable(t *testing.T, kind chainKinds) {
	c := startSigningChain(t, kind)
	for key, organisation := range map[string]string{"west": "west", "successor": "west", "east": "east"} {
		request := c.node.Rules().SignWriterRequest(organisation, c.keys[key].Private().Seed())
		c.values[strings.ToUpper(key)+"LINE"] = request.String()
	}
	before := c.facts()
	for _, row := range signingTable {
		cell := row.cells[slices.IndexFunc(row.cells, func(cell signingCell) bool { return cell.kinds&kind != 0 })]
		if cell.status == cellLeftOut {
			continue
		}
		status, output := c.perform(row.line)
		c.settle()
		after := c.facts()
		pattern := regexp.MustCompile("(?s)" + cell.pattern)
		found := pattern.FindStringSubmatch(output)
		effect := changeOfFacts(before, after)
		if status != cell.status || effect != cell.effect || found == nil || strings.Contains(output, "rule register") {
			t.Errorf("%s: want status %d, the effect %q and %s, got %d and %q:\n%s", row.line, cell.status, cell.effect, cell.pattern, status, effect, output)
		}
		for i, value := range found {
			c.values[pattern.SubexpNames()[i]] = value
		}
		before = after
	}
}

// commandsWithoutARow sign nothing for the chain or the member list of a running node. A group stands for all its commands.
var commandsWithoutARow = []string{
	"account", "backup", "ban", "block", "blocks", "completion", "config", "doctor", "explain", "find", "forks", "genesis", "help", "history",
	"invite list", "invite revoke", "key", "member list", "miner", "open", "organisation list", "peers", "pool", "receipt", "records", "restore", "status",
	"token", "tx", "validator address", "validator list", "verify", "version", "watch", "writer list",
	"chain explain", "chain export", "chain forget", "chain import", "chain list", "chain rollback", "chain submit", "chain use", "chain verify",

	// These run a node, make a block or write a file, and send no transaction to a running node.
	"chain mine", "checkpoint", "found", "join", "lab", "run", "validator recover", "validator resume",
}

func TestEveryCommandThatSignsHasARow(t *testing.T) {
	root := newRoot(newCLI(nil, nil, nil, nil))
	hasRow := map[*cobra.Command]bool{}
	for _, row := range signingTable {
		var covered chainKinds
		for _, cell := range row.cells {
			covered |= cell.kinds
		}
		if covered != everyKind {
			t.Errorf("%s lacks a cell for some kind of chain", row.line)
		}
		cmd, _, _ := root.Find(strings.Fields(row.line)) // The Pay form is no command.
		hasRow[cmd] = true
	}
	eachCommand(root, func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "lp2pnode ")
		group, _, _ := strings.Cut(name, " ")
		isExempt := cmd.HasSubCommands() || slices.Contains(commandsWithoutARow, name) || slices.Contains(commandsWithoutARow, group)
		paysFees := cmd.Flags().Lookup("fee") != nil
		if !hasRow[cmd] && (paysFees || !isExempt) {
			t.Errorf("%s has no row in signingTable: add one, or if it signs nothing, add it to commandsWithoutARow", name)
		}
	})
}

func TestExpelNamesTheElectedOwnerThatIsOffline(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := startSigningChain(t, kindAuthority)
	leaver, elected := c.values["WEST"], c.values["EAST"]
	c.want("member add "+leaver, exitSuccess, "")
	c.want("member add "+elected, exitSuccess, "")
	c.want("validator nominate "+elected, exitSuccess, "has enough votes")
	c.want("expel "+leaver, exitSuccess, "is still a member.* on the elected owner "+elected+".*validator nominate "+c.values["NODE"])
	c.want("validator nominate "+c.values["NODE"], exitSuccess, "")
	nodetest.Await(t, "the scheduled removal", func() bool { return c.facts()["members"] == 2 })
}

func TestAHigherFeeSignsNoBondAgainOnAMinedChain(t *testing.T) {
	payer := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) { cfg.Params.Allocations = map[chain.Address]uint64{payer.Address(): 1000} })
	_, sender := d.sender("payer", payer)
	sent, err := sender.Send(t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{Data: "first"}, chain.Transaction{To: chain.SystemAddress, Amount: 7})
	if err != nil {
		t.Fatal(err)
	}
	const refusal = "no fee was raised.*is a mined chain"
	d.want("record --key payer --fee 5 --replace all", exitFailure, refusal)
	d.want("record --key payer --fee 5 --replace "+sent[1].Transaction.ID().String(), exitFailure, refusal)
	d.want("record --key payer --fee 5 --replace "+sent[0].Transaction.ID().String(), exitSuccess, "fee +5")
	d.want("record --key default --fee 5 --replace all", exitFailure, "has no pending transaction")
}
