package system_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// repeatable is a way to record. Its commands are for a shell, and run in a directory of their own.
type repeatable struct {
	name   string
	before string // runs once, before the first record
	record string // runs before the recovery, and again after it
	change string // runs once, after the recovery
	check  string // succeeds if all that the user holds is valid at the node
}

const twoNights = "mkdir d; echo 1 >d/a; lp2pnode record d --receipts r --subject $PWD; echo 2 >d/b"

const threeBatches = "for i in 1 2; do echo $PWD $i >>log; lp2pnode record log --lines --receipt r; done; echo 3 >>log"

const allVersions = "for v in r/*; do lp2pnode verify $v; done; lp2pnode verify r --file d --subject $PWD --current; " +
	"lp2pnode receipt extract r a >a.json; lp2pnode verify a.json --file d/a"

var repeatables = []repeatable{
	{name: "file", record: "lp2pnode record f --wait", check: "lp2pnode find f"},
	{name: "receipt", record: "lp2pnode record f --receipt r", check: "lp2pnode verify r --file f"},
	{name: "embedded", record: "lp2pnode record f --embed --receipt r", check: "lp2pnode verify r --file f"},
	{name: "subject", record: "lp2pnode record f --subject $PWD --receipt r", check: "lp2pnode verify r --file f --subject $PWD --current"},
	{name: "proof", record: "lp2pnode record f --proof p.html", check: "lp2pnode verify p.html --file f"},
	{name: "both", record: "lp2pnode record f --receipt r --proof .", check: "lp2pnode verify r --file f; lp2pnode verify f.proof.html --file f"},
	{name: "files", before: "mkdir d; echo $PWD >d/a", record: "lp2pnode record d f --wait", check: "lp2pnode find f; lp2pnode find d/a"},
	{
		name: "archive", before: "mkdir d; cp f d", record: "lp2pnode record d --receipt r --proof p.html --subject $PWD",
		check: "lp2pnode verify r --file d --subject $PWD --current; lp2pnode verify p.html --file d",
	},
	{name: "same-version", before: twoNights, record: "lp2pnode record d --receipts r --subject $PWD", check: allVersions},
	{name: "next-version", before: twoNights, record: "lp2pnode record d --receipts r --subject $PWD", change: "echo 3 >d/c", check: allVersions},
	{
		name: "withdrawal", record: "lp2pnode record f --subject $PWD --wait; lp2pnode withdraw $PWD --wait",
		check: "lp2pnode find f >found || true; grep withdrawn found",
	},
	{name: "same-log", before: threeBatches, record: "lp2pnode record log --lines --receipt r", check: "lp2pnode verify r --file log"},
	{name: "grown-log", before: threeBatches, record: "lp2pnode record log --lines --receipt r", change: "echo 4 >>log", check: "lp2pnode verify r --file log"},
	{name: "piped-log", before: "lp2pnode record --lines --receipt r <f", record: "lp2pnode record --lines --receipt r </dev/null", check: "lp2pnode verify r --file f"},
}

// losingChain is a chain whose blocks a test gives up, with a writer's key and serve.
type losingChain struct {
	*process
	work, address, writer string
	recovery              string // the hash that the user has named, or ""
	serve                 *serveProcess
}

func startLosingChain(t *testing.T) *losingChain {
	v := &losingChain{work: t.TempDir(), writer: t.TempDir()}
	dir, genesis := filepath.Join(v.work, "data"), filepath.Join(v.work, "genesis.json")
	v.address = validatorAddress(t, dir)
	command(t, "genesis", "new", genesis, "--consensus", "authority", "--interval", "200ms", "--validator", v.address)
	v.process = newProcess(t, "validator", dir, "--genesis", genesis, "--mine-alone")
	v.run()
	v.Args = append(v.Args, "--api", v.host())
	v.sh(t, "", "lp2pnode key new --no-passphrase; lp2pnode record --text first --wait")
	v.serve = startServe(t, v.writer, "--api", v.API.URL())
	return v
}

