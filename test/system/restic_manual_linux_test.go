package system_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

const oneNight = "lp2pnode-backup save"

func beginRestoreTest(t *testing.T) {
	tier.Need(t, tier.Processes)
	tier.Need(t, tier.Long)
	t.Parallel()
}

func TestManualRestoresAHealthyValidatorAndUndoesThat(t *testing.T) {
	beginRestoreTest(t)
	o := startSoleValidator(t)
	o.succeed(oneNight)
	o.records("today", "none")
	o.succeed(o.section("Test a backup")[0], "can restore lp2pnode")
	o.verifies("today", "none")

	restore := o.section("Restore a nightly backup")[0]
	old := regexp.MustCompile(`chain\.old-\d+`).FindString(o.succeed(restore, "Keep chain.old-"))
	advice := o.eventually("lp2pnode doctor" + inService + " 2>&1 | tee advice; grep -q 'its votes name' advice")
	if before, _, _ := strings.Cut(advice, "recovery"); !strings.Contains(before, old) {
		t.Errorf("want %s named before any recovery, got:\n%s", old, advice)
	}
	o.succeed(strings.ReplaceAll(o.section("Undo a restore")[0], "chain.old-TIME", old))
	o.verifies("today", "none")
	o.records("later", "none")

	t.Log("the script's own command undoes a restore too")
	o.succeed(regexp.MustCompile(`systemctl stop .*`).FindString(o.succeed(restore, "To undo")))
	o.verifies("later", "none")
	o.records("tomorrow", "none")
}

func TestManualRestoresASoleValidatorThatHasLostItsDisk(t *testing.T) {
	beginRestoreTest(t)
	loseAllDisks(startSoleValidator(t))
}

func TestManualRestoresAQuorumThatHasLostItsDisks(t *testing.T) {
	beginRestoreTest(t)
	all := foundServices(t)
	t.Log("one node survives")
	for _, o := range all {
		o.succeed(oneNight)
	}
	all[0].records("kept", "none")
	for _, o := range all[1:] {
		o.loseDisk()
	}
	for _, o := range all[1:] {
		o.restoreOnNewDisk()
		o.succeed(o.section("Restore after the loss of a disk")[1])
	}
	all[1].records("restored", "none")
	all[0].verifies("kept", "none")

	t.Log("no node survives")
	loseAllDisks(all...)
}

// loseAllDisks gives each validator a backup of another height, and goes on until each has a new receipt.
func loseAllDisks(all ...*operator) {
	for _, o := range all {
		o.records("evening", "none")
		o.succeed(oneNight)
	}
	all[0].records("lost", "none")
	for _, o := range all {
		o.loseDisk()
	}
	var maker *operator
	var addresses []string
	highest := 0
	for _, o := range all {
		height, _ := strconv.Atoi(regexp.MustCompile(`up to block (\d+)`).FindStringSubmatch(o.restoreOnNewDisk())[1])
		if height > highest {
			highest = height
			maker = o
		}
		addresses = append(addresses, o.address())
	}
	steps := maker.section("If no copy has the later blocks")
	maker.addUnit("terminal", "exec "+steps[0])
	maker.succeed("systemctl start terminal")
	hash := recoveryHashIn(maker.eventually(strings.Replace(steps[1], "ADDRESS", strings.Join(addresses, " --validator "), 1)))
	maker.succeed("systemctl stop terminal")
	for _, o := range all {
		o.succeed("cd " + maker.root + "\n" + steps[2])
	}
	for _, o := range all {
		o.records("tomorrow", hash)
		o.verifies("evening", hash)
	}
}

func recoveryHashIn(printed string) string {
	return regexp.MustCompile(`Its hash is (\w+)`).FindStringSubmatch(printed)[1]
}

func TestManualRestoresABackupFromBeforeARecovery(t *testing.T) {
	beginRestoreTest(t)
	all := foundServices(t)
	north, east := all[0], all[1]
	north.succeed(oneNight)
	all[2].loseDisk()
	all[3].loseDisk()
	east.succeed("lp2pnode record --text stuck --wait=false" + inService)
	hash := recoveryHashIn(north.eventually("lp2pnode validator recover --out recovery.json --validator " + north.address() + "," + east.address() + inService))
	adopt := "cd " + north.root + "\n" + north.section("If the ledger has had a recovery since the backup")[0]
	east.succeed("systemctl stop lp2pnode")
	north.succeed(adopt)
	east.succeed(adopt)
	north.records("today", hash)

	restore := north.section("Restore a nightly backup")[0]
	north.succeed(restore, "adopt that file again")
	north.eventually("lp2pnode ban list" + inService + " | grep " + east.address())
	north.succeed(adopt)
	north.verifies("today", hash)
	east.records("tomorrow", hash)

	north.succeed(oneNight)
	north.succeed(restore, "rests on these recoveries", hash)
}

