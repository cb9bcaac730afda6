package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestRecordSendsOnlyWhatItLists runs commands against a node that makes no blocks, and counts
// its pool after each.
func TestRecordSendsOnlyWhatItLists(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config())
	server := httptest.NewServer(api.New(n, api.Config{}))
	defer server.Close()
	env := []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "latest")
	for name, size := range map[string]int{".env": 1, "a": 40_000, "b": 2, "c": 3} {
		write(t, filepath.Join(dir, name), strings.Repeat("x", size))
	}
	if err := errors.Join(os.Symlink(dir, link), os.Symlink("b", filepath.Join(dir, "link"))); err != nil {
		t.Skipf("this system has no links: %v", err)
	}
	for _, row := range []struct {
		line         string
		status, pool int
		want         string
	}{
		{"key new --no-passphrase", exitSuccess, 0, "address"},
		{"record DIR --embed", exitFailure, 2, `env": it is hidden.*a": it is too large.*32768.*link": it is a symbolic link.*0 recorded, 2 pending, 3 left out`},
		{"record DIR --embed --hidden", exitFailure, 3, "3 pending, 2 left out.* sent 2 files before. Pass --again only if"},
		{"record DIR", exitSuccess, 7, "4 pending, 1 left out"},
		{"record DIR --json", exitSuccess, 7, `"state": "pending",\s+"reused": true`},
		{"record DIR/b", exitSuccess, 7, "pass --again.*not recorded yet"},
		{"record DIR/b --again", exitSuccess, 8, `nonce +7`},
		{"record DIR --again", exitSuccess, 12, "4 pending"},
		{"record - --embed", exitSuccess, 13, `"name":"stdin".*"text":"piped"`},
		{"record - --embed", exitSuccess, 14, `nonce +13`},
		{"record --text x --fee 1", exitFailure, 14, "balance of .* is too low"},
		{"record --replace all", exitUsage, 14, "pass --fee"},
		{"record --replace some --fee 1", exitUsage, 14, "want all, or the id"},
		{"record DIR --replace all --fee 1", exitUsage, 14, "only the fee"},
	} {
		args := strings.Fields(row.line)
		args[1] = strings.Replace(args[1], "DIR", link, 1)
		var out strings.Builder
		status := run(t.Context(), args, env, strings.NewReader("piped"), &out, &out)
		if pool := n.Ledger().Pool().Len(); status != row.status || pool != row.pool || !regexp.MustCompile("(?s)"+row.want).MatchString(out.String()) {
			t.Errorf("want %+v, got status %d, pool %d, %s", row, status, pool, &out)
		}
	}
}

// TestReceiptLeadsToTheChosenBlockOrFails asks a node that has only one receipt, and sends it for every block.
func TestReceiptLeadsToTheChosenBlockOrFails(t *testing.T) {
	raw := vectorReceipts(t)[0]
	var r chain.Receipt
	if err := json.Unmarshal(raw, &r); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(raw)
	}))
	defer server.Close()
	for at, want := range map[string]string{
		fmt.Sprint(r.Tip.Height): string(raw), strings.ToUpper(r.Tip.Hash.String()): string(raw),
		r.Header.Hash.String(): "ask another node", "7777": "instead of 7777", "": "--at: want", "monday": "--at: want",
	} {
		code, out, err := execute(t, nil, "receipt", chain.NewTransaction(r.Transaction).ID().String(), "--at", at, "--api", server.URL)
		if !strings.Contains(out+err, want) || (code == exitSuccess) != (want == string(raw)) {
			t.Errorf("--at %q: exit %d, %s%s", at, code, out, err)
		}
	}
}

// TestReceiptNeedsNoThirdBlock asks a node whose second block becomes final after the first request
// for the receipt, and that makes no more.
func TestReceiptNeedsNoThirdBlock(t *testing.T) {
	t.Parallel()
	r, early, genesis := newCertifiedReceipt(t)
	id := chain.NewTransaction(r.Transaction).ID()
	var final atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case req.URL.Path == "/v1/status":
			fmt.Fprint(w, `{"mining":true,"final":{}}`)
		case req.URL.Path == "/v1/genesis":
			_, _ = w.Write(genesis)
		case !strings.HasSuffix(req.URL.Path, "/receipt"):
			fmt.Fprintf(w, `{"id":%q,"state":"included","included":{"block":%q,"confirmations":2,"final":true}}`, id, r.Header.Hash)
		case final.Swap(true):
			_, _ = w.Write(r.Canonical())
		default:
			_, _ = w.Write(early)
		}
	}))
	defer server.Close()
	if code, out, err := execute(t, nil, "receipt", id.String(), "--api", server.URL); code != exitSuccess || !strings.Contains(out, `"finality"`) {
		t.Errorf("exit %d, %s%s", code, out, err)
	}
}

// TestInterruptedRecordIsResumed interrupts commands at a submission that the node never gets.
func TestInterruptedRecordIsResumed(t *testing.T) {
	n, dir := nodetest.Open(t, nodetest.Config()), t.TempDir()
	write(t, filepath.Join(dir, "a"), "x")
	handler, interrupts := api.New(n, api.Config{}), make(chan func(), 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost && len(interrupts) > 0 {
			(<-interrupts)()
			_, _ = io.Copy(io.Discard, req.Body)
			<-req.Context().Done()
			return
		}
		handler.ServeHTTP(w, req)
	}))
	defer server.Close()
	env := []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}
	execute(t, env, "key", "new", "--no-passphrase")
	for i, args := range [][]string{{"record", "--text", "x"}, {"record", dir, "--again"}, {"record", dir, "--again"}} {
		ctx, interrupt := context.WithCancel(t.Context())
		interrupts <- interrupt
		var out strings.Builder
		run(ctx, args, env, strings.NewReader(""), &out, &out)
		advice := regexp.MustCompile(`record --resume \w+`).FindString(out.String())
		if advice == "" {
			t.Fatalf("%s: no advice in %s", args, &out)
		}
		for range 2 {
			if code, out, err := execute(t, env, strings.Fields(advice)...); code != exitSuccess || n.Ledger().Pool().Len() != i+1 {
				t.Fatalf("%s: exit %d, pool %d, %s%s", advice, code, n.Ledger().Pool().Len(), out, err)
			}
		}
	}
}

func TestWaitSaysOnceThatTheNodeIsAway(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	var out strings.Builder
	w := newWaiter(&cli{err: toFile(&out)}, client.New(server.URL), chain.Hash{})
	w.warn(t.Context())
	if w.warn(t.Context()); strings.Count(out.String(), "to come back") != 1 {
		t.Errorf("got %q", &out)
	}
}

// TestRepeatedLargeDirectoryPromisesNoNewRecords matters because the hint comes before the node is asked.
func TestRepeatedLargeDirectoryPromisesNoNewRecords(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	for i := range manyFiles {
		write(t, filepath.Join(d.dir, strconv.Itoa(i)), "content")
	}
	const hint = `^Each of the 1000 files gets or keeps a record with a public name\. .*--receipt FILE.*1000 pending`
	d.want("record @", exitSuccess, hint)
	d.want("record @", exitSuccess, hint+".*sent 1000 files before")
}
