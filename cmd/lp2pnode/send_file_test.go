package main

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// inDir returns a function that writes a file into a new directory unless its content is empty, and returns its path.
func (p *payer) inDir() func(name, content string) string {
	dir := p.t.TempDir()
	return func(name, content string) string {
		path := filepath.Join(dir, name)
		if content != "" {
			p.check(os.WriteFile(path, []byte(content), 0o600))
		}
		return path
	}
}

func (p *payer) read(path string) []byte {
	content, err := os.ReadFile(path)
	p.check(err)
	return content
}

func TestListIsSignedWithoutSendingAndPaidOnce(t *testing.T) {
	p := newPayer(t)
	file := p.inDir()
	list := file("list.csv", fmt.Sprintf("address,amount,text\n%s,3,wages\ndefault,4,\n", p.rich()))
	january, february := file("january", ""), file("february", "")
	var signed client.SignedFile
	p.check(json.Unmarshal([]byte(p.succeed("send --json --list "+list+" --out "+january)), &signed))
	if signed.Count != 2 || signed.Total != 7 || signed.NextNonce != 2 || p.node.Ledger().Pool().Len() > 0 {
		t.Errorf("got %+v, and %d pending transactions", signed, p.node.Ledger().Pool().Len())
	}
	p.refuse("send --list "+list+" --out "+january, exitFailure, "continue with lp2pnode chain submit "+january)
	p.refuse("send --list "+list+" --out "+february, exitSuccess, "warning: this file comes after "+january)
	p.refuse("chain submit "+list, exitUsage, "is not signed yet")
	p.refuse("send default 1", exitFailure, "belongs to the signed payments in "+january)
	p.refuse("record --text a", exitFailure, "belongs to the signed payments in "+january)
	p.refuse("chain submit --wait "+february, exitFailure, "line 1 is stranded (the node lacks nonce 0)")
	p.refuse("chain submit "+january, exitSuccess, "2 payments: 2 pending")
	url := strings.TrimPrefix(p.env[0], "LP2P_API=")
	p.refuse("chain submit "+january+" --api "+url+","+strings.Replace(url, "127.0.0.1", "localhost", 1), exitSuccess, "2 payments: 2 pending")
	p.refuse("chain submit --wait --timeout 1ns "+january, exitFailure, "--timeout of 1ns")
	if status, printed := p.whileMining("chain submit --wait " + february); status != exitSuccess || !strings.Contains(printed, "2 payments: 2 settled") {
		t.Errorf("got status %d:\n%s", status, printed)
	}
	p.refuse("chain submit --json "+january, exitSuccess, `"state": "settled"`)
	if got := p.copies("wages"); got != 2 {
		t.Errorf("want the wages of two months, got %d", got)
	}
}

func TestWaitForAFileSaysWhatItWaitsFor(t *testing.T) {
	v := &paymentsProgress{waiter: &waiter{}}
	var payments []client.FilePayment
	for _, next := range []struct {
		state client.PaymentState
		want  string
	}{
		{client.PaymentConfirming, "waiting for 6 confirmations"},
		{client.PaymentContested, "waiting until nonce 7 is settled"},
		{client.PaymentPending, "waiting for a block"},
		{client.PaymentUnsent, "waiting for room in the mempool"},
	} {
		payments = append(payments, client.FilePayment{Nonce: 7, State: next.state})
		if got := v.awaitedText(payments); got != next.want {
			t.Errorf("%s: want %q, got %q", next.state, next.want, got)
		}
	}
	v.final = true
	if got := v.awaitedText(payments[:1]); got != "waiting for a final block" {
		t.Errorf("with validators: got %q", got)
	}
}

