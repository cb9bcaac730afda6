package main

import (
	"context"
	"encoding/json"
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
		d.env = append(d.env, "LP2P_TOKEN=revoked")
		d.want(line, exitUsage, "^(NOT PROVED YET|lp2pnode): .*--api off")
		d.want(line+" --api off", exitSuccess, "^VALID")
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
	for variable, flags := range map[string]string{"LP2P_TOKEN=x": "", "LP2P_GENESIS=missing.json": " --genesis " + filepath.Join(cfg.DataDir, node.GenesisFile)} {
		(&desk{t: t, dir: d.dir, env: append([]string{variable}, d.env...)}).want(verify+flags, exitSuccess, "^VALID: withdrawn")
	}
	d.want("verify @r1 --file @v1", exitUsage, "no node with an API runs your default")
	d.want(verify+" --api off", exitSuccess, "^VALID: [^:]*v1 was on record.*cannot show whether")
	other := &desk{t: t, dir: d.dir, env: newDesk(t, func(cfg *node.Config) { cfg.Params.ChainID = "other" }).env}
	other.want(verify, exitUsage, "^NOT PROVED YET: [^\n]*the node keeps another chain\n.*--api off")
	server.Close()
	d.want(verify+own, exitSuccess, "^VALID: [^:]*v1 was on record.*cannot show whether")
}

func TestNodeOfAnotherChainThanTheSettingProvesNothing(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	write(t, filepath.Join(d.dir, "own.json"), string(d.node.Rules().Params.Canonical()))
	write(t, filepath.Join(d.dir, "union.json"), string(chainNamed("union").Canonical()))
	write(t, filepath.Join(d.dir, "union.toml"), `genesis = "union.json"`)
	write(t, filepath.Join(d.dir, "report"), "one")
	d.want("record @report", exitSuccess, "pending")
	id := d.last
	d.mine(5)
	d.want("receipt "+id+" --at 2 --out @r", exitSuccess, "")
	const verify = "verify @r --file @report"
	d.want(verify, exitUsage, "^NOT PROVED YET: [^\n]*fewer than 6 confirmations")
	d.mine(1)
	d.want(verify, exitSuccess, "^VALID")
	d.want(verify+" --config @union.toml", exitUsage, "^NOT PROVED YET: .*union.json, which [^ ]*union.toml:1 names")
	block, err := d.node.Ledger().Store().HashAt(1)
	if err != nil {
		t.Fatal(err)
	}
	env := d.env
	for file, reason := range map[string]string{"union.json": "union.json, which LP2P_GENESIS names", "missing.json": "LP2P_GENESIS: .*missing.json"} {
		d.env = append([]string{"LP2P_GENESIS=" + filepath.Join(d.dir, file)}, env...)
		d.want(verify, exitUsage, "^NOT PROVED YET: .*"+reason)
		d.want(verify+" --predecessor @union.json", exitUsage, "^NOT PROVED YET: .*"+reason)
		d.want("verify --html", exitUsage, "^lp2pnode: .*"+reason)
		for _, flags := range []string{"--genesis @own.json", "--trust " + block.String(), "--predecessor @own.json"} {
			d.want(verify+" --current "+flags, exitSuccess, "^VALID")
		}
	}
	d.env = append([]string{"LP2P_GENESIS=" + filepath.Join(d.dir, "own.json")}, env...)
	d.want(verify, exitSuccess, "^VALID")
}

func TestAuditTakesNoNodeOfAnotherChainThanTheSetting(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		d := &desk{t: t, env: h.env, dir: h.dir}
		api := " --api " + virtualAddress(0)
		write(t, filepath.Join(h.dir, "own.json"), string(h.nodes[0].Rules().Params.Canonical()))
		write(t, filepath.Join(h.dir, "other.json"), string(chainNamed("other").Canonical()))
		d.want("record @app.log --lines --key log --receipt @app.jsonl"+api, exitSuccess, "")
		var key struct{ From string }
		_, out, _ := execute(t, h.env, "verify", filepath.Join(h.dir, "app.jsonl"), "--json", "--api", virtualAddress(0))
		h.check(json.Unmarshal([]byte(out), &key))
		d.want("records --gapless --receipts @export --from "+key.From+api, exitSuccess, "")
		series := "verify @app.jsonl --series" + api
		export := "verify @export --gapless --from " + key.From + api
		d.env = append([]string{"LP2P_GENESIS=" + filepath.Join(h.dir, "own.json")}, h.env...)
		d.want(export, exitSuccess, "^VALID")
		d.want(series, exitUsage, "^NOT PROVED YET: [^\n]*its start has no receipt") // as it was begun by hand
		d.env = append([]string{"LP2P_GENESIS=" + filepath.Join(h.dir, "other.json")}, h.env...)
		for _, line := range []string{series, export} {
			d.want(line, exitUsage, "^NOT PROVED YET: .*node_silent: [^\n]*which LP2P_GENESIS names")
		}
		d.want(export+" --genesis @own.json", exitSuccess, "^VALID")
	})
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
