package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestOnlyANodeThatTheUserMeansVotesToEnd(t *testing.T) {
	const address = "127.0.0.1:1" // Nothing is sent there.
	d, usual := newHome(t)
	own := usual + "-union"
	stranger := filepath.Join(t.TempDir(), "north")
	putChain(t, own, "union")
	putChain(t, stranger, "union")
	want := func(nodeDir string, given map[string]value, refusal string) {
		t.Helper()
		o := &options{env: environment(d.env), values: map[string]value{"api": {source: fromDefault}, "data-dir": {source: fromDefault}}}
		maps.Copy(o.values, given)
		o.node.DataDir = o.values["data-dir"].text
		o.location.facts.addDirectories(o.env, usual)
		err := o.requireMeantNode(&client.Status{Genesis: describeChain(own).Genesis, DataDir: nodeDir}, client.New(address))
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("the node of %s with %v: want %q, got %v", nodeDir, given, refusal, err)
		}
	}
	want(own, nil, "")
	want(stranger, nil, "nothing was sent: pass --data-dir "+shellQuote(own)+" for chain union")
	want("", nil, "nothing was sent")
	want(stranger, map[string]value{"api": {text: address, source: fromEnvironment}}, "")
	want(stranger, map[string]value{"data-dir": {text: stranger, source: fromFlag}}, "")
	want(stranger, map[string]value{"data-dir": {text: own, source: fromEnvironment}}, "does not use "+own)
	want(stranger, map[string]value{"data-dir": {text: own, source: fromFlag}, "api": {text: address, source: fromEnvironment}}, "does not use "+own)

	putChain(t, usual+"-east", "union")
	want(own, nil, "nothing was sent")
	d.want("chain use "+own, exitSuccess, "")
	want(own, nil, "")
}

func TestChainEndAndDoctorDoNotTakeAnotherNodeForThatOfADirectory(t *testing.T) {
	d, _ := newEndingDesk(t)
	stopped := filepath.Join(d.dir, "stopped")
	cfg := nodetest.Config()
	cfg.Params = d.node.Rules().Params
	cfg.DataDir = stopped
	cfg.FS = vfs.Default
	created, err := node.OpenDirectory(cfg, node.Create)
	if err == nil {
		err = created.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	d.want("chain end test --data-dir "+stopped, exitFailure, "^lp2pnode: the node at .* does not use .*stopped, so nothing was sent")
	d.want("doctor --listen /ip4/127.0.0.1/tcp/0 --reach=false --data-dir "+stopped, exitFailure, "^node +ok +no node uses .*ports +problem")
}

func TestCommandsAtASuccessorPointToTheEarlierLedger(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	old := d.startLedger("union")
	if err := os.Mkdir(d.path("logs"), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, d.path("prices.txt"), "100\n")
	d.want("record @prices.txt --subject prices --receipt @prices.json", exitSuccess, "")
	d.appendTo("logs/app.log", "one\n")
	follower := d.inBackground("record", d.path("logs/app.log"), "--lines", "--follow", "--subject", "app", "--receipt", d.path("app.jsonl"))
	d.awaitValid("app.jsonl", "logs/app.log", "union.json")
	follower(true)
	d.want("chain end union", exitSuccess, "")

	d.appendTo("logs/app.log", "two\n")
	d.want("verify @app.jsonl --series --file @logs", exitUsage, "no further receipt will come. Audit the copies that lp2pnode receipt trim")
	d.want("verify @app.jsonl --file @logs/app.log", exitUsage, "no further receipt will come.*lp2pnode receipt trim")
	d.want("record --text late --data-dir "+t.TempDir(), exitFailure, "^lp2pnode: the ledger has ended")

	d.startLedger("union-2027", "union")
	const advice = "if you mean the earlier ledger union, pass the --data-dir or the --api of its node"
	for _, line := range []string{"find @prices.txt", "history prices", "withdraw prices"} {
		d.want(line, exitFailure, advice)
	}
	const verify = "verify @prices.json --current --predecessor @union.json"
	d.want(verify, exitUsage, "Name a node of that earlier ledger with --api")
	d.want(verify+" --api "+old.URL, exitSuccess, "^VALID")
}

func TestAGatewayOfAnEndedLedgerIsNotReadyAndIssuesNoTimestamps(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	d.startLedger("union")
	d.want("chain end union", exitSuccess, "")
	ctx, cancel := context.WithCancel(t.Context())
	banner, out := io.Pipe()
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		defer out.Close()
		args := []string{"serve", "--address", "127.0.0.1:0", "--token-file", d.path("serve.token"), "--tsa-token-file", d.path("tsa.token")}
		run(ctx, args, d.env, nil, out, t.Output())
	})
	line, _ := bufio.NewReader(banner).ReadString('\n') // Without a line, the requests fail.
	running.Go(func() { _, _ = io.Copy(io.Discard, banner) })
	url := regexp.MustCompile(`http://[^/\s]+`).FindString(line)

	var health *client.Health
	var err error
	nodetest.Await(t, "the end of the start, which follows the banner", func() bool {
		health, err = client.New(url).Ready(ctx)
		return err != nil || !slices.ContainsFunc(health.Checks, func(c client.Check) bool { return c.Name == "start" })
	})
	hasCode := func(c client.Check) bool { return !c.OK && c.Code == string(client.CodeLedgerEnded) }
	if err != nil || health.OK || !slices.ContainsFunc(health.Checks, hasCode) {
		t.Errorf("want a failed check with the code %s, got %+v, %v", client.CodeLedgerEnded, health, err)
	}

	token, err := os.ReadFile(d.path("tsa.token"))
	if err != nil {
		t.Fatal(err)
	}
	// This is the DER of a request of version 1, up to its SHA-256 hash.
	const header = "\x30\x36\x02\x01\x01\x30\x31\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01\x05\x00\x04\x20"
	hash := sha256.Sum256([]byte("late"))
	response, err := http.Post(url+"/tsa?token="+strings.TrimSpace(string(token)), "application/timestamp-query", strings.NewReader(header+string(hash[:])))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if reply, err := io.ReadAll(response.Body); err != nil || !bytes.Contains(reply, []byte("the authority's ledger has ended")) {
		t.Errorf("want a refusal that names the end, got %q, %v", reply, err)
	}
}
