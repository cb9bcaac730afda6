package main

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestClientsCannotUseUpTheFilesOfANode opens more connections of each kind than the node may open files.
func TestClientsCannotUseUpTheFilesOfANode(t *testing.T) {
	tier.Need(t, tier.Processes)
	const files = 128
	genesis := t.TempDir() + "/g.json"
	if code, _, errs := execute(t, nil, "genesis", "new", genesis, "--interval", "1s", "--difficulty", "1000", "--window", "0"); code != exitSuccess {
		t.Fatal(errs)
	}
	p := nodetest.StartProcess(t, "lp2pnode", "--genesis", genesis, "--mine-alone", "--max-hashrate", "10000", "--reach=false")
	if err := unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: files, Max: files}, nil); err != nil {
		t.Fatal(err)
	}
	for _, request := range []string{
		"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"GET /li",
		"GET /v1/events?kinds=final HTTP/1.1\r\nHost: localhost\r\n\r\n",
	} {
		for range files + 10 {
			conn, err := net.Dial("tcp", strings.TrimPrefix(p.API.URL(), "http://"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			fmt.Fprint(conn, request)
		}
		p.API.HTTP.CloseIdleConnections()
		resp, err := p.API.HTTP.Get(p.API.URL() + "/livez")
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("/livez after %q: %+v, %v", request, resp, err)
		}
		_ = resp.Body.Close()
	}
	nodetest.AwaitHeight(t, p.Status().Height+2, p)
	if log := p.Log(); strings.Contains(log, "too many open files") || !strings.Contains(log, "the API has too many connections") {
		t.Errorf("want a warning about connections and no lack of files, got\n%s", log)
	}
}
