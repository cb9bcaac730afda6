// Package platforms_test runs a built lp2pnode on this operating system, under Wine, and under QEMU.
// It compiles on every system, so it imports nothing of the program.
package platforms_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// built is the directory of the compiled programs, which all tests share.
var built string

func TestMain(m *testing.M) {
	testenv.Isolate()
	var err error
	if built, err = os.MkdirTemp("", "platforms"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(built)
	m.Run()
}

// machine is a fresh installation with an empty home directory. Its nodes use only loopback.
type machine struct {
	t          *testing.T
	goos, arch string
	runner     []string // runs a program of this machine; nil if this system does
	dir        string   // the working directory
	program    string
	env        []string
}

// onEachMachine runs a test on each kind of machine.
func onEachMachine(t *testing.T, test func(*machine)) {
	t.Run("native", func(t *testing.T) { onNative(t, test) })
	t.Run("wine", func(t *testing.T) { onWine(t, test) })
	t.Run("armv7", func(t *testing.T) {
		tier.Need(t, tier.Release)
		m := newMachine(t, "linux", "arm")
		m.runner = []string{m.need("qemu-arm", "qemu-user")}
		test(m.install())
	})
}

// onWindows runs a test on this system if it is Windows, and otherwise under Wine.
func onWindows(t *testing.T, test func(*machine)) {
	if runtime.GOOS == "windows" {
		onNative(t, test)
	} else {
		onWine(t, test)
	}
}

func onNative(t *testing.T, test func(*machine)) {
	tier.Need(t, tier.Processes)
	test(newMachine(t, runtime.GOOS, runtime.GOARCH).install())
}

func onWine(t *testing.T, test func(*machine)) {
	tier.Need(t, tier.Long)
	m := newMachine(t, "windows", "amd64")
	m.useWine()
	test(m.install())
}

func newMachine(t *testing.T, goos, arch string) *machine {
	home := t.TempDir()
	m := &machine{t: t, goos: goos, arch: arch, dir: t.TempDir()}
	m.env = slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(LP2P_|XDG_|DISPLAY=|WAYLAND_)`).MatchString)
	m.set("HOME="+home, "USERPROFILE="+home, "LP2P_MDNS=false", "LP2P_REACH=false",
		"LP2P_LISTEN=/ip4/127.0.0.1/tcp/0", "LP2P_API=127.0.0.1:0", "LP2P_PASSPHRASE=five words of a passphrase")
	return m
}

func (m *machine) install() *machine {
	m.program = m.build("lp2pnode", "../../cmd/lp2pnode")
	return m
}

func (m *machine) set(variables ...string) { m.env = append(m.env, variables...) }

func (m *machine) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// need returns the path of a tool of Linux, or skips the test.
func (m *machine) need(tool, debianPackage string) string {
	path, err := exec.LookPath(tool)
	if err != nil || runtime.GOOS != "linux" {
		m.t.Skipf("needs Linux with %s (Debian package %s)", tool, debianPackage)
	}
	return path
}

// useWine makes a new installation of Wine.
func (m *machine) useWine() {
	if runtime.GOARCH != "amd64" {
		m.t.Skip("Wine needs amd64")
	}
	m.runner = []string{m.need("wine", "wine")}
	server, linker := m.need("wineserver", "wine"), m.need("x86_64-w64-mingw32-ld", "binutils-mingw-w64-x86-64")
	prefix := m.t.TempDir()
	// Wine reports only its errors of memory, such as the rare failure to start without its preloader (see .ci/tools.sh).
	m.set("WINEPREFIX="+prefix, "WINEDEBUG=-all,err+virtual", "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe=") // no downloads
	tool := func(line ...string) error {
		cmd := exec.Command(line[0], line[1:]...) // without pipes, which the services of Wine would keep open
		cmd.Dir, cmd.Env = m.dir, m.env
		return cmd.Run()
	}
	m.check(tool(server, "--persistent"))
	m.t.Cleanup(func() {
		_ = tool(server, "--kill") // the processes of this prefix
		m.check(tool(server, "--wait"))
	})
	m.check(tool(m.runner[0], "wineboot", "--init"))

	// Go takes random numbers from a library that Wine 8 lacks. This one forwards the call.
	library := filepath.Join(prefix, "drive_c/windows/system32/bcryptprimitives.dll")
	if _, err := os.Stat(library); err != nil {
		m.write("prng.def", "LIBRARY bcryptprimitives.dll\nEXPORTS\nProcessPrng = advapi32.SystemFunction036\n")
		m.check(tool(linker, "--shared", "--entry=0", "-o", library, "prng.def"))
	}
}

// build compiles a package with the settings of deploy/release/build.sh, which shares the cache.
func (m *machine) build(name, source string) string {
	if m.goos == "windows" {
		name += ".exe"
	}
	path := filepath.Join(built, m.goos+"-"+m.arch, name)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	cmd := exec.CommandContext(m.t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", path, source)
	cmd.Env = append(os.Environ(), "GOFLAGS=", "CGO_ENABLED=0", "GOOS="+m.goos, "GOARCH="+m.arch, "GOARM=7", "GOAMD64=v1")
	if out, err := cmd.CombinedOutput(); err != nil {
		m.t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return path
}

func (m *machine) write(name, content string) {
	m.check(os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o600))
}
