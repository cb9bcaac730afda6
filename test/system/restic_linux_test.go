package system_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// staleLock leaves the exclusive lock of a restic that was killed. It writes to a full pipe, so it cannot end before.
const staleLock = `
mkfifo pipe; exec 3<>pipe; rm pipe
dd if=/dev/zero of=/dev/fd/3 bs=1 oflag=nonblock 2>/dev/null || true
restic forget --keep-last 1000 >&3 &
until ls repository/locks | grep -qxE '[0-9a-f]{64}'; do kill -0 $!; sleep 0.02; done
kill -9 $!; wait $! || true
restic snapshots 2>&1 | grep 'already locked'`

func TestNightlyJobSavesEachServiceAndTouchesOnlyItsOwnSnapshots(t *testing.T) {
	m := newBackupMachine(t)
	m.fail("lp2pnode-backup save", "no service of this machine has a chain")
	union, next := m.startService("lp2pnode", "union"), m.startService("lp2pnode@next", "next")
	const stored = "lp2pnode_backup_timestamp_seconds"
	if got := union.metric(stored); got != 0 {
		t.Errorf("want 0 before the first night, got %v", got)
	}
	m.fail("RESTIC_PASSWORD=wrong lp2pnode-backup save", "there is no backup of lp2pnode lp2pnode@next")
	if union.metric(stored) != 1 || union.metric("lp2pnode_store_snapshot_timestamp_seconds") == 0 {
		t.Errorf("a snapshot that was not stored has set the time %v", union.metric(stored))
	}

	m.succeed(`mkdir documents
		for hour in 09 12; do
			restic backup --time "2026-01-01 $hour:00:00" documents
			restic backup --time "2026-01-01 $hour:00:00" --host other --tag lp2pnode-backup documents
		done`)
	others := m.snapshots("")
	m.succeed(staleLock, "locked")
	m.succeed("mkdir var/lib/lp2pnode@{broken,retired} var/lib/lp2pnode-serve; touch enabled-lp2pnode@broken unmounted-lp2pnode@next")
	m.fail("lp2pnode-backup save", "there is no backup of lp2pnode@broken lp2pnode@next:")
	if union.metric(stored) <= 1 || next.metric(stored) != 1 {
		t.Errorf("want a time only for the service that has its disk, got %v and %v", union.metric(stored), next.metric(stored))
	}

	m.succeed("rm enabled-* unmounted-*; mkdir -p etc/default; touch etc/default/lp2pnode@next")
	next.Stop()
	m.succeed("lp2pnode-backup save; lp2pnode-backup save", "Stored: lp2pnode lp2pnode@next")
	if all := m.snapshots(""); len(others) != 4 || slices.ContainsFunc(others, func(id string) bool { return !slices.Contains(all, id) }) {
		t.Errorf("want the snapshots %q kept, got %q", others, all)
	}
	// Newer versions of restic also keep the oldest one, and a day may end meanwhile.
	if own := m.snapshots("--tag service=lp2pnode,chain=union"); len(own) == 0 || len(own) > 2 && time.Now().Hour() > 0 {
		t.Errorf("want fewer than the three backups of this day, got %q", own)
	}
	files := m.succeed("restic ls latest --tag service=lp2pnode@next", "/snapshot/genesis.json", "/etc/default/lp2pnode@next")
	for _, secret := range []string{"node.key", "votes.jsonl", "token"} {
		if strings.Contains(files, secret) {
			t.Errorf("the backup has %s:\n%s", secret, files)
		}
	}
	if list := m.succeed("lp2pnode-backup list", "chain=union", "chain=next"); strings.Contains(list, "documents") {
		t.Errorf("the list has other backups:\n%s", list)
	}

	m.succeed("mv var/lib/lp2pnode@next elsewhere; echo $PWD/elsewhere >working-directory")
	m.succeed("lp2pnode-backup save", "Stored: lp2pnode "+m.path("elsewhere"))
}

