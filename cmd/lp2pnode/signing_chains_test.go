package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// chainKinds is a set of the kinds of chain on which signingTable runs its commands.
type chainKinds int

const (
	kindMined chainKinds = 1 << iota
	kindMinedWithValidators
	kindMinedWithOrganisations
	kindAuthority
	kindStake
	kindOrganisations // It has no coins.
	kindEnded         // It had organisations.

	everyKind          = kindEnded<<1 - 1
	kindsRunning       = everyKind &^ kindEnded
	kindsWithCoins     = kindsRunning &^ kindOrganisations
	kindsWithWriters   = kindMinedWithOrganisations | kindOrganisations
	kindsWithoutNames  = kindsRunning &^ kindsWithWriters
	kindsWithVotes     = kindsRunning &^ (kindMined | kindStake)
	kindsWithMiners    = kindMined | kindMinedWithValidators | kindMinedWithOrganisations
	kindsWithAuthority = kindAuthority | kindOrganisations | kindEnded
)

var chainKindNames = map[chainKinds]string{
	kindMined: "mined", kindMinedWithValidators: "mined with validators", kindMinedWithOrganisations: "mined with organisations",
	kindAuthority: "authority", kindStake: "stake", kindOrganisations: "organisations", kindEnded: "ended",
}

// signingChain is the only node of a permissioned network, with a user who has the keys of signingKeys.
type signingChain struct {
	*desk
	api    *client.Client
	keys   map[string]keys.Key
	values map[string]string // of the variables in a command line

	settled uint64 // the height that was final when settle last returned
}

// signingKeys returns the keys of the user by name. The key default has coins and administers north.
// Where validators vote, minor becomes one that the quorum does not need.
var signingKeys = sync.OnceValue(func() map[string]keys.Key {
	all := map[string]keys.Key{}
	for _, name := range []string{"default", "payee", "minor", "clerk", "west", "east", "successor"} {
		all[name] = keys.Generate()
	}
	return all
})

func startSigningChain(t *testing.T, kind chainKinds) *signingChain {
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	cfg.Reach = false
	cfg.Mine = true
	cfg.MineAlone = true
	cfg.MembersOnly = true
	cfg.Announce = []string{"/dns4/node.invalid/tcp/9470"} // An invitation needs an address.
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(nil)
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	env := []string{"LP2P_DATA_DIR=" + cfg.DataDir, "XDG_DATA_HOME=" + t.TempDir(), "LP2P_API=" + cfg.APIURL}
	c := &signingChain{desk: &desk{t: t, env: env, dir: t.TempDir()}, api: client.New(cfg.APIURL), keys: signingKeys()}
	c.values = map[string]string{"NODE": string(own), "SYSTEM": string(chain.SystemAddress), "DIR": c.dir}
	for name, key := range c.keys {
		c.sender(name, key)
		c.values[strings.ToUpper(name)] = string(key.Address())
	}

	p := &cfg.Params
	p.BlockIntervalMS = 100
	p.Reward = 0
	p.InitialDifficulty = 1
	if kind&(kindsWithVotes|kindEnded) != 0 {
		p.Validators = chain.Validators{own: 999}
	}
	if kind&kindsWithCoins != 0 {
		p.Allocations = map[chain.Address]uint64{own: 1000, c.keys["default"].Address(): 1000}
	}
	if kind&(kindsWithWriters|kindEnded) != 0 {
		p.Organisations = map[string]chain.Address{"north": c.keys["default"].Address()}
	}
	switch {
	case kind&kindsWithMiners != 0:
		p.InitialDifficulty = 2
		cfg.MaxHashrate = 40
	case kind == kindStake:
		p.Consensus = "stake"
		p.Validators = chain.Validators{own: 1000}
		p.EpochBlocks, p.UnbondingBlocks, p.MinBond = 2, 4, 100
	default:
		p.Consensus = "authority"
	}

	c.node = nodetest.Start(t, cfg).Node
	c.api.Token = c.node.APIToken()
	server.Config.Handler = api.New(c.node, api.Config{Token: c.api.Token})
	server.Start()
	t.Cleanup(server.Close)
	c.settle()
	if kind == kindEnded {
		c.want("record --text before --key default --wait", exitSuccess, "")
		c.values["RECORD"] = c.last
		c.want("chain end test", exitSuccess, "has ended")
	}
	return c
}

// settle waits until the transactions that were sent are final, and a further block has become final since the last call.
// On a chain without validators, a mined block counts as final.
func (c *signingChain) settle() {
	l := c.node.Ledger()
	nodetest.Await(c.t, "an empty mempool", func() bool { return l.Pool().Len() == 0 || ending.Holds(l) })
	wanted := max(l.Tip().Tip.Height, c.settled+1)
	nodetest.Await(c.t, "a new final block", func() bool {
		c.settled = l.Tip().Tip.Height
		if c.node.Rules().Params.Validators != nil {
			c.settled = l.Final().Height
		}
		return c.settled >= wanted || ending.Holds(l)
	})
}

