package system_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// smallDisk is a real file system of a few MiB that a test may fill.
type smallDisk struct {
	t   testing.TB
	dir string
}

// newSmallDisk mounts a tmpfs, or skips the test if that is not possible.
func newSmallDisk(t testing.TB, mib int) *smallDisk {
	t.Helper()
	tier.Need(t, tier.Disk)
	if os.Geteuid() != 0 {
		t.Skip("mounting needs root")
	}
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm,mode=700", mib), "lp2ptest", dir).CombinedOutput(); err != nil {
		t.Skipf("cannot mount here: %v: %s", err, strings.TrimSpace(string(out)))
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", dir).CombinedOutput(); err != nil {
			t.Errorf("unmount %s: %v: %s", dir, err, out)
		}
	})
	return &smallDisk{t, dir}
}

// fill writes a file, as another program would, until at most leave bytes are free.
func (d *smallDisk) fill(leave uint64) {
	d.t.Helper()
	var stat unix.Statfs_t
	if err := unix.Statfs(d.dir, &stat); err != nil {
		d.t.Fatal(err)
	}
	free := stat.Bavail * uint64(stat.Bsize)
	if free <= leave {
		return
	}
	f, err := os.OpenFile(filepath.Join(d.dir, "other"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		d.t.Fatal(err)
	}
	junk := make([]byte, 64<<10)
	for left := free - leave; left > 0; {
		n, err := f.Write(junk[:min(left, uint64(len(junk)))])
		if left -= uint64(n); err != nil {
			break // another program has used the last bytes
		}
	}
	if err := f.Close(); err != nil {
		d.t.Fatal(err)
	}
}

// resize makes the disk larger.
func (d *smallDisk) resize(mib int) {
	d.t.Helper()
	if out, err := exec.Command("mount", "-o", fmt.Sprintf("remount,size=%dm", mib), d.dir).CombinedOutput(); err != nil {
		d.t.Fatalf("remount %s: %v: %s", d.dir, err, out)
	}
}

// empty removes the file that fill wrote.
func (d *smallDisk) empty() {
	d.t.Helper()
	if err := os.Remove(filepath.Join(d.dir, "other")); err != nil {
		d.t.Fatal(err)
	}
}

// fullChain returns the genesis file of a chain with fast blocks.
func fullChain(t *testing.T) string {
	return fastGenesis(t, map[string]any{"block_interval_ms": 100, "initial_difficulty": 300, "retarget_window": 0})
}

// startOn starts a node with its data directory on a disk.
func startOn(d *smallDisk, name string, args ...string) *process {
	p := newProcess(d.t, name, filepath.Join(d.dir, name), args...)
	p.run()
	return p
}

// requirePaused waits until the node reports that writes are paused. It checks that the node
// still serves requests, and reports why it is not ready.
func (p *process) requirePaused() {
	p.t.Helper()
	var s struct {
		WritesPaused string `json:"writes_paused"`
	}
	p.await("paused writes in the status", func() bool {
		return p.get("/v1/status", &s) == nil && s.WritesPaused != ""
	})
	p.await("a response with a block", func() bool { return p.get("/v1/blocks/latest", nil) == nil })
	if err := p.get("/livez", nil); err != nil {
		p.t.Errorf("%s: livez fails: %v", p.name, err)
	}
	if err := p.get("/readyz", nil); err == nil || !strings.Contains(err.Error(), "503") {
		p.t.Errorf("%s: want readyz to fail with 503, got %v", p.name, err)
	}
	if disk := p.diskCheck(); disk.OK || !strings.Contains(disk.Detail, "nothing is written: ") {
		p.t.Errorf("%s: want the paused writes in readyz, got %+v", p.name, disk)
	}
	if p.metric("lp2pnode_writes_paused") != 1 {
		p.t.Errorf("%s: want lp2pnode_writes_paused to be 1", p.name)
	}
	p.await("paused writes in the log", p.loggedPause)
}

// loggedPause reports whether the log shows a pause of writes that has not ended.
func (p *process) loggedPause() bool {
	log := p.Log()
	return strings.LastIndex(log, `msg="writes paused"`) > strings.LastIndex(log, `msg="writes resumed"`)
}

// diskCheck returns the result of readyz for the disk.
func (p *process) diskCheck() client.Check {
	p.t.Helper()
	response, err := http.Get(p.API.URL() + "/readyz")
	if err != nil {
		p.t.Fatal(err)
	}
	defer response.Body.Close()
	var health client.Health
	if err := json.NewDecoder(response.Body).Decode(&health); err != nil {
		p.t.Fatal(err)
	}
	for _, c := range health.Checks {
		if c.Name == "disk" {
			return c
		}
	}
	p.t.Fatalf("%s: readyz has no check of the disk: %+v", p.name, health)
	return client.Check{}
}

// awaitWrites waits until the node reports everywhere that it writes again.
func (p *process) awaitWrites() {
	p.t.Helper()
	p.await("an end of the pause", func() bool {
		return p.metric("lp2pnode_writes_paused") == 0 && p.diskCheck().OK && !p.loggedPause()
	})
}

func (p *process) awaitMoreBlocks() {
	p.t.Helper()
	from := p.status().Height
	p.await("more blocks", func() bool { return p.status().Height > from+2 })
}

// watermark is the free space below which nodes pause writes. belowIt is less than that.
const (
	watermark = "--min-free-mib=8"
	belowIt   = 6 << 20
)

func TestDiskFullWhileMining(t *testing.T) {
	d := newSmallDisk(t, 96)
	genesis := fullChain(t)
	n := startOn(d, "miner", "--genesis", genesis, "--mine-alone", "--max-hashrate=5000", watermark)
	for range 3 {
		n.awaitMoreBlocks()
		d.fill(belowIt)
		n.requirePaused()
		d.empty()
		n.awaitWrites()
		n.awaitMoreBlocks()
	}
	n.stopAndVerify(genesis)
}

// TestDiskWithoutAnySpaceEndsTheNode fills the disk to the last byte. The node stops with one
// clear error if a write fails, or pauses if it notices in time. It does not start before
// there is space. Then it has every block that it served.
func TestDiskWithoutAnySpaceEndsTheNode(t *testing.T) {
	d := newSmallDisk(t, 96)
	genesis := fullChain(t)
	n := startOn(d, "miner", "--genesis", genesis, "--mine-alone", "--max-hashrate=5000", "--min-free-mib=1")
	for range 3 {
		n.awaitMoreBlocks()
		served := n.status()
		d.fill(0)
		if n.awaitFullDisk() {
			d.fill(0)
			said := refused(t, "run", "--data-dir", n.Dir, "--genesis", genesis, "--api", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0")
			if !strings.Contains(said, "no space left on device: free some space on that disk") {
				t.Errorf("start on a full disk: got %s", said)
			}
		}
		d.empty()
		n.resumeAfterFullDisk()
		n.awaitWrites()
		var block struct{ Hash string }
		if err := n.get(fmt.Sprint("/v1/blocks/", served.Height), &block); err != nil || block.Hash != served.Tip {
			t.Errorf("block %d is %s, %v; want %s", served.Height, block.Hash, err, served.Tip)
		}
	}
	n.stopAndVerify(genesis)
}

// awaitFullDisk waits until a failed write has stopped the node, and returns true, or until
// the node has paused writes.
func (p *process) awaitFullDisk() (ended bool) {
	p.t.Helper()
	return p.awaitFailedWriteOr("a reaction to the full disk", p.loggedPause)
}

// resumeAfterFullDisk starts the node if it has stopped. A merge of tables that was under way
// can stop it also after it has paused writes.
func (p *process) resumeAfterFullDisk() {
	p.t.Helper()
	if p.awaitFailedWriteOr("an end of the pause", func() bool { return !p.loggedPause() }) {
		p.run()
	}
}

// awaitFailedWriteOr reports whether a failed write has stopped the node before a condition held.
func (p *process) awaitFailedWriteOr(what string, ok func() bool) (ended bool) {
	p.t.Helper()
	p.await(what, func() bool {
		ended = strings.Contains(p.Log(), "lp2pnode: write to disk failed")
		return ended || ok()
	})
	if !ended {
		return false
	}
	if code := exitCode(p.Wait()); code != 1 {
		p.t.Errorf("%s ended with status %d, want 1", p.name, code)
	}
	if last := tail(p.Log(), 1); !strings.Contains(last, "no space left on device: free some space on that disk") {
		p.t.Errorf("%s ended with %s", p.name, last)
	}
	return true
}

// TestDiskFullWhileSyncing fills the disk during sync. When there is space again, the node
// fetches the rest of the chain.
func TestDiskFullWhileSyncing(t *testing.T) {
	tier.Need(t, tier.Long)
	d := newSmallDisk(t, 96)
	c := makeChain(t, 400, 50_000, nil)
	source := newProcess(t, "source", c.copied(t), "--genesis", c.genesis, "--mine=false")
	source.run()
	wire, _ := behindSlowWire(t, source.Addr(), 4_000_000) // otherwise the sync ends before the disk is full
	d.fill(24 << 20)
	n := startOn(d, "learner", "--genesis", c.genesis, "--mine=false", watermark, "--bootstrap", wire)
	n.await("the first blocks", func() bool { return n.status().Height > 0 })
	d.fill(belowIt)
	n.requirePaused()
	if at := n.status().Height; at >= c.height {
		t.Error("the sync ended before the disk was full")
	}
	d.empty()
	n.awaitWrites()
	n.await("the whole chain", func() bool { return n.status().Tip == c.tip })
	n.stopAndVerify(c.genesis)
}

// TestDiskTooSmallForTheChain lets the node itself fill the disk. Once the disk is larger, the
// node fetches the rest of the chain.
func TestDiskTooSmallForTheChain(t *testing.T) {
	tier.Need(t, tier.Long)
	d := newSmallDisk(t, 24)
	const blocks, transfers = 60, 1000
	w := newWorkload(t, blocks, transfers)
	source := start(t, "source", "--genesis", w.genesis, "--mine=false")
	source.Stop()
	w.grow(t, source.Dir, blocks, transfers)
	source.run()
	n := startOn(d, "learner", "--genesis", w.genesis, "--mine=false", "--min-free-mib=1", "--bootstrap", source.Addr())
	n.awaitFullDisk()
	d.resize(256)
	n.resumeAfterFullDisk()
	n.await("the whole chain", func() bool { return n.status().Tip == source.status().Tip })
	n.stopAndVerify(w.genesis)
}

// TestDiskFullDuringAReorg connects a node to a heavier branch while it cannot write. The node
// switches to it when it can.
func TestDiskFullDuringAReorg(t *testing.T) {
	d := newSmallDisk(t, 96)
	genesis := fullChain(t)
	heavy := start(t, "heavy", "--genesis", genesis, "--mine-alone", "--max-hashrate=20000")
	n := startOn(d, "light", "--genesis", genesis, "--mine-alone", "--max-hashrate=1000", watermark)
	n.awaitMoreBlocks()
	d.fill(belowIt)
	n.requirePaused()
	light := n.status()
	heavy.await("the heavier chain", func() bool { return heavy.status().Height > light.Height+20 })
	heavy.Stop()
	heavy.Args = append(heavy.Args, "--bootstrap", n.Addr())
	heavy.run()
	n.await("the peer with the heavier chain", func() bool { return n.status().Peers > 0 })
	if now := n.status(); now.Tip != light.Tip {
		t.Errorf("the tip went from %+v to %+v on a full disk", light, now)
	}
	d.empty()
	n.awaitWrites()
	n.await("the heavier chain", func() bool { return n.reorgs() > 0 })
	n.awaitMoreBlocks()
	heavy.Stop() // on a busy machine, the node would never catch up with it, and a part of a chain is not verified
	heavy.Args = append(heavy.Args, "--mine=false")
	heavy.run()
	last := heavy.status().Height
	n.await("the whole chain", func() bool { return n.status().Height > last })
	n.stopAndVerify(genesis)
}

// TestDiskFullWhileImporting checks that the import waits for space, and then finishes.
func TestDiskFullWhileImporting(t *testing.T) {
	d := newSmallDisk(t, 96)
	genesis := fullChain(t)
	source := start(t, "source", "--genesis", genesis, "--mine-alone", "--max-hashrate=20000")
	source.await("a long chain", func() bool { return source.status().Height > 600 })
	source.Stop()
	out, err := exec.Command("lp2pnode", "chain", "export", "-", "--data-dir", source.Dir, "--genesis", genesis).Output()
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.SplitAfter(strings.TrimSuffix(string(out), "\n"), "\n")
	dir := filepath.Join(d.dir, "imported")
	cmd := exec.Command("lp2pnode", "chain", "import", "-", "--data-dir", dir, "--genesis", genesis, watermark)
	said, in := &lockedBuffer{}, feed(t, cmd)
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in(blocks[:520]...) // more than one batch
	// The disk fills only after the first batch, so that the import has to pause in the middle.
	source.await("the first batch on disk", func() bool {
		tip, _ := os.ReadFile(filepath.Join(dir, "chain", "TIP"))
		return strings.HasPrefix(string(tip), "0000000000000511 ")
	})
	d.fill(belowIt)
	source.await("a waiting import", func() bool { return strings.Contains(said.String(), "lp2pnode: waiting: the disk") })
	in(blocks[520:]...)
	in()
	d.empty()
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, said)
	}
	if want := fmt.Sprintf("%d blocks added", len(blocks)-1); !strings.Contains(said.String(), want) {
		t.Errorf("want %s, got %s", want, said)
	}
	requireVerified(t, dir, genesis)
}

// feed returns a function that writes lines to a command's stdin. Without lines, the function
// closes stdin.
func feed(t *testing.T, cmd *exec.Cmd) func(lines ...string) {
	t.Helper()
	pipe, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	return func(lines ...string) {
		t.Helper()
		_, err := io.WriteString(pipe, strings.Join(lines, ""))
		if len(lines) == 0 {
			err = pipe.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
