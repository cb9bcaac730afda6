package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNamedNodeWithoutAnAnswerLeavesAVerdictUnproved(t *testing.T) {
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer refusing.Close()
	d := &desk{t: t, dir: t.TempDir()}
	const example = "../../chain/record/testdata/example/"
	text := (&verifyTrial{t: t}).read(example + "report.json")
	r, err := chain.DecodeReceipt([]byte(strings.TrimSpace(text)))
	if err != nil {
		t.Fatal(err)
	}
	export := filepath.Dir(verifyInput(t, []byte(text)))
	config := filepath.Join(d.dir, "node.toml")
	write(t, config, fmt.Sprintf("api = %q\n", refusing.URL))
	stopped := "LP2P_DATA_DIR=" + filepath.Join(d.dir, "stopped")
	for _, line := range []string{
		"verify " + example + "report.json --genesis " + example + "genesis.json",
		"verify " + example + "report.json --trust " + r.Tip.Hash.String(),
		"verify " + export + " --gapless --genesis " + example + "genesis.json --from " + string(r.Transaction.From),
	} {
		for _, named := range []struct {
			env   []string
			flags string
		}{
			{flags: " --api " + refusing.URL},
			{env: []string{"LP2P_API=" + refusing.URL}},
			{flags: " --config " + config},
			{env: []string{"LP2P_API=" + refusing.URL, "LP2P_TOKEN=one,two"}, flags: " --api " + refusing.URL + "/a," + refusing.URL + "/b," + refusing.URL + "/c"},
		} {
			d.env = slices.Concat([]string{"HOME=" + d.dir, stopped}, named.env)
			d.want(line+named.flags, exitUsage, "^(NOT PROVED YET|lp2pnode): .*--api off")
		}
		d.env = []string{"HOME=" + d.dir, stopped}
		d.want(line, exitSuccess, "^VALID")
		d.want(line+" --config "+config+" --api off", exitSuccess, "^VALID")
	}
}

func TestOwnNodeIsAskedBesideATrustAnchor(t *testing.T) {
	d, usual := newHome(t)
	server := httptest.NewUnstartedServer(nil)
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS, cfg.APIURL = usual+"-ledger", vfs.Default, "http://"+server.Listener.Addr().String()
	cfg.Params.InitialDifficulty = 2
	cfg.Mine = true // so it needs no peers; it does not run
	d.node = nodetest.Open(t, cfg)
	server.Config.Handler = api.New(d.node, api.Config{})
	server.Start()
	defer server.Close()

	d.env = []string{"HOME=" + d.dir}
	own := " --data-dir " + cfg.DataDir
	write(t, filepath.Join(d.dir, "v1"), "one")
	d.want("key new default --no-passphrase"+own, exitSuccess, "address")
	d.want("record @v1 --subject report"+own, exitSuccess, "pending")
	d.mine(7)
	d.want("find @v1 --receipt @r1"+own, exitSuccess, "wrote")
	d.want("withdraw report"+own, exitSuccess, "pending")
	d.mine(1)
	block, err := d.node.Ledger().Store().HashAt(1)
	if err != nil {
		t.Fatal(err)
	}
	verify := "verify @r1 --file @v1 --trust " + block.String()
	d.want(verify+own, exitSuccess, "^VALID: withdrawn")
	d.want("chain use "+cfg.DataDir, exitSuccess, "")
	d.want(verify, exitSuccess, "^VALID: withdrawn")
	d.want("chain use "+usual, exitSuccess, "") // whose node is stopped
	d.want(verify, exitSuccess, "^VALID: withdrawn")
	d.want("verify @r1 --file @v1", exitUsage, "no node with an API runs your default")
	d.want(verify+" --api off", exitSuccess, "^VALID: [^:]*v1 was on record.*cannot show whether")
	other := &desk{t: t, dir: d.dir, env: newDesk(t, func(cfg *node.Config) { cfg.Params.ChainID = "other" }).env}
	other.want(verify, exitUsage, "^NOT PROVED YET: [^\n]*the node keeps another chain\n.*--api off")
	server.Close()
	d.want(verify+own, exitSuccess, "^VALID: [^:]*v1 was on record.*cannot show whether")
}
