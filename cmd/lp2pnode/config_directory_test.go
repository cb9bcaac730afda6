package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
)

// directoryWith returns a data directory with a settings file.
func directoryWith(t *testing.T, settings string) (dir, file string) {
	t.Helper()
	dir = t.TempDir()
	file = filepath.Join(dir, datadir.SettingsName)
	if code, _, errs := execute(t, nil, "validator", "address", "--data-dir", dir); code != exitSuccess {
		t.Fatal(errs)
	}
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir, file
}

func wantSetting(t *testing.T, name, want, source string, env []string, flags ...string) {
	t.Helper()
	_, out, errs := execute(t, env, append([]string{"config", "--json"}, flags...)...)
	var entries []configEntry
	_ = json.Unmarshal([]byte(out), &entries)
	for _, e := range entries {
		var got string
		if e.Name == name && json.Unmarshal(e.Value, &got) == nil && got == want && e.Source == source {
			return
		}
	}
	t.Errorf("%q %q: want %s = %q from %s, got %s%s", env, flags, name, want, source, out, errs)
}

func TestSettingsOfADirectoryReplaceOnlyDefaults(t *testing.T) {
	dir, file := directoryWith(t, "api-auth = 'token'\napi = '127.0.0.1:1'\nname = 'saved'\ntls-cert = 'main.go'\n")
	_, empty := directoryWith(t, "")
	env := []string{"LP2P_DATA_DIR=" + dir}
	wantSetting(t, "api", "127.0.0.1:1", file+":2", env)
	wantSetting(t, "tls-cert", filepath.Join(dir, "main.go"), file+":4", env) // although the working directory has that file
	wantSetting(t, "name", "flag", "--name", env, "--name", "flag")
	wantSetting(t, "name", "variable", "LP2P_NAME", append(env, "LP2P_NAME=variable"))
	wantSetting(t, "name", "", "default", env, "--config", empty)
	wantSetting(t, "name", "", "default", env, "--ephemeral")

	if err := applicant.SaveName(vfs.Default, dir, "fifth"); err != nil {
		t.Fatal(err)
	}
	wantSetting(t, "name", "saved", file+":3", env)
	wantSetting(t, "name", "fifth", datadir.OrganisationName, env, "--config", empty)
}

func TestWrongSettingsOfADirectoryStopOnlyTheirReaders(t *testing.T) {
	for _, line := range []string{"data-dir = 'other'", "ephemeral = true", "genesis = 'g.json'", "nonsense = 1", "api = '"} {
		dir, file := directoryWith(t, "\n"+line+"\n")
		env := []string{"LP2P_DATA_DIR=" + dir}
		for _, command := range [][]string{{"run"}, {"config"}, {"doctor"}, {"found", "union"}, {"join", "127.0.0.1:1"}, {"config", "check", file}} {
			if code, _, errs := execute(t, env, command...); code != exitUsage || !strings.Contains(errs, file+":2") {
				t.Errorf("%s with %s: want its line named, got %d: %s", command, line, code, errs)
			}
		}
		if code, _, errs := execute(t, env, "validator", "address"); code != exitSuccess {
			t.Errorf("with %s: %s", line, errs)
		}
	}
}

func TestDoctorNotesTheSettingsOfAnotherUserWithoutReadingThem(t *testing.T) {
	dir, _ := directoryWith(t, "api = '127.0.0.1:1'\n")
	s := newSettings(nil)
	s.location = location{purpose: toDiagnose, isDecided: true, Dir: dir, Origin: locate.FromNode, Node: &locate.Node{}}
	for _, isNamed := range []bool{false, true} {
		s.location.facts.NamesDir = isNamed
		o, err := s.options()
		if err != nil {
			t.Fatal(err)
		}
		values := o.values
		isRead := values["api"].text != defaultAPI
		if notes := s.checkDirectorySettings(o); isRead != isNamed || isRead == (len(notes) == 1) {
			t.Errorf("named %v: got %v, %v", isNamed, values["api"], notes)
		}
	}
}

func TestAKeyFileThatOverridesTheAgentGetsAWarning(t *testing.T) {
	for settings, warns := range map[string]bool{"node-key-agent = 'north'": true, "name = 'north'": false} {
		dir := t.TempDir()
		_, address, _ := execute(t, nil, "validator", "address", "--data-dir", dir)
		write(t, filepath.Join(dir, datadir.SettingsName), settings)
		status, again, errs := execute(t, nil, "validator", "address", "--data-dir", dir)
		if status != exitSuccess || again != address || strings.Contains(errs, "uses the secret in") != warns {
			t.Errorf("%s: want %s, got status %d, %s and %s", settings, address, status, again, errs)
		}
	}
}

