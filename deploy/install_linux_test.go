package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// installStub runs install.sh, under a strict umask, on a release whose program is a shell command.
func installStub(t *testing.T, dir, command string) ([]byte, error) {
	t.Helper()
	tier.Need(t, tier.Processes)
	needTools(t, "curl")
	release := t.TempDir()
	output(t, "sh", "-ec", `cd "$0"
		for arch in amd64 arm64 armv7; do
			name=lp2pnode-0-linux-$arch
			mkdir $name
			printf '#!/bin/sh\n%s\n' "$1" >$name/lp2pnode
			chmod 755 $name/lp2pnode
			tar -czf $name.tar.gz $name
		done
		sha256sum *.tar.gz >SHA256SUMS`, release, command)
	return exec.CommandContext(t.Context(), "sh", "-c", `umask 077; DIR=$0 sh install.sh "file://$1"`, dir, release).CombinedOutput()
}

func TestInstallerKeepsTheOldProgramIfTheNewOneDoesNotRun(t *testing.T) {
	dir := t.TempDir()
	if log, err := installStub(t, dir, "echo old"); err != nil {
		t.Fatalf("%v: %s", err, log)
	}
	if log, err := installStub(t, dir, "exit 126"); err == nil {
		t.Errorf("want a failure, got: %s", log)
	}
	if got := output(t, only(t, dir, "*")); got != "old" {
		t.Errorf("want the old program, got %q", got)
	}
}

func TestInstallerRefusesADirectoryInPlaceOfTheProgram(t *testing.T) {
	dir := t.TempDir()
	output(t, "mkdir", filepath.Join(dir, "lp2pnode"))
	if log, err := installStub(t, dir, "echo new"); err == nil {
		t.Errorf("want a failure, got: %s", log)
	}
}

func TestInstallerLetsEveryUserRunTheProgram(t *testing.T) {
	dir := t.TempDir()
	if log, err := installStub(t, dir, "echo new"); err != nil {
		t.Fatalf("%v: %s", err, log)
	}
	info, err := os.Stat(filepath.Join(dir, "lp2pnode"))
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != 0o755 {
		t.Errorf("want mode 755, got %o", got)
	}
}
