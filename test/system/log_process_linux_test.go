package system_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// loggingProgram writes each line in two parts, and opens its log again after SIGUSR1. A
// shell under nohup cannot trap SIGHUP.
const loggingProgram = `exec >>"$0"; trap 'exec >>"$0"' USR1; echo $$ >"$1"
i=0; while :; do i=$((i+1)); printf 'line %d ' $i; sleep 0.02; echo "of process $$"; done`

// inLogManual returns the first group of a pattern in docs/logs.md.
func inLogManual(t testing.TB, pattern string) string {
	found := regexp.MustCompile(pattern).FindStringSubmatch(textOf("../../docs/logs.md"))
	if found == nil {
		t.Fatalf("docs/logs.md has no %s", pattern)
	}
	return found[1]
}

// textOf returns the content of a file, or "" if it does not exist.
func textOf(path string) string {
	raw, _ := os.ReadFile(path)
	return string(raw)
}

// startKillable starts a command, and returns the function that ends it with kill -9.
func startKillable(t testing.TB, cmd *exec.Cmd) (kill func()) {
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(kill)
	return kill
}

// awaitProved waits until a receipt file has the lines of a log, and all receipts.
func awaitProved(t *testing.T, receipt, log string) {
	nodetest.Await(t, "the receipts of all lines", func() bool {
		text := textOf(receipt)
		lines, waiting, _ := linesIn(receipt)
		return string(lines) == textOf(log) && waiting == 0 && strings.Contains(text[strings.LastIndex(text, `{"check"`)+1:], `"transaction"`)
	})
}

// TestLogSurvivesLogrotateAndKills uses the command of the manual's unit, and its recipe.
func TestLogSurvivesLogrotateAndKills(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("logrotate"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	t.Parallel()
	n, logs, state := startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), t.TempDir(), t.TempDir()
	log, receipt, pid, recipe := filepath.Join(logs, "app.log"), filepath.Join(state, "app.jsonl"), filepath.Join(state, "pid"), filepath.Join(state, "recipe")
	here := strings.NewReplacer("/var/log/app", logs, "/var/lib/record-app", state, "\\\n", "", "%H", "web1", " app recorder", "", "systemctl kill --signal=HUP app.service", "kill -USR1 $(cat "+pid+")")
	if err := os.WriteFile(recipe, []byte(here.Replace(inLogManual(t, "(?s)```text\n(.*?)```"))), 0o600); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields(here.Replace(inLogManual(t, `(?s)ExecStart=\S+ (.*?) --api`)))
	var follower *exec.Cmd
	follow := func() func() { follower = n.command(args...); return startKillable(t, follower) }
	program := func() func() { return startKillable(t, exec.Command("sh", "-c", loggingProgram, log, pid)) }
	logSome := func() {
		before := strings.Count(textOf(log), "\n")
		nodetest.Await(t, "more lines", func() bool { return strings.Count(textOf(log), "\n") > before+3 })
	}
	rotate := func() {
		logSome()
		n.expect(exec.Command("logrotate", "--force", "--state", filepath.Join(state, "status"), recipe), 0)
	}
	dated := func() []string { all, _ := filepath.Glob(filepath.Join(state, "app-*.jsonl")); return all }
	awaitFile := func(before int) {
		nodetest.Await(t, "the next receipt file", func() bool { lines, _, _ := linesIn(receipt); return len(dated()) == before && len(lines) > 0 })
	}

	killProgram, killFollower := program(), follow()
	awaitFile(0)
	rotate()
	awaitFile(1)
	killFollower()
	rotate()
	killProgram()
	killProgram = program()
	rotate()
	killFollower = follow()
	rotate()
	nodetest.Await(t, "a finished file", func() bool { return len(dated()) > 1 })
	killFollower()
	rotate()
	follow()
	rotate()
	logSome()
	killProgram()
	n.expect(exec.Command("sh", "-c", `echo end >>"$0"`, log), 0)
	awaitFile(6)
	awaitProved(t, receipt, log)
	if err := follower.Process.Signal(syscall.SIGTERM); err != nil || follower.Wait() != nil {
		t.Errorf("want status 0 after SIGTERM, got %v", follower.ProcessState)
	}

	n.expect(n.command("verify", receipt, "--series", "--file", logs, "--subject", "app-log-web1"), 0, "VALID: ", "logs 1 to 7")
	var all string
	for i, file := range append(dated(), receipt) {
		name := []string{".6.gz", ".5.gz", ".4.gz", ".3.gz", ".2.gz", ".1", ""}[i]
		n.expect(n.command("verify", file, "--file", log+name, "--subject", "app-log-web1"), 0, "VALID: ")
		all += textOf(file)
	}
	for _, tx := range n.transactions() {
		if _, err := record.ParseBatch(tx.Data); err == nil && strings.Count(all, "\n"+tx.Data+"\n") != 1 {
			t.Errorf("want the batch %s in one receipt file", tx.Data)
		}
	}
}

func TestLogSurvivesAFullDisk(t *testing.T) {
	disk := newSmallDisk(t, 1)
	t.Parallel()
	n, dir := startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), t.TempDir()
	log, said, receipt := filepath.Join(dir, "app.log"), filepath.Join(dir, "stderr"), filepath.Join(disk.dir, "app.jsonl")
	var text bytes.Buffer
	for i := range 3000 {
		fmt.Fprintln(&text, "line", i)
	}
	stderr, err := os.Create(said)
	if err != nil || os.WriteFile(log, text.Bytes(), 0o600) != nil {
		t.Fatal("cannot write the log", err)
	}
	defer stderr.Close()
	disk.fill(64 << 10)

	pipe := n.command("record", "--lines", "--receipt", receipt)
	pipe.Stdin = &text
	out, _ := pipe.CombinedOutput()
	kept, _, _ := linesIn(receipt)
	if has := fmt.Sprintf(" has %d lines", bytes.Count(kept, []byte("\n"))); !bytes.Contains(out, []byte(has)) || bytes.Count(out, []byte("no space")) != 1 || bytes.Contains(out, []byte("partial")) {
		t.Errorf("want%s and the cause once, got %s", has, out)
	}
	n.expect(n.verify(receipt, log), 2, "NOT PROVED YET")

	follower := n.command("record", log, "--lines", "--follow", "--receipt", receipt)
	follower.Stderr = stderr
	startKillable(t, follower)
	nodetest.Await(t, "a warning", func() bool { return strings.Contains(textOf(said), "no space") })
	disk.empty()
	awaitProved(t, receipt, log)
	n.expect(n.verify(receipt, log), 0, "VALID: ")
}

func TestSenderOfALibraryDoesNotForkALogFromAnOldCopy(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	f := newFollowed(startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), "lp2pnode")
	sender := client.NewSender(f.nodes[0].API, f.key.Private(), client.SenderConfig{Dir: t.TempDir()})
	for _, step := range []struct {
		change string
		want   error
	}{
		{"echo a >logs/app.log", nil},
		{"cp app.jsonl backup; echo b >>logs/app.log", nil},
		{"cp backup app.jsonl", archive.ErrExists},
	} {
		f.sh(step.change)
		if _, err := archive.RecordLog(t.Context(), sender, f.log, f.receipt, archive.Options{}); !errors.Is(err, step.want) {
			t.Fatalf("after %s: want the error %v, got %v", step.change, step.want, err)
		}
	}
}