func TestNewNodeKeyComesFromTheAgentThatTheDirectoryNames(t *testing.T) {
	const agent, warning = "node-key-agent = 'north'\n", "may miss a setting in it (node-key-agent)"
	for _, command := range []string{"validator address --data-dir", "genesis new g.json --chain-id union --consensus authority --validator"} {
		for _, c := range []struct {
			settings         string
			asksAgent, warns bool
		}{
			{"name = 'north'", false, false},
			{agent, true, false},
			{agent + "nonsense = 1", true, true},
			{agent + "ephemeral = true", true, true},
			{"name = '", false, true},
		} {
			dir, _ := directoryWith(t, c.settings)
			key := filepath.Join(dir, datadir.NodeKeyName)
			if err := os.Remove(key); err != nil {
				t.Fatal(err)
			}
			args := strings.Fields(command)
			if i := slices.Index(args, "g.json"); i >= 0 {
				args[i] = filepath.Join(t.TempDir(), args[i])
			}
			_, _, errs := execute(t, nil, append(args, dir)...) // No agent runs, so a command that asks it fails.
			asksAgent := strings.Contains(errs, "SSH_AUTH_SOCK")
			if asksAgent != c.asksAgent || exists(key) == c.asksAgent || strings.Contains(errs, warning) != c.warns {
				t.Errorf("%s with %+v: node.key exists: %v; %s", command, c, exists(key), errs)
			}
		}
	}
	dir, _ := directoryWith(t, agent+"nonsense = 1")
	if code, _, errs := execute(t, nil, "validator", "address", "--data-dir", dir); code != exitSuccess || strings.Contains(errs, warning) {
		t.Errorf("want the address of the existing key, got %d: %s", code, errs)
	}
}

func TestStoreOfAStoppedNodeGetsTheLimitsOfItsDirectory(t *testing.T) {
	_, empty := directoryWith(t, "")
	const both = "min-free-mib = 7\ncache-mib = 20\n"
	for _, c := range []struct {
		settings, variable string
		minFree            uint64
		cache              int64 // 0 is not compared
		warns              bool
	}{
		{both, "", 7 * mib, 20 * mib, false},
		{both, "LP2P_MIN_FREE_MIB=9", 9 * mib, 20 * mib, false},
		{both, "LP2P_CONFIG=" + empty, node.DefaultMinFree, 0, false},
		{both + "nonsense = 1", "", 7 * mib, 20 * mib, true},
		{"min-free-mib = 0\ncache-mib = 20", "", node.DefaultMinFree, 20 * mib, true},
		{"min-free-mib = 1.000", "", node.DefaultMinFree, 0, true},
	} {
		dir, _ := directoryWith(t, c.settings)
		s := newSettings(environment{"LP2P_DATA_DIR=" + dir, c.variable})
		o, err := s.chainOptions()
		if err != nil {
			t.Fatal(err)
		}
		var stderr strings.Builder
		cfg := s.applyDirectorySettings(&stderr, o.node, storeSettings...)
		if cfg.MinFree != c.minFree || c.cache != 0 && cfg.CacheSize != c.cache || (stderr.Len() > 0) != c.warns {
			t.Errorf("%+v: got %d and %d: %s", c, cfg.MinFree, cfg.CacheSize, &stderr)
		}
	}
}

// addChain gives a data directory the genesis block of the built-in chain.
func addChain(t *testing.T, dir string) {
	t.Helper()
	d, err := node.OpenDirectory(node.Config{DataDir: dir, Params: node.LANParams()}, node.Create)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestCommandsThatOpenADirectoryWarnOfItsWrongSettings(t *testing.T) {
	dir, file := directoryWith(t, "min-free-mib = 0\n")
	addChain(t, dir)
	export := filepath.Join(t.TempDir(), "export")
	for _, command := range [][]string{{"chain", "export", export}, {"chain", "import", export}} {
		code, _, errs := execute(t, nil, append(command, "--data-dir", dir)...)
		if code != exitSuccess || !strings.Contains(errs, "warning: "+file+" has an error") {
			t.Errorf("%s: want a success with a warning, got %d: %s", command, code, errs)
		}
	}
}

func TestRestoreSaysWhenASnapshotNamesTheNode(t *testing.T) {
	dir := t.TempDir()
	addChain(t, dir)
	if err := applicant.SaveName(vfs.Default, dir, "fifth"); err != nil {
		t.Fatal(err)
	}
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	if code, _, errs := execute(t, nil, "backup", snapshot, "--snapshot", "--data-dir", dir); code != exitSuccess {
		t.Fatal(errs)
	}
	if err := os.RemoveAll(filepath.Join(dir, "chain")); err != nil {
		t.Fatal(err)
	}
	for target, isRenamed := range map[string]bool{dir: false, t.TempDir(): true} {
		code, out, errs := execute(t, nil, "restore", snapshot, "--quick", "--data-dir", target)
		if code != exitSuccess || strings.Contains(out, "default name is now fifth") != isRenamed {
			t.Errorf("want the name mentioned: %v; got %d: %s%s", isRenamed, code, out, errs)
		}
	}
}

func TestNewDirectoryWarnsOnlyOfSettingsThatItLeavesBehind(t *testing.T) {
	usual, file := directoryWith(t, "mine = false")
	for _, one := range []struct {
		usual, ownFile, config string
		warns                  bool
	}{
		{usual, "", "", true},
		{usual, file, "", false},
		{usual, "", file, false},
		{t.TempDir(), "", "", false},
		{"", "", "", false}, // The user has named the directory.
	} {
		var stderr strings.Builder
		s := newSettings(nil)
		s.config = one.config
		s.location.Usual.Dir = one.usual
		s.directoryFile = one.ownFile
		s.warnOfSettingsLeftBehind(&stderr, "new")
		if strings.Contains(stderr.String(), file+" do not apply") != one.warns || !one.warns && stderr.Len() > 0 {
			t.Errorf("%+v: got %q", one, &stderr)
		}
	}
}
