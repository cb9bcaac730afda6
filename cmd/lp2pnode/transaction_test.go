package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// fakeNode accepts transactions with the next nonce and the minimum fee of their size. It
// handles one request at a time.
type fakeNode struct {
	mu       sync.Mutex // locked by each request
	t        *testing.T
	rules    *chain.Rules
	next     uint64
	balance  uint64
	fee      func(size int) uint64
	accepted []*chain.Transaction
	// rivals is how many transactions of other programs use the next nonce before a
	// transaction arrives.
	rivals int
	broken func() // if set, it is called in place of the response to a submission
	tokens []string
}

// serve returns the URL of the node, and a data directory with an unencrypted key.
func (n *fakeNode) serve() (url, dir string) {
	n.t.Helper()
	rules, err := chain.NewRules(node.LANParams())
	if err != nil {
		n.t.Fatal(err)
	}
	n.rules = rules
	server := httptest.NewServer(n)
	n.t.Cleanup(server.Close)
	dir = n.t.TempDir()
	if _, err := keys.Open(filepath.Join(dir, "keys")).Add("default", keys.Generate(), keys.Passphrase{}); err != nil {
		n.t.Fatal(err)
	}
	return server.URL, dir
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.URL.Path == "/v1/genesis":
		_, _ = w.Write(n.rules.Params.Canonical())
	case r.URL.Path == "/v1/status":
		fmt.Fprintf(w, `{"genesis":%q,"mining":true}`, n.rules.Genesis().Hash)
	case strings.HasPrefix(r.URL.Path, "/v1/accounts/"):
		fmt.Fprintf(w, `{"address":%q,"balance":%d,"next_nonce":%d}`, filepath.Base(r.URL.Path), n.balance, n.next)
	case r.URL.Path == "/v1/budget":
		http.NotFound(w, r) // The command does without the budget.
	case r.URL.Path == "/v1/pool":
		size := 0
		_, _ = fmt.Sscan(r.URL.Query().Get("size"), &size)
		fmt.Fprintf(w, `{"min_fee":%d,"transactions":[]}`, n.minFee(size))
	case r.Method == http.MethodPost && r.URL.Path == "/v1/transactions":
		n.submit(w, r)
	default:
		n.t.Errorf("unexpected %s %s", r.Method, r.URL)
	}
}

func (n *fakeNode) minFee(size int) uint64 {
	if n.fee == nil {
		return 0
	}
	return n.fee(size)
}

func (n *fakeNode) submit(w http.ResponseWriter, r *http.Request) {
	n.tokens = append(n.tokens, r.Header.Get("Authorization"))
	raw, err := io.ReadAll(r.Body)
	if err != nil {
		n.t.Error(err)
	}
	if n.rivals > 0 {
		n.rivals--
		n.next++
	}
	tx, err := n.rules.DecodeTransaction(raw)
	switch {
	case err != nil:
		n.t.Errorf("submitted %s: %v", raw, err)
	case tx.Nonce != n.next:
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusConflict)
		fmt.Fprintf(w, `{"status":409,"detail":"rule nonce: want %d, got %d","rule":"nonce"}`, n.next, tx.Nonce)
		return
	case tx.Fee < n.minFee(len(raw)):
		n.t.Errorf("fee %d for %d bytes, want %d", tx.Fee, len(raw), n.minFee(len(raw)))
	}
	n.accepted = append(n.accepted, tx)
	n.next++
	if n.broken != nil {
		n.broken()
		<-r.Context().Done() // a sender that got an error earlier would go on to its next round
		panic(http.ErrAbortHandler)
	}
	fmt.Fprintf(w, `{"id":%q}`, tx.ID())
}

