package deploy_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestSystemdAcceptsUnit runs systemd-analyze on each unit. It replaces lp2pnode by
// another program, because lp2pnode is not installed here.
func TestSystemdAcceptsUnit(t *testing.T) {
	for _, name := range []string{"lp2pnode.service", "lp2pnode-checkpoints.service", "lp2pnode-serve.service"} {
		t.Run(name, func(t *testing.T) { t.Parallel(); checkUnit(t, name) })
	}
}

func checkUnit(t *testing.T, name string) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is missing: apt-get install systemd")
	}
	unit, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	program := regexp.MustCompile(`(?m)^ExecStart=lp2pnode\b`)
	if len(program.FindAll(unit, -1)) != 1 {
		t.Fatal("want one line ExecStart=lp2pnode")
	}
	ours := regexp.MustCompile(`(?m)^.*\b` + regexp.QuoteMeta(name) + `\b.*$`)
	verify := func(unit []byte) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, unit, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(analyze, "verify", "--man=no", path).CombinedOutput()
		if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		return strings.Join(ours.FindAllString(string(out), -1), "\n")
	}
	unit = program.ReplaceAll(unit, []byte("ExecStart=/bin/true"))
	if problems := verify(unit); problems != "" {
		t.Errorf("want no problems, got %s", problems)
	}
	if verify(append(unit, "\n[Service]\nMisspelt=yes\n"...)) == "" {
		t.Error("want systemd-analyze to report an unknown setting")
	}
}
