package main

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/node"
)

//go:generate go test -run Page -update .

var update = flag.Bool("update", false, "write the generated parts of docs")

// parse returns the settings after parsing a command line.
func parse(t *testing.T, env []string, args ...string) *settings {
	t.Helper()
	s := newSettings(env)
	flags := pflag.NewFlagSet("test", pflag.ContinueOnError)
	s.addFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return s
}

// samples returns a valid value for each setting that is not its default.
func samples(t *testing.T) map[string]string {
	t.Helper()
	genesis := filepath.Join(t.TempDir(), "g.json")
	if code, _, errs := execute(t, nil, "genesis", "new", genesis, "--window", "0"); code != exitSuccess {
		t.Fatal(errs)
	}
	return map[string]string{
		"bootstrap": "/ip4/10.0.0.1/tcp/9470", "listen": "/ip4/127.0.0.1/tcp/0", "announce": "/dns4/example.org/tcp/9470",
		"data-dir": "/somewhere", "ephemeral": "true", "genesis": genesis, "name": "desk-7", "mdns": "false", "reach": "false", "share-genesis": "false", "members-only": "true", "mine": "false",
		"mine-empty": "false", "mine-heartbeat": "true", "mine-alone": "true", "miner-address": "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5",
		"miner-threads": "2", "max-hashrate": "1000", "block-data": "hello", "min-fee": "3", "free-rate": "9", "api": "127.0.0.1:1", "hosts": "node.example.org",
		"profile": "pi", "cache-mib": "5", "min-free-mib": "7", "max-peers": "50", "max-guests": "3", "debug": "true", "log-level": "debug", "log-format": "json",
		"predecessor":    genesis,
		"node-key-agent": "validator@ledger",
		"cors-origins":   "https://app.example.org",
		"trust":          strings.Repeat("ab", 32), "record-rate": "11", "blocks-per-slot": "12", "pace": "1s", "api-auth": "token", "tls-cert": "/cert.pem", "tls-key": "/key.pem",
	}
}