func TestRestoreStopsNothingUntilItHasCheckedTheBackup(t *testing.T) {
	m := newBackupMachine(t)
	union := m.startService("lp2pnode", "union")
	m.startService("lp2pnode@next", "next")
	m.fail("lp2pnode-backup restore lp2pnode", "has no backup")
	// This is what the unit of earlier releases has stored, once whole and once with a damaged file.
	m.succeed(`cd var/lib/lp2pnode
		lp2pnode backup snapshot --snapshot --data-dir .
		lp2pnode key new clerk --no-passphrase --data-dir .
		restic backup snapshot keys
		echo damage >>$(ls snapshot/chain/MANIFEST-* | head -n 1)
		restic backup snapshot
		rm -r snapshot keys
		restic backup genesis.json`)
	untagged := m.snapshots("")
	m.succeed("lp2pnode-backup save; lp2pnode-backup list", untagged[0], untagged[1])
	m.succeed(staleLock, "locked")

	for command, want := range map[string]string{
		"RESTIC_REPOSITORY=/none lp2pnode-backup restore lp2pnode":                          "/none",
		"lp2pnode-backup restore lp2pnode 0123abcd":                                         "nothing was changed",
		"lp2pnode-backup restore lp2pnode " + untagged[1]:                                   "the backup is damaged, and nothing was changed",
		"lp2pnode-backup restore lp2pnode " + untagged[2]:                                   "cannot read a node's backup",
		"lp2pnode-backup restore lp2pnode " + m.snapshots("--tag service=lp2pnode@next")[0]: "names another chain",
		"lp2pnode-backup restore ../lp2pnode":                                               "want the service",
		"touch unmounted-lp2pnode; trap 'rm unm*' EXIT; lp2pnode-backup restore lp2pnode":   "is not mounted",
	} {
		m.fail(command, want)
		m.wantCalls("")
		m.succeed("cd var/lib/lp2pnode; test -d chain; test ! -e incoming")
	}
	union.status()

	m.succeed("lp2pnode-backup restore lp2pnode "+untagged[0], "lp2pnode is restored", "needs --bootstrap")
	m.wantCalls("stop lp2pnode,start lp2pnode")
	m.succeed("cd var/lib/lp2pnode; ls chain.old-*/MANIFEST-* keys/clerk.json; lp2pnode chain verify --data-dir .")

	// One key is lost while the service is stopped on purpose, and a power cut has interrupted an earlier restore.
	m.succeed("cd var/lib/lp2pnode; mv keys/clerk.json keys/other.json; mv chain chain.old-1; touch chain.restoring")
	m.succeed("lp2pnode-backup restore lp2pnode "+untagged[0], "systemctl enable --now lp2pnode")
	m.wantCalls("stop lp2pnode")
	m.succeed("cd var/lib/lp2pnode; ls keys/clerk.json keys/other.json chain/MANIFEST-*; test ! -e chain.restoring")

	// The disk is lost, and the service starts on a new one with a new key. Its backup must not pass for the latest.
	m.succeed("mv var/lib/lp2pnode lost")
	anew := newProcess(t, "anew", m.path("var/lib/lp2pnode"), "--genesis", m.path("union.json"), "--mine=false")
	anew.run()
	own := m.snapshots("--tag service=lp2pnode")[0]
	m.succeed("lp2pnode-backup save")
	m.fail("lp2pnode-backup restore lp2pnode", "several chains or node keys")
	m.succeed("lp2pnode-backup restore lp2pnode "+own, "It is stopped, because it lacks the key")
	m.wantCalls("stop lp2pnode")

	// The directory is lost, and systemd's link to it is left.
	m.succeed("systemctl stop lp2pnode; rm -r calls var/lib/lp2pnode; ln -s private/lp2pnode var/lib/lp2pnode")
	m.succeed("lp2pnode-backup restore lp2pnode "+own, "lp2pnode is restored")
	m.succeed("test $(stat -c %Y var/lib/private/lp2pnode/last-backup) = 1")

	// A fresh installation has started the built-in chain.
	m.succeed("systemctl stop lp2pnode@next; rm -r calls var/lib/lp2pnode@next")
	newProcess(t, "trial", m.path("var/lib/lp2pnode@next"), "--mine=false").run()
	m.succeed("lp2pnode-backup restore lp2pnode@next", "systemctl enable --now lp2pnode@next")
	m.succeed("cd var/lib/lp2pnode@next; grep -q next genesis.json; grep -q lan trial.old/genesis.json; ls chain.old-*/MANIFEST-*")
}

