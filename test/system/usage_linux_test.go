package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The node has seen none of these blocks arrive, so it knows of them only from its store.
func TestNodeSaysWhatFillsItsDisk(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	c := consortiumOf(t, "lp2pnode", 0)
	dir := c.withHistory(t, t.TempDir(), pastLoad{pairs: 60, records: 100, every: time.Minute})
	p := newProcess(t, "node", dir, "--genesis", c.genesis, "--pace=1s")
	p.run()
	p.await("the growth", func() bool { return p.Status().Store.GrowthPerDay > 0 })
	s := p.Status()
	const wantPerDay = 24 * 60 * (1350 + 100*256)
	if s.Store.GrowthPerDay < 0.9*wantPerDay || s.Store.GrowthPerDay > 1.1*wantPerDay || s.Store.Bytes < 1<<20 || len(s.Store.Organisations) != loadNodes {
		t.Errorf("want %d bytes a day from four organisations, got %+v", wantPerDay, s.Store)
	}
	out := command(t, "status", "--data-dir", dir, "--api", p.host())
	for _, want := range []string{`pace +1s`, `store +[\d.]+ MB, growing by about [\d.]+ MB a day; the disk is full in`, `records +(\w+ 2\d%,? ){4}`} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("want %s in\n%s", want, out)
		}
	}

	disk, err := vfs.Default.GetDiskUsage(dir)
	const room = 100 * wantPerDay
	if err != nil || disk.AvailBytes < 2*room {
		t.Skipf("the disk has too little space to leave a hundred days of it: %v", err)
	}
	p.Stop()
	p.Args = append(p.Args, "--min-free-mib", strconv.FormatUint(min((disk.AvailBytes-room)>>20, 1<<20), 10))
	p.run()
	p.await("the growth", func() bool { return p.Status().Store.GrowthPerDay > 0 })
	s = p.Status()
	if *s.Store.DaysLeft > 183 {
		t.Skip("the disk is too large for --min-free-mib to leave a hundred days of it")
	}
	if len(s.Notes) != 1 || s.Notes[0].Code != "disk_forecast" || p.metric("lp2pnode_disk_full_in_seconds") > 183*24*3600 {
		t.Errorf("want the note and its gauge, got %+v", s.Notes)
	}
	if found := p.countsAny(`problem.*disk`); found != nil {
		t.Errorf("the note counts as a problem: %q", found)
	}
	// A node without its validators has other problems, so the lines count and not the exit status.
	found, _ := exec.Command("lp2pnode", "doctor", "--data-dir", dir, "--mdns=false", "--reach=false", "--api", p.host()).CombinedOutput()
	if !regexp.MustCompile(`space +note +at the .* the disk is full in`).Match(found) || regexp.MustCompile(`problem .*(growth|disk)`).Match(found) {
		t.Errorf("want a note and no problem of the disk, got\n%s", found)
	}
}

func TestDanglingLinkIsRefusedBeforeAnythingIsCreated(t *testing.T) {
	tier.Need(t, tier.Processes)
	for _, link := range []string{"above", "above/data", "above/data/chain"} {
		root := t.TempDir()
		path, target := filepath.Join(root, link), filepath.Join(root, "unmounted")
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, path); err != nil {
			t.Fatal(err)
		}
		commands := []string{"run --api=off --mdns=false --reach=false --listen=/ip4/127.0.0.1/tcp/0", "chain verify"}
		if !strings.HasSuffix(link, "chain") {
			commands = append(commands, "key list", "key new --no-passphrase")
		}
		for _, args := range commands {
			out, err := exec.CommandContext(t.Context(), "lp2pnode", append(strings.Fields(args), "--data-dir", filepath.Join(root, "above/data"))...).CombinedOutput()
			beside, _ := os.ReadDir(filepath.Dir(path))
			if exitCode(err) != 1 || !strings.Contains(string(out), path+" is a link to "+target) || strings.Contains(string(out), "new node") || len(beside) != 1 {
				t.Errorf("%s with the link %s: got %v, %s, and the files %v", args, link, err, out, beside)
			}
		}
	}
}
