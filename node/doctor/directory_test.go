package doctor

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// stoppedValidator returns the settings of a validator that has run once, and owns a group.
func stoppedValidator(t *testing.T) node.Config {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.MembersOnly = t.TempDir(), true
	address, err := node.Address(cfg)
	check(t, err)
	cfg.Params.Validators = chain.Validators{address: 1}
	n, err := node.Open(cfg)
	check(t, err)
	check(t, n.Close())
	return cfg
}

func contentOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	check(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			var raw []byte
			raw, err = os.ReadFile(path)
			files[path] = string(raw)
		}
		return err
	}))
	return files
}

// examineStopped also checks that doctor changes nothing.
func examineStopped(t *testing.T, cfg node.Config) []Result {
	t.Helper()
	before := contentOf(t, cfg.DataDir)
	results := examine(t, nil, func(c *Config) { c.Node, c.Node.FS = cfg, diskWith{vfs.Default, 1 << 40} })
	if after := contentOf(t, cfg.DataDir); !maps.Equal(before, after) {
		t.Errorf("doctor has changed the files %v to %v", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
	return results
}

func TestEachDamagedFileIsNamed(t *testing.T) {
	tier.Need(t, tier.Slow)
	original := stoppedValidator(t)
	key, err := os.ReadFile(filepath.Join(original.DataDir, "node.key"))
	check(t, err)
	tables, err := filepath.Glob(filepath.Join(original.DataDir, "chain", "*.sst"))
	check(t, err)
	key[30] = map[bool]byte{true: 'B', false: 'A'}[key[30] == 'A']
	for _, row := range []struct {
		file, text      string
		starts, problem bool
	}{
		{"node.key", string(key), false, true},
		{"node.key", "", false, true},
		{"api.token", "x", false, true},
		{"members.json", "{", false, true},
		{"members.json", "removed", false, true},
		{"group.json", "{", false, true},
		{"trust.txt", "x", false, true},
		{"chain/" + filepath.Base(tables[len(tables)-1]), "x", false, true},
		{"votes.jsonl", "{\n", true, true},
		{"bans.json", "{", true, false},
		{"invitations.json", "{", true, false},
		{"peers.json", "{", true, false},
		{"evidence.json", "{", true, false},
	} {
		cfg := original
		cfg.DataDir = t.TempDir()
		path := filepath.Join(cfg.DataDir, row.file)
		check(t, os.CopyFS(cfg.DataDir, os.DirFS(original.DataDir)), os.WriteFile(path, []byte(row.text), 0o600))
		if row.text == "removed" {
			check(t, os.Remove(path))
		}
		results := examineStopped(t, cfg)
		name, _, _ := strings.Cut(row.file, "/")
		if !slices.ContainsFunc(results, func(r Result) bool {
			return r.OK != row.problem && r.Note == r.OK && strings.Contains(r.Found, filepath.Join(cfg.DataDir, name))
		}) {
			t.Errorf("%s with %q: want it named, got %+v", row.file, row.text, results)
		}
		n, err := node.Open(cfg)
		if err == nil {
			check(t, n.Close())
		} else {
			requireOnly(t, results, "directory", strings.Join(strings.Fields(err.Error()), " "), "")
		}
		if row.starts != (err == nil) {
			t.Errorf("%s with %q: the start ends with %v", row.file, row.text, err)
		}
	}
}

func TestSettingsAndForeignDirectoryThatStopTheNodeAreNamed(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Announce = t.TempDir(), []string{"nonsense"}
	requireOnly(t, examineStopped(t, cfg), "directory", "announce", "")
	cfg.Announce = nil
	check(t, os.Mkdir(filepath.Join(cfg.DataDir, "chain"), 0o700), os.WriteFile(filepath.Join(cfg.DataDir, "chain", "photo.jpg"), nil, 0o600))
	requireOnly(t, examineStopped(t, cfg), "directory", "is not a data directory", "")
}

func TestLostKeyOfAValidatorIsAProblemUntilItIsBack(t *testing.T) {
	cfg := stoppedValidator(t)
	cfg.MembersOnly = false
	path, validator := filepath.Join(cfg.DataDir, "node.key"), string(slices.Collect(maps.Keys(cfg.Params.Validators))[0])
	saved := filepath.Join(t.TempDir(), "copy")
	check(t, os.Rename(path, saved))
	requireOnly(t, examineStopped(t, cfg), "directory", validator, "restore")

	n, err := node.Open(cfg)
	check(t, err)
	if w := n.Warnings(); len(w) != 1 || !strings.Contains(w[0].Detail, validator) {
		t.Errorf("want a warning about %s, got %+v", validator, w)
	}
	check(t, n.Close())
	requireOnly(t, examineStopped(t, cfg), "directory", validator, "restore")

	check(t, os.Rename(saved, path))
	if results := examineStopped(t, cfg); slices.ContainsFunc(results, func(r Result) bool { return !r.OK }) {
		t.Errorf("want no problem with the key back, got %+v", results)
	}
}

func TestRememberedPeersOfAStoppedNodeAreTried(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	other := nodetest.Start(t, cfg)
	cfg.DataDir, cfg.Bootstrap = t.TempDir(), other.Addrs()
	n := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, n)
	n.Stop()
	cfg.Bootstrap = nil
	for _, want := range []string{"a remembered peer answers", "no remembered peer answers"} {
		if results := examineStopped(t, cfg); !slices.ContainsFunc(results, func(r Result) bool { return r.OK && strings.HasPrefix(r.Found, want) }) {
			t.Errorf("want %q, got %+v", want, results)
		}
		other.Stop()
	}
}

func TestStoppedNodeThatHasBannedItsOnlyPeerBlamesNoFirewall(t *testing.T) {
	cfg := nodetest.Config()
	other := nodetest.Start(t, cfg)
	cfg.DataDir, cfg.Bootstrap = t.TempDir(), other.Addrs()
	n := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, n)
	id := n.Network().NodesAndReaders()[0]
	n.Stop()
	other.Stop()
	cfg.Bootstrap = nil
	n = nodetest.Start(t, cfg)
	_, err := n.Network().Ban(id, time.Hour, "")
	check(t, err)
	n.Stop()
	for after, want := range map[time.Duration]string{0: "has banned every peer", 2 * time.Hour: "check the firewalls"} {
		cfg.Now = func() time.Time { return time.Now().Add(after) }
		results := examineStopped(t, cfg)
		if !slices.ContainsFunc(results, func(r Result) bool { return strings.Contains(r.Found, want) }) {
			t.Errorf("%s after the ban: want %q, got %+v", after, want, results)
		}
	}
}

func TestStoppedMemberDoesNotSearchTheLAN(t *testing.T) {
	cfg := stoppedValidator(t)
	cfg.MDNS = true
	// The notes of this check are about the interfaces of the machine that runs the test.
	got := filter(examineStopped(t, cfg), func(r Result) bool { return r.Check == "lan" && !r.Note })
	if len(got) != 1 || !got[0].OK || !strings.Contains(got[0].Found, "do not use mDNS") {
		t.Errorf("got %+v", got)
	}
}
