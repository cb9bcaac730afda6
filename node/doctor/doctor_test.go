package doctor

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/libp2p/go-libp2p"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// diskWith is a disk with a fixed amount of free space.
type diskWith struct {
	vfs.FS
	free uint64 // bytes
}

func (d diskWith) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free, TotalBytes: 1 << 40}, nil
}

// examine returns the results of Run for a node of the test chain with its data in /data on
// disk.
func examine(t *testing.T, disk vfs.FS, change func(*Config)) []Result {
	t.Helper()
	cfg := Config{Node: nodetest.Config()}
	cfg.Node.DataDir, cfg.Node.FS = "/data", disk
	if change != nil {
		change(&cfg)
	}
	var results []Result
	if err := Run(t.Context(), cfg, func(r Result) { results = append(results, r) }); err != nil {
		t.Fatal(err)
	}
	return results
}

// requireOnly checks that results contain exactly one problem, with this check, finding and
// fix.
func requireOnly(t *testing.T, results []Result, check, found, fix string) {
	t.Helper()
	problems := slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return r.OK })
	if len(problems) != 1 || problems[0].Check != check || !strings.Contains(problems[0].Found, found) || !strings.Contains(problems[0].Fix, fix) {
		t.Errorf("want only the problem %q of check %s with the fix %q, got %+v", found, check, fix, results)
	}
}

func TestChecksLeaveNoFiles(t *testing.T) {
	disk := vfs.NewMem()
	results := examine(t, diskWith{disk, 1 << 40}, func(c *Config) { c.Ports = func() error { return nil } })
	var checks []string
	for _, r := range results {
		checks = append(checks, r.Check)
		if !r.OK {
			t.Errorf("want no problem, got %+v", r)
		}
	}
	if want := []string{"node", "directory", "space", "ports"}; !slices.Equal(checks, want) {
		t.Errorf("want the checks %v, got %v", want, checks)
	}
	if left, err := disk.List("/"); err != nil || len(left) > 0 {
		t.Errorf("want no files left, got %v, %v", left, err)
	}
}

func TestMachineProblemsAreFound(t *testing.T) {
	good := diskWith{vfs.NewMem(), 1 << 40}
	requireOnly(t, examine(t, diskWith{vfs.NewMem(), 1 << 20}, nil), "space", "1 MiB free", "free disk space")
	readOnly := errorfs.Wrap(good, errorfs.ErrInjected.If(errorfs.Writes))
	requireOnly(t, examine(t, readOnly, nil), "directory", "cannot be written", "chown")
	requireOnly(t, examine(t, good, func(c *Config) {
		c.Ports = func() error { return errors.New("port 9470 is in use; choose another") }
	}), "ports", "port 9470 is in use", "")
	requireOnly(t, examine(t, good, func(c *Config) {
		c.Node.Params.Timestamp = uint64(time.Now().Add(time.Hour).UnixMilli())
	}), "clock", "the chain begins in", "set this machine's clock")
}

