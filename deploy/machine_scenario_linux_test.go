package deploy_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The services of the scenario. North and east are the two validators of the ledger union, so each record
// needs both. North moves to the data disk. The third service is the only validator of a second ledger.
const (
	north  = "lp2pnode"
	east   = "lp2pnode@east"
	second = "lp2pnode@union-2027"
)

// scenario is the story of one machine, whose steps build on each other.
type scenario struct {
	*machine
	acknowledged map[string][]string // the texts that each service has reported as final
}

// TestServiceSurvivesItsMachine takes the commands for services and backups from the manual.
func TestServiceSurvivesItsMachine(t *testing.T) {
	s := &scenario{newMachine(t), map[string][]string{}}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"found a ledger", s.found},
		{"start a second ledger", s.startSecondLedger},
		{"reload", s.reload},
		{"move to the data disk", s.moveToDataDisk},
		{"set up the nightly job", s.setUpBackups},
		{"let a night pass", s.passANight},
		{"cut the power while records are acknowledged", s.cutWhileRecording},
		{"cut the power while restic prunes", s.cutWhilePruning},
		{"restore in place", s.restoreInPlace},
		{"boot without the data disk", s.bootWithoutDisk},
		{"lose the data disk", s.loseDisk},
	} {
		began := time.Now()
		step.run()
		t.Logf("=== %s: %s", step.name, time.Since(began).Round(time.Second))
	}
}

func on(service string) string { return " --data-dir /var/lib/" + service }

// found holds the ceremony as docs/consortium.md says for services on one machine without a network or a terminal.
func (s *scenario) found() {
	s.run("dpkg --install lp2pnode.deb")
	s.run(`
		found="lp2pnode found union --organisation north --with east --no-passphrase --announce /ip4/127.0.0.1/tcp/9470` + on(north) + `"
		$found >north.log 2>&1 &
		until grep -q 'lp2pf1\w*\s' north.log; do kill -0 $!; sleep 0.5; done
		join="lp2pnode join $(grep -om1 'lp2pf1\w*' north.log) --organisation east --no-passphrase --api 127.0.0.1:9671 --listen /ip4/127.0.0.1/tcp/9670` + on(east) + `"
		$join >east.log 2>&1
		wait $!
		confirm=$(grep -om1 -e '--confirm \w*' north.log)
		$found $confirm >north.log 2>&1 &
		$join $confirm >east.log 2>&1 &
		until [ "$(cat north.log east.log | grep -c 'the first writer can record')" = 2 ]; do [ "$(jobs -r | wc -l)" = 2 ]; sleep 0.5; done
		kill -TERM $(jobs -p)
		wait
		cp -p /var/lib/lp2pnode/node.key node.key.copy`)
	blocks := manualBlocks(s.t, "install.md", "As a service", 4)
	s.write("/etc/lp2pnode/node.toml", "log-level = \"info\"\n")
	s.write("/etc/default/"+north, blocks[2])
	start, _, _ := strings.Cut(blocks[3], "\n") // The next line follows the log for ever.
	s.run(start)
	s.write("/etc/default/"+east, "LP2P_API=127.0.0.1:9671\nLP2P_LISTEN=/ip4/127.0.0.1/tcp/9670\n")
	s.run("systemctl enable --now " + east)
	s.refuse("lp2pnode record --text first", "no key.*--data-dir /var/lib/lp2pnode ")
	s.record(north, "first")
}

func (s *scenario) startSecondLedger() {
	blocks := manualBlocks(s.t, "install.md", "A second ledger on the same machine", 2)
	s.run("lp2pnode key new --no-passphrase" + on(second))
	s.run("lp2pnode genesis new /etc/lp2pnode/union-2027.json --chain-id union-2027 --consensus authority --validator /var/lib/" + second)
	s.write("/etc/lp2pnode/union-2027.toml", blocks[0])
	s.write("/etc/default/"+second, "LP2P_CONFIG=/etc/lp2pnode/union-2027.toml\n")
	s.run(blocks[1], "union-2027 .*running")
	s.record(second, "first")
}

