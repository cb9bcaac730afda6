package system_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recordInTheFuture runs a sole validator with its clock a year ahead until a record is final.
func recordInTheFuture(t *testing.T, dir, data string) chain.Hash {
	params, err := node.ReadGenesis(vfs.Default, dir)
	if err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS, cfg.Params, cfg.Mine, cfg.MineAlone = dir, vfs.Default, params, true, true
	cfg.Now = func() time.Time { return time.Now().AddDate(1, 0, 0) }
	n := nodetest.Start(t, cfg)
	defer n.Stop()
	tx := n.Rules().Sign(chain.Transaction{Data: data}, make([]byte, 32))
	if err := n.SubmitTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "a final record", func() bool {
		r, err := n.Ledger().Receipt(tx.ID())
		return err == nil && r.Finality != nil
	})
	return tx.ID()
}

// advised runs the last command of a message that matches a pattern, in a directory.
func advised(t *testing.T, dir, message, pattern string) string {
	t.Helper()
	all := regexp.MustCompile(`lp2pnode `+pattern).FindAllString(message, -1)
	if all == nil {
		t.Fatalf("want the advice %s, got %s", pattern, message)
	}
	cmd := exec.Command("sh", "-c", all[len(all)-1])
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// firstTransaction runs an application until it has applied a transaction, or ends.
func firstTransaction(t *testing.T, p *process, dir string) (tx app.Transaction, err error) {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	applied := make(chan app.Transaction, 1)
	a, err := app.Open(ctx, p.API, app.Config{Name: "notes", Dir: dir, Apply: func(_ app.State, tx app.Transaction) (string, error) {
		applied <- tx
		return "", nil
	}})
	if err != nil {
		return tx, err
	}
	defer a.Close()
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	select {
	case err := <-ended:
		return tx, err
	case tx = <-applied:
		_, err = a.Outcome(ctx, tx.ID)
		stop()
		<-ended
		return tx, err
	}
}

func TestAdviceAfterAFinalBlockFromTheFutureWorks(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("the advice is for a shell")
	}
	t.Parallel()
	work := t.TempDir()
	dir, genesis, state := filepath.Join(work, "my data"), filepath.Join(work, "genesis.json"), filepath.Join(work, "state")
	address := validatorAddress(t, dir)
	command(t, "genesis", "new", genesis, "--consensus", "authority", "--interval", "200ms", "--validator", address)
	p := newProcess(t, "validator", dir, "--genesis", genesis, "--mine-alone")
	p.run()
	awaitFinal(t, 1, p)
	p.Stop()
	id := recordInTheFuture(t, dir, "lp2p.app:notes:a")
	p.run()
	if tx, err := firstTransaction(t, p, state); err != nil || time.Until(tx.Time) < 24*time.Hour {
		t.Fatalf("want a transaction from the future, got %+v and %v", tx, err)
	}
	advice := p.Status().MiningPaused
	p.Stop()

	made := advised(t, work, advice, `validator recover --clock .*`)
	if info, err := os.Stat(filepath.Join(work, regexp.MustCompile(`recovery-\d+\.jsonl`).FindString(advice))); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("want a private file, because it has records, got %v and %v", info, err)
	}
	if out := advised(t, work, made, `validator recover \S+ --check`); !strings.Contains(out, "gives up") {
		t.Errorf("want what the file gives up, got %s", out)
	}
	for _, warns := range []bool{true, false} {
		if out := advised(t, work, made, `validator recover \S+ --data-dir .*`); strings.Contains(out, "warning: this gives up") != warns {
			t.Errorf("want a warning about final blocks: %t, got %s", warns, out)
		}
	}
	p.run()
	awaitFinal(t, p.Status().Height, p)
	receipt := filepath.Join(work, "receipt.json")
	command(t, "receipt", id.String(), "--out", receipt, "--api", p.API.URL())
	command(t, "verify", receipt, "--genesis", genesis)

	if _, err := firstTransaction(t, p, state); err == nil || !strings.Contains(err.Error(), "remove the application's directory") {
		t.Fatalf("want advice for the application, got %v", err)
	}
	if err := os.RemoveAll(state); err != nil {
		t.Fatal(err)
	}
	if tx, err := firstTransaction(t, p, state); err != nil || tx.ID != id || time.Until(tx.Time) > 0 {
		t.Errorf("want the transaction with a time that has passed, got %+v and %v", tx, err)
	}
	p.stopAndVerify(genesis)
}
