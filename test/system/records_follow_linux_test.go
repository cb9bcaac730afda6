package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// databaseFeed runs the manual's script for SQLite.
type databaseFeed struct {
	t    *testing.T
	dir  string
	node *process
	cmd  *exec.Cmd
	log  *lockedBuffer
}

func (f *databaseFeed) start() {
	f.t.Helper()
	page, err := os.ReadFile("../../docs/searching.md")
	script := regexp.MustCompile("(?s)```bash\n(.*?sqlite3.*?)```").FindSubmatch(page)
	if script == nil {
		f.t.Fatalf("the manual has no script for SQLite: %v", err)
	}
	f.cmd, f.log = exec.CommandContext(f.t.Context(), "bash", "-c", string(script[1])), &lockedBuffer{}
	f.cmd.Dir, f.cmd.Env, f.cmd.Stderr = f.dir, append(os.Environ(), "LP2P_API="+f.node.API.URL(), "LP2P_DATA_DIR="+f.node.Dir), f.log
	f.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := f.cmd.Start(); err != nil {
		f.t.Fatal(err)
	}
	log := f.log
	f.t.Cleanup(func() {
		f.kill()
		if f.t.Failed() {
			f.t.Logf("a feed has printed:\n%s", log)
		}
	})
}

// kill ends all processes of the script, unless it has ended.
func (f *databaseFeed) kill() {
	if f.cmd.ProcessState == nil {
		_ = syscall.Kill(-f.cmd.Process.Pid, syscall.SIGKILL) // they may have ended
		_ = f.cmd.Wait()
	}
}

// query returns "" if the table does not exist yet.
func (f *databaseFeed) query(sql string) string {
	out, _ := exec.Command("sqlite3", "-cmd", ".timeout 10000", filepath.Join(f.dir, "ledger.db"), sql).Output()
	return strings.TrimSpace(string(out))
}

func (f *databaseFeed) awaitRows(least int) {
	f.t.Helper()
	f.node.await(fmt.Sprint(least, " rows"), func() bool { return f.query(fmt.Sprint("SELECT count(*) >= ", least, " FROM records")) == "1" })
}

func TestDatabaseRecipeSurvivesKillsAndNoticesARecovery(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("the recipe needs sqlite3")
	}
	t.Parallel()
	work := t.TempDir()
	dir, genesis := filepath.Join(work, "data"), filepath.Join(work, "genesis.json")
	address := validatorAddress(t, dir)
	command(t, "genesis", "new", genesis, "--consensus", "authority", "--interval", "200ms", "--validator", address)
	p := newProcess(t, "validator", dir, "--genesis", genesis, "--mine-alone")
	p.run()
	p.Args = append(p.Args, "--api", strings.TrimPrefix(p.API.URL(), "http://"))
	rules, feed := rulesOf(t, genesis), &databaseFeed{t: t, dir: work, node: p}
	var texts []string
	send := func(records int) {
		for range records {
			text := fmt.Sprintf(`it's "%d"); -- & \1 €`, len(texts))
			if _, err := p.API.Submit(t.Context(), rules.Sign(chain.Transaction{Nonce: uint64(len(texts)), Data: text}, make([]byte, 32))); err != nil {
				t.Fatal(err)
			}
			texts = append(texts, text)
		}
	}
	for range 4 { // each kill comes while records are on their way
		send(40)
		feed.start()
		feed.awaitRows(len(texts) - 39)
		feed.kill()
	}
	feed.start()
	send(1) // Only this feed can store it, so the node stops after it has answered the feed.
	feed.awaitRows(len(texts))
	command(t, "backup", filepath.Join(work, "backup"), "--data-dir", dir)
	p.Stop()
	p.run()
	send(3)
	feed.awaitRows(len(texts))
	if got, want := feed.query("SELECT text FROM records ORDER BY number"), strings.Join(texts, "\n"); got != want {
		t.Fatalf("want each record once and in order, got\n%s\n%s", got, feed.log)
	}

	p.Stop()
	if err := os.RemoveAll(filepath.Join(dir, "chain")); err != nil {
		t.Fatal(err)
	}
	command(t, "restore", filepath.Join(work, "backup"), "--data-dir", dir)
	p.run()
	p.awaitBlockToRecover()
	recovery := filepath.Join(work, "recovery.json")
	command(t, "validator", "recover", "--validator", address, "--out", recovery, "--data-dir", dir)
	p.Stop()
	command(t, "validator", "recover", recovery, "--data-dir", dir)
	p.run()
	p.await("the error of the stream", func() bool { return strings.Contains(feed.log.String(), "is not in the chain of the node") })
	if status := exitCode(feed.cmd.Wait()); status != 1 {
		t.Errorf("want status 1, got %d and %s", status, feed.log)
	}
}