func (s *scenario) reload() {
	const file = "/etc/lp2pnode/union-2027.toml"
	s.run("systemctl reload " + north + " " + second)
	for _, mistake := range []string{"nonsense = 1", "record-rate = 5"} { // Only the node knows that its chain rules out the second.
		s.write(file, mistake+"\n")
		s.refuse("systemctl reload "+second, "failed")
		s.run("sed -i '$d' " + file + "; systemctl reload " + second + "; systemctl is-active " + second)
	}
}

func (s *scenario) moveToDataDisk() {
	s.run(manualBlocks(s.t, "directories.md", "Move a service to another disk", 1)[0])
	s.run("findmnt -T /var/lib/lp2pnode/chain", "/dev/vdb")
	s.record(north, "on the data disk")
	s.refuse("lp2pnode backup /mnt/new/backup-1"+on(north), "only to its own data directory")
}

func (s *scenario) setUpBackups() {
	blocks := manualBlocks(s.t, "backups.md", "Set up the nightly job", 2)
	s.write("/etc/default/lp2pnode-backup", blocks[0])
	s.run(blocks[1], "chain=union,", "chain=union-2027,", "3 snapshots")
	s.run("for hour in 09 12; do lp2pnode-backup restic backup --quiet --time \"2026-01-01 $hour:00:00\" /etc/fstab; done")
	s.run("systemctl show -P CPUWeight lp2pnode-backup "+north, `^5\s+20\s`)
}

func (s *scenario) passANight() {
	before := s.lastBackups()
	s.record(north, "in the evening")
	// systemd begins the random delay of up to two hours again after each change of the clock.
	s.write("/etc/systemd/system/lp2pnode-backup.timer.d/punctual.conf", "[Timer]\nRandomizedDelaySec=0\n")
	s.run("systemctl daemon-reload")
	s.ahead = 24 * time.Hour
	s.run(fmt.Sprintf("date -s '+%.0f hours'", s.ahead.Hours()))
	s.await("[ $(journalctl -u lp2pnode-backup | grep -c 'Finished lp2pnode-backup') = 2 ]")
	s.wantStoredSince(before, north, east, second)
}

func (s *scenario) cutWhileRecording() {
	lines := s.cutAfter(8, `
		for service in `+north+` `+second+`; do
			for ((i = 0; ; i++)); do
				lp2pnode record --text "cut-$i" --wait --data-dir /var/lib/$service >/dev/null 2>&1
				echo "$service cut-$i"
			done &
		done
		wait`)
	for _, line := range lines {
		service, text, _ := strings.Cut(line, " ")
		s.acknowledged[service] = append(s.acknowledged[service], text)
	}
	s.do("up")
	s.wantRecords(north, second)
}

// cutWhilePruning holds restic still once it has its exclusive lock, because it would finish before the cut.
// It polls only at the end, since the job yields the processor to everything else.
func (s *scenario) cutWhilePruning() {
	s.cutAfter(1, `
		since=$(date +%s)
		systemctl start --no-block lp2pnode-backup
		grep -q Stored: <(journalctl --follow --no-tail --since @$since -u lp2pnode-backup 2>&1)
		until pruning=$(pgrep -f '^restic forget'); do sleep 0.3; done
		until [[ $(echo /mnt/backups/ledger/locks/*) =~ /[0-9a-f]{64}$ ]]; do kill -0 $pruning 2>/dev/null; sleep 0.1; done
		kill -STOP $pruning
		sync /mnt/backups/ledger/locks
		echo pruning`)
	s.do("up")
	s.refuse("lp2pnode-backup restic snapshots", "already locked exclusively")
}

