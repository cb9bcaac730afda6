package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The choice has absolute paths, so keptChoice has frozenDir in the place of the scenario's directory.
const (
	choiceHome = "scratch/choice"
	choiceFile = choiceHome + "/.local/share/lp2pnode.choice"
	besideDir  = choiceHome + "/.local/share/lp2pnode-old"
	keptChoice = "choice/lp2pnode.choice"
)

// enterChoiceHome uses a home directory that the other parts do not share, with a chain beside the default directory.
func (p *program) enterChoiceHome() {
	p.env = []string{"HOME=" + filepath.Join(p.resolvedDir(), choiceHome)}
	p.write(besideDir+"/genesis.json", readFile(p.t, p.dir, "choice/old.json"))
	p.run("validator address --data-dir", besideDir) // only a directory with a node key counts
}

// startWithoutMiner also suits the chains that need empty blocks, such as the built-in one.
func (p *program) startWithoutMiner(dataDir, flags string) *process {
	return p.start(dataDir, "--mine=false --mine-empty --reach=false", flags)
}

// useChoice leaves a choice of one chain that forgets another, and a trial that stands in for the chain of a silent peer.
func (p *program) useChoice() {
	check(p.t, os.Mkdir(filepath.Join(p.dir, "choice"), 0o700))
	p.run("genesis new choice/old.json --chain-id old")
	p.run("genesis new choice/chosen.json --chain-id chosen")
	p.enterChoiceHome()
	p.startWithoutMiner("choice/node", "--genesis choice/chosen.json").stop()
	p.json("chain use", "chosen")
	p.json("chain list")
	p.json("chain forget", "old")
	p.write(keptChoice, strings.ReplaceAll(readFile(p.t, p.dir, choiceFile), p.resolvedDir(), frozenDir))

	silent, port := listen(p.t)
	defer silent.Close()
	n := p.startWithoutMiner("choice/trial", "--bootstrap /ip4/127.0.0.1"+port)
	n.await("/v1/genesis", "$.chain_id", "lan")
	n.stop()
}

// resumeChoice checks that the choice of useChoice still holds, and that its trial still gives way to another chain.
func (p *program) resumeChoice() {
	p.enterChoiceHome()
	p.write(choiceFile, strings.ReplaceAll(readFile(p.t, p.dir, keptChoice), frozenDir, p.resolvedDir()))
	list := p.json("chain list")
	var own []string // Root also sees the services of the machine.
	for i := 0; list[fmt.Sprintf("$[%d].data_dir", i)] != ""; i++ {
		field := func(name string) string { return list[fmt.Sprintf("$[%d].%s", i, name)] }
		if strings.HasPrefix(field("data_dir"), p.resolvedDir()) {
			own = append(own, field("chain_id")+" "+field("chosen"))
		}
	}
	if !slices.Equal(own, []string{"chosen true"}) {
		p.t.Errorf("want only the chosen chain, got %v", list)
	}

	n := p.startWithoutMiner("choice/trial", "--genesis choice/chosen.json")
	n.await("/v1/genesis", "$.chain_id", "chosen")
	n.stop()
}

// The files of a release take the same way in readFiles.
func TestChoiceOfTheScenarioIsResumed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.useChoice()
	check(t, os.RemoveAll(filepath.Join(p.dir, "scratch")))
	p.resumeChoice()
}
