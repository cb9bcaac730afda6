package system_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// gatewayCrash is a gateway that is killed while it submits a record, and the programs that find its directory.
type gatewayCrash struct {
	crashed, command, successor string // programs
	copy                        string // what is left of the pending record in the outbox: whole, empty, missing or torn
}

// Release 3df3bd2 knows neither unsynced copies in the outbox nor a mark that is saved late.
func TestGatewayAndAReleaseTakeOverAfterEachOthersCrash(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const today = "lp2pnode"
	old := builtRelease(t, "3df3bd2")
	cases := map[string]gatewayCrash{
		"back":    {today, old, old, "whole"},
		"forward": {old, today, today, "whole"},
	}
	if tier.Size(0, 1, 1) > 0 {
		cases["the release's command alone"] = gatewayCrash{today, old, today, "whole"}
		for _, state := range []string{"empty", "missing", "torn"} {
			cases["back with a copy that is "+state] = gatewayCrash{today, old, old, state}
		}
	}
	genesis, node := soleValidator(t, 100*time.Millisecond)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) { c.run(t, genesis, node) })
	}
}

func (c gatewayCrash) run(t *testing.T, genesis string, node *process) {
	const settled, pending = 0, 1 // request keys, which have the same text
	key := newBenchKey(t.Name(), 0)
	dir := importKey(t, key)
	front, cuts, hasCut := submissionCutter(t, node)
	s := startServeOf(t, c.crashed, nil, dir, "--api", front, "--genesis", genesis)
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
	record := func(program string) ([]byte, error) {
		return exec.Command(program, "record", "--text", eventText(pending), "--wait", "--json", "--data-dir", dir, "--api", node.API.URL()).Output()
	}
	var err error
	switch c.copy {
	case "empty":
		err = os.Truncate(files[0], 0)
	case "missing":
		err = os.Remove(files[0])
	case "torn": // The release signs nothing, and names the file that the user has to remove.
		if err := os.Truncate(files[0], 100); err != nil {
			t.Fatal(err)
		}
		out, refusal := record(c.command)
		if exit, ok := refusal.(*exec.ExitError); !ok || !strings.Contains(fmt.Sprintf("%s%s", out, exit.Stderr), filepath.Base(files[0])) {
			t.Fatalf("want a refusal that names the copy, got %v: %s", refusal, out)
		}
		err = os.Remove(files[0])
	}
	if err != nil {
		t.Fatal(err)
	}

	var sent struct{ ID chain.Hash }
	if out, err := record(c.command); err != nil || json.Unmarshal(out, &sent) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	account, err := node.API.Account(t.Context(), key.address)
	if hasForwarded := err == nil && account.Nonce == 3; hasForwarded != (c.copy == "whole") {
		t.Errorf("the command has to submit a whole copy before its own record, but the account is %+v, %v", account, err)
	}

	cuts.Store(false)
	s.program = c.successor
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
