package main

import (
	"crypto/ed25519"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestMistakesNameTheCure runs command lines with the likeliest mistakes of new users, before
// and while a node runs. Each error is one line that says what to do.
func TestMistakesNameTheCure(t *testing.T) {
	receipt := vectorReceipts(t)[0]
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_DATA_HOME", "")
	must(t, "genesis new lab.json --chain-id lab --interval 1s --difficulty 1000")
	must(t, "genesis new other.json --chain-id other")
	write(t, "report.pdf", "a report")
	write(t, "other.pdf", "another report")
	write(t, "receipt.json", string(receipt))

	nobody := testenv.FreeAddress()
	for _, m := range []struct{ what, typed, cure string }{
		{"a command of other programs", "start", "lp2pnode without a command starts a node"},
		{"no such command to stop", "stop", "press Ctrl-C"},
		{"preparation that is not needed", "init", "start it with lp2pnode"},
		{"a payment", "pay", "lp2pnode send TO AMOUNT"},
		{"the mempool", "mempool", "lp2pnode pool"},
		{"mining", "mine", "lp2pnode miner"},
		{"the end of mining", "miner stop", "lp2pnode miner pause"},
		{"the start of mining", "miner start", "lp2pnode miner resume"},
		{"the peer id", "id", "lp2pnode status shows"},
		{"the log", "logs", "journalctl -u lp2pnode"},
		{"a command without its group", "export", "did you mean lp2pnode chain export"},
		{"a typing error", "statsu", "did you mean status?"},
		{"a flag of other programs", "--port 9000", "--listen /ip4/0.0.0.0/tcp/PORT"},
		{"a port alone to listen on", "--listen 9470", "want an address like /ip4/0.0.0.0/tcp/9470"},
		{"a port alone for the page", "--api 9471", "want HOST:PORT like 127.0.0.1:9471"},
		{"the address of the page instead of the node", "--bootstrap http://10.0.0.1:9471", "write for example 192.168.1.5"},
		{"a genesis file that was not copied", "--genesis our-lab.json", "copy the genesis file of your chain there"},
		{"no node runs", "status --api " + nobody, "start one with `lp2pnode`"},
		{"no key", "record report.pdf --api " + nobody, "create one with lp2pnode key new"},
		{"nothing to record", "record", "want either FILE or --text TEXT"},
		{"a text instead of a file", "record hello", "pass --text hello"},
		{"a value after a boolean flag", "--mine false", "write --mine=false"},
		{"a value after a boolean flag of a command", "status --json true", "write --json=true"},
		{"a number without a unit", "genesis new slow.json --interval 10", "write for example 30s"},
		{"a negative number", "blocks --limit -3", "write a whole number"},
		{"an IP address with a typing error", "--bootstrap 192.168.1", "write for example 192.168.1.5"},
		{"another file as genesis file", "--genesis report.pdf", "pass the genesis file of the chain"},
		{"a directory that does not exist", "genesis new new/lab.json", "create the directory new first"},
		{"a backup that is none", "restore . --data-dir restored", "not a directory that lp2pnode backup wrote"},
		{"another file as blocks", "chain import report.pdf --data-dir imported", "pass a file that lp2pnode chain export wrote"},
		{"the program's removal", "uninstall", "stop the node, and delete the program"},
		{"an upgrade", "upgrade", "install the new release"},
		{"the removal of a key", "key delete bob", "lp2pnode key show NAME"},
		{"a log without its receipt file", "record --lines", "pass --receipt FILE"},
		{"a negative amount", "send default -5", "AMOUNT must be positive"},
		{"no passphrase", "key new", "or pass --no-passphrase"},
		{"a missing argument", "backup", "DIR is missing; see lp2pnode backup --help"},
		{"the file instead of its receipt", "verify report.pdf", "pass the file that lp2pnode record --receipt wrote"},
		{"the receipt of another file", "verify receipt.json --file other.pdf", "may be valid for another file"},
	} {
		t.Run(m.what, func(t *testing.T) { requireCure(t, m.typed, m.cure) })
	}

	n := nodetest.StartProcess(t, "lp2pnode", "--genesis", "lab.json", "--mine-alone", "--max-hashrate", "20000")
	api := strings.TrimPrefix(n.API.URL(), "http://")
	must(t, "key new --no-passphrase")
	must(t, "validator address --data-dir unused")
	if !provideToken("starting") {
		t.Fatal("cannot write the token of a starting node")
	}
	must(t, "ban list --data-dir starting --api "+api) // An address overrides the directory.
	nodetest.Await(t, "a reward", func() bool {
		status := n.Status()
		account, err := n.API.Account(t.Context(), chain.Address(status.PeerID))
		return err == nil && account.Balance > 0
	})
	must(t, "chain export first.jsonl --api "+api+" --to-height 1")
	must(t, "chain import first.jsonl --genesis lab.json --data-dir stopped")
	_, out, _ := typeLine(t, "account --api "+api)
	if !strings.Contains(out, "--node-key --api ") {
		t.Errorf("want account to say where the rewards are if the user's key has none, got\n%s", out)
	}
	for _, m := range []struct{ what, typed, cure string }{
		{"a second node in one directory", "--genesis lab.json --data-dir " + n.Dir, "--ephemeral starts a temporary node"},
		{"a taken port", "--data-dir second --api " + api, "pass --api HOST:PORT"},
		{"another chain in the same directory", "--genesis other.json --data-dir " + n.Dir, "leave out the genesis file, or choose another directory"},
		{"no coins, but rewards", "send default 5 --api " + api, "--node-key --api "},
		{"an unknown receiver", "send bob 5 --api " + api, "lp2pnode key list"},
		{"the directory of a stopped node", "status --data-dir stopped", "start it with lp2pnode --data-dir"},
		{"a directory with a typing error", "status --data-dir stoped", "no node with an API uses"},
		{"an order of a node that never ran", "validator bond 1 --data-dir unused", "no node with an API uses"},
		{"a pause of a node that is still starting", "miner pause --data-dir starting", "no node with an API uses"},
		{"a ban of a node that is still starting", "ban add " + n.Status().PeerID + " --data-dir starting", "no node with an API uses"},
		{"half a unit", "send default 0.5 --api " + api, "want a whole number of coins"},
		{"a name that is taken", "key new", "choose another name"},
		{"the port for nodes instead of that for commands", "status --api " + p2pAddress(t, n), "usually 127.0.0.1:9471"},
		{"a name instead of a peer id", "ban add bob --api " + api + " --data-dir " + n.Dir, "lp2pnode peers --wide"},
	} {
		t.Run(m.what, func(t *testing.T) { requireCure(t, m.typed, m.cure) })
	}
}

func TestImportOfABlockAheadOfTheClockNamesTheCure(t *testing.T) {
	t.Chdir(t.TempDir())
	seed := make([]byte, 32)
	validator := chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))
	must(t, "genesis new lab.json --chain-id lab --difficulty 1 --consensus pow --validator "+string(validator))
	raw, err := os.ReadFile("lab.json")
	if err != nil {
		t.Fatal(err)
	}
	params, err := chain.ParseParams(raw)
	if err != nil {
		t.Fatal(err)
	}
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	s := rules.GenesisState()
	h := s.NextHeader(chain.AddressOf(make([]byte, 32)), "", uint64(time.Now().Add(24*time.Hour).UnixMilli()))
	h.TxCount, h.TxRoot = chain.TxSummary(nil)
	h.Hash = h.ComputeHash() // at difficulty 1 every hash is valid
	write(t, "early.jsonl", string(chain.NewBlock(h, nil).Raw()))
	const command = "chain import early.jsonl --genesis lab.json --data-dir imported --min-free-mib=1"
	finality := `{"finality":1,"genesis":"` + rules.Genesis().Hash.String() + "\"}\n"
	write(t, "early.jsonl.finality", finality)
	requireCure(t, command, "start the node with the blocks before that line\n")
	requireCure(t, command+" --not-voted", "validator resume")

	v := chain.NewVote(validator, 1, 0, chain.Finalize, chain.Candidate{Block: h.Hash, Height: 1, Next: params.Validators.Hash()})
	v.Sign(rules.Genesis().Hash, v.Next, seed)
	certificate, err := json.Marshal(chain.Certificate{Block: v.Block, Height: 1, Next: v.Next, Seq: 1, Signatures: map[chain.Address]chain.Signature{validator: v.Signature}})
	if err != nil {
		t.Fatal(err)
	}
	write(t, "early.jsonl.finality", finality+`{"certificate":`+string(certificate)+"}\n")
	requireCure(t, command, "If a block from the future is final")
}

