package system_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recorderID stands for the manual's user and group recorder. It has no other rights on the machine.
const recorderID = 65533

// addRecorder lets the follower run as a user of its own, who gets copies of the program and the key.
func (f *followed) addRecorder() {
	f.user = &syscall.Credential{Uid: recorderID, Gid: recorderID}
	f.sh(fmt.Sprintf(`install "$(command -v lp2pnode)" . && cp -r '%s' home && chown -R %d home && chown %[2]d .`, f.home, recorderID))
	f.program = filepath.Join(f.dir, "lp2pnode")
}

func (f *followed) dropPrivileges(follower *exec.Cmd) {
	home := filepath.Join(f.dir, "home")
	follower.Args[slices.Index(follower.Args, f.home)] = home
	follower.Dir = f.dir
	follower.Env = []string{"HOME=" + home}
	follower.SysProcAttr = &syscall.SysProcAttr{Credential: f.user}
}

// followLogRecipe sets PostgreSQL up as the manual does. Unless the test runs as root, one user has both roles.
func (p *postgres) followLogRecipe() {
	here := strings.NewReplacer("/var/log/postgresql-recorded", filepath.Dir(p.log), "-o postgres -g recorder", fmt.Sprint("-o nobody -g ", recorderID))
	if p.owner != nil {
		p.addRecorder()
		p.sh(here.Replace(inLogManual(p.t, `(?m)^(install -d .*)$`)))
	}
	p.writeFile("recipe.conf", here.Replace(inLogManual(p.t, "(?s)```ini\n(logging_collector.*?)```")))
	p.sh("cat recipe.conf >> data/postgresql.conf")
}

// privateJournald hides the machine's journal, its sockets and its settings, and reads nothing from the kernel.
const privateJournald = `for dir in /run /var/log /etc/systemd; do mount -t tmpfs none $dir; done
echo 0123456789abcdef0123456789abcdef > /run/machine-id
mount --bind /run/machine-id /etc/machine-id
printf '[Journal]\nReadKMsg=no\nAudit=\nForwardToWall=no\nRateLimitBurst=0\n' > /etc/systemd/journald.conf
echo yes > is-private
exec /lib/systemd/systemd-journald`

// journal is a journald in namespaces of its own.
type journal struct {
	*followed
	pid, messages int
}

func startJournal(t *testing.T) *journal {
	if _, err := os.Stat("/lib/systemd/systemd-journald"); err != nil || exec.Command("unshare", "-mn", "true").Run() != nil {
		t.Skip("NOT TESTED: it needs root and the package systemd")
	}
	j := &journal{followed: newServerLog(t, filepath.Base(inLogManual(t, `record "(log/journal\S+)"`)))}
	j.addRecorder()
	j.sh("ln -s logs log")
	daemon := exec.Command("unshare", "-mn", "sh", "-ec", privateJournald)
	daemon.Dir = j.dir
	daemon.Stderr = t.Output()
	startKillable(t, daemon)
	j.pid = daemon.Process.Pid
	nodetest.Await(t, "journald", func() bool {
		return textOf(filepath.Join(j.dir, "is-private")) != "" && j.inside("journalctl --sync").Run() == nil
	})
	return j
}

func (j *journal) inside(line string) *exec.Cmd {
	return exec.Command("nsenter", "-m", "-t", fmt.Sprint(j.pid), "--wd="+j.dir, "sh", "-ec", line)
}

// logSome returns the last message, once the journal has it.
func (j *journal) logSome() string {
	j.expect(j.inside(fmt.Sprintf("seq -f 'message %%g.' %d %d | systemd-cat", j.messages+1, j.messages+50)), 0)
	j.messages += 50
	last := fmt.Sprintf("message %d.", j.messages)
	nodetest.Await(j.t, last, func() bool { return j.inside("journalctl | grep -F '"+last+"'").Run() == nil })
	return last
}

// exportOn returns the manual's command for a day in March.
func (j *journal) exportOn(day int) string {
	return strings.Replace(inLogManual(j.t, `(?m)^(journalctl .*)$`), "date -u", fmt.Sprint("date -u -d 2026-03-0", day), 1)
}

func TestJournalIsRecorded(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel()
	j := startJournal(t)
	export := func(day int) (last string) {
		last = j.logSome()
		j.expect(j.inside(j.exportOn(day)), 0)
		return last
	}
	kill := j.start()
	j.awaitLogs("ls", export(1))
	export(1)
	kill()
	j.logSome()
	j.expect(j.inside("journalctl --rotate"), 0)
	export(2)
	export(3)
	j.start()
	j.awaitLogs("ls", export(3))

	uninterrupted := j.messages
	j.logSome()
	if j.inside("ulimit -c 0; ulimit -f 8; "+j.exportOn(4)).Run() == nil {
		t.Fatal("the export was not interrupted")
	}
	all := j.awaitLogs("ls", export(4))
	copies := map[string]int{}
	for line := range strings.Lines(all) {
		var entry struct{ Message string }
		_ = json.Unmarshal([]byte(line), &entry) // A torn line has no message.
		copies[entry.Message]++
	}
	for i := 1; i <= j.messages; i++ {
		if n := copies[fmt.Sprintf("message %d.", i)]; n == 0 || n > 1 && i <= uninterrupted {
			t.Errorf("message %d is recorded %d times", i, n)
		}
	}
	if copies[""] > 1 {
		t.Errorf("%d lines are torn", copies[""])
	}
	j.requireAudit(all, 0, 4)
}

func TestSeriesOfAPatternContinuesAfterAnUpgrade(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel()
	f := newServerLog(t, "app-*.log")
	messages := 0
	logOn := func(day int) string {
		messages++
		f.sh(fmt.Sprintf("echo ' message %d.' >> logs/app-2026-03-0%d.log", messages, day))
		return fmt.Sprintf("message %d.", messages)
	}
	f.program = builtRelease(t, "89d5114")
	kill := f.start()
	f.awaitLogs("ls", logOn(1))
	f.awaitLogs("ls", logOn(2))
	kill()
	logOn(2)
	logOn(3)
	f.program = "lp2pnode"
	f.start()
	all := f.awaitLogs("ls", logOn(4))
	f.requireAudit(all, messages, 4)
}