func TestCheckOfABackupLeavesNothingAndARestoreNamesItsFiles(t *testing.T) {
	m := newBackupMachine(t)
	m.env = []string{"XDG_DATA_HOME=" + m.path("home")}
	m.startService("lp2pnode", "union")
	m.succeed(`cd var/lib/lp2pnode
		for key in admin linked; do lp2pnode key new $key --no-passphrase --data-dir .; done
		mv keys/linked.json $ROOT; ln -s $ROOT/linked.json keys/
		echo 'name = "north"' >lp2pnode-settings.toml`)
	m.succeed("lp2pnode-backup save", "has only the link keys/linked.json")

	const files = "find var home -path '*/lp2pnode/[a-zA-Z]*' -prune -o -print 2>&1 | sort"
	before := m.succeed(files)
	m.succeed("mkdir var/lib/lp2pnode/.lp2pnode-backup-check") // as after a power cut
	m.succeed("lp2pnode-backup check lp2pnode", "can restore lp2pnode up to block ", "only a link in place of keys/linked.json")
	m.fail("lp2pnode-backup check lp2pnode 0123abcd", "cannot read the backup")
	m.fail("flock lp2pnode-backup.lock lp2pnode-backup check lp2pnode", "is running")
	id := m.snapshots("")[0]
	m.succeed("lp2pnode-backup check lp2pnode@absent "+id, id)
	m.write("bin/df", "#!/bin/bash\n[[ $* == *$ROOM ]] && echo 9000 || echo 100")
	m.fail("ROOM=none lp2pnode-backup check lp2pnode", "only 100 MiB are free")
	m.succeed("ROOM=lib/lp2pnode lp2pnode-backup check lp2pnode", "can restore")
	m.wantCalls("")
	if after := m.succeed(files); after != before {
		t.Errorf("the checks have changed the files from\n%s\nto\n%s", before, after)
	}

	m.succeed("cd var/lib/lp2pnode; rm keys/*.json lp2pnode-settings.toml")
	m.succeed("lp2pnode-backup restore lp2pnode", "Keep chain.old-", "has added keys/admin.json.", "not put back keys/linked.json", "incoming/lp2pnode-settings.toml")
	m.succeed("cd var/lib/lp2pnode; test ! -e lp2pnode-settings.toml; grep north incoming/lp2pnode-settings.toml")

	// Another backup is being stored, with a date in the future and the tags of this one.
	m.succeed(`tags=$(restic snapshots --json | sed -E 's/.*"tags":\[([^]]*)\].*/\1/; s/"//g')
		exec 3> >(restic backup --stdin --time "2099-01-01 00:00:00" --tag "$tags")
		until ls repository/locks | grep -qxE '[0-9a-f]{64}'; do kill -0 $!; sleep 0.02; done
		lp2pnode-backup save
		echo data >&3; exec 3>&-; wait $!`, "stay until a later night")
	m.fail("lp2pnode-backup restore lp2pnode", "a date in the future")
}

