package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	recordUnended = "record unended/app.log --lines --receipt unended/app.jsonl --data-dir unended/node"
	verifyUnended = "unended/app.jsonl --file unended/app.log --genesis unended/genesis.json --api off"
)

// useUnendedLine leaves a log whose last line was recorded without its end, which the salt of that line says.
func (p *program) useUnendedLine() {
	p.newKey("unended/node")
	p.run("genesis new unended/genesis.json --chain-id unended --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir unended/node"))
	n := p.start("unended/node", "--genesis unended/genesis.json")
	p.write("unended/app.log", "Monday\nTues")
	p.run(recordUnended, "--finished --api", n.hostPort())
	n.stop()
	p.keepOutput("verify", verifyUnended)
}

// resumeUnendedLine checks that the last line of useUnendedLine is recorded again once it has grown.
func (p *program) resumeUnendedLine() {
	n := p.start("unended/node", "--reach=false")
	p.write("unended/app.log", "Monday\nTuesday\n")
	p.run(recordUnended, "--api", n.hostPort())
	n.stop()
	if verdict := p.run("verify --json", verifyUnended); !strings.Contains(verdict, `"line_extended"`) {
		p.t.Errorf("want the warning line_extended, got %s", verdict)
	}
}

// The files of a release take the same way in readFiles.
func TestUnendedLineOfTheScenarioIsRecordedAgain(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.useUnendedLine()
	check(t, os.RemoveAll(filepath.Join(p.dir, "scratch")))
	p.resumeUnendedLine()
}
