package compat_test

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const servingGenesis = "--genesis serving/genesis.json"

// startServe starts the command serve beside a node. One request gives up after a second.
func (n *process) startServe() *process {
	s := n.launch("serve --address 127.0.0.1:0 --timeout 1s --log-level error --data-dir serving/client --api", n.hostPort(),
		"--token-file serving/client/api.token --tsa-token-file serving/client/tsa.token")
	s.dataDir = "serving/client"
	return s
}

// post sends a body to serve, with the token in a file of its data directory.
func (n *process) post(path, tokenFile, body string, header http.Header) (status int, answer string) {
	n.t.Helper()
	req, err := http.NewRequestWithContext(n.t.Context(), "POST", n.url+path, strings.NewReader(body))
	check(n.t, err)
	req.Close, req.Header = true, header
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(readFile(n.t, n.dir, n.dataDir, tokenFile)))
	resp, err := http.DefaultClient.Do(req)
	check(n.t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	check(n.t, err)
	return resp.StatusCode, string(raw)
}

// recordText asks serve for a record. All requests have the same Idempotency-Key.
func (n *process) recordText(text string) (status int, answer string) {
	return n.post("/v1/records", "api.token", `{"text":"`+text+`"}`, http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {"event"}})
}

// stampReport asks serve for a time-stamp of report.txt until it grants one, as a busy machine may not.
func (n *process) stampReport(file string) {
	const query = "30360201013031300d060960864801650304020105000420" // a TimeStampReq up to its SHA-256
	der, err := hex.DecodeString(query)
	check(n.t, err)
	sum := sha256.Sum256([]byte(readFile(n.t, n.dir, "report.txt")))
	nodetest.Await(n.t, "a valid time-stamp", func() bool {
		_, reply := n.post("/tsa/receipt", "tsa.token", string(der)+string(sum[:]), http.Header{"Content-Type": {"application/timestamp-query"}})
		n.write(file, reply)
		return n.command("verify", file, "--file report.txt --api off", servingGenesis).Run() == nil
	})
}

// keepItems leaves the proofs of an aggregated text and an aggregated file.
func (n *process) keepItems() {
	for _, item := range []struct{ proof, query, mediaType, body, flags string }{
		{"serving/text-item.json", "", "application/json", `{"text":"opened"}`, "--text opened"},
		{"serving/file-item.json", "?name=report.txt", "application/octet-stream", readFile(n.t, n.dir, "report.txt"), "--file report.txt"},
	} {
		nodetest.Await(n.t, "the proof of an item", func() bool {
			status, proof := n.post("/v1/items"+item.query, "api.token", item.body, http.Header{"Content-Type": {item.mediaType}})
			n.write(item.proof, proof)
			return status != http.StatusServiceUnavailable
		})
		n.keepOutput("verify", item.proof, item.flags, "--api off", servingGenesis)
	}
}

// journal returns the text of the journal of serve.
func (p *program) journal() string {
	paths, err := filepath.Glob(filepath.Join(p.dir, "serving/client/serve/*.journal"))
	if check(p.t, err); len(paths) != 1 {
		p.t.Fatalf("want one journal, got %q", paths)
	}
	return readFile(p.t, paths[0])
}

// useServe notes the routes and metrics of serve. It leaves a time-stamp, the authority's key, and
// a request that waits in the journal. It also leaves a finished one, so that later versions have to
// open the journal's tables, but they may have forgotten that request after seven days.
func (p *program) useServe() {
	p.newKey("serving/client")
	p.run("genesis new serving/genesis.json --chain-id serving --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir serving/node"))
	n := p.start("serving/node", servingGenesis, "--mine-empty")
	s := n.startServe()
	s.stampReport("serving/report.tsr")
	p.keepOutput("verify", "serving/report.tsr --file report.txt", servingGenesis)
	if p.facts["flag serve --item-rate VALUE"] {
		s.keepItems()
	}
	nodetest.Await(p.t, "the receipt of a request", func() bool {
		status, _ := s.post("/v1/records", "api.token", `{"text":"done"}`, http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {"finished"}})
		return status == http.StatusOK
	})
	_, certificates := s.get("/tsa/certificates")
	p.write("serving/tsa.pem", certificates)
	s.stop()
	n.stop()
	n = p.start("serving/node", "--mine=false")
	s = n.startServe()
	if status, answer := s.recordText("first"); status != http.StatusServiceUnavailable {
		p.t.Fatalf("want a request that waits, got %d %s", status, answer)
	}
	nodetest.Await(p.t, "the request in the journal", func() bool { return strings.Contains(p.journal(), `"data":"first"`) })
	s.listMetrics(false)
	all := p.facts
	p.facts = facts{} // a node has some of the same paths
	s.listRoutes()
	for fact := range p.facts {
		all.add("serve %s", fact)
	}
	p.facts = all
	s.stop()
	n.stop()
}

// resumeServe checks that serve knows the request of useServe, and is the same authority.
func (p *program) resumeServe() {
	journal := p.journal()
	n := p.start("serving/node", "--mine-empty --reach=false")
	defer n.stop()
	s := n.startServe()
	defer s.stop()
	if status, answer := s.recordText("second"); status != http.StatusUnprocessableEntity {
		p.t.Fatalf("want other data under the same Idempotency-Key refused, got %d %s", status, answer)
	}
	nodetest.Await(p.t, "the receipt of the request that waited", func() bool {
		status, receipt := s.recordText("first")
		p.write("serving/receipt.json", receipt)
		return status == http.StatusOK
	})
	p.run("verify serving/receipt.json --api off", servingGenesis)
	signature := values(p.t, readFile(p.t, p.dir, "serving/receipt.json"))["$.transaction.signature"]
	if !strings.Contains(journal, `"signature":"`+signature+`"`) {
		p.t.Errorf("want the receipt of the journal's record, got one with the signature %q", signature)
	}
	if _, got := s.get("/tsa/certificates"); got != readFile(p.t, p.dir, "serving/tsa.pem") {
		p.t.Errorf("want the authority's certificate of serving/tsa.pem, got\n%s", got)
	}
	s.stampReport("serving/later.tsr")
}

// The files of a release take the same way in readFiles.
func TestServeOfTheScenarioIsResumed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.write("report.txt", "stamped")
	p.useServe()
	if tables, _ := filepath.Glob(filepath.Join(p.dir, "serving/client/serve/*.journal.tables/*.table")); len(tables) == 0 {
		t.Error("the scenario leaves no table of request keys")
	}
	p.resumeServe()
}
