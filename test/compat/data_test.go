package compat_test

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// notStored matches the values that describe a process or are prose, and so may differ.
var notStored = regexp.MustCompile(`/v1/status \$\.(agent|addresses|data_dir|disk_free|name|peers|reachability|seen_as|observed|started|store\.|synced|time_offset_ms)` +
	`|/v1/status \$\.notes\[\d+\]\.detail` +
	`|/v1/validators \$\.(round|validators\[\d+\]\.(last_vote|name))` +
	`|/v1/records\?\S* \$\.behind` +
	`|^verify .* \$.*\.(summary|basis|notice)$|^verify .* \$\.(proved|trusted|file)($|\[)`)

// renamed leads from the names in the stored answers of a release to those of today.
var renamed = strings.NewReplacer("/v1/reorganisations", "/v1/reorgs", ".source.via", ".source.origin")

// differences returns the values of the JSON text want that got does not have. It may have more fields.
func differences(t *testing.T, question, want, got string) (list []string) {
	t.Helper()
	then, now := values(t, want), values(t, got)
	for _, path := range slices.Sorted(maps.Keys(then)) {
		if value, ok := now[renamed.Replace(path)]; (!ok || value != then[path]) && !notStored.MatchString(question+" "+path) {
			list = append(list, fmt.Sprintf("answer %s %s: want %q, got %q", question, path, then[path], value))
		}
	}
	return list
}

// storedChain is a copy of what a release wrote about one chain.
type storedChain struct {
	release release
	dir     string
	cfg     node.Config       // opens the data directory
	answers map[string]string // by path
}

func eachChain(t *testing.T, test func(*testing.T, storedChain)) {
	eachChainSince(t, releases.Oldest(), test)
}

func eachChainSince(t *testing.T, first string, test func(*testing.T, storedChain)) {
	t.Parallel()
	eachReleaseSince(t, first, func(t *testing.T, r release) {
		dir, kept := r.unpack(t)
		for name, answers := range kept.Chains {
			t.Run(name, func(t *testing.T) {
				c := storedChain{r, filepath.Join(dir, name), nodetest.Config(), answers}
				params, err := chain.ParseParams([]byte(readFile(t, c.dir, "genesis.json")))
				check(t, err)
				c.cfg.Params, c.cfg.DataDir, c.cfg.Reach = params, filepath.Join(c.dir, "node"), false
				c.cfg.Agent = "lp2pnode node" // the scenario passes --name node, which the member list shows
				// Waiting transactions, bans and invitations expire, so the clock goes on where the release stopped.
				began := time.Now()
				c.cfg.Now = func() time.Time { return kept.Time.Add(time.Since(began)) }
				silent, port := listen(t)
				t.Cleanup(func() { silent.Close() })
				c.movePeers(t, port)
				test(t, c)
			})
		}
	})
}

// listen takes a free port, and returns it as the end of a multiaddr.
func listen(t *testing.T) (l net.Listener, port string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return l, fmt.Sprintf("/tcp/%d", l.Addr().(*net.TCPAddr).Port)
}

var tcpPort = regexp.MustCompile(`/tcp/\d+`)

// movePeers replaces the ports in the peer book, because other programs may have the old ones.
func (c storedChain) movePeers(t *testing.T, port string) {
	path := filepath.Join(c.cfg.DataDir, "peers.json")
	check(t, os.WriteFile(path, []byte(tcpPort.ReplaceAllString(readFile(t, path), port)), 0o600))
}

// compare starts a node, verifies its store, and compares its answers with those of the release.
func (c storedChain) compare(t *testing.T) {
	t.Helper()
	token := readFile(t, c.cfg.DataDir, "api.token")
	n := nodetest.Start(t, c.cfg)
	defer n.Stop()
	check(t, n.Verify(t.Context(), nil))
	cfg := api.Config{Token: n.APIToken()}
	if values(t, c.answers["/v1/status"])["$.reading"] != "token" { // Earlier releases needed no token even with a member list.
		cfg.Auth = api.AuthOpen
	}
	server := httptest.NewServer(api.New(n.Node, cfg))
	defer server.Close()
	var breaks []string
	for path, want := range c.answers {
		_, got := request(t, "GET", server.URL+renamed.Replace(path), token)
		breaks = append(breaks, differences(t, path, want, got)...)
	}
	c.release.report(t, breaks)
	if aside, _ := filepath.Glob(filepath.Join(c.cfg.DataDir, "*damaged*")); len(aside) > 0 {
		t.Errorf("the node has set files aside: %s", aside)
	}
}

func TestDataDirectoriesOfReleasesOpenWhole(t *testing.T) {
	eachChain(t, func(t *testing.T, c storedChain) {
		c.compare(t)
		c.compare(t) // with what the first start has migrated and saved
	})
}

