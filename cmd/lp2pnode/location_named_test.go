package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// watchedNode is a running node that notes its requests.
type watchedNode struct {
	*node.Node
	url    string
	isLate atomic.Bool // it gives no status until a writer asks for the rules, so the check at the start of a command fails

	mu       sync.Mutex
	requests []string // with their tokens; guarded by mu
}

func newWatchedNode(t *testing.T, params chain.Params, auth api.Auth) *watchedNode {
	server := httptest.NewUnstartedServer(nil)
	cfg := nodetest.Config()
	cfg.Params = params
	cfg.DataDir = t.TempDir()
	cfg.APIURL = "http://" + server.Listener.Addr().String()
	n := &watchedNode{Node: nodetest.Open(t, cfg), url: cfg.APIURL}
	handler := api.New(n.Node, api.Config{Token: n.APIToken(), Auth: auth})
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/genesis" {
			n.isLate.Store(false)
		} else if r.URL.Path == "/v1/status" && n.isLate.Load() {
			panic(http.ErrAbortHandler)
		}
		n.mu.Lock()
		n.requests = append(n.requests, strings.TrimSpace(r.Method+" "+r.URL.Path+" "+r.Header.Get("Authorization")))
		n.mu.Unlock()
		handler.ServeHTTP(w, r)
	})
	server.Start()
	t.Cleanup(server.Close)
	return n
}

// furtherRequests returns the requests since its last call, except those that only ask who the node is.
func (n *watchedNode) furtherRequests() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	requests := n.requests
	n.requests = nil
	harmless := []string{"GET /v1/status", "GET /livez", "GET /readyz", "GET /v1/status Bearer " + n.APIToken()}
	return slices.DeleteFunc(requests, func(r string) bool { return slices.Contains(harmless, r) })
}

func chainNamed(id string) chain.Params {
	params := nodetest.Config().Params
	params.ChainID = id
	return params
}

// crashedDirectory returns a data directory whose node was serving its API at a URL when it died.
func crashedDirectory(t *testing.T, params chain.Params, url string) string {
	cfg := nodetest.Config()
	cfg.Params = params
	cfg.DataDir = t.TempDir()
	cfg.APIURL = url
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	holder, err := os.ReadFile(filepath.Join(cfg.DataDir, "node.json"))
	if closing := n.Close(); err != nil || closing != nil {
		t.Fatal(err, closing)
	}
	write(t, filepath.Join(cfg.DataDir, "node.json"), string(holder))
	return cfg.DataDir
}

// commandsThatAsk has a line for each command that needs a node. A word with @ names a file.
const commandsThatAsk = `account; approve LINE; ban add PEER; ban list; ban remove PEER; block 0; blocks; chain end union
	chain mine --blocks 1; chain mine; chain submit @file; checkpoint publish @www --origin example.org/union --once; expel east; find @file; forks; history name
	invite; invite list; invite revoke PEER; member add PEER; member list; member remove PEER; open; organisation admit LINE
	miner; miner pause; miner resume; peers connect 127.0.0.1:1
	organisation list; organisation remove east; organisation replace-key LINE; peers; peers forget all; pool; receipt HASH
	receipt pack @receipt --proof @proof.html; record --text secret; record @file --lines --follow --receipt @log; record --resume all
	records; records --follow; send PEER 1; serve --address 127.0.0.1:0 --token-file @token; status; status --ready; token add anna; token list
	token revoke anna; tx HASH --wait 1; tx HASH; validator adopt 2; validator bond 1; validator list; validator nominate PEER; validator propose PEER
	validator recover --validator PEER --out @recovery; validator unbond 1; validator withdraw; verify @receipt; watch; withdraw name
	writer add LINE; writer list; writer request north; writer revoke PEER`