func TestAdviceNamesAReplacedPaymentThatIsStillDueBeforeAPaidOne(t *testing.T) {
	paid := client.FilePayment{Line: 1, State: client.PaymentReplaced, PaidByReplacement: true}
	due := client.FilePayment{Line: 2, State: client.PaymentReplaced}
	if err := firstProblem([]client.FilePayment{paid, due}); !strings.Contains(fmt.Sprint(err), "line 2 is replaced: this file will never make") {
		t.Errorf("got %v", err)
	}
	refused := []client.FilePayment{{Nonce: 4, State: client.PaymentPending}, {Nonce: 5, State: client.PaymentRefused}}
	if err := firstProblem(refused); !strings.Contains(fmt.Sprint(err), "a new file with --nonce 4 and --fee") {
		t.Errorf("got %v", err)
	}
	if err := firstProblem([]client.FilePayment{paid}); !strings.Contains(fmt.Sprint(err), "do not sign it again") {
		t.Errorf("got %v", err)
	}
}

func TestSpreadsheetGivesTheFileOfACleanListAlsoWithoutANode(t *testing.T) {
	p := newPayer(t)
	file := p.inDir()
	clean := file("clean.csv", fmt.Sprintf("%s,3,\"Käse, alt\"\n", p.rich()))
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(fmt.Sprintf("Address\tAmount\tText\r\n\t\t\r\n%s\t3\tKäse, alt\r\n", p.rich()))
	p.check(err)
	p.succeed("send --list " + clean + " --out " + file("a", ""))
	offline := "send --api off --list " + file("saved.txt", saved) + " --out " + file("b", "")
	genesis := " --genesis " + file("genesis.json", string(p.cfg.Params.Canonical()))
	p.refuse(offline+genesis, exitUsage, "pass --nonce")
	p.refuse(offline+" --nonce 0", exitUsage, "pass --genesis")
	p.succeed(offline + genesis + " --nonce 0")
	if a, b := p.read(file("a", "")), p.read(file("b", "")); !bytes.Equal(a, b) {
		t.Errorf("got %s and %s", a, b)
	}
}

func TestListGetsTheChecksOfOneSend(t *testing.T) {
	p := newPayer(t)
	file := p.inDir()
	out := " --out " + file("out", "")
	list := "default,1\n\n"
	for i := range byte(maxNamedReceivers + 2) {
		list += fmt.Sprintf("%s,1\n", chain.AddressOf(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i + 100}, 32))[32:]))
	}
	p.refuse("send --list "+file("long.csv", list+"default,1,"+strings.Repeat("x", 40_000))+out, exitFailure, "long.csv: line 15: ")
	p.refuse("send --list "+file("name.csv", list+"nobody,1")+out, exitUsage, "name.csv: line 15: ")
	for line, want := range map[string]string{
		"send --list a.csv":                   "--list needs --out",
		"send --list= --out a":                "--list: want the name",
		"send default 1 --out=":               "--out: want the name",
		"send default 1 --nonce 3":            "--nonce needs --out",
		"send default 1 --out a --wait":       "nothing to wait for",
		"send default 1 --list a.csv --out a": "leave out TO",
		"send --out a":                        "TO is missing",
	} {
		p.refuse(line, exitUsage, want)
	}
	printed := p.succeed("send --list " + file("list.csv", list+string(p.rich())+",1") + out) // The refused lists have left no file.
	if strings.Count(printed, "nobody has used") != maxNamedReceivers || !strings.Contains(printed, "line 3: nobody") || !strings.Contains(printed, "2 more receivers") {
		t.Errorf("got\n%s", printed)
	}
}

func TestFileOfTheNodeKeyIsFoundForItsOrders(t *testing.T) {
	p := newMinerWithoutKeys(t)
	address := chain.Address(p.node.ID())
	if job.HasOpenFile(p.cfg.DataDir, address) {
		t.Error("want no open file yet")
	}
	p.succeed("send " + string(p.rich()) + " 1 --node-key --out " + p.inDir()("out", ""))
	if !job.HasOpenFile(p.cfg.DataDir, address) || job.HasOpenFile(p.cfg.DataDir, p.rich()) {
		t.Error("want an open file of the node's key alone")
	}
}
