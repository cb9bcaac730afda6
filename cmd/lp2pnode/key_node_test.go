package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// newMinerWithoutKeys returns a payer who has no key, and whose node has one block reward.
func newMinerWithoutKeys(t *testing.T) *payer {
	p := newPayer(t, func(cfg *node.Config) {
		cfg.FS = node.DefaultConfig().FS
		cfg.DataDir = t.TempDir()
	})
	p.env[1] = "LP2P_DATA_DIR=" + t.TempDir()
	p.address = chain.Address(p.node.ID())
	p.mine(p.address)
	return p
}

// refuse runs a command that has to fail with a status and a text.
func (p *payer) refuse(line string, status int, text string) {
	p.t.Helper()
	if got, printed := p.run(p.t.Context(), line); got != status || !strings.Contains(printed, text) {
		p.t.Errorf("%s: want status %d and %q, got %d:\n%s", line, status, text, got, printed)
	}
}

func TestNodeKeySignsOnlyWhenItIsNamed(t *testing.T) {
	p := newMinerWithoutKeys(t)
	send := "send " + string(p.rich()) + " 5 --text mine"
	p.refuse(send, exitUsage, "send TO AMOUNT --node-key")
	p.refuse(send+" --node-key=false", exitUsage, "there is no key")
	p.refuse(send+" --node-key --key alice", exitUsage, "do not go together")
	p.refuse(send+" --key alice", exitFailure, "no such key")
	p.refuse(send+" --key "+string(p.rich()), exitFailure, "no such key")
	p.refuse("record --text mine --node-key", exitUsage, "only for --resume and --replace")
	p.refuse("record --resume all", exitUsage, "add --node-key")
	p.succeed(send + " --node-key")
	p.refuse(send+" --key "+string(p.address), exitUsage, "with --node-key instead")
	p.refuse("record --text mine --key "+string(p.address), exitUsage, "with --node-key instead")
	p.succeed("record --text nonce-1 --key " + string(p.address))
	if printed := p.succeed("send " + string(keys.Generate().Address()) + " 1 --node-key"); !strings.Contains(printed, "nobody has used") {
		t.Errorf("want a warning about the receiver, got:\n%s", printed)
	}
	write(t, filepath.Join(p.cfg.DataDir, "node.key"), keys.Generate().Text())
	p.refuse(send+" --node-key", exitFailure, "has another key than the node")
	if got := p.copies("mine"); got != 1 {
		t.Errorf("want one payment, got %d", got)
	}
}

func TestNodeKeyIsThatOfTheNamedDirectory(t *testing.T) {
	p := newMinerWithoutKeys(t)
	send := "send " + string(p.rich()) + " 5 --text mine"
	other := t.TempDir()
	p.refuse(send+" --node-key --data-dir "+other, exitUsage, "has its key in "+p.cfg.DataDir)
	write(t, filepath.Join(other, "node.key"), keys.Generate().Text())
	p.env[1] = "LP2P_DATA_DIR=" + other
	p.refuse(send+" --node-key", exitUsage, "LP2P_DATA_DIR names "+other)

	_, printed := p.run(t.Context(), send)
	_, advised, _ := strings.Cut(printed, "send TO AMOUNT")
	p.succeed(send + advised)
	if got := p.copies("mine"); got != 1 {
		t.Errorf("want one payment, got %d", got)
	}
}

func TestContinuingWithAnotherKeyNamesTheNodeKey(t *testing.T) {
	p := newMinerWithoutKeys(t)
	id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 5 --node-key"))
	for _, name := range []string{"alice", "bob"} { // One key is chosen without --key, and two are not.
		p.succeed("key new --no-passphrase " + name)
		for _, line := range []string{"record --fee 1 --replace ", "record --wait=false --resume "} {
			if status, printed := p.run(t.Context(), line+id); status == exitSuccess || !strings.Contains(printed, "--node-key") {
				t.Errorf("%s: want a refusal that names --node-key, got status %d:\n%s", line, status, printed)
			}
		}
	}
}

func TestAddressOfANodeInMemoryNamesNoKey(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	d.want("send default 1 --key "+d.node.ID(), exitFailure, "no such key")
	d.want("send default 1 --node-key", exitFailure, "another machine or in memory")
}

func TestPaymentOfTheNodeKeyContinuesWithoutAnImport(t *testing.T) {
	for _, line := range []string{
		"record --resume ID --wait=false --node-key",
		"record --replace ID --fee 2 --node-key",
		"record --replace ID --fee 2 --key ADDRESS",
	} {
		p := newMinerWithoutKeys(t)
		id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30 --text mine --node-key"))
		p.expire()
		p.env[1] = "LP2P_DATA_DIR=" + t.TempDir() // The outbox belongs to the key, and not to the command's directory.
		p.succeed(strings.NewReplacer("ID", id, "ADDRESS", string(p.address)).Replace(line))
		if isRaised := p.pending().String() != id; isRaised != strings.Contains(line, "--fee") {
			t.Errorf("%s: the mempool has %s after %s", line, p.pending(), id)
		}
		if got := p.copies("mine"); got != 1 {
			t.Errorf("%s: the chain has %d copies", line, got)
		}
	}
}

func TestAdvisedResumeKeepsTheNodeKey(t *testing.T) {
	p := newMinerWithoutKeys(t)
	dropped := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30 --node-key"))
	stranded := hexID.FindString(p.succeed("send " + string(p.rich()) + " 7 --node-key"))
	p.expire()
	p.succeed("record --wait=false --node-key --resume " + stranded)
	p.refuse("send "+string(p.rich())+" 1 --node-key", exitFailure, "send --resume "+dropped+" --wait --node-key")
}

func TestNodeKeyOfAValidatorPays(t *testing.T) {
	d := newDeskWithOwnKey(t, func(p *chain.Params, own chain.Address) {
		p.Validators = chain.Validators{own: 1}
		p.Allocations = map[chain.Address]uint64{own: 10}
	})
	d.want("key new default --no-passphrase", exitSuccess, "")
	d.want("send default 5", exitFailure, "too low.*--node-key")
	d.wantEmptyPool()
	d.want("send default 5 --node-key", exitSuccess, "from +"+d.node.ID()+".*pending")
}

func TestExportedNodeKeyCanBeImported(t *testing.T) {
	miner := stoppedMiner(t)
	export := filepath.Join(t.TempDir(), "miner.key")
	outputOf(t, "key", "export", "--node-key", "--no-passphrase", "--out", export, "--data-dir", miner)
	printed := outputOf(t, "key", "import", "miner", export, "--no-passphrase", "--data-dir", t.TempDir())
	if want := string(nodeAddressIn(miner)); !strings.Contains(printed, want) {
		t.Errorf("want the key %s, got:\n%s", want, printed)
	}
}
