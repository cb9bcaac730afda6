package system_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestForgedEndIsUndoneByThoseWhoAdoptTheFile(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	n := startValidators(t, 4, 0, []string{"--consensus", "authority", "--interval", "500ms"}, func(int) []string { return nil })
	safe, unaware := n.nodes[:3], n.nodes[3]
	work := t.TempDir()
	before, after, file := filepath.Join(work, "before.json"), filepath.Join(work, "after.json"), filepath.Join(work, "recovery.jsonl")
	command(t, "key", "new", "--no-passphrase", "--data-dir", safe[0].Dir)
	safe[0].command("record", "--text", "before the end", "--receipt", before)
	for _, p := range n.nodes[1:] {
		p.command("chain", "end", "test")
	}
	for _, p := range n.nodes {
		p.await("the end", func() bool { return p.Status().Ended != nil })
	}
	last := *unaware.Status().Ended

	safe[0].Stop()
	command(t, "validator", "recover", "--reopen", "--validator", strings.Join(n.addresses[:3], ","), "--out", file, "--data-dir", safe[0].Dir)
	safe[0].run()
	if safe[0].Status().Ended == nil {
		t.Fatal("creating the file has reopened the ledger")
	}
	shown := command(t, "validator", "recover", file, "--check")
	if !strings.Contains(shown, fmt.Sprintf("all blocks after block %d\n", last.Height)) {
		t.Errorf("want a file that keeps block %d, got\n%s", last.Height, shown)
	}
	hash := strings.Fields(shown)[1]
	adopt := func(p *process) {
		p.Stop()
		out := command(t, "validator", "recover", file, "--data-dir", p.Dir)
		if !strings.Contains(out, fmt.Sprintf("warning: this reopens the ledger, which has ended with block %d\n", last.Height)) {
			t.Errorf("want a warning, got\n%s", out)
		}
		if strings.Contains(out, "given up") || strings.Contains(out, "out of date") {
			t.Errorf("want no word of lost blocks, got\n%s", out)
		}
		if ending.ReadMarker(p.Dir) != nil {
			t.Errorf("the directory of %s is still marked as ended", p.name)
		}
		p.run()
	}
	for _, p := range safe {
		adopt(p)
	}
	safe[0].command("record", "--text", "after the end", "--receipt", after, "--recovery", hash)
	awaitFinal(t, last.Height+1, safe...)
	command(t, "verify", before, "--genesis", n.genesis, "--api", "off")
	command(t, "verify", after, "--genesis", n.genesis, "--api", "off", "--recovery", hash)

	unaware.await("the ban of a node with the recovery", func() bool { return strings.Contains(unaware.command("ban", "list"), "unknown recovery") })
	if status := unaware.Status(); status.Ended == nil || *status.Ended != last || status.Tip != last.Hash {
		t.Errorf("want an archive with the last block %+v, got %+v and the tip %d", last, status.Ended, status.Height)
	}
	adopt(unaware)
	awaitFinal(t, last.Height+1, unaware)
	unaware.command("verify", after, "--recovery", hash)
	requireHonest(t, n.nodes...)
	for _, p := range n.nodes {
		p.stopAndVerify(n.genesis)
	}
}
