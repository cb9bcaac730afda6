package system_test

import (
	"bytes"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// Both gateways name all four nodes, and neither is restarted or has --recovery. The lost nodes come first in the list.
func TestGatewaysGoOnAfterAProperRecoveryWithoutAFlag(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel()
	c := consortiumOf(t, "lp2pnode", 0)
	nodes := c.start(t, "", "--reach=false").nodes
	lost, rest := nodes[2:], nodes[:2]
	list := strings.Join([]string{lost[0].API.URL(), lost[1].API.URL(), rest[0].API.URL(), rest[1].API.URL()}, ",")
	var gateways []*serveProcess
	for i, program := range []string{"lp2pnode", "lp2pnode"} {
		gateways = append(gateways, startServeOf(t, program, nil, importKey(t, c.writers[i]), "--api", list, "--timeout", "5s"))
	}
	record := func(text string) {
		for _, g := range gateways {
			var receipt []byte
			nodetest.Await(t, "a receipt for "+text, func() bool {
				status, body, err := postRecord(t.Context(), http.DefaultClient, "http://"+g.host, g.token, text, text)
				receipt = body
				return err == nil && status == http.StatusOK
			})
			if verdict := verifyAt(t, rest[1], receipt); !strings.HasPrefix(verdict, "VALID: ") {
				t.Errorf("%s of %s: %s", text, g.program, verdict)
			}
		}
	}
	record("before")

	for _, p := range lost {
		p.Stop()
	}
	rest[0].command("record", "--text", "waits", "--wait=false", "--data-dir", importKey(t, c.writers[2]))
	for _, p := range rest {
		p.awaitBlockToRecover()
	}
	file := filepath.Join(t.TempDir(), "recovery.json")
	rest[0].command("validator", "recover", "--validator", string(c.validators[0].address), "--validator", string(c.validators[1].address), "--out", file)
	for _, p := range rest {
		p.Args = append(p.Args, "--api", p.host())
		p.Stop()
		command(t, "validator", "recover", file, "--data-dir", p.Dir)
	}
	rest[0].run()
	rest[1].Args = append(rest[1].Args, "--bootstrap", rest[0].Addr())
	rest[1].run()
	record("after")
	record("before")
	for _, g := range gateways {
		if log := g.log.String(); !strings.Contains(log, "depend on the recovery") {
			t.Errorf("want a warning of %s, got\n%s", g.program, log)
		}
	}
}

// verifyAt returns the verdict of a node on a receipt, once that node has its blocks.
func verifyAt(t *testing.T, p *process, receipt []byte) (verdict string) {
	nodetest.Await(t, "the blocks of a receipt", func() bool {
		verify := exec.CommandContext(t.Context(), "lp2pnode", "verify", "-", "--api", p.API.URL())
		verify.Stdin = bytes.NewReader(receipt)
		out, err := verify.Output()
		verdict = string(out)
		return exitCode(err) != 2
	})
	return verdict
}
