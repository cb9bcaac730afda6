package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// usePayments pays one file of signed payments. It leaves a second one that no node has seen, and the reservation of its nonces.
func (p *program) usePayments() {
	p.write("payments/list.csv", "address,amount,text\n"+stranger+",10,refund\n"+stranger+",20,wages\n")
	p.run("genesis new payments/genesis.json --chain-id payments --difficulty 1 --window 0 --allocate", p.newKey("payments/node")+"=1000")
	n := p.startWithoutMiner("payments/node", "--genesis payments/genesis.json")
	p.json("send", "--list payments/list.csv --out payments/paid.jsonl --data-dir", n.dataDir)
	n.settle("payments/paid.jsonl")
	p.json("send", "--list payments/list.csv --out payments/open.jsonl --data-dir", n.dataDir)
	n.stop()

	var reservations int
	check(p.t, filepath.WalkDir(filepath.Join(p.dir, "payments"), func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".reservation" {
			return err
		}
		reservations++
		portable := strings.NewReplacer(p.resolvedDir(), frozenDir, p.dir, frozenDir).Replace(readFile(p.t, path))
		return os.WriteFile(path, []byte(portable), 0o600)
	}))
	if reservations == 0 {
		p.t.Error("want a reservation in the outbox")
	}
}

// settle submits a file of payments, and gives them six confirmations.
func (n *process) settle(file string) {
	n.json("chain submit", file, "--data-dir", n.dataDir)
	n.run("chain mine --blocks 6 --data-dir", n.dataDir)
	n.json("chain submit", file, "--wait --data-dir", n.dataDir)
}

// resumePayments checks that the open file of usePayments still holds its nonces, and that each file pays exactly once.
func (p *program) resumePayments() {
	n := p.startWithoutMiner("payments/node", "")
	refusal, err := p.command("send", stranger, "1 --data-dir", n.dataDir).CombinedOutput()
	if err == nil || !strings.Contains(string(refusal), "open.jsonl") {
		p.t.Errorf("want a refusal that names the open file, got %v: %s", err, refusal)
	}
	n.settle("payments/paid.jsonl")
	n.settle("payments/open.jsonl")
	if got := n.value("/v1/accounts/"+stranger, "$.balance"); got != "60" {
		p.t.Errorf("want a balance of 60 from two files of 30, got %s", got)
	}
	p.run("send", stranger, "1 --data-dir", n.dataDir)
	n.stop()
}

// The files of a release take the same way in readFiles.
func TestPaymentsOfTheScenarioAreKept(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.usePayments()
	p.resumePayments()
}
