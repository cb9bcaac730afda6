package system_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

const programPackage = "../../cmd/lp2pnode"

// builtMark tells a test binary that a test starts again that the program is on PATH already.
const builtMark = "SYSTEM_TEST_PROGRAM"

// TestMain lets tests run the program and the helper programs as processes.
func TestMain(m *testing.M) {
	testscript.Main(withProgram{m}, map[string]func(){
		"badpeer":    badPeer,
		"slowwire":   slowWire,
		"upnprouter": upnpRouter,
	})
}

// withProgram runs the tests with lp2pnode on PATH. A run without a tier or a benchmark starts
// no process, so it builds nothing.
type withProgram struct{ m *testing.M }

func (w withProgram) Run() int {
	flag.Parse()
	hasBenchmarks := flag.Lookup("test.bench").Value.String() != ""
	if hasBenchmarks {
		testenv.Isolate("LP2P_BENCH_", "LP2P_LARGE")
	} else {
		testenv.Isolate()
	}
	needed := os.Getenv("LP2P_TEST") != "" || hasBenchmarks
	if !needed || os.Getenv(builtMark) != "" {
		return w.m.Run()
	}
	dir, err := os.MkdirTemp("", "lp2pnode-program")
	if err == nil {
		defer os.RemoveAll(dir)
		err = errors.Join(installProgram(dir), rememberNothing(dir))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot build lp2pnode:", err)
		return 1
	}
	return w.m.Run()
}

// rememberNothing keeps the nodes that have no home directory of their own from being noted in the user's, and
// from learning of those of other tests. A directory takes the place of the list.
func rememberNothing(dir string) error {
	if err := os.Setenv("XDG_DATA_HOME", filepath.Join(dir, "share")); err != nil {
		return err
	}
	return os.MkdirAll(userdir.ListFile(os.Getenv), 0o700)
}

func installProgram(dir string) error {
	path := filepath.Join(dir, "lp2pnode")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", dir+string(filepath.Separator), programPackage).CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	if err := os.Setenv(builtMark, path); err != nil {
		return err
	}
	return os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}
