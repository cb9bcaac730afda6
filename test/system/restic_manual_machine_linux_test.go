package system_test

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// runningSystemctl stands in for systemd, and runs the script units/NAME for each service.
const runningSystemctl = `#!/bin/bash
[ "$1" != --quiet ] || shift
[ "$1" != show ] || exit 0
cd "$ROOT"
is_active() { grep -qs '^State:.[^Z]' "/proc/$(cat "units/$unit.pid" 2>/dev/null)/status"; }
banners() { grep -c '^peer id ' "units/$unit.log"; }
for unit in "${@:2}"; do
	[[ $unit != --now && $unit != *.timer ]] || continue
	case $1 in
	is-enabled) [ -e "enabled-$unit" ]; exit ;;
	is-active) is_active; exit ;;
	enable) touch "enabled-$unit" ;&
	start)
		! is_active || continue
		touch "units/$unit.log"
		before=$(banners)
		"units/$unit" >>"units/$unit.log" 2>&1 9>&- &
		echo $! >"units/$unit.pid"
		# As with Type=notify, the start ends when the node is ready. Before that, doctor could take its lock.
		while [ "$unit" = lp2pnode ] && [ "$(banners)" = "$before" ]; do is_active || exit 1; sleep 0.02; done
		;;
	disable) rm -f "enabled-$unit" ;&
	stop) ! is_active || kill "$(cat "units/$unit.pid")"; while is_active; do sleep 0.02; done; rm -f "units/$unit.pid" ;;
	*) exit 99 ;;
	esac
done
`

// operator types the commands of docs/backups.md on a machine whose services really run.
type operator struct {
	*backupMachine
	api, listen string
}

const inService = " --data-dir $ROOT/var/lib/lp2pnode"

func newOperator(t *testing.T) *operator {
	o := &operator{backupMachine: installBackups(t), api: freeHostPort(t), listen: freeAddr(t)}
	o.env = []string{"XDG_DATA_HOME=" + o.path("home"), "LP2P_MDNS=false", "LP2P_REACH=false"}
	o.write("bin/systemctl", runningSystemctl)
	o.write("var/lib/lp2pnode/lp2pnode-settings.toml", "api = '"+o.api+"'\nlisten = ['"+o.listen+"']\nannounce = ['"+o.listen+"']\n")
	o.addUnit("lp2pnode", "exec lp2pnode"+inService)
	t.Cleanup(func() {
		logs, _ := o.shellUntil(context.Background(), "tail -n 20 units/*.log; for pid in units/*.pid; do systemctl stop $(basename $pid .pid); done")
		if t.Failed() {
			t.Log(logs)
		}
	})
	return o
}

func (o *operator) addUnit(name, script string) { o.write("units/"+name, "#!/bin/bash\n"+script+"\n") }

// below moves the paths of a command below the root of the machine, which has no separate data disk.
func below(commands string) string {
	commands = regexp.MustCompile(`(?m)^ *sudo (mkfs|mount).*\n`).ReplaceAllString(commands, "")
	return strings.NewReplacer("sudo ", "", " /var/", " $ROOT/var/", " /etc/", " $ROOT/etc/").Replace(commands)
}

// section returns the blocks of commands below a heading of the page.
func (o *operator) section(heading string) []string {
	o.t.Helper()
	text := regexp.MustCompile(`(?ms)^#+ ` + heading + `\n.*?(^#+ |\z)`).FindString(readPage(o.t, "backups.md"))
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(below(text), -1)
	if len(blocks) == 0 {
		o.t.Fatalf("docs/backups.md has no commands under %q", heading)
	}
	return blocks
}

// eventually repeats a command until it succeeds, and returns its output.
func (o *operator) eventually(script string) (out string) {
	o.t.Helper()
	defer func() {
		if o.t.Failed() {
			o.t.Log(out)
		}
	}()
	nodetest.Await(o.t, script, func() bool {
		var err error
		out, err = o.shell(script)
		return err == nil
	})
	return out
}

func (o *operator) address() string {
	return strings.TrimSpace(o.succeed("lp2pnode validator address" + inService + " 2>/dev/null"))
}

// records gets a receipt for a text, and verifies it against the genesis file and the node.
func (o *operator) records(text, recovery string) {
	o.t.Helper()
	o.eventually("lp2pnode status" + inService)
	o.succeed("timeout 300 lp2pnode record --text " + text + " --receipt " + text + ".json --recovery " + recovery + inService)
	o.verifies(text, recovery)
}

func (o *operator) verifies(text, recovery string) {
	o.t.Helper()
	o.eventually("lp2pnode verify " + text + ".json --text " + text + " --current --genesis var/lib/lp2pnode/genesis.json --recovery " + recovery + inService)
}

// loseDisk leaves only the copy of the node key and the repository.
func (o *operator) loseDisk() {
	o.succeed("cp -p var/lib/lp2pnode/node.key YOUR-COPY-OF-node.key; kill -9 $(cat units/lp2pnode.pid); systemctl stop lp2pnode; rm -r var/lib/lp2pnode")
}

// restoreOnNewDisk leaves the service stopped, and returns what the script has printed.
func (o *operator) restoreOnNewDisk() string {
	o.t.Helper()
	printed := o.succeed(o.section("Restore after the loss of a disk")[0], "It is stopped")
	o.succeed(strings.Join(regexp.MustCompile(`install -m .*`).FindAllString(printed, -1), "\n"))
	return printed
}

// startSoleValidator returns the operator of a ledger with one node, which needs a token for reading.
func startSoleValidator(t *testing.T) *operator {
	o := newOperator(t)
	o.succeed(`cd var/lib/lp2pnode
		echo 'api-auth = "token"' >>lp2pnode-settings.toml
		admin=$(lp2pnode key new --no-passphrase --data-dir . | grep -om1 '12D3KooW\w*')
		lp2pnode genesis new genesis.json --chain-id union --consensus authority --interval 200ms --validator $PWD --public --organisation north=$admin
		systemctl enable --now lp2pnode`)
	o.records("yesterday", "none")
	return o
}

// foundServices holds the ceremony of four organisations, and starts their services.
func foundServices(t *testing.T) (all []*operator) {
	const flags = " --no-passphrase" + inService + " $(cat confirm 2>/dev/null)"
	for i, name := range []string{"north", "east", "south", "west"} {
		o := newOperator(t)
		all = append(all, o)
		line := "found union --with east,south,west"
		if i > 0 {
			line = "join " + strings.TrimSpace(all[0].eventually(`grep -om1 'lp2pf1\w*\s' units/ceremony.log`))
		}
		o.addUnit("ceremony", "exec lp2pnode "+line+" --organisation "+name+flags)
		o.succeed("systemctl start ceremony")
	}
	for _, o := range all {
		o.eventually(`! systemctl is-active ceremony && grep -om1 -e '--confirm \w*' units/ceremony.log >confirm`)
	}
	for _, o := range all {
		o.succeed("systemctl start ceremony")
	}
	for _, o := range all {
		o.eventually("grep '" + writerOnScreen + "' units/ceremony.log && lp2pnode validator list" + inService + " | grep 'Rules 2 are in force'")
	}
	for _, o := range all {
		o.succeed("systemctl stop ceremony; systemctl enable --now lp2pnode")
	}
	for _, o := range all {
		o.records("yesterday", "none")
	}
	return all
}