func TestDirectoryOfAnotherChainOrVersionIsFound(t *testing.T) {
	disk := diskWith{vfs.NewMem(), 1 << 40}
	rules, err := chain.NewRules(nodetest.Config().Params)
	if err != nil {
		t.Fatal(err)
	}
	lock, err := store.LockDir("/data", disk)
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(lock, rules, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	params := func(c *Config) { c.Node.Params = rules.Params }
	if results := examine(t, disk, params); !slices.ContainsFunc(results, func(r Result) bool { return r.OK && r.Found == "/data can be used" }) {
		t.Errorf("want a usable directory, got %+v", results)
	}
	requireOnly(t, examine(t, disk, func(c *Config) { c.Node.Params.ChainID = "other" }), "directory", "chain", "--genesis")

	db, err := pebble.Open("/data/chain", &pebble.Options{FS: disk, FormatMajorVersion: pebble.FormatNewest})
	if err != nil {
		t.Fatal(err)
	}
	later := []byte{0, 0, 0, 0, 0, 0, 0, 99}
	if err := errors.Join(db.Set([]byte("mf"), later, pebble.Sync), db.Close()); err != nil {
		t.Fatal(err)
	}
	requireOnly(t, examine(t, disk, params), "directory", "format 99", "install the version")
}

// TestRunningNodeReportsItsOwnProblems checks that doctor does not repeat the checks of a
// running node.
func TestRunningNodeReportsItsOwnProblems(t *testing.T) {
	cfg := nodetest.Config()
	rules, err := chain.NewRules(cfg.Params)
	if err != nil {
		t.Fatal(err)
	}
	status := client.Status{Genesis: rules.Genesis().Hash, ChainID: "test", Height: 7, Peers: 3, Synced: true, Mining: true, Reachability: "public"}
	status.Problems = []client.Check{{Name: "sync", Detail: "at height 7 of 9", Fix: "wait"}}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(status)
	}))
	defer api.Close()
	at := func(c *Config) { c.API, c.Node.Params = strings.TrimPrefix(api.URL, "http://"), cfg.Params }
	results := examine(t, diskWith{vfs.NewMem(), 0}, at)
	requireOnly(t, results, "node", "sync: at height 7 of 9", "wait")
	if len(results) != 4 || !strings.Contains(results[0].Found, "chain test at height 7, peers: 3") || results[3].Check != "reach" {
		t.Errorf("want only the node's answer, got %+v", results)
	}
	status.Problems = []client.Check{{Name: "store", Detail: "damaged", Fix: "check the disk"}}
	requireOnly(t, examine(t, diskWith{vfs.NewMem(), 0}, at), "node", "store: damaged", "check the disk")
	status.Problems, status.Warnings = nil, []client.Check{{Name: "identity", Detail: "a key is missing", Fix: "restore it"}}
	requireOnly(t, examine(t, diskWith{vfs.NewMem(), 0}, at), "node", "identity: a key is missing", "restore it")
	status.Warnings, status.Mining, status.MiningPaused = nil, false, "waiting for a known peer"
	requireOnly(t, examine(t, diskWith{vfs.NewMem(), 0}, at), "mining", "paused: waiting for a known peer", "")
	status.Genesis = chain.Hash{1}
	if results := examine(t, diskWith{vfs.NewMem(), 1 << 40}, at); len(results) != 3 || !strings.Contains(results[0].Found, "no node of this chain") {
		t.Errorf("want a node of another chain ignored, got %+v", results)
	}
}

// TestEmbeddedNodeIsAskedAtTheGivenAddress has a node that uses its directory without naming an API there.
func TestEmbeddedNodeIsAskedAtTheGivenAddress(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	n := nodetest.Open(t, cfg)
	answering := func(code int, body any) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if code != http.StatusOK {
				w.Header().Set("Content-Type", "application/problem+json")
			}
			w.WriteHeader(code)
			_ = json.NewEncoder(w).Encode(body)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	status := client.Status{Genesis: n.Rules().Genesis().Hash, Started: n.Started(), Warnings: []client.Check{{Name: "rules", Detail: "a block breaks a rule"}}}
	own := answering(http.StatusOK, status)
	status.Started = status.Started.Add(time.Second)
	other := answering(http.StatusOK, status)
	failing := answering(http.StatusInternalServerError, client.Problem{Status: http.StatusInternalServerError})
	for _, row := range []struct {
		what, address string
		isDefault     bool
		want          string
		ok            bool
	}{
		{"its address", own, false, "a block breaks a rule", false},
		{"it has the default address", own, true, "a block breaks a rule", false},
		{"no address", "", false, "has no API to ask", true},
		{"the address of another node", other, false, "is another one", true},
		{"another node has the default address", other, true, "has no API to ask", true},
		{"an address at which nothing listens", "127.0.0.1:1", false, "nothing listens at", true},
		{"its API fails", failing, false, "its API does not answer", false},
		{"something fails at the default address", failing, true, "has no API to ask", true},
	} {
		c := &checker{cfg: Config{Node: cfg, API: row.address}, fs: vfs.Default, rules: n.Rules()}
		c.cfg.HasDefaultAPI = row.isDefault
		results := c.checkNode(t.Context())
		if last := results[len(results)-1]; last.OK != row.ok || !strings.Contains(last.Found, row.want) {
			t.Errorf("%s: want %q, got %+v", row.what, row.want, results)
		}
	}
}

