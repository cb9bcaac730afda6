package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// usePin leaves a miner that has pinned its tip, and its snapshot, which has the pin and the node key.
func (p *program) usePin() {
	check(p.t, os.Mkdir(filepath.Join(p.dir, "pin"), 0o700))
	p.run("genesis new pin/genesis.json --chain-id pin --difficulty 1 --window 0")
	n := p.startWithoutMiner("pin/node", "--genesis pin/genesis.json")
	p.run("chain mine --blocks 2 --data-dir pin/node")
	tip := n.value("/v1/status", "$.tip")
	p.write("pin/expected.txt", tip+" "+n.value("/v1/status", "$.peer_id"))
	n.stop()
	n = p.startWithoutMiner("pin/node", "--trust "+tip)
	p.json("status", "--data-dir pin/node")
	p.run("backup pin/snapshot --snapshot --data-dir pin/node")
	n.stop()
}

// resumePin checks that the node of usePin, and one that is restored from its snapshot, have that pin and that key.
func (p *program) resumePin() {
	pin, id, _ := strings.Cut(readFile(p.t, p.dir, "pin/expected.txt"), " ")
	p.run("restore pin/snapshot --data-dir pin/restored")
	for _, dir := range []string{"pin/node", "pin/restored"} {
		n := p.startWithoutMiner(dir, "")
		if gotPin, gotID := n.value("/v1/status", "$.pin.hash"), n.value("/v1/status", "$.peer_id"); gotPin != pin || gotID != id {
			p.t.Errorf("%s: want the pin %s and the id %s, got %s and %s", dir, pin, id, gotPin, gotID)
		}
		n.stop()
	}
}

// The files of a release take the same way in readFiles.
func TestPinOfTheScenarioIsKept(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.usePin()
	p.resumePin()
}
