package deploy_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// machine is an emulated machine with a real kernel and systemd, which testdata/vm.sh runs.
type machine struct {
	t     *testing.T
	dir   string
	ahead time.Duration // of its clock
}

// newMachine boots a machine, which has the package of this checkout as /root/lp2pnode.deb.
func newMachine(t *testing.T) *machine {
	tier.Need(t, tier.Long)
	if runtime.GOARCH != "amd64" || os.Getuid() != 0 {
		t.Skip("needs root on linux/amd64")
	}
	for _, tool := range []string{"qemu-system-x86_64", "qemu-img", "mmdebstrap", "mke2fs"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is missing: apt-get install qemu-system-x86 qemu-utils mmdebstrap e2fsprogs", tool)
		}
	}
	deb := only(t, buildRelease(t, "..", "linux/amd64"), "*.deb")
	m := &machine{t: t, dir: t.TempDir()}
	t.Cleanup(func() {
		if t.Failed() {
			journal, _ := m.try("journalctl --no-pager -n 120 -u 'lp2pnode*'") // The machine may be off.
			console, _ := os.ReadFile(filepath.Join(m.dir, "console.log"))
			t.Logf("%s\n%s", console, journal)
		}
		m.do("cut")
	})
	m.do("build")
	m.do("new")
	m.do("up")
	m.do("put", deb, "/root/lp2pnode.deb")
	return m
}

func (m *machine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("testdata/vm.sh", args...)
	cmd.Env = append(os.Environ(), "VM="+m.dir, fmt.Sprint("VM_CLOCK=", int(m.ahead.Seconds())))
	return cmd
}

// do runs a command of vm.sh.
func (m *machine) do(args ...string) {
	m.t.Helper()
	if out, err := m.command(args...).CombinedOutput(); err != nil {
		m.t.Fatalf("vm.sh %s: %v\n%s", args, err, out)
	}
}

// shell returns the command that runs a script in a fresh shell of root, up to its first error.
func (m *machine) shell(script string) *exec.Cmd {
	cmd := m.command("run")
	cmd.Stdin = strings.NewReader(script + "\n")
	return cmd
}

func (m *machine) try(script string) (string, error) {
	out, err := m.shell(script).CombinedOutput()
	return string(out), err
}

// run fails the test unless a script succeeds, and prints something that matches each pattern.
func (m *machine) run(script string, patterns ...string) string {
	m.t.Helper()
	return m.expect(true, script, patterns)
}

// refuse is run for a script that has to fail.
func (m *machine) refuse(script string, patterns ...string) {
	m.t.Helper()
	m.expect(false, script, patterns)
}

func (m *machine) expect(succeeds bool, script string, patterns []string) string {
	m.t.Helper()
	out, err := m.try(script)
	m.t.Logf("# %s\n%s", strings.TrimSpace(script), out)
	if (err == nil) != succeeds {
		m.t.Fatalf("want success %t, got %v", succeeds, err)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			m.t.Fatalf("want an output that matches %s", pattern)
		}
	}
	return out
}

// await repeats a command until it succeeds, and shows its last failure after some minutes.
// It pauses for long, because the nightly job gets only the processor time that is left.
func (m *machine) await(command string) {
	m.t.Helper()
	m.run("for ((end = SECONDS + 400; SECONDS < end; )); do if { " + command + "; } >/dev/null 2>&1; then exit; fi; sleep 5; done; " + command)
}

func (m *machine) write(path, content string) {
	m.t.Helper()
	m.run(fmt.Sprintf("mkdir -p %s; cat >>%s <<'END'\n%sEND", filepath.Dir(path), path, content))
}

// cutAfter cuts the power when a script has printed so many lines, and returns all that it has printed by then.
func (m *machine) cutAfter(count int, script string) (lines []string) {
	m.t.Helper()
	cmd := m.shell(script)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	for scanner := bufio.NewScanner(out); scanner.Scan(); {
		lines = append(lines, scanner.Text())
		if len(lines) == count {
			m.do("cut")
		}
	}
	if err := cmd.Wait(); len(lines) < count {
		m.t.Fatalf("%s has ended early: %v\n%s", script, err, lines)
	}
	return lines
}

// manualBlocks returns the blocks of code below a heading of the manual, with the machine's data disk in the place of the example.
func manualBlocks(t *testing.T, page, heading string, count int) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile("../docs/" + page)
	section := regexp.MustCompile(`(?ms)^#+ ` + regexp.QuoteMeta(heading) + `\n(.*?)(^#+ |\z)`).FindSubmatch(text)
	if err != nil || section == nil {
		t.Fatalf("%s has no section %q: %v", page, heading, err)
	}
	for _, block := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$|((?:^    [^\n]*\n)+)").FindAllSubmatch(section[1], -1) {
		blocks = append(blocks, strings.ReplaceAll(string(block[1])+string(block[2]), "/dev/sdb1", "/dev/vdb"))
	}
	if len(blocks) != count {
		t.Fatalf("want %d blocks in %q of %s, got %q", count, heading, page, blocks)
	}
	return blocks
}
