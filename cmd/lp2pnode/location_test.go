package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// newHome returns a desk whose default data directory has the built-in chain, and that directory.
func newHome(t *testing.T) (*desk, string) {
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"HOME=" + d.dir, "LP2P_API=off"}
	usual := environment(d.env).dataDir()
	putChain(t, usual, "lan")
	return d, usual
}

// putChain gives a directory the files by which a chain is recognised.
func putChain(t *testing.T, dir, id string) {
	t.Helper()
	params := node.LANParams()
	params.ChainID = id
	if _, err := node.Address(node.Config{DataDir: dir, FS: vfs.Default}); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, node.GenesisFile), params.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func addKey(t *testing.T, dir, name string, key keys.Key) {
	t.Helper()
	if _, err := keysIn(dir).Add(name, key, keys.Passphrase{}); err != nil {
		t.Fatal(err)
	}
}

// serveUnion opens a node of a chain that admits only the given keys, and points the desk at it.
func (d *desk) serveUnion(dir string, admitted ...keys.Key) *httptest.Server {
	server := httptest.NewUnstartedServer(nil)
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS, cfg.APIURL = dir, vfs.Default, "http://"+server.Listener.Addr().String()
	cfg.Params.ChainID, cfg.Params.Organisations = "union", map[string]chain.Address{}
	cfg.Params.Validators = chain.Validators{keys.Generate().Address(): 1}
	for i, key := range admitted {
		cfg.Params.Organisations[[]string{"north", "east"}[i]] = key.Address()
	}
	server.Config.Handler = api.New(nodetest.Open(d.t, cfg), api.Config{})
	server.Start()
	d.t.Cleanup(server.Close)
	d.env = append(d.env, "LP2P_API="+server.URL)
	if !userdir.Owns(dir) {
		d.t.Skip("the temporary directory is outside the home directory")
	}
	return server
}

func TestCommandsFollowABusyNode(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel() // it mostly waits
	d, usual := newHome(t)
	node := d.serveUnion(usual+"-union", keys.Generate()).Config.Handler
	stall := sync.OnceFunc(func() { time.Sleep(searchTimeout + time.Second) })
	busy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		stall()
		node.ServeHTTP(w, r)
	}))
	defer busy.Close()
	d.env = append(d.env, "LP2P_API="+busy.URL)
	d.want("validator address", exitSuccess, "^Using chain union in ")
}

// newHomeWithAHangingNode is newHome with a node that accepts requests and never answers them.
func newHomeWithAHangingNode(t *testing.T) (d *desk, usual string) {
	tier.Need(t, tier.Slow)
	t.Parallel() // the test mostly waits
	d, usual = newHome(t)
	hanging := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(hanging.Close)
	d.env = append(d.env, "LP2P_API="+hanging.URL)
	return d, usual
}

func TestCommandSaysThatItCannotFollowANodeThatHangs(t *testing.T) {
	d, usual := newHomeWithAHangingNode(t)
	d.want("validator address", exitSuccess, "^warning: the running node does not answer, so this command uses "+regexp.QuoteMeta(usual))
}

func TestChangeIsNotGuessedWhileANodeHangs(t *testing.T) {
	d, _ := newHomeWithAHangingNode(t)
	d.want("chain rollback 0", exitFailure, "^lp2pnode: the node at http://127.* does not answer in time, so .*pass --data-dir\n$")
}

func TestCommandsUseTheKeysOfTheRunningNode(t *testing.T) {
	d, usual := newHome(t)
	ledger := usual + "-union"
	trial, writer, clerk := keys.Generate(), keys.Generate(), keys.Generate()
	addKey(t, usual, "default", trial)
	addKey(t, usual, "clerk", clerk)
	addKey(t, ledger, "default", writer)
	addKey(t, ledger, "clerk", keys.Generate())
	d.serveUnion(ledger, writer, clerk)
	using := "^Using chain union in " + regexp.QuoteMeta(ledger) + `\.\n`

	d.want("account", exitSuccess, using+"Using key default from the directory of the running node.*"+string(writer.Address()))
	d.want("key export default --no-passphrase --out @exported", exitSuccess, string(writer.Address()))
	d.want("account clerk", exitSuccess, using+"address +"+string(clerk.Address()))
	d.want("account nobody", exitUsage, regexp.QuoteMeta(filepath.Join(usual, "keys")+" or "+filepath.Join(ledger, "keys")))
	d.want("key list", exitSuccess, "DATA DIRECTORY.*"+string(trial.Address())+".*"+string(writer.Address()))
	d.want("key new archive --no-passphrase", exitSuccess, regexp.QuoteMeta(filepath.Join(ledger, "keys", "archive.json")))
	d.want("key show --data-dir "+usual, exitSuccess, "^name +default\naddress +"+string(trial.Address()))
	d.env = append(d.env, "LP2P_DATA_DIR="+usual)
	d.want("account", exitSuccess, "^address +"+string(trial.Address()))
}

