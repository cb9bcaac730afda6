package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// followed is a log that record --follow records across its rotations.
type followed struct {
	*archiveNetwork
	program, dir, log, receipt string
	rotations                  int
	user                       *syscall.Credential // of the follower, or nil for that of the test
}

func newFollowed(n *archiveNetwork, program string) *followed {
	f := &followed{archiveNetwork: n, program: program, dir: n.t.TempDir()}
	f.log, f.receipt = filepath.Join(f.dir, "logs", "app.log"), filepath.Join(f.dir, "app.jsonl")
	f.sh("mkdir logs")
	return f
}

func (f *followed) sh(line string) {
	f.t.Helper()
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir = f.dir
	f.expect(cmd, 0)
}

func (f *followed) start() (kill func()) {
	args := f.command("record", f.log, "--lines", "--follow", "--subject", "app-log", "--receipt", f.receipt).Args[1:]
	follower := exec.Command(f.program, args...)
	if f.user != nil {
		f.dropPrivileges(follower)
	}
	follower.Stderr = f.t.Output()
	return startKillable(f.t, follower)
}

func (f *followed) dated() []string {
	all, _ := filepath.Glob(filepath.Join(f.dir, "app-*.jsonl"))
	return all
}

// write appends to the running log, and waits for the receipts.
func (f *followed) write(text string) {
	f.t.Helper()
	log, err := os.OpenFile(f.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = log.WriteString(text)
	}
	if err != nil || log.Close() != nil {
		f.t.Fatal(err)
	}
	lines := uint64(strings.Count(textOf(f.log), "\n"))
	nodetest.Await(f.t, "the receipts of all lines", func() bool { return len(f.dated()) == f.rotations && provedLines(f.receipt) == lines })
}

func (f *followed) rotate(suffix string) string {
	if err := os.Rename(f.log, f.log+suffix); err != nil {
		f.t.Fatal(err)
	}
	f.rotations++
	return f.log + suffix
}

// days writes logs of two lines, and rotates all but the last.
func (f *followed) days(first, last int) {
	f.t.Helper()
	for day := first; day <= last; day++ {
		if day > 1 {
			f.rotate(fmt.Sprintf("-202603%02d", day-1))
		}
		f.write(fmt.Sprintf("morning %d\nevening %[1]d\n", day))
	}
}

func (f *followed) series(flags ...string) *exec.Cmd {
	cmd := f.verify(f.receipt, filepath.Dir(f.log))
	cmd.Args = append(append(cmd.Args, "--series"), flags...)
	return cmd
}

// edited returns a copy of all files, which a command has changed.
func (f *followed) edited(line string) *followed {
	f.t.Helper()
	c := newFollowed(f.archiveNetwork, f.program)
	c.sh("cp -r " + f.dir + "/. . && " + line)
	return c
}

func TestSeriesOfTheFollowerShowsEachEdit(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	f := newFollowed(startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), "lp2pnode")
	node := []string{"--current", "--api", f.nodes[0].host()}
	kill := f.start()
	f.days(1, 2)
	kill()
	kill = f.start()
	f.days(3, 4)
	f.sh("gzip logs/app.log-20260301")
	f.expect(f.series("--json", "--subject", "app-log"), 0, `"code": "valid"`, "8 lines in logs 1 to 4")
	f.expect(f.series(append(node, "--json", "--subject", "app-log")...), 0, `"code": "valid"`)

	const second, lastButOne = `"$(ls app-*.jsonl | sed -n 2p)"`, `"$(ls app-*.jsonl | tail -1)"`
	f.expect(f.edited("sed -i s/evening/night/ logs/*0302").series(), 1, ".\n\ndiffers: log 2, recorded ", "line 2 of")
	f.expect(f.edited("rm logs/*0302 "+second).series(), 1, "log_missing: log 2,")
	f.expect(f.edited("cd logs; mv *0302 x; mv *0303 app.log-20260302; mv x app.log-20260303").series(), 0, "log_misnamed: ")
	oldest := f.edited("rm logs/*0301.gz")
	f.expect(oldest.series(), 0, "logs 2 to 4\n", "log 1 is gone")
	f.expect(oldest.series("--since", "2020"), 1, "log_missing: log 1,")
	newest := f.edited("mv " + lastButOne + " app.jsonl; mv logs/*0303 logs/app.log; head -n -2 app.jsonl.links > x; mv x app.jsonl.links")
	f.expect(newest.series(), 0, "logs 1 to 3\n")
	f.expect(newest.series("--until", "2998"), 2, "period_open: ")
	f.expect(newest.series(node...), 1, "log_missing: log 4,")
	unlinked := f.edited("rm app.jsonl.links")
	f.expect(unlinked.series(), 2, "start_unproved: ")
	f.expect(unlinked.series(append(node, "--json")...), 0, `"code": "valid"`)

	late := f.edited("echo late >> logs/app.log-20260303")
	kill()
	f.sh("sed -i s/evening/night/ logs/app.log")
	f.rotations++
	f.start()
	f.write("")
	f.expect(f.series(), 1, "log_missing: log 4,", "log_restarted: the recorder had to begin again with log 5")

	f.expect(late.series(), 2, "log_grown: ", "has grown, although it had ended", "Find out who has added")
	f.expect(f.command("record", late.log+"-20260303", "--lines", "--receipt", late.dated()[2]), 0)
	f.expect(late.series(), 0, "log_continued: line 3 of ")
}

