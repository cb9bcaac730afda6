package main

import (
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// mistypedAddress is well-formed, but can have no key.
const mistypedAddress = "12D3KooWFRRpgvZnNmq54nbHKzX32DtnaRTgjnytGFXLGYeLe5ei"

// refusedForQuorum matches the whole output of an order that a script may not send.
const refusedForQuorum = "^lp2pnode: nothing was sent, because this change would lose the quorum[^\n]*on a terminal\n$"

// newDeskWithOwnKey returns a desk whose commands can sign with the key of its node, which has no peers.
func newDeskWithOwnKey(t *testing.T, change func(p *chain.Params, own chain.Address)) *desk {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir = node.DefaultConfig().FS, t.TempDir()
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Consensus, cfg.Params.InitialDifficulty = "authority", 1
	change(&cfg.Params, own)
	server := httptest.NewUnstartedServer(nil)
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	n := nodetest.Open(t, cfg)
	server.Config.Handler = api.New(n, api.Config{Token: n.APIToken()})
	server.Start()
	t.Cleanup(server.Close)
	return &desk{t: t, node: n, env: []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + cfg.DataDir}, dir: t.TempDir()}
}

func (d *desk) wantEmptyPool() {
	d.t.Helper()
	if got := d.node.Ledger().Pool().Len(); got > 0 {
		d.t.Errorf("the refused commands have sent %d transactions", got)
	}
}

func TestScriptCannotLoseTheQuorumOrAddAKeylessValidator(t *testing.T) {
	d := newDeskWithOwnKey(t, func(p *chain.Params, own chain.Address) {
		p.Validators = chain.Validators{own: 5, mistypedAddress: 2}
	})
	absent, keyless := keys.Generate().Address(), chain.AddressOf(append([]byte{2}, make([]byte, 31)...))
	send := "send " + string(chain.SystemAddress) + " 0 --key own --text "
	d.want("key import own "+filepath.Join(environment(d.env).get("LP2P_DATA_DIR"), "node.key")+" --no-passphrase", exitSuccess, "")
	d.want("validator propose "+string(absent), exitFailure, refusedForQuorum)
	d.want("validator propose "+string(absent), exitFailure, "first needs lp2pnode member add")
	d.want(send+chain.ProposeOrder(absent, 1), exitFailure, refusedForQuorum)
	for _, line := range []string{
		"validator propose " + string(keyless),
		"validator propose " + string(ending.Address), // with too little power to end the ledger
		send + chain.ProposeOrder(keyless, 1),
		"validator recover --out @recovery.json --validator " + string(keyless),
		"validator recover --reopen --out @recovery.json --validator " + string(keyless) + "=2",
	} {
		d.want(line, exitUsage, "^lp2pnode: [^\n]*no key can have the address[^\n]*\n$")
	}
	d.want("validator recover --out @recovery.json --validator "+string(ending.Address), exitUsage, "the keyless validator that ends a ledger")
	d.wantEmptyPool()
	d.want("validator propose "+mistypedAddress+" --power 1", exitSuccess, "")
	d.want("validator propose "+mistypedAddress+" --power 0", exitSuccess, "")
}

func TestScriptDoesNotEndALedgerByRemovingAValidator(t *testing.T) {
	other := keys.Generate().Address()
	d := newDeskWithOwnKey(t, func(p *chain.Params, own chain.Address) {
		p.Validators = chain.Validators{own: 2, other: 1, ending.Address: 1}
	})
	d.want("validator propose "+string(other)+" --power 0", exitFailure, "nothing was sent, because this change would lose the quorum.*validator list, or confirm")
	d.wantEmptyPool()
}

func TestExpulsionThatLosesTheQuorumTakesNoStep(t *testing.T) {
	north, south := keys.Generate().Address(), keys.Generate().Address()
	d := newDeskWithOwnKey(t, func(p *chain.Params, own chain.Address) {
		p.Validators = chain.Validators{own: 1, north: 1, south: 1}
		p.Organisations = map[string]chain.Address{"north": keys.Generate().Address(), "south": keys.Generate().Address()}
	})
	d.want("expel north --node "+string(north), exitFailure, refusedForQuorum)
	d.want("expel north --node "+string(north), exitFailure, "validator list, or confirm")
	d.wantEmptyPool()
}

func TestExpulsionFromAnEndedLedgerDoesNotWarnOfFinality(t *testing.T) {
	cfg := endingtest.Config()
	cfg.NodeSigner = nil
	cfg.FS, cfg.DataDir = node.DefaultConfig().FS, t.TempDir()
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{own: 1}
	server := httptest.NewUnstartedServer(nil)
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	n := nodetest.Start(t, cfg)
	server.Config.Handler = api.New(n.Node, api.Config{Token: n.APIToken()})
	server.Start()
	defer server.Close()
	endingtest.End(t, n.Node)
	d := &desk{t: t, env: []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + cfg.DataDir}, dir: t.TempDir()}
	d.want("expel "+string(own), exitFailure, "^lp2pnode: [^\n]*ended")
}

func TestScriptBondsALargeAmountOnItsOwnNode(t *testing.T) {
	d := newDeskWithOwnKey(t, func(p *chain.Params, own chain.Address) {
		p.Consensus, p.EpochBlocks, p.UnbondingBlocks, p.MinBond = "stake", 10, 20, 1
		p.Validators = chain.Validators{keys.Generate().Address(): 100}
		p.Allocations = map[chain.Address]uint64{own: 1000}
	})
	d.want("validator bond 50", exitSuccess, "^transaction")
	d.want("validator bond 400", exitSuccess, "^transaction")
}

func TestNewGenesisHasNoKeylessSigner(t *testing.T) {
	d := &desk{t: t, dir: t.TempDir()}
	dir := filepath.Join(d.dir, "node")
	for flags, flag := range map[string]string{
		"--validator " + mistypedAddress + "=2":               "--validator",
		"--organisation north=" + mistypedAddress:             "--organisation",
		"--organisation north=" + string(chain.SystemAddress): "--organisation",
	} {
		d.want("genesis new @genesis.json --validator "+dir+" "+flags, exitUsage, "^lp2pnode: "+flag+": no key can have the address[^\n]*\n$")
	}
	if exists(dir) || exists(filepath.Join(d.dir, "genesis.json")) {
		t.Error("a refused command has written a file")
	}
	params := node.LANParams()
	params.Validators = chain.Validators{mistypedAddress: 1}
	write(t, filepath.Join(d.dir, "genesis.json"), string(params.Canonical()))
	d.want("genesis new @genesis.json --keep --validator "+mistypedAddress, exitSuccess, "^kept")
}
