package system_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// repositoryFiles returns the files of a repository that has one backup, by their kind.
func (m *backupMachine) repositoryFiles() map[string]string {
	m.t.Helper()
	files := map[string]string{}
	for file := range strings.FieldsSeq(m.succeed("cd repository; find * -type f")) {
		kind, _, _ := strings.Cut(file, "/")
		if cached, _ := filepath.Glob(m.path("cache/*/" + file)); kind == "data" && len(cached) > 0 {
			kind = "trees" // restic caches only these packs.
		}
		files[kind] = m.path("repository/" + file)
	}
	return files
}

func TestCheckFailsWheneverAnotherMachineCannotRestore(t *testing.T) {
	m := newBackupMachine(t)
	m.startService("lp2pnode", "union").Stop()
	m.succeed("lp2pnode-backup save")
	m.succeed("restic restore --no-lock latest --target cached; chmod -R u+w repository")
	files := m.repositoryFiles()
	if len(files) != 6 {
		t.Fatalf("want a config, a key, a snapshot, an index, and packs of trees and of data, got %q", files)
	}
	// With an older backup, there is one that could pass for the latest.
	m.succeed(`tags=$(restic snapshots --json | sed -E 's/.*"tags":\[([^]]*)\].*/\1/; s/"//g')
		cd cached; restic backup --time "2020-01-01 00:00:00" --tag "$tags" snapshot`)

	positions := []int{20} // The first blob of a pack is needed, whereas its header at the end is not.
	if tier.Asked(tier.Long) {
		positions = append(positions, 0, 100, -1)
	}
	for kind, file := range files {
		sound, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i, at := range positions {
			if kind == "keys" && i == 0 {
				at = len(sound) - 20 // The beginning of a key is only a description.
			}
			damaged := []byte(string(sound))
			damaged[(at+len(sound))%len(sound)] ^= 1
			if err := os.WriteFile(file, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			what := fmt.Sprintf("byte %d of a file of kind %s", at, kind)
			_, errOfRestore := m.shell("rm -rf restored; restic restore --no-cache --no-lock latest --target restored; diff -r cached restored")
			out, errOfCheck := m.shell("lp2pnode-backup check lp2pnode")
			switch {
			case errOfRestore == nil && i == 0:
				t.Errorf("%s: the damage does no harm", what)
			case errOfRestore != nil && errOfCheck == nil:
				t.Errorf("%s: a restore fails, but the check passes:\n%s", what, out)
			case errOfCheck != nil && !strings.Contains(out, "a new backup does not help"):
				t.Errorf("%s: the check gives no advice:\n%s", what, out)
			}
		}
		if err := os.WriteFile(file, sound, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	m.succeed("RESTIC_CACHE_DIR=$PWD/unused lp2pnode-backup check lp2pnode; test ! -e unused", "can restore")
	m.succeed("echo damage >"+files["index"]+"; lp2pnode-backup restore lp2pnode", "lp2pnode is restored") // The cache rescues it.
}

func TestNightlyJobWaitsAnHourForItsLock(t *testing.T) {
	m := newBackupMachine(t)
	m.startService("lp2pnode", "union").Stop()
	m.succeed(`exec 8>lp2pnode-backup.lock; flock 8
		lp2pnode-backup save 8>&- | { read -r line; echo "$line"; ls repository/snapshots | wc -l; flock --unlock 8; cat; }`,
		"waits for up to an hour.\n0\n", "Stored: lp2pnode")

	m.write("bin/flock", "#!/bin/bash\necho flock $*; exit 1")
	m.fail("lp2pnode-backup save", "flock --timeout 3600 9\nlp2pnode-backup: another backup, check or restore is running, and has not ended within an hour")
}

// duringBackup runs a command while another machine stores a backup in the repository, which has to succeed.
func duringBackup(command string) string {
	return `exec 3> >(restic backup --stdin --host other --no-cache)
		other=$!
		until ls repository/locks | grep -qxE '[0-9a-f]{64}'; do kill -0 $other; sleep 0.02; done
		` + command + `
		echo data >&3; exec 3>&-; wait $other`
}

func TestNightlyJobRemovesNothingFromADamagedRepository(t *testing.T) {
	m := newBackupMachine(t)
	m.startService("lp2pnode", "union").Stop()
	m.succeed("lp2pnode-backup save; chmod -R u+w repository", "Checked part 1 of 7")
	pack := m.repositoryFiles()["data"]
	// restic assigns a pack to a part by the first byte of its name.
	first, err := strconv.ParseUint(filepath.Base(pack)[:2], 16, 8)
	if err != nil {
		t.Fatal(err)
	}
	part := first%7 + 1
	m.write("var/lib/.lp2pnode-backup-part", fmt.Sprintln(part))
	m.succeed("cp " + pack + " sound; printf damaged | dd conv=notrunc bs=1 seek=20 of=" + pack)
	const lastBackup = "var/lib/lp2pnode/last-backup"
	m.succeed("touch -d @1000 " + lastBackup)

	for range 2 {
		m.fail("lp2pnode-backup save", "no old one was removed; if the repository is damaged, a new backup does not help")
	}
	m.succeed(duringBackup("if lp2pnode-backup save; then exit 1; fi"), "has failed its check twice") // A backup excuses nothing.
	m.succeed("test $(stat -c %Y " + lastBackup + ") = 1000")

	// Another machine removes a backup during each check, and its lock is gone by the end of that check.
	m.succeed("date | restic backup --stdin --host other") // The backup above was the first one.
	m.wrapCheck(`"${restic[0]}" forget "$("${restic[0]}" snapshots --host other --json | sed -E 's/.*"id":"([^"]*)".*/\1/')"; "${restic[@]}"`)
	m.succeed("lp2pnode-backup save", "is repeated", "has removed backups during the check")
	m.succeed("test $(stat -c %Y " + lastBackup + ") != 1000")
	if own := m.snapshots("--tag lp2pnode-backup"); len(own) != 5 {
		t.Errorf("want the backups of all five nights, got %q", own)
	}

	// Only the first of the two checks meets the damage.
	m.wrapCheck(`"${restic[@]}" || { cp "$ROOT/sound" ` + pack + `; exit 1; }`)
	m.succeed("lp2pnode-backup save", "is repeated", fmt.Sprintf("Checked part %d of 7", part))
	if own := m.snapshots("--tag lp2pnode-backup"); len(own) > 3 {
		t.Errorf("want the earlier backups of this day removed, got %q", own)
	}
}

// wrapCheck runs a script in place of restic check. Its array restic has the real command.
func (m *backupMachine) wrapCheck(script string) {
	program := strings.TrimSpace(m.succeed("rm -f bin/restic; type -P restic"))
	m.write("bin/restic", "#!/bin/bash\nset -e\nrestic=("+program+` "$@"); [ "$1" = check ] || exec "${restic[@]}"`+"\n"+script)
}

func TestNightlyCheckGoesRoundWhileAnotherMachineStoresItsBackup(t *testing.T) {
	m := newBackupMachine(t)
	m.startService("lp2pnode", "union").Stop()
	m.write("var/lib/.lp2pnode-backup-part", "7\n")
	m.wrapCheck("cd $ROOT\n" + duringBackup(`"${restic[@]}"`)) // A check that takes its exclusive lock would fail here.
	m.succeed("lp2pnode-backup save", "Checked part 7 of 7")
	m.succeed("lp2pnode-backup save; cat var/lib/.lp2pnode-backup-part", "Checked part 1 of 7", "\n2\n")
	if others := m.snapshots("--host other"); len(others) != 2 {
		t.Errorf("want two backups of the other machine, got %q", others)
	}
}