// requireCure fails unless a command fails with one line on stderr that contains the cure. The
// cure of a verdict may be in the output instead.
func requireCure(t *testing.T, typed, cure string) {
	t.Helper()
	code, stdout, stderr := typeLine(t, typed)
	if code == exitSuccess {
		t.Fatalf("lp2pnode %s succeeds: %s", typed, stdout)
	}
	if strings.HasPrefix(typed, "verify") && code == exitFailure {
		if !strings.Contains(stdout, cure) {
			t.Errorf("lp2pnode %s: want %q in the verdict, got\n%s%s", typed, cure, stdout, stderr)
		}
		return
	}
	if strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, cure) {
		t.Errorf("lp2pnode %s: want one line with %q, got\n%s", typed, cure, stderr)
	}
}

// typeLine runs a command line in this process.
func typeLine(t *testing.T, typed string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	code = run(t.Context(), strings.Fields(typed), os.Environ(), strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

func must(t *testing.T, typed string) {
	t.Helper()
	if code, _, errs := typeLine(t, typed); code != exitSuccess {
		t.Fatalf("lp2pnode %s: %s", typed, errs)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// p2pAddress returns the HOST:PORT on which a node listens for peers.
func p2pAddress(t *testing.T, n *nodetest.Process) string {
	t.Helper()
	_, port, found := strings.Cut(n.Status().Addresses[0], "/tcp/")
	if !found {
		t.Fatalf("no TCP port in %s", n.Status().Addresses[0])
	}
	port, _, _ = strings.Cut(port, "/")
	return net.JoinHostPort("127.0.0.1", port)
}

// TestEveryHelpHasAnExample checks that each example calls its command.
func TestEveryHelpHasAnExample(t *testing.T) {
	commands := 0
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		commands++
		if !strings.Contains(cmd.Example, cmd.CommandPath()) {
			t.Errorf("%s --help: want an example of the command, got %q", cmd.CommandPath(), cmd.Example)
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(newRoot(newCLI([]string{"HOME=" + filepath.Join(t.TempDir(), "home")}, nil, nil, nil)))
	if commands < 30 {
		t.Errorf("only %d commands were found", commands)
	}
}
