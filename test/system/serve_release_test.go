package system_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// Release 3df3bd2 stored neither unsynced copies in the outbox nor a mark that is saved late.
func TestGatewayTakesOverAfterTheCrashOfARelease(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	old := builtRelease(t, "3df3bd2")
	genesis, node := soleValidator(t, 100*time.Millisecond)
	const settled, pending = 0, 1 // request keys, which have the same text
	key := newBenchKey(t.Name(), 0)
	dir := importKey(t, key)
	front, cuts, hasCut := submissionCutter(t, node)
	s := startServeOf(t, old, nil, dir, "--api", front, "--genesis", genesis)
	caller := &insistentClient{t: t, rules: rulesOf(t, genesis), base: "http://" + s.host, token: s.token, http: http.DefaultClient}
	first := caller.record(settled, false)

	cuts.Store(true)
	answer := make(chan chain.Hash, 1)
	go func() { answer <- caller.record(pending, false) }()
	nodetest.Await(t, "the submission", hasCut.Load)
	s.kill()
	files, _ := filepath.Glob(filepath.Join(dir, "outbox*", "*", "1-*.jsonl"))
	if len(files) != 1 {
		t.Fatalf("want the pending record in the outbox, got %q", files)
	}
	var sent struct{ ID chain.Hash }
	if out, err := exec.Command("lp2pnode", "record", "--text", eventText(pending), "--wait", "--json", "--data-dir", dir, "--api", node.API.URL()).Output(); err != nil || json.Unmarshal(out, &sent) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	account, err := node.API.Account(t.Context(), key.address)
	if err != nil || account.Nonce != 3 {
		t.Errorf("the command has to submit a whole copy before its own record, but the account is %+v, %v", account, err)
	}

	cuts.Store(false)
	s.program = "lp2pnode"
	s.start()
	ids := []chain.Hash{first, sent.ID, <-answer, caller.record(2, false)}
	if again := caller.record(settled, false); again != first {
		t.Errorf("a request key has the records %s and %s", first, again)
	}
	requireRecords(t, node.API, key.address, ids)
}

// submissionCutter returns the URL of a proxy for a node. While cuts is set, it breaks the connection of each submission.
func submissionCutter(t *testing.T, node *process) (_ string, cuts, hasCut *atomic.Bool) {
	cuts, hasCut = new(atomic.Bool), new(atomic.Bool)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.host()})
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && cuts.Load() {
			hasCut.Store(true)
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL, cuts, hasCut
}