// execute runs a command line in this process with its own environment.
func execute(t *testing.T, env []string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	code = run(t.Context(), args, env, strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

func TestSeveralTransactionsCanBeSentInARow(t *testing.T) {
	n := &fakeNode{t: t, next: 7}
	url, dir := n.serve()
	for range 3 {
		if code, _, err := execute(t, nil, "record", "--text", "x", "--api", url, "--data-dir", dir); code != exitSuccess {
			t.Fatal(err)
		}
	}
	if len(n.accepted) != 3 || n.accepted[0].Nonce != 7 || n.accepted[2].Nonce != 9 {
		t.Errorf("got %d transactions", len(n.accepted))
	}
}

func TestUsedNonceIsReplacedByTheNext(t *testing.T) {
	n := &fakeNode{t: t, rivals: 2}
	url, dir := n.serve()
	code, out, err := execute(t, nil, "record", "--text", "x", "--api", url, "--data-dir", dir, "--json")
	if code != exitSuccess {
		t.Fatalf("exit %d, %s%s", code, out, err)
	}
	var got struct{ ID chain.Hash }
	if err := json.Unmarshal([]byte(out), &got); err != nil || len(n.accepted) != 1 || n.accepted[0].Nonce != 2 || got.ID != n.accepted[0].ID() {
		t.Errorf("want nonce 2 after two others, got %+v, %s", n.accepted, out)
	}
	n.rivals = 100
	if code, _, err := execute(t, nil, "record", "--text", "x", "--api", url, "--data-dir", dir); code != exitFailure || !strings.Contains(err, "rule nonce") {
		t.Errorf("want the command to give up, got exit %d, %s", code, err)
	}
}

// TestFeeIsTheMinimumForTheSize covers a fee that makes the transaction longer, so that the
// minimum rises.
func TestFeeIsTheMinimumForTheSize(t *testing.T) {
	n := &fakeNode{t: t, balance: 100_000, fee: func(size int) uint64 { return uint64(size) * 10 }}
	url, dir := n.serve()
	if code, _, err := execute(t, nil, "record", "--text", "x", "--api", url, "--data-dir", dir); code != exitSuccess {
		t.Fatal(err)
	}
	if got := n.accepted[0]; got.Fee != uint64(len(got.Raw()))*10 {
		t.Errorf("fee %d of %d bytes", got.Fee, len(got.Raw()))
	}
	n.fee = nil
	if code, _, err := execute(t, nil, "record", "--text", "x", "--fee", "5", "--api", url, "--data-dir", dir); code != exitSuccess || n.accepted[1].Fee != 5 {
		t.Errorf("a fee of 5: exit %d, %s", code, err)
	}
}

func TestPaymentToAnUnusedAddressWarns(t *testing.T) {
	const stranger = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	for _, test := range []struct {
		to    string
		next  uint64
		warns bool
	}{{stranger, 0, true}, {stranger, 1, false}, {"default", 0, false}} {
		n := &fakeNode{t: t, next: test.next}
		url, dir := n.serve()
		code, _, stderr := execute(t, nil, "send", test.to, "5", "--api", url, "--data-dir", dir)
		if code != exitSuccess || len(n.accepted) != 1 || strings.Contains(stderr, "nobody has used "+stranger) != test.warns {
			t.Errorf("send %s with next nonce %d: status %d, %d sent, %s", test.to, test.next, code, len(n.accepted), stderr)
		}
	}
}

func TestOnlyYesConfirms(t *testing.T) {
	for answer, want := range map[string]bool{"y\n": true, "Yes\r\n": true, "\n": false, "": false, "n\n": false, "yellow\n": false} {
		terminal := &cli{in: strings.NewReader(answer), err: toFile(io.Discard)}
		if got, err := terminal.confirm(t.Context(), "Send it?"); err != nil || got != want {
			t.Errorf("%q: want %t, got %t, %v", answer, want, got, err)
		}
	}
}

func TestLostResponseNamesTheTransaction(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	n := &fakeNode{t: t, broken: interrupt}
	url, dir := n.serve()
	var stderr strings.Builder
	code := run(ctx, []string{"record", "--text", "x", "--api", url, "--data-dir", dir}, nil, nil, io.Discard, &stderr)
	err := stderr.String()
	n.mu.Lock()
	defer n.mu.Unlock()
	if code != exitInterrupted || len(n.accepted) != 1 || !strings.Contains(err, "not known yet") || !strings.Contains(err, "lp2pnode record --resume "+n.accepted[0].ID().String()) {
		t.Errorf("exit %d, %s", code, err)
	}
}

func TestNodeOfAnotherChainIsDetected(t *testing.T) {
	n := &fakeNode{t: t}
	url, dir := n.serve()
	params := node.LANParams()
	params.ChainID = "ours"
	file := filepath.Join(dir, "ours.json")
	if err := os.WriteFile(file, params.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, err := execute(t, nil, "send", "default", "1", "--api", url, "--data-dir", dir, "--genesis", file)
	if code != exitFailure || !strings.Contains(err, "belongs to chain lan, genesis ") || len(n.accepted) != 0 {
		t.Errorf("exit %d, %s", code, err)
	}
}

// TestTokenIsSentOnlyToItsOwnNode checks that the token of a data directory is sent only to
// the node that uses it. Other nodes get the token that the user gives.
func TestTokenIsSentOnlyToItsOwnNode(t *testing.T) {
	n := &fakeNode{t: t}
	url, dir := n.serve()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	secret := strings.Repeat("5e", 32)
	write("api.token", secret+"\n")
	env := []string{"LP2P_API=" + url, "LP2P_DATA_DIR=" + dir}
	for _, row := range []struct {
		name, holder string
		env          []string
		want         string
	}{
		{"no node", "", env, ""},
		{"another node", "http://127.0.0.1:1", env, ""},
		{"the directory's node", url, env, "Bearer " + secret},
		{"the same node by another name", url, []string{"LP2P_API=" + strings.Replace(url, "127.0.0.1", "localhost", 1), "LP2P_DATA_DIR=" + dir}, "Bearer " + secret},
		{"a token from the environment", url, append([]string{"LP2P_TOKEN=named"}, env...), "Bearer named"},
	} {
		write("node.json", fmt.Sprintf(`{"pid":1,"api":%q}`, row.holder))
		code, _, err := execute(t, row.env, "record", "--text", "x")
		if got := n.tokens[len(n.tokens)-1]; code != exitSuccess || got != row.want {
			t.Errorf("%s: want %q, got %q, exit %d, %s", row.name, row.want, got, code, err)
		}
	}
}

// TestDataDirectoryChoosesItsNode matters if two nodes run on a machine: a record would be in the
// wrong chain.
func TestDataDirectoryChoosesItsNode(t *testing.T) {
	n := &fakeNode{t: t}
	url, dir := n.serve()
	if err := os.WriteFile(filepath.Join(dir, "node.json"), fmt.Appendf(nil, `{"pid":1,"api":%q}`, url), 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, err := execute(t, nil, "record", "--text", "x", "--data-dir", dir)
	if code != exitSuccess || len(n.accepted) != 1 {
		t.Errorf("want the record in the chain of the directory, got exit %d, %s", code, err)
	}
}

// nodeWithTx returns the URL of a server that reports this status of one transaction. status
// is JSON without the braces.
func nodeWithTx(t *testing.T, id chain.Hash, status string) (url string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v1/status":
			fmt.Fprintf(w, `{"chain_id":"lan","genesis":%q,"tip":%[1]q,"work":"1","mining_paused":"waiting for a known peer","problems":[{"name":"peers"}]}`, chain.Hash{})
		case "/v1/transactions/" + id.String():
			fmt.Fprintf(w, `{"id":%q,%s}`, id, status)
		case "/v1/pool":
			fmt.Fprint(w, "{}")
		default: // events
			<-r.Context().Done()
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestWaitEndsIfTheNodeDoesNotKnowTheTransaction(t *testing.T) {
	id := chain.Hash{1}
	c := &cli{err: toFile(io.Discard)}
	w := newWaiter(c, client.New(nodeWithTx(t, id, `"state":"unknown"`)), id)
	w.arrival = 10 * time.Millisecond
	_, err := w.wait(t.Context(), 3, "")
	if err == nil || !strings.Contains(err.Error(), "still does not know transaction "+id.String()) {
		t.Errorf("got %v", err)
	}
	_, err = newWaiter(c, client.New(nodeWithTx(t, id, `"state":"included","included":{"confirmations":3}`)), id).wait(t.Context(), 3, "")
	if err != nil {
		t.Errorf("with 3 confirmations: got %v", err)
	}
}

// TestWaitExplainsWhyItStops checks one line for each state.
func TestWaitExplainsWhyItStops(t *testing.T) {
	id, other := chain.Hash{1}, chain.Hash{2}
	advice := fmt.Sprintf("; to send it without the risk of a second copy, run lp2pnode record --resume %s --wait --api 'URL', with --key or --node-key unless your default key has signed it", id)
	for _, row := range []struct{ status, want string }{
		{
			fmt.Sprintf(`"state":"replaced","replaced_by":%q,"detail":"it has lost"`, other),
			fmt.Sprintf("lp2pnode: transaction %s was replaced by %s: it has lost%s\n", id, other, advice),
		},
		{`"state":"expired","detail":"pay more"`, fmt.Sprintf("lp2pnode: transaction %s has left the mempool: pay more%s\n", id, advice)},
		{
			`"state":"pending","pending":{"position":0,"waiting":false}`,
			fmt.Sprintf("%s: pending, 0 before it; waiting for 2 confirmations\n"+
				"no new blocks: this node does not mine, and it has no peers. Mining is paused: waiting for a known peer\nlp2pnode: transaction %s still waits for 2 confirmations after 50ms\n", "010000…000000", id),
		},
	} {
		url := nodeWithTx(t, id, row.status)
		code, out, errs := execute(t, nil, "tx", id.String(), "--wait", "2", "--timeout", "50ms", "--api", url)
		if code != exitFailure || strings.Replace(errs, url, "URL", 1) != row.want || out != "" {
			t.Errorf("%s: exit status %d, %q, %q", row.status, code, out, errs)
		}
	}
}

// TestWaitReportsTheConfirmedStatus checks a reorg right after the last confirmation, which does not
// undo what the command waited for.
func TestWaitReportsTheConfirmedStatus(t *testing.T) {
	id, asked := chain.Hash{1}, 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v1/status":
			fmt.Fprintf(w, `{"genesis":%q,"tip":%[1]q,"work":"1","mining":true}`, chain.Hash{})
			return
		case "/v1/pool":
			fmt.Fprint(w, "{}")
			return
		}
		status := `"state":"included","included":{"confirmations":2}`
		if asked++; asked > 1 {
			status = `"state":"pending","pending":{"position":0,"waiting":false}`
		}
		fmt.Fprintf(w, `{"id":%q,%s}`, id, status)
	}))
	defer server.Close()
	code, out, err := execute(t, nil, "tx", id.String(), "--wait", "2", "--api", server.URL)
	if code != exitSuccess || !strings.Contains(out, "2 confirmations") {
		t.Errorf("exit %d, %s%s", code, out, err)
	}
}