// facts counts what commands can change. It also checks that the system account holds exactly the bonds and the unbonding coins.
func (c *signingChain) facts() map[string]int {
	l := c.node.Ledger()
	account := func(a chain.Address) chain.Account {
		found, err := l.Store().Account(a)
		if err != nil {
			c.t.Fatal(err)
		}
		return found
	}
	facts := map[string]int{"sent": int(account(chain.Address(c.node.ID())).Nonce)}
	for _, key := range c.keys {
		facts["sent"] += int(account(key.Address()).Nonce)
	}
	facts["paid"] = int(account(c.keys["payee"].Address()).Balance)
	if ending.Holds(l) {
		facts["ended"] = 1
	}
	group, err := c.api.Members(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	facts["members"] = len(group.Members)

	stored := account(chain.SystemAddress)
	system := &chain.SystemAccount{}
	if stored.Data != "" {
		if system, err = chain.ReadSystemAccount(func(chain.Address) (chain.Account, error) { return stored, nil }); err != nil {
			c.t.Fatal(err)
		}
	}
	var owed uint64
	for _, bond := range system.Bonds {
		facts["bonded"] += int(bond)
		owed += bond
	}
	for _, u := range system.Unbonding {
		owed += u.Amount
	}
	if stored.Balance != owed {
		c.t.Errorf("the system account holds %d coins, but owes %d", stored.Balance, owed)
	}
	facts["validators"] = len(system.Validators)
	for _, b := range system.Ballots {
		if b.Validator == c.keys["payee"].Address() && b.Power == 1 {
			facts["votes"]++
		}
	}
	for _, administrator := range system.Organisations {
		if administrator != "" {
			facts["organisations"]++
		}
	}
	facts["rules"] = int(system.Rules)
	if clerk := c.keys["clerk"].Address(); system.Organisations != nil && c.api.CheckWriter(c.t.Context(), clerk) == nil && facts["ended"] == 0 {
		facts["writers"] = 1
	}
	return facts
}

// changeOfFacts describes the differences between two results of facts, as in "paid+5 sent+1".
func changeOfFacts(before, after map[string]int) string {
	all := maps.Clone(before)
	maps.Copy(all, after)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if change := after[name] - before[name]; change != 0 {
			changes = append(changes, fmt.Sprintf("%s%+d", name, change))
		}
	}
	return strings.Join(changes, " ")
}

// perform runs the line of a row, and returns its exit status and all its output.
func (c *signingChain) perform(line string) (status int, output string) {
	args := strings.Fields(os.Expand(line, func(name string) string { return c.values[name] }))
	switch args[0] {
	case payForm:
		return c.payByForm(chain.Address(args[1]))
	case "serve":
		return c.recordByGateway(args)
	}
	var out strings.Builder
	status = run(c.t.Context(), args, c.env, strings.NewReader(""), &out, &out)
	return status, out.String()
}

// payForm begins a line that enters its argument as the receiver in the Pay form of the web UI.
const payForm = "form"

// payFormRefusals returns what the form's own rule says about the system account and about the key payee. The rule is the
// same on every chain, so one process serves all of them.
var payFormRefusals = sync.OnceValues(func() (refusals map[chain.Address]string, _ error) {
	const script = `import { checkReceiver } from "./account.js";
		const refusalOf = (to) => { try { checkReceiver(to); return ""; } catch (error) { return error.message; } };
		console.log(JSON.stringify(Object.fromEntries(process.argv.slice(1).map((to) => [to, refusalOf(to)]))));`
	judge := exec.Command("node", "--input-type=module", "--eval", script, string(chain.SystemAddress), string(signingKeys()["payee"].Address()))
	judge.Dir = filepath.Join("..", "..", "api", "web", "page")
	out, err := judge.Output()
	if err == nil {
		err = json.Unmarshal(out, &refusals)
	}
	return refusals, err
})

// payByForm lets the key default pay 600 coins as the form would, unless the form refuses the receiver.
func (c *signingChain) payByForm(to chain.Address) (status int, output string) {
	refusals, err := payFormRefusals()
	refusal, isJudged := refusals[to]
	if !isJudged {
		c.t.Fatalf("the Pay form has not judged %s: %v", to, err)
	}
	if refusal != "" {
		return exitFailure, refusal
	}
	sender := client.NewSender(c.api, c.keys["default"].Private(), client.SenderConfig{})
	if _, err := sender.Send(c.t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{To: to, Amount: 600}); err != nil {
		return exitFailure, err.Error()
	}
	return exitSuccess, ""
}

// recordByGateway runs the gateway for one request, and returns the answer to it.
func (c *signingChain) recordByGateway(args []string) (status int, output string) {
	ctx, cancel := context.WithCancel(c.t.Context())
	banner, out := io.Pipe()
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		defer out.Close()
		run(ctx, args, c.env, nil, out, io.Discard)
	})
	line, _ := bufio.NewReader(banner).ReadString('\n') // Without a line, the request fails.
	running.Go(func() { _, _ = io.Copy(io.Discard, banner) })
	token, err := os.ReadFile(filepath.Join(c.dir, "serve.token"))
	if err != nil {
		c.t.Fatal(err)
	}
	url := regexp.MustCompile(`http://[^/\s]+`).FindString(line)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/v1/records", strings.NewReader(`{"text":"by the gateway"}`))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	request.Header.Set("Idempotency-Key", "one")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= http.StatusBadRequest {
		return exitFailure, fmt.Sprintf("%s %v", body, err)
	}
	return exitSuccess, string(body)
}