func TestNoCommandTakesAnotherChainForThatOfTheNamedDirectory(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	write(t, filepath.Join(d.dir, "file"), "a line\n")
	d.want("record @file", exitSuccess, "pending")
	id := d.last
	d.mine(6)
	d.want("record @file --receipt @receipt", exitSuccess, "")

	other := newWatchedNode(t, d.node.Rules().Params, api.AuthAuto)
	union := chainNamed("union")
	dir := crashedDirectory(t, union, other.url)
	d.env = []string{"LP2P_DATA_DIR=" + dir, "XDG_DATA_HOME=" + t.TempDir(), "LP2P_MDNS=false", "LP2P_REACH=false", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/0"}
	d.want("key new default --no-passphrase", exitSuccess, "address")

	shows := map[string]string{ // These work on the directory itself.
		"backup @backup": "union", "chain export @export": "union", "chain verify": "union", "key list": "ENCRYPTED\n",
		"chain explain " + genesisHash(union).String():             "tx_root",
		"doctor --api " + strings.TrimPrefix(other.url, "http://"): "no node of this chain runs here",
	}
	for line := range strings.SplitSeq(strings.ReplaceAll(commandsThatAsk, "\n", ";"), ";") {
		shows[line] = "no node with an API uses"
	}
	values := strings.NewReplacer("PEER", d.node.ID(), "HASH", id, "@", d.dir+string(filepath.Separator))
	root := newRoot(newCLI(nil, nil, nil, nil))
	tried := map[*cobra.Command]bool{}
	for line, want := range shows {
		args := strings.Fields(line)
		for i := range args {
			args[i] = values.Replace(args[i])
		}
		cmd, _, _ := root.Find(args)
		tried[cmd] = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // A deceived command may never end.
		var out strings.Builder
		status := run(ctx, args, d.env, strings.NewReader(""), &out, &out)
		cancel()
		mustFail := purposeOf(cmd) != toRead && purposeOf(cmd) != toDiagnose
		if requests := other.furtherRequests(); len(requests) > 0 || mustFail && status == exitSuccess || !strings.Contains(out.String(), want) {
			t.Errorf("%s: want %q, got status %d after the requests %q:\n%s", line, want, status, requests, &out)
		}
	}
	eachCommand(root, func(cmd *cobra.Command) {
		runsNode := slices.Contains([]locate.Purpose{toStart, toJoin, ""}, purposeOf(cmd))
		if cmd.Flags().Lookup("api") != nil && !runsNode && !tried[cmd] {
			t.Errorf("add %s to commandsThatAsk", cmd.CommandPath())
		}
	})
}

// lineWatcher calls a function with all that a command has printed so far.
type lineWatcher struct {
	mu      sync.Mutex
	text    string // guarded by mu
	printed func(string)
}

func (w *lineWatcher) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text += string(p)
	w.printed(w.text)
	return len(p), nil
}

