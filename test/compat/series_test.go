package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	seriesLog     = "series/logs/app.log"
	seriesState   = "series/app.jsonl.state"
	seriesOffline = "--genesis series/genesis.json --api off"
	wholeSeries   = "series/app.jsonl --file series/logs --subject app-log --complete " + seriesOffline

	// frozenDir stands for the working directory in the follower's state, which has absolute paths.
	frozenDir = "/WORKDIR"
)

// useSeries leaves a followed series of two logs with its links and state, a copy of the running
// log for an auditor, and a gapless export of the follower's key.
func (p *program) useSeries() {
	key := p.newKey("series/client")
	p.run("genesis new series/genesis.json --chain-id series --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir series/node"))
	n := p.start("series/node", "--genesis series/genesis.json")
	p.write(seriesLog, "Monday\n")
	follower := n.follow()
	follower.awaitSeries(1)
	p.rotate(1, "Tuesday\n")
	follower.awaitSeries(2)
	p.json("receipt trim", "series/app.jsonl --out series/audit.jsonl --file-out series/audit.log --file", seriesLog)
	follower.stop()
	n.ask("records --gapless", "--receipts series/export --from", key)
	n.ask("records --follow", "--limit 1")
	n.stop()
	p.keepOutput("verify --series", wholeSeries, "--from", key)
	p.keepOutput("verify", "series/audit.jsonl --file series/audit.log", seriesOffline)
	p.keepOutput("verify --gapless", "series/export --from", key, seriesOffline)
	p.write(seriesState, strings.ReplaceAll(readFile(p.t, p.dir, seriesState), p.resolvedDir(), frozenDir))
}

// resumeSeries checks that a follower continues the last log of useSeries, and links a third one to it.
func (p *program) resumeSeries() {
	p.write(seriesState, strings.ReplaceAll(readFile(p.t, p.dir, seriesState), frozenDir, p.resolvedDir()))
	// The follower warns of a receipt file that more users can read than its log.
	check(p.t, os.Chmod(filepath.Join(p.dir, "series/app.jsonl"), 0o600))
	n := p.start("series/node", "--reach=false")
	defer n.stop()
	p.write(seriesLog, readFile(p.t, p.dir, seriesLog)+"Tuesday night\n")
	follower := n.follow()
	follower.awaitSeries(2)
	p.rotate(2, "Wednesday\n")
	follower.awaitSeries(3)
	follower.stop()
}

func (p *program) resolvedDir() string {
	dir, err := filepath.EvalSymlinks(p.dir)
	check(p.t, err)
	return dir
}

// rotate renames the existing logs as logrotate does, and begins a new one with the text.
func (p *program) rotate(logs int, text string) {
	log := filepath.Join(p.dir, seriesLog)
	for i := logs - 1; i > 0; i-- {
		check(p.t, os.Rename(fmt.Sprint(log, ".", i), fmt.Sprint(log, ".", i+1)))
	}
	check(p.t, os.Rename(log, log+".1"))
	p.write(seriesLog, text)
}

func (n *process) follow() *process {
	return n.spawn("record", seriesLog, "--lines --follow --subject app-log --receipt series/app.jsonl --data-dir series/client --api", n.hostPort())
}

// awaitSeries waits until the follower has recorded every line of an unbroken series of logs.
// A follower that cannot read its files only warns and rebuilds them, so a warning fails the test.
func (n *process) awaitSeries(logs int) {
	n.t.Helper()
	nodetest.Await(n.t, fmt.Sprintf("a series of %d logs", logs), func() bool {
		verdict, _ := n.command("verify --series --json", wholeSeries).Output() // it fails until then
		if len(n.ended) > 0 || strings.Contains(readFile(n.t, n.logFile), "warning:") {
			n.t.Fatalf("the follower has ended or warned, and the verdict is %s", verdict)
		}
		got := values(n.t, string(verdict))
		return got["$.code"] == "valid" && got["$.logs"] == fmt.Sprintf("%d elements", logs)
	})
}

// The files of a release take the same way in readFiles.
func TestSeriesOfTheScenarioIsResumed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.useSeries()
	p.resumeSeries()
}
