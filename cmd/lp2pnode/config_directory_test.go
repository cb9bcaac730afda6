package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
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
	s.location = location{purpose: toDiagnose, isDecided: true, Decision: locate.Decision{Dir: dir, Origin: locate.FromNode, Node: &locate.Node{}}}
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