func TestWriterThatHasWaitedChecksTheChainOfItsNode(t *testing.T) {
	const follower = "record @log --lines --follow --receipt @receipts --recovery none"
	const single = "record --text secret --wait"
	other := chainNamed("other")
	for name, row := range map[string]struct {
		line    string
		own     chain.Params
		isNamed bool   // The user gives the address.
		refusal string // or "" if the writer sends its record
	}{
		"a follower":                        {line: follower, own: chainNamed("union"), refusal: "belongs to the chain with genesis"},
		"a gateway":                         {line: "serve --address 127.0.0.1:0 --token-file @token", own: chainNamed("union"), refusal: "keeps another chain, other"},
		"the same chain":                    {line: follower, own: other},
		"a single record":                   {line: single, own: chainNamed("union"), refusal: "keeps another chain, other"},
		"a single record on the same chain": {line: single, own: other},
		"the trial":                         {line: single, own: node.LANParams()},
		"a chosen address":                  {line: single, own: chainNamed("union"), isNamed: true},
	} {
		t.Run(name, func(t *testing.T) {
			if row.line == follower && row.refusal == "" { // When it stops, it waits ten seconds for its receipt.
				tier.Need(t, tier.Slow)
			}
			t.Parallel()
			late := newWatchedNode(t, other, api.AuthAuto)
			d := &desk{t: t, dir: t.TempDir(), env: []string{"LP2P_DATA_DIR=" + crashedDirectory(t, row.own, late.url), "XDG_DATA_HOME=" + t.TempDir()}}
			if row.isNamed {
				d.env = append(d.env, "LP2P_API="+late.url)
			}
			d.want("key new default --no-passphrase", exitSuccess, "address")
			write(t, filepath.Join(d.dir, "log"), "a line\n")

			late.isLate.Store(true)
			var isRefused atomic.Bool
			out := &lineWatcher{printed: func(text string) {
				isRefused.Store(row.refusal != "" && strings.Contains(text, row.refusal))
			}}
			args := strings.Fields(row.line)
			for i := range args {
				args[i] = strings.Replace(args[i], "@", d.dir+string(filepath.Separator), 1)
			}
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { run(ctx, args, d.env, strings.NewReader(""), out, out) })
			hasSent := false
			nodetest.Await(t, "a refusal or a record", func() bool {
				hasSent = hasSent || slices.ContainsFunc(late.furtherRequests(), func(r string) bool { return strings.HasPrefix(r, "POST") })
				return hasSent || isRefused.Load()
			})
			cancel()
			running.Wait()
			if hasSent != (row.refusal == "") {
				t.Errorf("the writer has sent a record: %v\n%s", hasSent, out.text)
			}
		})
	}
}

func TestNamedDirectoryAcceptsOnlyItsOwnNode(t *testing.T) {
	for _, auth := range []api.Auth{api.AuthAuto, api.AuthToken} {
		other := newWatchedNode(t, chainNamed("other"), auth)
		crashed := crashedDirectory(t, chainNamed("union"), other.url)
		stopped := crashedDirectory(t, chainNamed("union"), "")
		file := func(text string) string {
			path := filepath.Join(t.TempDir(), "node.toml")
			write(t, path, text)
			return "LP2P_CONFIG=" + path
		}
		having := func(keys string, files ...string) []string {
			dir := t.TempDir()
			if err := os.Mkdir(filepath.Join(dir, keys), 0o700); err != nil {
				t.Fatal(err)
			}
			for _, name := range files {
				write(t, filepath.Join(dir, name), "")
			}
			return []string{"LP2P_DATA_DIR=" + dir}
		}
		for name, row := range map[string]struct {
			env, flags []string
			isRefused  bool
		}{
			"a flag":                          {flags: []string{"--data-dir", crashed}, isRefused: true},
			"a variable":                      {env: []string{"LP2P_DATA_DIR=" + crashed}, isRefused: true},
			"a file":                          {env: []string{file(fmt.Sprintf("data-dir = %q", crashed))}, isRefused: true},
			"a token":                         {env: []string{"LP2P_DATA_DIR=" + crashed, "LP2P_TOKEN=" + other.APIToken()}, isRefused: true},
			"a variable and a clean stop":     {env: []string{"LP2P_DATA_DIR=" + stopped}, isRefused: true},
			"a file and a clean stop":         {env: []string{file(fmt.Sprintf("data-dir = %q", stopped))}, isRefused: true},
			"an address in a flag":            {flags: []string{"--data-dir", crashed, "--api", other.url}},
			"an address in a variable":        {flags: []string{"--data-dir", crashed}, env: []string{"LP2P_API=" + other.url}},
			"an address in a file":            {flags: []string{"--data-dir", crashed}, env: []string{file(fmt.Sprintf("api = %q", other.url))}},
			"the same chain":                  {flags: []string{"--data-dir", crashedDirectory(t, other.Rules().Params, other.url)}, isRefused: true},
			"the trial":                       {flags: []string{"--data-dir", crashedDirectory(t, node.LANParams(), other.url)}, isRefused: true},
			"only keys":                       {env: having("keys")},
			"the same chain and a clean stop": {env: []string{"LP2P_DATA_DIR=" + crashedDirectory(t, other.Rules().Params, "")}, isRefused: true},
			"an empty directory":              {flags: []string{"--data-dir", t.TempDir()}, isRefused: true},
			"a missing directory":             {env: []string{"LP2P_DATA_DIR=" + filepath.Join(t.TempDir(), "missing")}, isRefused: true},
			"keys and a node key":             {env: having("keys", "node.key"), isRefused: true},
			"keys and a token":                {env: having("keys", "api.token"), isRefused: true},
			"keys and a genesis file":         {env: having("keys", "genesis.json"), isRefused: true},
			"no answer":                       {flags: []string{"--data-dir", crashedDirectory(t, chainNamed("union"), "http://127.0.0.1:1")}},
		} {
			c := newCLI(row.env, nil, nil, nil)
			if err := c.withAPI(&cobra.Command{}).ParseFlags(row.flags); err != nil {
				t.Fatal(err)
			}
			o, err := c.settings.options("data-dir")
			if err != nil {
				t.Fatal(err)
			}
			if !o.given("api") { // The other node has the default address.
				o.values["api"] = value{text: other.url, source: fromDefault}
			}
			_, err = o.client(t.Context())
			if (err != nil) != row.isRefused {
				t.Errorf("%s, with api-auth %q: got %v", name, auth, err)
			}
			if err != nil && !hasChain(o.node.DataDir) && strings.Contains(err.Error(), "another chain") {
				t.Errorf("%s: the directory has no chain to compare, but got %v", name, err)
			}
			if requests := other.furtherRequests(); len(requests) > 0 {
				t.Errorf("%s: the other node has got %q", name, requests)
			}
		}
	}
}