func TestNodeThatFailsToAnswerIsNotCalledAbsent(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusInternalServerError)
		_ = json.NewEncoder(w).Encode(client.Problem{Status: http.StatusInternalServerError, Detail: "the node failed to answer"})
	}))
	defer api.Close()
	results := examine(t, diskWith{vfs.NewMem(), 1 << 40}, func(c *Config) { c.API = api.Listener.Addr().String() })
	requireOnly(t, results, "node", "the node failed to answer", "log")
}

func TestBootstrapEntriesAreDialled(t *testing.T) {
	cfg := nodetest.Config()
	same := nodetest.Start(t, cfg)
	otherChain := cfg
	otherChain.Params.ChainID = "other"
	other := nodetest.Start(t, otherChain)
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics(), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = h.Close() }()
	address, id, _ := strings.Cut(same.Addrs()[0], "/p2p/")
	for _, row := range []struct{ entry, found, fix string }{
		{address, "", ""},
		{address + "/p2p/" + id, "", ""},
		{other.Addrs()[0], "has another chain", "run: lp2pnode join " + other.Addrs()[0]},
		{address + "/p2p/" + h.ID().String(), id, "check the address"},
		{h.Addrs()[0].String(), "answers, but not as a node", "lp2pnode version"},
		{"127.0.0.1:1", "refused", "start the node there"},
		{"no-such-host-.invalid", "no-such-host-.invalid", "check the spelling"}, // no name ends in a hyphen, so no server is asked
	} {
		results := examine(t, diskWith{vfs.NewMem(), 1 << 40}, func(c *Config) {
			c.Node.Params, c.Node.Bootstrap = cfg.Params, []string{row.entry}
		})
		if row.found != "" {
			requireOnly(t, results, "bootstrap", row.found, row.fix)
		} else if !slices.ContainsFunc(results, func(r Result) bool { return r.OK && strings.Contains(r.Found, "the same chain at height 0") }) {
			t.Errorf("%s: want a node of the same chain, got %+v", row.entry, results)
		}
	}
}

func TestDoctorLeavesNoPeerBehind(t *testing.T) {
	cfg := nodetest.Config()
	other := nodetest.Start(t, cfg)
	cfg.DataDir, cfg.Bootstrap = t.TempDir(), other.Addrs()
	if results := examineStopped(t, cfg); !slices.ContainsFunc(results, func(r Result) bool { return strings.Contains(r.Found, "the same chain") }) {
		t.Fatalf("doctor has not reached the node: %+v", results)
	}
	nodetest.Await(t, "the end of the connection", func() bool {
		return !slices.ContainsFunc(other.Network().Peers(), func(p p2p.Peer) bool { return p.DisconnectedAt.IsZero() })
	})
	if peers := other.Network().Peers(); len(peers) > 0 {
		t.Errorf("got %+v", peers)
	}
}

func TestClockIsWrongOnlyIfMostPeersDisagree(t *testing.T) {
	rules, err := chain.NewRules(nodetest.Config().Params)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		offsets []time.Duration
		ok      bool
	}{
		{[]time.Duration{0, time.Second, time.Hour}, true},
		{[]time.Duration{0, time.Hour}, true},
		{[]time.Duration{time.Minute, time.Hour, 0}, false},
		{[]time.Duration{-time.Minute}, false},
	} {
		e := &checker{rules: rules, offsets: row.offsets}
		if r := e.checkClock(t.Context()); len(r) != 1 || r[0].OK != row.ok {
			t.Errorf("%v: want one result with OK %t, got %+v", row.offsets, row.ok, r)
		}
	}
}

func TestReachabilityIsExplained(t *testing.T) {
	for reach, want := range map[string]string{
		"public":      "it relays for",
		"mapped":      "the router forwards a port",
		"relayed":     "forward TCP and UDP port 9470",
		"unreachable": "forward TCP and UDP port 9470",
		"local":       "public address",
	} {
		got := (&checker{status: &client.Status{Reachability: reach}}).checkReach(t.Context())
		if len(got) != 1 || got[0].OK != (reach != "unreachable") || !strings.HasPrefix(got[0].Found, reach+": ") || !strings.Contains(got[0].Found+got[0].Fix, want) {
			t.Errorf("%s: want %q, got %+v", reach, want, got)
		}
	}
}