func TestNewKeyGoesToTheChainThatTheCommandNames(t *testing.T) {
	d, _ := newHome(t)
	ledger, writer := filepath.Join(d.dir, "union"), keys.Generate()
	addKey(t, ledger, "default", writer)
	d.serveUnion(ledger, writer)
	d.want("account", exitSuccess, "Using key default from the directory of the running node.*"+string(writer.Address()))
	d.want("key new alice --no-passphrase", exitSuccess, "^Using chain union in .*"+regexp.QuoteMeta(filepath.Join(ledger, "keys", "alice.json")))
	d.want("chain rollback 0", exitUsage, "several to choose from")

	if os.Chown(ledger, os.Getuid()+1, -1) == nil { // as root, which can still read the keys
		d.want("account default", exitUsage, "^Using chain union at http.*nor the name of a key")
	}
}

func TestLinkToTheDirectoryOfTheNodeIsNoOtherDirectory(t *testing.T) {
	d, usual := newHome(t)
	ledger := filepath.Join(d.dir, "union")
	d.serveUnion(ledger, keys.Generate())
	if err := os.RemoveAll(usual); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(ledger, usual); err != nil {
		t.Skipf("this system has no links: %v", err)
	}
	status, stdout, stderr := execute(t, d.env, "key", "new", "--no-passphrase")
	if status != exitSuccess || !hasKeys(ledger) || strings.Contains(stdout, "not in that of") {
		t.Errorf("want a key in the node's directory, and no word of another, got\n%s%s", stderr, stdout)
	}
}

func TestOnlyTheKeyThatSignsIsNamed(t *testing.T) {
	d, usual := newHome(t)
	ledger, writer, clerk := usual+"-union", keys.Generate(), keys.Generate()
	addKey(t, usual, "clerk", clerk)
	addKey(t, usual, "default", keys.Generate())
	addKey(t, ledger, "default", writer)
	d.serveUnion(ledger, writer, clerk)
	_, stdout, stderr := execute(t, d.env, "record", "--text", "tea", "--key", "clerk", "--wait=false", "--json")
	if !strings.Contains(stdout, string(clerk.Address())) || strings.Contains(stderr, "Using key") {
		t.Errorf("want a record from clerk, and no word of another key, got\n%s%s", stderr, stdout)
	}
}

func TestNewKeyIsNotConfusedWithItsNamesake(t *testing.T) {
	d, usual := newHome(t)
	ledger, writer := filepath.Join(d.dir, "union"), keys.Generate()
	addKey(t, usual, "default", writer)
	d.serveUnion(ledger, writer)
	_, advice, _ := execute(t, d.env, "key", "new", "--no-passphrase")
	created, err := keysIn(ledger).Get("default")
	if err != nil {
		t.Fatal(err)
	}
	address := string(created.Address)
	export := regexp.MustCompile(`lp2pnode (key export .*) --out FILE`).FindStringSubmatch(advice)
	if export == nil {
		t.Fatalf("want the command that exports the key, got\n%s", advice)
	}
	d.want(export[1]+" --out @copy", exitSuccess, "key default, "+address)
	d.want("writer request north --json", exitSuccess, address)
	d.want("writer revoke default --wait=false", exitUsage, "pass the address.*"+string(writer.Address())+".*"+address)
}

func TestChangeOfAStoppedDirectoryIsNeverGuessed(t *testing.T) {
	d, usual := newHome(t)
	putChain(t, usual+"-backup", "lan")
	if err := os.Remove(filepath.Join(usual+"-backup", "node.key")); err != nil {
		t.Fatal(err)
	}
	d.want("validator address", exitSuccess, "^12D3KooW")

	putChain(t, usual+"-union", "union")
	for _, line := range []string{"chain rollback 0", "chain import -", "validator resume", "validator recover --clock --out @file", "restore @backup"} {
		d.want(line, exitUsage, "^lp2pnode: this command changes a data directory.*lp2pnode-union'? for chain union, or .* for chain lan\n$")
	}
	d.want("validator address", exitUsage, "^lp2pnode: this command uses a data directory.*lp2pnode-union'? for chain union, or .* for chain lan\n$")
}

func TestAdviceToStartANodeNamesEveryChain(t *testing.T) {
	d, usual := newHome(t)
	d.env = append(d.env, "LP2P_API=http://"+testenv.FreeAddress())
	d.want("status", exitFailure, "; start one with `lp2pnode`, or name another with --api\n$")

	putChain(t, usual+"-union", "union")
	d.want("status", exitFailure, "; start one with `lp2pnode` [(]add --data-dir .*lp2pnode-union'? for chain union, or .*chain use NAME[)], or name another with --api\n$")
}