func TestBackupsOfReleasesAreRestoredWhole(t *testing.T) {
	tier.Need(t, tier.Processes)
	eachChain(t, func(t *testing.T, c storedChain) {
		c.cfg.DataDir = t.TempDir()
		for _, secret := range []string{"node.key", "api.token"} {
			check(t, os.Rename(filepath.Join(c.dir, "node", secret), filepath.Join(c.cfg.DataDir, secret)))
		}
		_, err := node.Restore(t.Context(), vfs.Default, filepath.Join(c.dir, "backup"), c.cfg.DataDir, nil)
		check(t, err)
		for _, list := range []string{"bans", "invitations", "members"} {
			if _, err := os.Stat(filepath.Join(c.dir, "backup", list+".json")); err != nil {
				delete(c.answers, "/v1/admin/"+list) // the release did not put it into backups
			}
		}
		c.compare(t)
		if f, ok := nodetest.Open(t, c.cfg).Finality(); ok && !strings.Contains(f.Silent, "backup") {
			t.Errorf("want a restored validator to wait before it votes, got %q", f.Silent)
		}
	})
}

// A quick backup has a mark that its rows are not verified yet, which later releases have to read.
func TestQuickBackupsOfReleasesAreRestoredWhole(t *testing.T) {
	tier.Need(t, tier.Processes)
	// Earlier releases made no quick backups.
	eachChainSince(t, "7b7c336", func(t *testing.T, c storedChain) {
		if filepath.Base(c.dir) == "series" {
			return // The scenario makes no quick backup of this chain.
		}
		backup := filepath.Join(c.dir, "quick-backup")
		c.cfg.DataDir = t.TempDir()
		for _, secret := range []string{"node.key", "api.token"} {
			check(t, os.Rename(filepath.Join(c.dir, "node", secret), filepath.Join(c.cfg.DataDir, secret)))
		}
		_, err := node.QuickRestore(t.Context(), vfs.Default, backup, c.cfg.DataDir, nil)
		check(t, err)
		n := nodetest.Start(t, c.cfg)
		nodetest.Await(t, "the full check", func() bool { return n.Ledger().Store().Unverified() == nil })
		if got, want := n.Ledger().Tip().Tip.Hash.String(), values(t, c.answers["/v1/status"])["$.tip"]; got != want {
			t.Errorf("want the tip %s, got %s", want, got)
		}
	})
}

// TestChainsOfReleasesGoOn checks that the waiting transaction gets into a block, that the block
// becomes final or reaches the peer of the peer book, and that a new backup passes verification.
func TestChainsOfReleasesGoOn(t *testing.T) {
	tier.Need(t, tier.Processes)
	eachChain(t, func(t *testing.T, c storedChain) {
		var peer *nodetest.Node
		if len(c.cfg.Params.Validators) == 0 {
			cfg := c.cfg
			cfg.DataDir = filepath.Join(c.dir, "peer")
			peer = nodetest.Start(t, cfg)
			c.movePeers(t, tcpPort.FindString(fmt.Sprint(peer.Addrs())))
		}
		c.cfg.Mine, c.cfg.MineEmpty, c.cfg.MineAlone = true, false, true
		n := nodetest.Open(t, c.cfg)
		next := n.Ledger().Tip().Tip.Height + 1
		if waiting := n.Ledger().Pool().Len(); waiting != 1 {
			t.Fatalf("want one waiting transaction, got %d", waiting)
		}
		running := nodetest.Run(t, n)
		if peer != nil {
			nodetest.AwaitOneTip(t, next, running, peer)
		} else {
			nodetest.Await(t, "a new final block", func() bool { return n.Ledger().Final().Height >= next })
		}
		_, err := n.Backup(t.Context(), filepath.Join(c.dir, "new-backup"), nil)
		check(t, err)
	})
}

// A validator that forgets a vote in an upgrade could contradict it.
func TestValidatorsOfReleasesRememberTheirVotes(t *testing.T) {
	t.Parallel()
	// The first release has no validators.
	eachReleaseSince(t, "43feaf4", func(t *testing.T, r release) {
		dir, kept := r.unpack(t)
		cfg := node.Config{DataDir: filepath.Join(dir, "voting"), Listen: nodetest.Config().Listen, Now: func() time.Time { return kept.Time }}
		var err error
		cfg.Params, err = node.ReadGenesis(vfs.Default, cfg.DataDir)
		check(t, err)
		n := nodetest.Open(t, cfg)
		votes, err := n.Store().Finality().Votes()
		if err != nil || len(votes) == 0 || string(votes[0].From) != n.ID() || votes[0].Seq != n.Ledger().Final().Seq+1 {
			t.Errorf("want a vote of %s in the open decision, got %+v, %v", n.ID(), votes, err)
		}
		if r == "43feaf4" {
			return // it has no file of votes
		}
		// After a crash, the store has this mark, and only the file has the votes.
		check(t, errors.Join(n.Store().Finality().MarkCopy(), n.Close()))
		n = nodetest.Open(t, cfg)
		if f, _ := n.Finality(); f.Silent != "" {
			t.Errorf("want a validator that knows its votes from the file, got %q", f.Silent)
		}
		check(t, errors.Join(n.Close(), os.Remove(filepath.Join(cfg.DataDir, "votes.jsonl"))))
		if f, _ := nodetest.Open(t, cfg).Finality(); f.Silent == "" {
			t.Error("want a validator that does not vote without the file")
		}
	})
}