func TestABusyLogIsHandedOverWhileTheFollowerGoesOn(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	f := newFollowed(startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), "lp2pnode")
	f.start()
	f.days(1, 2)
	startKillable(t, exec.Command("sh", "-c", loggingProgram, f.log, filepath.Join(f.dir, "pid")))
	for copies := range 6 {
		nodetest.Await(t, "another receipt", func() bool { return strings.Count(textOf(f.receipt), `"transaction"`) > copies+1 })
		c := newFollowed(f.archiveNetwork, "")
		f.expect(exec.Command("lp2pnode", "receipt", "trim", f.receipt, "--out", c.receipt, "--file", f.log, "--file-out", c.log), 0, "app.jsonl.links")
		single := f.verify(c.receipt, c.log)
		single.Args = append(single.Args, "--json")
		f.expect(single, 0, `"code": "valid"`)
		lines := strings.Count(textOf(c.log), "\n")
		f.expect(c.series("--json"), 0, `"code": "valid"`, fmt.Sprintf("with %d lines in log 2", lines))
		if lines <= copies+2 {
			t.Fatalf("copy %d has only %d lines", copies, lines)
		}
	}
	f.expect(exec.Command("lp2pnode", "receipt", "trim", f.receipt, "--out", f.dir+"/a", "--file", f.log), 2, "--file-out is missing")
	f.expect(exec.Command("lp2pnode", "receipt", "trim", f.receipt, "--out", f.dir+"/a", "--file", f.log+"-20260301", "--file-out", f.dir+"/b"), 1, "does not have the recorded lines")
}

func TestSeriesOfAReleaseHasUnprovedLinks(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	old := releasedProgram(t, "60d6a7a")
	f := newFollowed(startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), old)
	kill := f.start()
	f.days(1, 2)
	kill()
	f.expect(f.series(), 2, "NOT PROVED YET: ", "start_unproved: ", "Only record --follow makes links.")
	f.expect(f.edited("sed -i s/evening/night/ logs/*0301").series(), 1, "differs: ")
	f.program = "lp2pnode"
	f.start()
	f.days(3, 3)
	since := time.Now().Add(time.Second).Truncate(time.Second)
	nodetest.Await(t, "the next second", func() bool { return time.Now().After(since) })
	f.days(4, 4)
	f.write("night 4\n")
	f.expect(f.series(), 2, "start_unproved: ")
	f.expect(f.series("--json", "--since", since.Format(time.RFC3339)), 0, `"code": "valid"`)
	f.expect(f.verify(f.dated()[0], f.log+"-20260301"), 0, "VALID: ")
}

// prepareAuditing is prepare for docs/auditing.md. North has recorded three logs, the last one after the
// period.
func (r *reader) prepareAuditing() {
	r.t.Helper()
	if r.node != nil {
		return
	}
	key := r.field("lp2pnode key new --no-passphrase", "address")
	r.output("mkdir logs && lp2pnode genesis new union.json --chain-id union --consensus authority --interval 200ms --validator " + defaultData + " --public --organisation north=" + key)
	r.start("lp2pnode --genesis union.json")
	r.set("KEY", key)
	follower := r.launch("lp2pnode record logs/app.log --lines --follow --subject app-log --receipt app.jsonl")
	defer r.end(&follower)
	for day := range 3 {
		r.output(fmt.Sprintf("cd logs && touch app.log && mv app.log app.log-2026030%d && seq %[1]d 9 > app.log", day))
		nodetest.Await(r.t, "the receipts of a log", func() bool { return provedLines(filepath.Join(r.dir, "app.jsonl")) == uint64(10-day) })
		switch now := time.Now().Format("2006-01-02T15:04:05.000Z07:00"); day {
		case 0: // The series has to begin before the period.
			r.set("SINCE", now)
		case 1:
			r.set("UNTIL", now)
		}
	}
}