func TestNamedDirectoryWaitsForItsStartingNode(t *testing.T) {
	for _, auth := range []api.Auth{api.AuthAuto, api.AuthToken} {
		cfg := nodetest.Config()
		cfg.DataDir = t.TempDir()
		if !provideToken(cfg.DataDir) {
			t.Fatal("the directory has got no token")
		}
		server := httptest.NewUnstartedServer(nil)
		cfg.APIURL = "http://" + server.Listener.Addr().String()
		open := sync.OnceValue(func() http.Handler { // The node opens only while the first request waits.
			n := nodetest.Open(t, cfg)
			return api.New(n, api.Config{Token: n.APIToken(), Auth: auth})
		})
		server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { open().ServeHTTP(w, r) })
		server.Start()
		defer server.Close()

		o, err := newSettings(environment{"LP2P_DATA_DIR=" + cfg.DataDir}).options("data-dir")
		if err != nil {
			t.Fatal(err)
		}
		o.values["api"] = value{text: cfg.APIURL, source: fromDefault}
		own, err := o.client(t.Context())
		if err == nil {
			_, err = own.Genesis(t.Context())
		}
		if err != nil {
			t.Errorf("with api-auth %q: %v", auth, err)
		}
	}
}

func TestDoctorTakesAnotherNodeOnlyForADirectoryOfKeys(t *testing.T) {
	other := newWatchedNode(t, node.LANParams(), api.AuthAuto)
	for entry, want := range map[string]string{"": "no node uses", "keys": "chain lan at height 0"} {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, entry), 0o700); err != nil {
			t.Fatal(err)
		}
		o, err := newSettings(environment{"LP2P_DATA_DIR=" + dir}).options()
		if err != nil {
			t.Fatal(err)
		}
		cfg := o.doctorConfig()
		cfg.API = strings.TrimPrefix(other.url, "http://") // The other node has the default address.
		ctx, stop := context.WithCancel(t.Context())
		found := ""
		_ = doctor.Run(ctx, cfg, func(r doctor.Result) { // It ends with the error of ctx.
			if r.Check == "node" && found == "" {
				found = r.Found
				stop()
			}
		})
		stop()
		if !strings.Contains(found, want) {
			t.Errorf("with %q: want %q, got %q", entry, want, found)
		}
	}
}
