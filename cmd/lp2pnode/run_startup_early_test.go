package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var quietNode = []string{"--listen", "/ip4/127.0.0.1/tcp/0", "--mdns=false", "--reach=false", "--mine=false"}

// answerAt returns the status and the body of the answer to a request, or the error.
func answerAt(api, path string) string {
	response, err := http.Get("http://" + api + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.Status + " " + string(body)
}

// runUntilCleanup runs a command in the background. log gets all of its output.
func runUntilCleanup(t *testing.T, log io.Writer, args ...string) {
	ctx, cancel := context.WithCancel(context.Background())
	env := []string{"HOME=" + t.TempDir()}
	var running sync.WaitGroup
	running.Go(func() { run(ctx, args, env, strings.NewReader(""), log, log) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

// requireStarting waits for the first answer at /livez, and requires that /readyz names an activity then.
func requireStarting(t *testing.T, api, activity string) {
	t.Helper()
	nodetest.Await(t, "/livez", func() bool { return strings.HasPrefix(answerAt(api, "/livez"), "200") })
	if got := answerAt(api, "/readyz"); !strings.HasPrefix(got, "503") || !strings.Contains(got, activity) {
		t.Errorf("/readyz: want 503 and %q, got %s", activity, got)
	}
}

func TestFoundAndJoinAnswerProbesBeforeTheirNodeStarts(t *testing.T) {
	tier.Need(t, tier.Slow)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	var token invite.Token
	token.Genesis = chain.Hash{1}
	token.Inviter, _ = peer.Decode(string(keys.Generate().Address()))
	addr, _ := manet.FromNetAddr(silent.Addr())
	token.Addrs = append(token.Addrs, addr)
	for activity, args := range map[string][]string{
		"founding the ledger": {"found", "union", "--organisation", "north", "--with", "south", "--no-passphrase", "--announce", "/dns4/localhost/tcp/1", "--confirm", chain.Hash{1}.String()},
		"asking the inviter":  {"join", token.String()},
		askingPeers:           {"join", silent.Addr().String()},
		"bootstrap peers":     {"--bootstrap", silent.Addr().String()},
	} {
		t.Run(activity, func(t *testing.T) {
			api, dir := testenv.FreeAddress(), filepath.Join(t.TempDir(), "new")
			runUntilCleanup(t, io.Discard, append(append(args, "--data-dir", dir, "--api", api), quietNode...)...)
			requireStarting(t, api, activity)
			if _, err := node.ReadToken(vfs.Default, dir); err != nil {
				t.Errorf("a script cannot begin: %v", err)
			}
		})
	}
}

func TestOnlyANodeThatHadAKeyMissesIt(t *testing.T) {
	d, _ := newHome(t)
	dir := filepath.Join(d.dir, "new")
	warnsOfKey := func() bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var warned atomic.Bool
		log := logHook{"the node key is missing", func() { warned.Store(true) }}
		args := append([]string{"--data-dir", dir, "--api", "127.0.0.1:0"}, quietNode...)
		if status := run(ctx, args, d.env, nil, logHook{"peer id", cancel}, log); status != exitSuccess {
			t.Fatalf("the node has ended with status %d", status)
		}
		return warned.Load()
	}
	if warnsOfKey() {
		t.Error("the first start warns of a missing key")
	}
	if err := os.Remove(filepath.Join(dir, "node.key")); err != nil {
		t.Fatal(err)
	}
	if !warnsOfKey() {
		t.Error("the node does not notice that it has lost its key")
	}
}

// awaitLine returns a writer, and a function that waits until a text has been written to it.
func awaitLine(t *testing.T, text string) (io.Writer, func()) {
	var isWritten atomic.Bool
	return logHook{text, func() { isWritten.Store(true) }}, func() { nodetest.Await(t, text, isWritten.Load) }
}

func TestCeremoniesWithoutConfirmShareTheAddressOfTheAPI(t *testing.T) {
	tier.Need(t, tier.Slow)
	api := testenv.FreeAddress()
	for range 2 {
		out, awaitInvitation := awaitLine(t, "lp2pnode join")
		args := []string{"found", "union", "--organisation", "north", "--with", "south", "--no-passphrase", "--announce", "/dns4/localhost/tcp/1"}
		runUntilCleanup(t, out, slices.Concat(args, quietNode, []string{"--data-dir", t.TempDir(), "--api", api})...)
		awaitInvitation()
	}
}

func TestFirstStartBesideACopiedGenesisFileMissesNoKey(t *testing.T) {
	tier.Need(t, tier.Slow)
	api := testenv.FreeAddress()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, node.GenesisFile), nodetest.Config().Params.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	log := logHook{"the node key is missing", func() { t.Error("a new node warns that it has lost its key") }}
	runUntilCleanup(t, log, append([]string{"--data-dir", dir, "--api", api}, quietNode...)...)
	nodetest.Await(t, "the status", func() bool { return strings.HasPrefix(answerAt(api, "/v1/status"), "200") })
}

func TestStatusSaysWhyItWaitsAndThenSucceeds(t *testing.T) {
	tier.Need(t, tier.Slow)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer cancel()
	startup := httpguard.ServeStartup(ctx, listener, httpguard.StartupConfig{Activity: openingChain, Logger: slog.New(slog.DiscardHandler)})
	defer startup.Close()
	server := api.New(nodetest.Start(t, nodetest.Config()).Node, api.Config{})
	endStart := func() { serving.Go(func() { _ = server.Serve(ctx, startup.HandOver(ctx, server)) }) }
	args := []string{"status", "--api", listener.Addr().String()}
	if status := run(ctx, args, []string{"HOME=" + t.TempDir()}, strings.NewReader(""), io.Discard, logHook{openingChain, endStart}); status != 0 {
		t.Errorf("got the exit status %d", status)
	}
}

// unindexedChain returns a data directory whose list of records the next start has to build, as after an upgrade.
func unindexedChain(t *testing.T, blocks int) string {
	cfg := nodetest.Config()
	cfg.Params.InitialDifficulty = 1
	cfg.Params.RetargetWindow = 0
	cfg.DataDir = t.TempDir()
	n := nodetest.Open(t, cfg)
	for range blocks {
		b, _, err := n.Ledger().Template(chain.Address(n.ID()), "")
		if err == nil {
			b.Header.Hash = b.Header.ComputeHash()
			_, err = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(b.Header, nil))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	db, err := pebble.Open(filepath.Join(cfg.DataDir, "chain"), &pebble.Options{})
	if err == nil {
		const listedKey = "ml" // says up to which block the list is complete
		err = errors.Join(db.Delete([]byte(listedKey), pebble.Sync), db.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg.DataDir
}

func TestNodeAnswersProbesAndHoldsRequestsWhileItBuildsAnIndex(t *testing.T) {
	tier.Need(t, tier.Slow)
	api, dir := testenv.FreeAddress(), unindexedChain(t, 1001) // The store logs the indexing of more than 1,000 blocks.
	indexing, proceed := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(indexing)
		<-proceed
	})
	runUntilCleanup(t, logHook{"indexing the list of records", pause}, append([]string{"--data-dir", dir, "--api", api}, quietNode...)...)
	resume := sync.OnceFunc(func() { close(proceed) })
	defer resume()
	nodetest.Await(t, "the indexing", func() bool {
		select {
		case <-indexing:
			return true
		default:
			return false
		}
	})
	early := make(chan string, 1)
	go func() { early <- answerAt(api, "/v1/records") }()
	requireStarting(t, api, openingChain)
	resume()
	if got := <-early; !strings.HasPrefix(got, "200") {
		t.Errorf("the request that came during the indexing got %s", got)
	}
}
