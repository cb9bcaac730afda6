package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// newEndingDesk runs a validator with power 3, which is a quorum. The user's key "minor" has power 1, and "default" none.
func newEndingDesk(t *testing.T) (*desk, *client.Client) {
	cfg := endingtest.Config()
	cfg.NodeSigner = nil
	cfg.DataDir = t.TempDir()
	cfg.Reach = false
	cfg.Params.Reward = 0 // Otherwise the ledger could never adopt rules 2.
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	d := &desk{t: t, env: []string{"LP2P_DATA_DIR=" + cfg.DataDir, "XDG_DATA_HOME=" + t.TempDir()}, dir: t.TempDir()}
	var minor struct{ Address chain.Address }
	d.want("key new default --no-passphrase", exitSuccess, "address")
	_, out, _ := execute(t, d.env, "key", "new", "minor", "--no-passphrase", "--json")
	if err := json.Unmarshal([]byte(out), &minor); err != nil {
		t.Fatal(err, out)
	}
	cfg.Params.Validators = chain.Validators{own: 3, minor.Address: 1}
	server := httptest.NewUnstartedServer(nil)
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	d.node = nodetest.Start(t, cfg).Node
	server.Config.Handler = api.New(d.node, api.Config{Token: d.node.APIToken()})
	server.Start()
	t.Cleanup(server.Close)
	d.env = append(d.env, "LP2P_API="+server.Listener.Addr().String(), "LP2P_MDNS=false")
	return d, client.New(server.URL)
}

func TestValidatorsEndTheirLedger(t *testing.T) {
	d, node := newEndingDesk(t)
	d.want("record --text before --key default --receipt @before.json", exitSuccess, "")
	d.want("chain end other", exitFailure, `^lp2pnode: the node keeps the ledger test, not "other", so nothing was sent`)
	d.want("chain end test --key default", exitFailure, "^lp2pnode: only validators vote")

	d.want("chain end test --key minor", exitSuccess, "Nobody can withdraw.*You have voted to end test: 1 of 3 needed votes.*validator withdraw --api .* --key minor\n")
	d.want("chain end test --key minor", exitSuccess, "^You have voted to end test: 1 of 3")
	d.want("validator list", exitSuccess, "Proposal to end the ledger: 1 of 3")
	d.want("status", exitSuccess, "a vote waits for this node's operator, to end the ledger.*lp2pnode chain end NAME")
	d.want("doctor", exitFailure, `problem +a vote to end the ledger is open, and has no time limit: 1 of 3[^\n]*\n`+
		`[^\n]*if you agree, run lp2pnode chain end NAME[^\n]*lp2pnode validator withdraw[^\n]*\n[^v]`) // No line of votes follows.
	d.want("doctor --json", exitFailure, `"ok": false,\s*"found": "a vote to end the ledger is open.*"ok": true,\s*"found": "a vote waits for this node's operator`)
	d.want("validator withdraw --key minor", exitSuccess, "You have withdrawn your vote to end the ledger")
	d.want("validator withdraw --key minor", exitSuccess, "^You have no open vote on the ledger test, so there is nothing to withdraw\\.\n")
	d.want("record --text between --key default --wait", exitSuccess, "")

	d.want("chain end test", exitSuccess, "Nobody can withdraw.*The ledger test has ended")
	last := ending.LastBlock(d.node.Ledger())
	if last == nil {
		t.Fatal("the command has returned before the end")
	}
	d.want("chain end test --json", exitSuccess, `^\{\s*"ended".*`+last.Hash.String())
	d.want("status", exitSuccess, `ended +on [-0-9]+ with block \d+`)
	d.want("validator withdraw", exitSuccess, "nothing to withdraw.*have ended the ledger with block")
	d.want("validator adopt 2", exitSuccess, `The ledger has ended with block \d+ under rules 1, so it cannot adopt other rules.\n$`)
	d.want("validator adopt 2 --check", exitSuccess, "^The ledger has ended")
	d.want("status --ready", exitSuccess, "an ended ledger needs none")
	d.want("validator list", exitSuccess, "keyless validator.*have ended the ledger with block")
	d.want("doctor", exitSuccess, "ledger +ok +the validators have ended this ledger")
	d.want("verify @before.json --current --genesis "+d.node.Path()+"/genesis.json", exitSuccess, "VALID")
	d.want("validator recover --validator "+d.node.ID()+" --out @recovery.json", exitFailure, "if their keys were stolen, stop the node and add --reopen")

	late := d.node.Rules().Sign(chain.Transaction{Data: "too late"}, endingtest.Key.Seed())
	_, err := node.Submit(t.Context(), late)
	p, _ := errors.AsType[*client.Problem](err)
	if p == nil || p.Status != http.StatusConflict || p.Rule != string(chain.RuleWriter) || p.Code != ending.Code {
		t.Errorf("want status 409 with the rule writer and the code %s, got %+v (%v)", ending.Code, p, err)
	}
}

func TestProposalOfTheKeylessValidatorSaysWhatItMeans(t *testing.T) {
	d, _ := newEndingDesk(t)
	d.want("validator propose "+string(ending.Address)+" --power 2 --wait", exitSuccess,
		"this is a vote to end the ledger.*Nobody can withdraw.*(the ledger has ended with block|3 of 3 needed votes)")
}

func TestOnlyAChainWithBallotsCanEnd(t *testing.T) {
	mined := newDesk(t, func(*node.Config) {})
	mined.want("chain end test --key default", exitFailure, "has no validators, so nobody can vote to end it")
	staked, _, _ := newStakeDesk(t)
	staked.want("chain end test --key default", exitFailure, "proof of stake, which has no ballots")
}
