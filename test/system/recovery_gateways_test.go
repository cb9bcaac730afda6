package system_test

import (
	"bytes"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// Both gateways name all four nodes. The lost nodes come first in the list.
func TestGatewaysGoOnOnceAnAgreedRecoveryIsNamed(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel()
	c := consortiumOf(t, "lp2pnode", 0)
	nodes := c.start(t, "", "--reach=false").nodes
	lost, rest := nodes[2:], nodes[:2]
	list := strings.Join([]string{lost[0].API.URL(), lost[1].API.URL(), rest[0].API.URL(), rest[1].API.URL()}, ",")
	var gateways []*serveProcess
	for i := range 2 {
		gateways = append(gateways, startServe(t, importKey(t, c.writers[i]), "--api", list, "--timeout", "5s"))
	}
	hash := "none"
	record := func(text string) {
		for _, g := range gateways {
			var receipt []byte
			nodetest.Await(t, "a receipt for "+text, func() bool {
				status, body, err := postRecord(t.Context(), http.DefaultClient, "http://"+g.host, g.token, text, text)
				receipt = body
				return err == nil && status == http.StatusOK
			})
			if verdict := verifyAt(t, rest[1], hash, receipt); !strings.HasPrefix(verdict, "VALID: ") {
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
	hash = rest[0].Status().Recoveries[0].String()
	for _, g := range gateways {
		if status, body, err := postRecord(t.Context(), http.DefaultClient, "http://"+g.host, g.token, "after", "after"); status != http.StatusServiceUnavailable {
			t.Errorf("want no receipt before the recovery is named, got status %d, %s and %v", status, body, err)
		}
		nodetest.Await(t, "the hash in the gateway's log", func() bool { return strings.Contains(g.log.String(), hash) })
		g.restartWith("LP2P_RECOVERY=" + hash)
	}
	record("after")
	record("before")
}

// verifyAt returns the verdict of a node on a receipt, once that node has its blocks.
func verifyAt(t *testing.T, p *process, recovery string, receipt []byte) (verdict string) {
	nodetest.Await(t, "the blocks of a receipt", func() bool {
		verify := exec.CommandContext(t.Context(), "lp2pnode", "verify", "-", "--api", p.API.URL(), "--recovery", recovery)
		verify.Stdin = bytes.NewReader(receipt)
		out, err := verify.Output()
		verdict = string(out)
		return exitCode(err) != 2
	})
	return verdict
}
