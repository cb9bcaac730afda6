package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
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
	off := filepath.Join(d.dir, "off.toml")
	write(t, off, `api = ""`)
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
		d.want(line+" --api=", exitUsage, "^lp2pnode: --api is empty")
		d.want(line+" --config "+off, exitSuccess, "^VALID")
		d.want(line+" --config "+config+" --api off", exitSuccess, "^VALID")
	}
	d.want("verify "+example+"report.json --genesis "+example+"genesis.json --api "+refusing.URL, exitUsage,
		"^NOT PROVED YET: [^\n]*but the node requires a valid token or password\n")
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

func TestNodeThatHasTimedOutIsNotAskedAgain(t *testing.T) {
	d, usual := newHome(t)
	server := d.serveUnion(usual+"-union", keys.Generate())
	o, err := parse(t, []string{"HOME=" + d.dir}).options("data-dir")
	if err != nil {
		t.Fatal(err)
	}
	facts := &o.location.facts
	facts.clients = map[string]*client.Client{}
	facts.addDirectories(o.env, usual)
	v := &verifier{cli: &cli{options: o}}
	located := client.New(server.URL)
	ask := func(timeout time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			hanging := client.New(server.URL)
			hanging.HTTP.Transport = hangingTransport{}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			facts.askAddress(ctx, hanging)
		})
	}
	ask(0) // Another node has used up the time.
	if got := v.localNodes(t.Context(), located); len(got) != 2 {
		t.Errorf("want the node at its address and by its directory, got %d nodes", len(got))
	}
	ask(searchTimeout)
	if got := v.localNodes(t.Context(), located); len(got) > 0 {
		t.Errorf("want no node after the timeout, got %d", len(got))
	}
}

// hangingTransport answers no request.
type hangingTransport struct{}

func (hangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}
