package system_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// nightlyScripts returns the manual's scripts for a nightly backup and for its restore.
func nightlyScripts(t *testing.T) (backup, restore string) {
	page, err := os.ReadFile("../../docs/backups.md")
	blocks := regexp.MustCompile("(?ms)^```bash\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
	if err != nil || len(blocks) != 2 {
		t.Fatalf("want two scripts in the manual, got %d: %v", len(blocks), err)
	}
	return blocks[0][1], blocks[1][1]
}

func TestBackupUnitRunsTheCommandsOfTheManual(t *testing.T) {
	backup, _ := nightlyScripts(t)
	unit, err := os.ReadFile("../lp2pnode-backup.service")
	if err != nil {
		t.Fatal(err)
	}
	var commands []string
	for _, line := range regexp.MustCompile(`(?m)^ExecStart(?:Pre)?=(?:/bin/sh -c ')?(.*?)'?\r?$`).FindAllStringSubmatch(string(unit), -1) {
		commands = append(commands, strings.ReplaceAll(line[1], "$$", "$"))
	}
	if got := strings.Join(commands, "\n"); len(commands) < 4 || !strings.HasSuffix(backup, "EXIT\n"+got+"\n") {
		t.Errorf("the unit runs\n%s\nbut the manual has\n%s", got, backup)
	}
}

// TestValidatorIsRestoredFromRestic runs the manual's scripts on one of four validators, for three nights with records
// and a repair in between. Then its disk is lost.
func TestValidatorIsRestoredFromRestic(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is missing: apt-get install restic")
	}
	t.Parallel()
	old := builtRelease(t, "c6288a6")
	c := consortiumOf(t, "lp2pnode", 0)
	history := c.withHistory(t, t.TempDir(), pastLoad{pairs: 50, records: 20, every: time.Minute})
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)}
	var nodes []*process
	for i, key := range c.validators {
		p := newProcess(t, organisationName(i), c.dataDir(t, history, key), "--genesis", c.genesis, "--listen", addrs[i], "--bootstrap", strings.Join(addrs[:3], ","))
		p.run()
		nodes = append(nodes, p)
	}
	north, work := nodes[0], t.TempDir()
	shell := func(script string) (string, error) {
		script = strings.NewReplacer("/var/lib/lp2pnode", north.Dir, "/etc/", work+"/etc/", "systemctl", ": systemctl").Replace(script)
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
		cmd.Env = append(os.Environ(), "RESTIC_REPOSITORY="+work+"/repository", "RESTIC_PASSWORD=secret", "RESTIC_CACHE_DIR="+work+"/cache")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	succeed := func(script string) string {
		t.Helper()
		out, err := shell(script)
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return out
	}
	var texts []string
	record := func(running ...*process) {
		t.Helper()
		for range 5 {
			text := fmt.Sprint("record ", len(texts))
			tx := c.rules.Sign(chain.Transaction{Nonce: uint64(len(texts)), Data: text}, c.writers[loadNodes].private[:ed25519.SeedSize])
			if _, err := nodes[1].API.Submit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			texts = append(texts, text)
		}
		for _, p := range running {
			p.requireFinalOnce(texts)
		}
	}
	backup, restore := nightlyScripts(t)
	succeed("restic init")
	for range 2 {
		record(nodes...)
		if out := succeed(backup); !strings.Contains(out, "no backup yet") {
			t.Errorf("the snapshot does not say what it is:\n%s", out)
		}
	}

	table := spoilLargestTable(t, north.Dir)
	if out, err := shell(backup); err == nil || !strings.Contains(out, filepath.Base(table)) {
		t.Fatalf("want a failure that names %s, got %v:\n%s", table, err, out)
	}
	north.await("the repair", func() bool { return north.metric("lp2pnode_store_damage_repaired_total") > 0 })
	record(nodes...)
	succeed(backup)
	if _, err := os.Stat(filepath.Join(north.Dir, "snapshot")); !errors.Is(err, os.ErrNotExist) || north.metric("lp2pnode_store_snapshot_timestamp_seconds") == 0 {
		t.Errorf("want the snapshot removed and its time noted: %v", err)
	}
	record(nodes...)

	north.Kill()
	succeed(fmt.Sprintf("set -e; cd /var/lib/lp2pnode; cp -p node.key %s; rm -rf ./*; cp -p %[1]s/node.key .", work))
	if out := succeed(restore); !strings.Contains(out, ": moved") {
		t.Errorf("the restore has not moved the chain:\n%s", out)
	}
	north.run()
	north.requireFinalOnce(texts)
	record(nodes...)
	nodes[3].Stop() // From now on, each block needs the vote of the restored validator.
	record(nodes[:3]...)
	requireHonest(t, nodes[:3]...)
	requireNoPenalty(t, nodes[:3]...)

	succeed(fmt.Sprintf("set -e; cd %s; restic restore latest --target incoming; %s restore incoming/snapshot --data-dir old", work, old))
}

// spoilLargestTable changes some bytes of a table in a data directory, and returns its path.
func spoilLargestTable(t *testing.T, dir string) (largest string) {
	tables, _ := filepath.Glob(filepath.Join(dir, "chain", "*.sst")) // the pattern is valid
	var size int64
	for _, table := range tables {
		if info, err := os.Stat(table); err == nil && info.Size() > size {
			largest, size = table, info.Size()
		}
	}
	f, err := os.OpenFile(largest, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(bytes.Repeat([]byte{0xAA}, 8), 100)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return largest
}
