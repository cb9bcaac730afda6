package main

import (
	"net/http/httptest"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// newCouncilDesk returns a node whose blocks never become final, because its validators a, b, c and d are only keys of
// the user. Its function mines a block in which some of them send an order.
func newCouncilDesk(t *testing.T) (*desk, func(order string, voters ...string)) {
	council := map[string]keys.Key{"a": keys.Generate(), "b": keys.Generate(), "c": keys.Generate(), "d": keys.Generate()}
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	cfg.Reach = false
	cfg.Params.InitialDifficulty = 2
	cfg.Params.MaxDataBytes = 2048
	cfg.Params.Organisations = map[string]chain.Address{"north": keys.Generate().Address()}
	cfg.Params.Validators = chain.Validators{}
	for _, key := range council {
		cfg.Params.Validators[key.Address()] = 1
	}
	server := httptest.NewUnstartedServer(nil)
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	d := &desk{t: t, node: nodetest.Open(t, cfg), dir: t.TempDir()}
	d.env = []string{"LP2P_DATA_DIR=" + cfg.DataDir, "XDG_DATA_HOME=" + t.TempDir(), "LP2P_API=" + server.Listener.Addr().String(), "LP2P_MDNS=false"}
	server.Config.Handler = api.New(d.node, api.Config{Token: d.node.APIToken()})
	server.Start()
	t.Cleanup(server.Close)
	for name, key := range council {
		d.sender(name, key)
	}
	return d, func(order string, voters ...string) {
		t.Helper()
		for _, name := range voters {
			account, err := d.node.Ledger().Account(council[name].Address())
			if err != nil {
				t.Fatal(err)
			}
			unsigned := chain.Transaction{To: chain.SystemAddress, Data: order, Nonce: account.NextNonce}
			if err := d.node.SubmitTransaction(t.Context(), d.node.Rules().Sign(unsigned, council[name].Private().Seed())); err != nil {
				t.Fatal(err)
			}
		}
		d.mine(1)
	}
}

func TestDecidingVoteThatIsNotFinalIsShownAndCannotBeWithdrawn(t *testing.T) {
	d, cast := newCouncilDesk(t)
	cast(chain.RemoveOrganisationOrder("north"), "a", "b")
	d.want("status", exitSuccess, "a vote is open, to remove north: 2 of 3")
	cast(chain.RemoveOrganisationOrder("north"), "d")
	const removal = "have decided to remove north, but block 2 with the deciding vote is not final yet"
	d.want("organisation list", exitSuccess, removal)
	d.want("organisation remove north --key c --json", exitSuccess, `"decided": true,\s*"decided_at": 2`)
	d.want("validator withdraw north --key a", exitFailure, "came too late.*"+removal)
	d.want("validator withdraw south --key a", exitSuccess, "nothing to withdraw")

	cast(chain.ProposeOrder(ending.Address, 2), "a", "b")
	cast(chain.ProposeOrder(ending.Address, 2), "c")
	const end = "have decided to end the ledger, but block 4 with the deciding vote is not final yet"
	d.want("status", exitSuccess, removal+".*"+end)
	d.want("validator list", exitSuccess, end)
	d.want("doctor", exitFailure, "problem +the validators "+end)
	d.want("validator withdraw --key a", exitFailure, "came too late.*"+removal+".*"+end)
	d.want("validator withdraw --key c", exitFailure, "came too late: the validators "+end)
	d.want("validator withdraw "+string(ending.Address)+" --key d", exitSuccess, "nothing to withdraw.*"+end)
	d.want("validator propose "+string(ending.Address)+" --power 2 --key d", exitFailure, "not needed.*block 4, which is not final yet")
}

func TestBondWithoutASeatGetsAWarning(t *testing.T) {
	user := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) {
		p := &cfg.Params
		p.Consensus = "stake"
		p.InitialDifficulty = 1
		p.EpochBlocks = 10
		p.UnbondingBlocks = 20
		p.MinBond = 100
		p.Allocations = map[chain.Address]uint64{user.Address(): 1000}
		p.Validators = chain.Validators{}
		for len(p.Validators) < chain.MaxValidators {
			p.Validators[keys.Generate().Address()] = 200
		}
	})
	c, _ := d.sender("desk", user)
	const taken = "^warning: this leaves you with a bond of 150, .* all 100 seats are taken, .* at least 201 .*bond 51 more.*pending"
	d.want("validator bond 150 --key desk", exitSuccess, taken)
	warning, err := job.CheckSeat(t.Context(), c, d.node.Rules(), chain.Transaction{From: user.Address(), Amount: 51})
	if warning != nil || err != nil {
		t.Errorf("want no warning for a bond that wins a seat together with the waiting one, got %v, %v", warning, err)
	}
}