func TestManualRestoresAGatewayAndALogFollowerOnANewMachine(t *testing.T) {
	beginRestoreTest(t)
	o := startSoleValidator(t)
	gateway := freeHostPort(t)
	start := regexp.MustCompile(`ExecStart=(.*\\\n)*.*`)
	unit := func(text string) string {
		line := strings.NewReplacer("ExecStart=", "exec ", "%S", "/var/lib", "%H", "web1", "%d", "$ROOT", "127.0.0.1:9471", o.api).Replace(start.FindString(text))
		return "set -a; . $ROOT/etc/default/lp2pnode-serve\n" + below(line)
	}
	o.addUnit("lp2pnode-serve", unit(textOf("../../deploy/lp2pnode-serve.service"))+" --data-dir var/lib/lp2pnode-serve")
	o.addUnit("record-app", "export XDG_DATA_HOME=$ROOT/var/recorder\n"+unit(readPage(t, "logs.md")))
	o.write("passphrase", "correct horse")
	o.write("etc/default/lp2pnode-serve", "OPTIONS='--address "+gateway+"'\nLP2P_API="+o.api+"\n")
	const asRecorder = " --data-dir var/recorder/lp2pnode --passphrase-file passphrase"
	o.succeed(`lp2pnode token add writers` + inService + ` | grep -om1 'LP2P_TOKEN=\S*' >>etc/default/lp2pnode-serve
		for key in "--data-dir var/lib/lp2pnode-serve" "` + asRecorder + `"; do
			lp2pnode key new $key $([[ $key == *passphrase ]] || echo --no-passphrase)
			request=$(set -a; . etc/default/lp2pnode-serve; lp2pnode writer request north $key)
			lp2pnode writer add $request --key default --wait` + inService + `
		done
		lp2pnode key export default --out recorder.age` + asRecorder + `
		mkdir -p var/lib/record-app var/log/app; touch var/log/app/app.log
		systemctl enable --now lp2pnode-serve record-app`)
	const audit = " --genesis var/lib/lp2pnode/genesis.json --api off --json"
	event := func(text string, flags ...string) (verdictOfLog string) {
		o.succeed("echo " + text + " >>var/log/app/app.log")
		o.eventually(`curl -fsS -o ` + text + `.json -H "Authorization: Bearer $(cat var/lib/lp2pnode-serve/serve.token)" -H 'Idempotency-Key: ` + text +
			`' -d '{"text":"` + text + `"}' ` + gateway + "/v1/records")
		o.verifies(text, "none")
		return o.eventually("lp2pnode verify var/lib/record-app/app.jsonl --complete --file var/log/app/app.log " + strings.Join(flags, " ") + audit)
	}
	event("monday")
	steps := o.section("Restore a gateway and a log follower")
	// restic restores the mode and the times of every directory on a path, so it must not see those above the machine's root.
	o.succeed(strings.ReplaceAll(steps[0], "$ROOT/", ""))
	event("tuesday")

	o.succeed("systemctl disable --now lp2pnode-serve record-app; rm -r etc var/{log,recorder,lib/lp2pnode-serve,lib/record-app}")
	o.succeed("lp2pnode key import default recorder.age" + asRecorder)
	restore, rest, _ := strings.Cut(steps[1], "\n")
	o.succeed(strings.NewReplacer("--target /", "--target $ROOT", "HOST", "$HOSTNAME").Replace(restore))
	o.fail("timeout 300 units/record-app", "move this one to another directory")
	o.succeed(rest)
	if verdict := event("wednesday", "--accept", "log_restarted"); !strings.Contains(verdict, "log_restarted") {
		t.Errorf("want the log restarted within its series, got %s", verdict)
	}
	o.succeed("echo monday >old.log; lp2pnode verify app-before-the-loss.jsonl --file old.log" + audit)
}