func TestEverySettingIsFlagVariableAndKey(t *testing.T) {
	values := samples(t)
	for _, row := range newSettings(nil).table {
		want, ok := values[row.name]
		if !ok {
			t.Fatalf("setting %s has no sample", row.name)
		}
		file := filepath.Join(t.TempDir(), "node.toml")
		if err := os.WriteFile(file, []byte(row.name+" = "+row.show(want)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, given := range []struct {
			args, env []string
			where     string
		}{
			{[]string{"--" + row.name + "=" + want}, nil, "--" + row.name},
			{nil, []string{variable(row.name) + "=" + want}, variable(row.name)},
			{[]string{"--config", file}, nil, file + ":1"},
		} {
			o, err := parse(t, given.env, given.args...).options(row.name)
			if err != nil {
				t.Fatalf("%s from %s: %v", row.name, given.where, err)
			}
			if got := o.values[row.name]; got.text != want || got.where != given.where {
				t.Errorf("%s: want %q from %s, got %q from %s", row.name, want, given.where, got.text, got.where)
			}
		}
	}
}

func TestEverySettingReachesTheNode(t *testing.T) {
	var args []string
	for name, value := range samples(t) {
		if name != "ephemeral" { // it cannot be combined with a data directory
			args = append(args, "--"+name+"="+value)
		}
	}
	o, err := parse(t, nil, args...).options()
	if err != nil {
		t.Fatal(err)
	}
	n := o.node
	for name, ok := range map[string]bool{
		"predecessor": len(o.predecessors) == 1,
		"bootstrap":   len(n.Bootstrap) == 1, "listen": len(n.Listen) == 1, "announce": len(n.Announce) == 1,
		"data-dir": n.DataDir == filepath.VolumeName(n.DataDir)+filepath.FromSlash("/somewhere"), "genesis": n.Params.ChainID == "custom",
		"mdns": !n.MDNS, "reach": !n.Reach, "share-genesis": !n.ShareGenesis, "members-only": n.MembersOnly, "mine": !n.Mine, "mine-empty": !n.MineEmpty, "mine-heartbeat": n.MineHeartbeat, "mine-alone": n.MineAlone,
		"miner-address": n.MinerAddress != "", "miner-threads": n.MinerThreads == 2, "max-hashrate": n.MaxHashrate == 1000,
		"name": strings.HasSuffix(n.Agent, " desk-7"), "block-data": n.BlockData == "hello", "min-fee": n.MinFee == 3, "free-rate": n.FreeRate == 9, "api": o.api == "127.0.0.1:1", "hosts": len(o.apiHosts) == 1,
		"cache-mib": n.CacheSize == 5*mib, "min-free-mib": n.MinFree == 7*mib, "max-peers": n.MaxPeers == 50, "max-guests": n.MaxGuests == 3,
		"record-rate": n.RecordRate == 11, "blocks-per-slot": n.BlocksPerSlot == 12, "pace": n.Pace == time.Second, "api-auth": o.access.auth == "token", "tls-cert": o.access.certFile == "/cert.pem", "tls-key": o.access.keyFile == "/key.pem",
		"cors-origins": len(o.access.origins) == 1, "node-key-agent": n.NodeSigner != nil, "debug": o.debug, "log-level": o.logLevel < 0, "log-format": o.logFormat == "json",
	} {
		if !ok {
			t.Errorf("setting %s does not reach the node: %+v", name, o)
		}
	}
	if o, err := parse(t, nil, "--ephemeral").options(); err != nil || !o.ephemeral || o.node.DataDir != "" || o.api != "127.0.0.1:0" || !strings.HasPrefix(o.node.Agent, "lp2pnode-ephemeral/") {
		t.Errorf("--ephemeral: got %+v, %v", o, err)
	}
}

func TestNameIsInTheAgentAndTheBlocks(t *testing.T) {
	o, err := parse(t, []string{"HOME=/home/a"}, "--name", "Ann’s desk").options()
	if err != nil {
		t.Fatal(err)
	}
	if want := agent(persistentAgent, "") + " Ann’s desk"; o.node.Agent != want || o.node.BlockData != "Ann’s desk" {
		t.Errorf("want agent %q, got %q, and blocks with %q", want, o.node.Agent, o.node.BlockData)
	}
	for _, bad := range []string{"a\nb", "\x1b[2J", "\u202eabc", "\xff", strings.Repeat("x", 33)} {
		if _, err := parse(t, []string{"HOME=/home/a"}, "--name", bad).options(); err == nil {
			t.Errorf("name %q is accepted", bad)
		}
	}
}

func TestBadOriginGetsOneLineWithoutItsPassword(t *testing.T) {
	for value, want := range map[string]string{
		"https://a.example,*":           `--cors-origins: want each origin by its name, like https://app.example.org, and no wildcard, got "*"`,
		"https://anna:secret@a.example": `--cors-origins: want only the scheme, host and port of an origin, like https://app.example.org:8443, got "https://USER:PASSWORD@a.example"`,
	} {
		if _, err := parse(t, []string{"HOME=/home/a"}, "--cors-origins", value).options(); err == nil || err.Error() != want {
			t.Errorf("want %s, got %v", want, err)
		}
	}
}

func TestDataDirectoryFollowsXDG(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it expects the paths of Unix")
	}
	for _, row := range []struct {
		env  environment
		want string
	}{
		{environment{"HOME=/home/a"}, "/home/a/.local/share/lp2pnode"},
		{environment{"HOME=/home/a", "XDG_DATA_HOME=/data"}, "/data/lp2pnode"},
		{environment{"HOME=/home/a", "XDG_DATA_HOME=relative"}, "/home/a/.local/share/lp2pnode"},
		{nil, ""},
	} {
		if got := row.env.dataDir(); got != row.want {
			t.Errorf("%v: want %q, got %q", row.env, row.want, got)
		}
	}
	if _, err := parse(t, nil).options(); err == nil || !strings.Contains(err.Error(), "--data-dir") {
		t.Errorf("without a home directory: want an error that names --data-dir, got %v", err)
	}
}

// TestConfigFileIsBounded covers a key of 200,000 parts, which needed 480 MB to decode.
func TestConfigFileIsBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(path, []byte(strings.Repeat("a.", 200_000)+"a = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := parse(t, nil, "--config", path).resolve(); err == nil || !strings.Contains(err.Error(), "want at most 65536 bytes") {
		t.Errorf("got %.200v", err)
	}
}

func TestProfileSetsSizesByTheAvailableMemory(t *testing.T) {
	for _, row := range []struct {
		profile             string
		memory              uint64 // all sizes are in MiB
		cache, peers        string
		heap, fetchedBlocks int64
	}{
		{"pi", 64, "12", "48", 32, 4},
		{"pi", 256, "12", "48", 128, 14},
		{"pi", 1024, "12", "64", 144, 17},
		{"laptop", 128, "12", "64", 64, 4},
		{"laptop", 8192, "64", "128", 144, 17},
		{"server", 1024, "128", "128", 512, 32},
		{"server", 65536, "4096", "1024", 32768, 32},
	} {
		s := parse(t, []string{"HOME=/home/a"}, "--profile", row.profile)
		s.memory = row.memory * mib
		o, err := s.options()
		if err != nil {
			t.Fatal(err)
		}
		cache, peers := o.values["cache-mib"], o.values["max-peers"]
		if cache.text != row.cache || peers.text != row.peers || o.heap/mib != row.heap || int64(o.node.SyncAhead/mib) != row.fetchedBlocks {
			t.Errorf("%+v: got a cache of %s, %s peers, a heap of %d and %d fetched ahead", row, cache.text, peers.text, o.heap/mib, o.node.SyncAhead/mib)
		}
		if want := fmt.Sprintf("profile %s, %d MiB of memory", row.profile, row.memory); cache.where != want {
			t.Errorf("want the source %q, got %q", want, cache.where)
		}
	}
}

func TestProgramsGetTheDefaultsOfTheCommand(t *testing.T) {
	const key = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	for flags, rests := range map[string]bool{
		"--window 0": false, "--consensus authority --validator " + key: false,
		"--consensus authority --validator " + key + " --organisation north=" + key: true,
	} {
		genesis := filepath.Join(t.TempDir(), "g.json")
		if code, _, errs := execute(t, nil, append([]string{"genesis", "new", genesis}, strings.Fields(flags)...)...); code != exitSuccess {
			t.Fatal(errs)
		}
		for _, profile := range []string{"", "server"} {
			args := []string{"--genesis", genesis}
			if profile != "" {
				args = append(args, "--profile", profile)
			}
			o, err := parse(t, []string{"HOME=/home/a"}, args...).options()
			if err != nil {
				t.Fatal(err)
			}
			got := node.ConfigFor(o.node.Params)
			if profile != "" && got.SetProfile(profile) != nil || got.SetProfile("huge") == nil {
				t.Errorf("want the profile %q accepted, and no unknown one", profile)
			}
			chosen := func(c node.Config) string {
				return fmt.Sprint(c.Mine, c.MineEmpty, c.MineHeartbeat, c.MineAlone, c.MDNS, c.Reach, c.CacheSize, c.MaxPeers, c.SyncAhead)
			}
			if chosen(got) != chosen(o.node) || got.MineEmpty == rests {
				t.Errorf("%s %s: want %s and rest %t, got %s", flags, profile, chosen(o.node), rests, chosen(got))
			}
		}
	}
}

func TestGivenSizeOverridesTheProfile(t *testing.T) {
	o, err := parse(t, []string{"HOME=/home/a", "LP2P_PROFILE=server", "LP2P_CACHE_MIB=12"}).options()
	if err != nil {
		t.Fatal(err)
	}
	if got := o.values["cache-mib"]; got.text != "12" || got.where != "LP2P_CACHE_MIB" {
		t.Errorf("want 12 from LP2P_CACHE_MIB, got %+v", got)
	}
	_, err = parse(t, []string{"HOME=/home/a", "LP2P_PROFILE=huge"}).options()
	if want := `LP2P_PROFILE: want pi, laptop, server, got "huge"`; err == nil || err.Error() != want {
		t.Errorf("want %q, got %v", want, err)
	}
}

// TestConfigurationPageIsCurrent compares the second part of docs/configuration.md with the
// settings.
func TestConfigurationPageIsCurrent(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it expects the paths of Unix")
	}
	const path, marker = "../../docs/configuration.md", "<!-- The rest is written by: go generate ./cmd/lp2pnode -->\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, ok := strings.Cut(string(page), marker)
	if !ok {
		t.Fatalf("docs/configuration.md has no line %s", marker)
	}
	want := []byte(prose + marker + settingsReference())
	if *update {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if !bytes.Equal(page, want) {
		t.Error("docs/configuration.md is out of date: run go generate ./cmd/lp2pnode")
	}
}

// settingsReference returns Markdown about all settings and profiles.
func settingsReference() string {
	var table strings.Builder
	for _, row := range newSettings([]string{"HOME=~"}).table {
		reload := ""
		if slices.Contains(reloadable, row.name) {
			reload = "yes"
		}
		fmt.Fprintf(&table, "| `%s` | `%s` | %s | %s |\n", strings.TrimSpace("--"+row.name+" "+row.arg), row.show(row.def), reload, row.help)
	}
	var sizes strings.Builder
	for _, p := range defaults.Profiles {
		heap := "half of the memory"
		if p.MaxHeap < math.MaxInt64 {
			heap = fmt.Sprintf("%d MiB, or half of the memory if that is less", p.MaxHeap/mib)
		}
		fmt.Fprintf(&sizes, "| `%s` | %s | 1 per %d MiB, from %d to %d | 1 per %d MiB, from %d to %d | %d | %s |\n", p.Name, p.Meaning,
			p.Cache.Part/mib, p.Cache.Min, p.Cache.Max, p.Peers.Part/mib, p.Peers.Min, p.Peers.Max, p.Guests, heap)
	}
	return "\n## Settings\n\n| flag | default | reloads | meaning |\n|---|---|---|---|\n" + table.String() +
		"\n## Profiles\n\n| profile | for | `cache-mib` | `max-peers` | `max-guests` | heap |\n|---|---|---|---|---|---|\n" + sizes.String()
}

func TestProfileDecidesTheGuestsUnlessTheyAreGiven(t *testing.T) {
	for flags, want := range map[string]int{
		"": 32, "--profile=server": 32, "--profile=pi": 8, "--profile=pi --max-guests=32": 32, "--max-guests=0 --profile=pi": 0,
	} {
		o, err := parse(t, []string{"HOME=/home/a"}, strings.Fields(flags)...).options()
		if err != nil {
			t.Fatal(err)
		}
		if o.node.MaxGuests != want || o.values["max-guests"].text != fmt.Sprint(want) {
			t.Errorf("%q: want %d guests, got %d, shown as %s", flags, want, o.node.MaxGuests, o.values["max-guests"].text)
		}
	}
}

// TestAllSettingsInAFileAreValid loads a file that has each setting with its default, as the
// reference shows it.
func TestAllSettingsInAFileAreValid(t *testing.T) {
	var lines []string
	for _, row := range newSettings([]string{"HOME=~"}).table {
		lines = append(lines, row.name+" = "+row.show(row.def))
	}
	path := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := execute(t, []string{"HOME=" + t.TempDir()}, "config", "check", path); code != exitSuccess || len(lines) < 20 {
		t.Errorf("%d lines, exit status %d: %s", len(lines), code, errs)
	}
}

func TestHostNameHasAtMost253Characters(t *testing.T) {
	longest := strings.Repeat("a", 253)
	if fits, tooLong := checkHostName(longest), checkHostName(longest+"a"); fits != nil || tooLong == nil {
		t.Errorf("want only the longer name refused, got %v and %v", fits, tooLong)
	}
}