// shell returns a shell for commands in a directory below the test's.
func (v *losingChain) shell(t *testing.T, dir, commands string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", commands)
	cmd.Dir = filepath.Join(v.work, dir)
	cmd.Env = append(os.Environ(), "LP2P_API="+v.API.URL(), "LP2P_DATA_DIR="+v.writer, "LP2P_RECOVERY="+v.recovery)
	return cmd
}

// sh runs a shell, and returns its output.
func (v *losingChain) sh(t *testing.T, dir, commands string) string {
	t.Helper()
	out, err := v.shell(t, dir, commands).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

// post sends a request to serve as its clients do, and saves the receipt under the name of the request key.
func (v *losingChain) post(t *testing.T, key string) {
	t.Helper()
	nodetest.Await(t, "the answer of serve", func() bool {
		status, body, err := postRecord(t.Context(), http.DefaultClient, "http://"+v.serve.host, v.serve.token, key, key)
		if status == http.StatusServiceUnavailable {
			return false
		}
		if err != nil || status != http.StatusOK || os.WriteFile(filepath.Join(v.work, key), body, 0o600) != nil {
			t.Fatalf("want a receipt, got status %d, %s and %v", status, body, err)
		}
		return true
	})
}

func (v *losingChain) recordAll(t *testing.T) {
	for _, way := range repeatables {
		v.sh(t, "", fmt.Sprintf("mkdir %s; cd %[1]s; echo $PWD >f\n%s\n%s", way.name, way.before, way.record))
	}
	for _, key := range []string{"once", "twice", "twice"} {
		v.post(t, key)
	}
}

// loseBlocks gives up all blocks since the backup, as the manual describes.
func (v *losingChain) loseBlocks(t *testing.T) {
	v.Stop()
	v.restoreAndRecover(t)
}

func (v *losingChain) restoreAndRecover(t *testing.T) {
	v.sh(t, "", "rm -r data/chain; lp2pnode restore backup --data-dir data")
	v.run()
	v.awaitBlockToRecover()
	v.sh(t, "", "lp2pnode validator recover --validator "+v.address+" --out recovery.json --data-dir data")
	v.Stop()
	v.sh(t, "", "lp2pnode validator recover recovery.json --data-dir data")
	v.runRecovered()
}

// runRecovered starts the node, and names its recovery for serve and for the later commands.
func (v *losingChain) runRecovered() {
	v.run()
	v.recovery = v.Status().Recoveries[0].String()
	v.serve.restartWith("LP2P_RECOVERY=" + v.recovery)
}

func (s *serveProcess) restartWith(variable string) {
	s.kill()
	s.env = append(s.env, variable)
	s.start()
}

// awaitBlockToRecover waits for the first block of a restored validator. Until then its tip may be
// final, and validator recover answers that there is nothing to recover.
func (p *process) awaitBlockToRecover() {
	p.t.Helper()
	p.await("a block that is not final", func() bool {
		s := p.Status()
		return s.Height > s.Final.Height
	})
}

// loseRecords loses the block of each record.
func (v *losingChain) loseRecords(t *testing.T) {
	v.sh(t, "", "lp2pnode backup backup --data-dir data")
	v.recordAll(t)
	v.loseBlocks(t)
}

// loseTips keeps the records, but loses the later block to which the receipts lead.
func (v *losingChain) loseTips(t *testing.T) {
	v.recordAll(t)
	v.sh(t, "", "lp2pnode backup backup --data-dir data; for i in 1 2 3; do lp2pnode record --text later --wait; done")
	v.sh(t, "", fmt.Sprintf(`
		for r in */r */r/*; do
			[ -f $r ] || continue
			lp2pnode receipt $(lp2pnode verify $r --json | sed -n 's/^  "transaction": "\(.*\)".*/\1/p') --at %d --out later
			if [ $(wc -l <$r) -gt 1 ]; then cat later >>$r; echo >>$r; rm later; else mv later $r; fi
			lp2pnode verify $r
		done
		rm both/f.proof.html archive/p.html
		lp2pnode receipt pack both/r --proof both/f.proof.html
		lp2pnode receipt pack archive/r --proof archive/p.html`, v.Status().Final.Height))
	v.loseBlocks(t)
}

// loseDates records while the clock is a year ahead. The recovery moves the same transactions into new blocks.
func (v *losingChain) loseDates(t *testing.T) {
	v.Stop()
	params, err := node.ReadGenesis(vfs.Default, v.Dir)
	if err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS, cfg.Params, cfg.Mine, cfg.MineAlone = v.Dir, vfs.Default, params, true, true
	cfg.Now = func() time.Time { return time.Now().AddDate(1, 0, 0) }
	ahead := nodetest.Start(t, cfg)
	listener, err := net.Listen("tcp", v.host())
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: api.New(ahead.Node, api.Config{})}}
	server.Start()
	defer server.Config.Close()
	v.recordAll(t)
	_ = server.Config.Close() // which also ends the event streams
	ahead.Stop()
	v.sh(t, "", "lp2pnode validator recover --clock --out recovery.jsonl --data-dir data; lp2pnode validator recover recovery.jsonl --data-dir data")
	v.runRecovered()
}