func TestNightlyJobRestoresAMinersKeyButReplacesNone(t *testing.T) {
	m := newBackupMachine(t)
	dir := m.path("var/lib/lp2pnode")
	command(t, "genesis", "new", m.path("mined.json"), "--chain-id", "mined")
	newProcess(t, "miner", dir, "--genesis", m.path("mined.json"), "--mine=false").run()
	m.succeed("cp -p var/lib/lp2pnode/node.key miner.key; lp2pnode-backup save; restic ls -l latest | grep '^-rw------- .*/snapshot/node.key$'")

	m.succeed("lp2pnode-backup restore lp2pnode", "is restored")
	m.wantCalls("stop lp2pnode,start lp2pnode")

	m.succeed("touch enabled-lp2pnode; rm var/lib/lp2pnode/node.key")
	m.succeed("lp2pnode-backup restore lp2pnode; cmp miner.key var/lib/lp2pnode/node.key", "has the identity and the coins")
	m.wantCalls("stop lp2pnode")

	m.succeed("rm -r var/lib/lp2pnode; lp2pnode validator address --data-dir var/lib/lp2pnode; cp var/lib/lp2pnode/node.key other.key")
	printed := m.succeed("lp2pnode-backup restore lp2pnode; cmp other.key var/lib/lp2pnode/node.key", "keeps its own node key")
	m.wantCalls("stop lp2pnode")
	m.succeed(regexp.MustCompile(`install -m .*node.key`).FindString(printed) + "; cmp miner.key var/lib/lp2pnode/node.key")
}

// TestValidatorIsRestoredFromRestic runs the nightly job on one of four validators, for three nights with records
// and a repair in between. Then its disk is lost.
func TestValidatorIsRestoredFromRestic(t *testing.T) {
	m := newBackupMachine(t)
	c := consortiumOf(t, "lp2pnode", 0)
	history := c.withHistory(t, t.TempDir(), pastLoad{pairs: 50, records: 20, every: time.Minute})
	addrs := []string{freeAddr(t), freeAddr(t), freeAddr(t), freeAddr(t)}
	var nodes []*process
	for i, key := range c.validators {
		p := newProcess(t, organisationName(i), c.dataDir(t, history, key), "--genesis", c.genesis, "--listen", addrs[i], "--bootstrap", strings.Join(addrs[:3], ","))
		p.run()
		nodes = append(nodes, p)
	}
	north := nodes[0]
	m.succeed("ln -s " + north.Dir + " var/lib/lp2pnode")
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
	const backup = "lp2pnode-backup save"
	for range 2 {
		record(nodes...)
		m.succeed(backup)
	}
	m.succeed("cd var/lib/lp2pnode; lp2pnode backup snapshot --snapshot --data-dir .", "no backup yet")

	north.Stop() // or it could repair the damage before the job has begun
	table := spoilLargestTable(t, north.Dir)
	m.fail(backup, filepath.Base(table))
	north.run()
	m.succeed(backup + " || true") // The snapshot shows the node its damage, unless it has found that already.
	north.await("the repair", func() bool { return north.metric("lp2pnode_store_damage_repaired_total") > 0 })
	record(nodes...)
	m.succeed(backup)
	if _, err := os.Stat(filepath.Join(north.Dir, "snapshot")); !errors.Is(err, os.ErrNotExist) || north.metric("lp2pnode_store_snapshot_timestamp_seconds") == 0 {
		t.Errorf("want the snapshot removed and its time noted: %v", err)
	}
	record(nodes...)

	north.Kill()
	m.succeed("cd var/lib/lp2pnode; cp -p node.key $ROOT; rm -rf ./*; cp -p $ROOT/node.key .")
	m.succeed("lp2pnode-backup restore lp2pnode", "is restored up to block")
	north.run()
	north.requireFinalOnce(texts)
	record(nodes...)
	nodes[3].Stop() // From now on, each block needs the vote of the restored validator.
	record(nodes[:3]...)
	requireHonest(t, nodes[:3]...)
	requireNoPenalty(t, nodes[:3]...)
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