// restoreInPlace begins with the lock of the power cut, which must stop neither a restore nor the next night.
func (s *scenario) restoreInPlace() {
	s.record(north, "after the backup")
	process := s.run("systemctl show -P MainPID " + north)
	other := s.run("lp2pnode-backup restic snapshots --no-lock --json --tag service=" + second + " | jq -j '.[0].short_id'")
	s.refuse("lp2pnode-backup restore lp2pnode "+other, "names another chain")
	s.run(manualBlocks(s.t, "backups.md", "Test a backup", 2)[0], "can restore lp2pnode up to block")
	s.run("systemctl show -P MainPID "+north, "^"+process+"$")
	s.run(manualBlocks(s.t, "backups.md", "Restore a nightly backup", 1)[0] + "systemctl is-active " + north)
	s.wantRecords(north)

	before := s.lastBackups()
	s.run("systemctl start lp2pnode-backup")
	s.wantStoredSince(before, north, east, second)
	s.run("lp2pnode-backup restic snapshots --path /etc/fstab", "2 snapshots")
	s.run("lp2pnode-backup restic check", "no errors")
	s.record(north, "after the last backup")
}

func (s *scenario) bootWithoutDisk() {
	s.do("down")
	s.do("up", "--no-data")
	s.refuse("systemctl is-active "+north, "inactive")
	before := s.lastBackups()
	s.refuse("systemctl start lp2pnode-backup")
	s.run("journalctl -b -u lp2pnode-backup", "the disk of lp2pnode is not mounted", "there is no backup of lp2pnode: ")
	s.wantStoredSince(before, second)
	s.run("ls -A /var/lib/private/lp2pnode", "^$")
}

func (s *scenario) loseDisk() {
	s.do("down")
	s.do("replace")
	s.do("up")
	blocks := manualBlocks(s.t, "backups.md", "Restore after the loss of a disk", 2)
	printed := s.run(blocks[0], "It is stopped")
	s.run(strings.Replace(regexp.MustCompile(`install -m .*node.key`).FindString(printed), "YOUR-COPY-OF-node.key", "node.key.copy", 1))
	s.run(blocks[1])
	s.wantRecords(north, second)
	s.record(north, "after the restore") // This needs the restored validator's vote, and its writer's key.

	before := s.lastBackups()
	s.run("systemctl start lp2pnode-backup")
	s.wantStoredSince(before, north, east, second)
}

func (s *scenario) record(service, text string) {
	s.t.Helper()
	s.run("lp2pnode record --wait --text '" + text + "'" + on(service))
	s.acknowledged[service] = append(s.acknowledged[service], text)
}

// wantRecords waits until each service has its last acknowledged record, and then wants each of them once.
func (s *scenario) wantRecords(services ...string) {
	s.t.Helper()
	for _, service := range services {
		list, texts := "lp2pnode records --json --limit 1000"+on(service), s.acknowledged[service]
		s.await(list + ` | grep -F '"` + texts[len(texts)-1] + `"'`)
		found := "\n" + s.run(list+" | jq -r '.. | .text? // empty'")
		for _, text := range texts {
			if count := len(regexp.MustCompile(`(?m)^`+text+`$`).FindAllString(found, -1)); count != 1 {
				s.t.Fatalf("%s has the record %q %d times", service, text, count)
			}
		}
	}
}

// lastBackups returns lp2pnode_backup_timestamp_seconds of each service that answers.
func (s *scenario) lastBackups() map[string]float64 {
	s.t.Helper()
	times := map[string]float64{}
	for service, port := range map[string]int{north: 9471, east: 9671, second: 9571} {
		out, _ := s.try(fmt.Sprintf(`curl -s -H "Authorization: Bearer $(cat /var/lib/%s/api.token)" 127.0.0.1:%d/metrics | grep ^lp2pnode_backup_t`, service, port))
		if found := regexp.MustCompile(`seconds (\S+)`).FindStringSubmatch(out); found != nil {
			times[service], _ = strconv.ParseFloat(found[1], 64) // Prometheus has written it.
		}
	}
	return times
}

func (s *scenario) wantStoredSince(before map[string]float64, services ...string) {
	s.t.Helper()
	after := s.lastBackups()
	for _, service := range services {
		if old, answered := before[service]; !answered || after[service] <= max(old, 1) {
			s.t.Fatalf("the time of the last backup of %s has not advanced: %v, and then %v", service, before, after)
		}
	}
}