func TestErrorAboutKeysNamesAStoppedChainThatHasSome(t *testing.T) {
	d, usual := newHome(t)
	d.env = append(d.env, "LP2P_API=http://"+testenv.FreeAddress())
	addKey(t, usual, "alice", keys.Generate())
	addKey(t, usual, "miner", keys.Generate())
	putChain(t, usual+"-union", "union")
	d.want("record --text tea", exitUsage, "alice, miner [(]to sign, pass --key NAME[)]\n$")

	addKey(t, usual+"-union", "clerk", keys.Generate())
	advice := "; for the keys of another chain, make .*chain use NAME, or pass --data-dir .*lp2pnode-union'? for chain union\n$"
	d.want("record --text tea", exitUsage, "alice, miner.*"+advice)
	d.want("record --text tea --key clerk", exitFailure, advice)
}

func TestGenesisHashSaysWhenItIsOfTheBuiltInChain(t *testing.T) {
	d, usual := newHome(t)
	hash := genesisHash(node.LANParams()).String() + "\n"
	if _, stdout, stderr := execute(t, d.env, "genesis", "hash"); stdout != hash || !strings.HasPrefix(stderr, "Using the built-in chain lan") {
		t.Errorf("want only the hash as output, and its chain beside it, got %q and %q", stdout, stderr)
	}
	if _, stdout, stderr := execute(t, d.env, "genesis", "hash", filepath.Join(usual, node.GenesisFile)); stdout != hash || stderr != "" {
		t.Errorf("want only the hash of a file, got %q and %q", stdout, stderr)
	}
}

// placeOf returns the directory in which join would put the chain with a name.
func (d *desk) placeOf(id string) string {
	c := &cli{env: d.env, settings: newSettings(d.env), options: new(options)}
	if err := c.locateChain(d.t.Context(), id, func(dir string) bool { return describeChain(dir).ID == id }); err != nil {
		d.t.Fatal(err)
	}
	return c.options.node.DataDir
}

func TestNewChainFindsItsDirectoryAgain(t *testing.T) {
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"HOME=" + d.dir}
	usual := environment(d.env).dataDir()
	want := func(when, dir string) {
		t.Helper()
		if got := d.placeOf("union"); got != dir {
			t.Errorf("%s: want %s, got %s", when, dir, got)
		}
	}
	want("in an empty home", usual)
	putChain(t, usual, "lan")
	want("after the trial", usual+"-union")
	putChain(t, usual+"-union", "union")
	if err := os.RemoveAll(usual); err != nil {
		t.Fatal(err)
	}
	want("after a reset of the trial", usual+"-union")
}

func TestContainerSaysHowToPublishItsWebUI(t *testing.T) {
	o := &options{env: environment{"container=docker"}, api: defaultAPI, node: node.Config{APIURL: "http://" + defaultAPI}}
	var banner strings.Builder
	out := newPrinter(&banner)
	o.printAccess(out, nil)
	if err := out.flush(); err != nil || !strings.Contains(banner.String(), "-p 127.0.0.1:9471:9471 -e LP2P_API=0.0.0.0:9471") {
		t.Errorf("want the options of docker run, got %v\n%s", err, &banner)
	}
}

func TestEphemeralNodePrintsItsTokenOnlyForPeopleAndLoopback(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config())
	for _, row := range []struct {
		isEphemeral bool
		format, api string
		width       int // 0 is no terminal
		want        bool
	}{
		{true, "auto", ephemeralAPI, 80, true},
		{true, "human", defaultAPI, 0, true},
		{true, "auto", ephemeralAPI, 0, false},
		{true, "json", ephemeralAPI, 80, false},
		{true, "text", ephemeralAPI, 80, false},
		{true, "human", "0.0.0.0:9471", 80, false},
		{false, "human", defaultAPI, 80, false},
	} {
		for _, auth := range []api.Auth{api.AuthOpen, api.AuthToken} {
			o := &options{ephemeral: row.isEphemeral, logFormat: row.format, api: row.api, node: node.Config{APIURL: "http://" + defaultAPI}}
			o.access.auth = auth
			banner := printedAt(row.width, func(out *printer) { o.printAccess(out, n) })
			if strings.Contains(banner, n.APIToken()) != row.want || strings.Contains(banner, tokenVariable+"=") != row.want {
				t.Errorf("%+v with %s: got\n%s", row, auth, banner)
			}
		}
	}
}

func TestContainerOffersNoLinkToItsOwnLoopback(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config())
	for env, want := range map[string]string{"container=docker": "port 9471 of this container", "container=": "http://127.0.0.1:9471"} {
		o := &options{env: environment{env}, api: "0.0.0.0:9471", node: node.Config{APIURL: "http://127.0.0.1:9471"}}
		var banner strings.Builder
		out := newPrinter(&banner)
		o.printAccess(out, n)
		if err := out.flush(); err != nil || !strings.Contains(banner.String(), want) || strings.Count(banner.String(), "To see the chain") != 1 {
			t.Errorf("%s: want one hint with %q, got %v\n%s", env, want, err, &banner)
		}
	}
}
