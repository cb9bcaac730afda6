package system_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// These stand in for systemd, which TestServiceSurvivesItsMachine in package deploy has for real. Files
// in the root of the machine say which services are enabled, and which lack their disk.
const (
	fakeSystemctl = `#!/bin/bash
[ "$1" != --quiet ] || shift
pid() { grep -soP '"pid": ?\K\d+' "$ROOT/var/lib/$1/node.json"; }
case $1 in
show) [ "$4" != WorkingDirectory ] || cat "$ROOT/working-directory" 2>/dev/null || true ;;
is-enabled) [ -e "$ROOT/enabled-$2" ] ;;
is-active) kill -0 "$(pid "$2")" 2>/dev/null ;;
start) echo "$*" >>"$ROOT/calls" ;;
stop)
	echo "$*" >>"$ROOT/calls"
	process=$(pid "$2") && kill "$process" 2>/dev/null || exit 0
	while kill -0 "$process" 2>/dev/null; do sleep 0.02; done
	;;
*) exit 99 ;;
esac
`
	fakeSystemdRun = `#!/bin/bash
[[ $* =~ RequiresMountsFor=.*/private/([^ ]+) ]] && [ ! -e "$ROOT/unmounted-${BASH_REMATCH[1]}" ]
`
)

// backupMachine runs the script lp2pnode-backup with real restic, on services below a temporary root.
type backupMachine struct {
	t    *testing.T
	root string
	env  []string
}

func newBackupMachine(t *testing.T) *backupMachine {
	tier.Need(t, tier.Processes)
	t.Parallel()
	return installBackups(t)
}

func installBackups(t *testing.T) *backupMachine {
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is missing: apt-get install restic")
	}
	m := &backupMachine{t: t, root: t.TempDir()}
	script, err := os.ReadFile("../../deploy/lp2pnode-backup")
	if err != nil {
		t.Fatal(err)
	}
	moved := strings.NewReplacer("=/var/lib", "="+m.path("var/lib"), "=/run/", "="+m.root+"/", " /etc/", " "+m.root+"/etc/", `"/etc/`, `"`+m.root+"/etc/")
	m.write("bin/lp2pnode-backup", moved.Replace(string(script)))
	m.write("bin/systemctl", fakeSystemctl)
	m.write("bin/systemd-run", fakeSystemdRun)
	// The key of this empty repository has cheap parameters of scrypt, which saves half a second in each call of restic.
	if err := os.CopyFS(m.path("repository"), os.DirFS("testdata/restic")); err != nil {
		t.Fatal(err)
	}
	m.succeed("mkdir -p var/lib repository/{data,index,locks,snapshots}")
	return m
}

func (m *backupMachine) path(name string) string { return filepath.Join(m.root, name) }

func (m *backupMachine) write(name, content string) {
	m.t.Helper()
	err := os.MkdirAll(filepath.Dir(m.path(name)), 0o700)
	// Another test may fork while this process has a file open for writing, which would keep that from being executed.
	cmd := exec.Command("install", "-m", "700", "/dev/stdin", m.path(name))
	cmd.Stdin = strings.NewReader(content)
	if err := errors.Join(err, cmd.Run()); err != nil {
		m.t.Fatal(err)
	}
}

// shell runs commands in the root of the machine.
func (m *backupMachine) shell(script string) (string, error) {
	return m.shellUntil(m.t.Context(), script)
}

func (m *backupMachine) shellUntil(ctx context.Context, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir = m.root
	cmd.Env = append(os.Environ(), "ROOT="+m.root, "PATH="+m.path("bin")+":"+os.Getenv("PATH"),
		"RESTIC_REPOSITORY="+m.path("repository"), "RESTIC_PASSWORD=secret", "RESTIC_CACHE_DIR="+m.path("cache"))
	cmd.Env = append(cmd.Env, m.env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *backupMachine) succeed(script string, want ...string) string {
	m.t.Helper()
	out, err := m.shell(script)
	if err != nil || slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(out, part) }) {
		m.t.Fatalf("%s: want a success with %q, got %v:\n%s", script, want, err, out)
	}
	return out
}

func (m *backupMachine) fail(script, want string) {
	m.t.Helper()
	if out, err := m.shell(script); err == nil || !strings.Contains(out, want) {
		m.t.Fatalf("%s: want a failure with %q, got %v:\n%s", script, want, err, out)
	}
}

// wantCalls compares what the script has started and stopped since the last call.
func (m *backupMachine) wantCalls(want string) {
	m.t.Helper()
	if got := m.succeed("touch calls; paste -sd, calls; rm calls"); strings.TrimSpace(got) != want {
		m.t.Fatalf("want the calls %q of systemctl, got %q", want, got)
	}
}

// snapshots returns the IDs of the snapshots that restic's filters select, the oldest first.
func (m *backupMachine) snapshots(filters string) (ids []string) {
	m.t.Helper()
	var list []struct {
		ID string `json:"short_id"`
	}
	if err := json.Unmarshal([]byte(m.succeed("restic snapshots --no-lock --json "+filters)), &list); err != nil {
		m.t.Fatal(err)
	}
	for _, snapshot := range list {
		ids = append(ids, snapshot.ID)
	}
	return ids
}

// startService runs the only validator of a new chain in the directory of a service.
func (m *backupMachine) startService(name, chainID string) *process {
	m.t.Helper()
	dir, genesis := m.path("var/lib/"+name), m.path(chainID+".json")
	command(m.t, "genesis", "new", genesis, "--chain-id", chainID, "--consensus", "authority", "--interval", "200ms", "--validator", dir)
	p := newProcess(m.t, name, dir, "--genesis", genesis, "--mine-alone")
	p.run()
	return p
}