func TestRepeatAfterARecoveryLeavesAValidReceipt(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("the commands are for a shell")
	}
	t.Parallel()
	for name, lose := range map[string]func(*losingChain, *testing.T){
		"records": (*losingChain).loseRecords, "tips": (*losingChain).loseTips, "dates": (*losingChain).loseDates,
	} {
		t.Run(name, func(t *testing.T) {
			if name != "records" {
				tier.Need(t, tier.Long)
			}
			t.Parallel()
			v := startLosingChain(t)
			lose(v, t)
			awaitFinal(t, v.Status().Height, v.process)
			v.sh(t, "", "if lp2pnode verify receipt/r; then exit 1; fi; cp receipt/r given-up")
			for i, way := range repeatables {
				t.Run(way.name, func(t *testing.T) { v.repeat(t, way) })
				if i == 0 { // serve remembers more nonces than the key has now, and shares its outbox
					t.Run("serve", v.repeatRequests)
				}
			}
			v.sh(t, "", "cmp given-up receipt/r.old")
		})
	}
}

// repeat records again. A further repeat then changes no file, and sends nothing.
func (v *losingChain) repeat(t *testing.T, way repeatable) {
	v.sh(t, way.name, way.change+"\n"+way.record+"\n"+way.check)
	if way.name == "withdrawal" { // which records anew after each withdrawal
		return
	}
	const state = "find . -type f -exec cksum {} + | sort; lp2pnode records --limit 1000 --json | grep -c '\"id\"'"
	before := v.sh(t, way.name, state)
	v.sh(t, way.name, way.record)
	if after := v.sh(t, way.name, state); after != before {
		t.Errorf("want the files and the number of records\n%s\ngot\n%s", before, after)
	}
}

func (v *losingChain) repeatRequests(t *testing.T) {
	for _, key := range []string{"once", "twice", "new"} {
		v.post(t, key)
		v.sh(t, "", "lp2pnode verify "+key)
	}
}

func TestRepeatReplacesAReceiptWithADamagedCertificate(t *testing.T) {
	v := startChainWithBackup(t)
	v.sh(t, "", "mkdir d; echo 1 >d/f")
	signature := regexp.MustCompile(`("signatures":\{"\w+":")\w{16}`)
	for receipt, what := range map[string]string{"file": "d/f", "archive": "d", "log": "d/f --lines"} {
		record, path := "lp2pnode record "+what+" --receipt "+receipt, filepath.Join(v.work, receipt)
		v.sh(t, "", record)
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, signature.ReplaceAll(text, []byte("${1}0000000000000000")), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		v.sh(t, "", fmt.Sprintf("if lp2pnode verify %s; then exit 1; fi; %s; lp2pnode verify %[1]s", receipt, record))
	}
}
