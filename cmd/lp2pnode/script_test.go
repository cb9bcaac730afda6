package main

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestScripts runs the scripts in testdata/script with the real program. Only run.txtar starts
// a node.
func TestScripts(t *testing.T) {
	scripts := scriptsIn(t, "testdata/script")
	if !tier.Asked(tier.Slow) || runtime.GOOS == "windows" {
		// Each of these starts the program dozens of times, and some expect the paths and errors of Unix.
		scripts = slices.DeleteFunc(scripts, regexp.MustCompile(`\b(config|genesis|key|no_node|verify|wrong_use)\.txtar$`).MatchString)
	}
	runScripts(t, scripts)
}

// TestSlowScripts runs the scripts that start nodes or derive keys from passphrases.
func TestSlowScripts(t *testing.T) {
	tier.Need(t, tier.Processes)
	runScripts(t, scriptsIn(t, "testdata/slow"))
}

func scriptsIn(t *testing.T, dir string) []string {
	scripts, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if len(scripts) == 0 {
		t.Fatalf("%s has no scripts: %v", dir, err)
	}
	return scripts
}

// runScripts runs scripts. Each has its own home directory ($HOME, which
// does not exist yet), no LP2P_ variables, and free ports. $API is host:port, and $P2P and
// $P2P2 are multiaddrs.
func runScripts(t *testing.T, scripts []string) {
	testscript.Run(t, testscript.Params{
		Files:               scripts,
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir+"/home")
			env.Setenv("API", "127.0.0.1:"+testenv.FreePort())
			env.Setenv("P2P", "/ip4/127.0.0.1/tcp/"+testenv.FreePort())
			env.Setenv("P2P2", "/ip4/127.0.0.1/tcp/"+testenv.FreePort())
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"refuses": refuses,
			"await":   func(ts *testscript.TestScript, neg bool, args []string) { await(t, ts, neg, args) },
			"occupy":  occupy,
			"change":  change,
			"field":   setField,
		},
	})
}

// refuses CODE COMMAND… requires that the command ends with this exit code and one line on
// stderr that begins with the program's name. It must print nothing else, and must not add
// anything to the home directory, nor create it.
func refuses(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: refuses CODE COMMAND…")
	}
	var exit *exec.ExitError
	began := time.Now()
	before := pathsBelow(ts.Getenv("HOME"))
	if err := ts.Exec(args[1], args[2:]...); !errors.As(err, &exit) {
		ts.Fatalf("want a failure, got %v", err)
	}
	stderr := ts.ReadFile("stderr")
	if got := strconv.Itoa(exit.ExitCode()); got != args[0] {
		ts.Fatalf("want exit code %s, got %s: %s", args[0], got, stderr)
	}
	if stdout := ts.ReadFile("stdout"); stdout != "" {
		ts.Fatalf("want nothing on stdout, got %q", stdout)
	}
	if time.Since(began) >= longRun && strings.HasPrefix(stderr, "warning: the node is cut off") { // On a busy machine, it was due.
		_, stderr, _ = strings.Cut(stderr, "\n")
	}
	if strings.Count(stderr, "\n") != 1 || !strings.HasPrefix(stderr, "lp2pnode: ") {
		ts.Fatalf("want one line that begins with the program's name, got %q", stderr)
	}
	if after := pathsBelow(ts.Getenv("HOME")); !slices.Equal(before, after) {
		ts.Fatalf("want nothing written to the home directory, got %q after %q", after, before)
	}
}

// pathsBelow lists a directory with all that is in it, or nothing if it does not exist.
func pathsBelow(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// await PATTERN COMMAND… runs the command until it succeeds and its stdout matches, or until
// the test's deadline.
func await(t *testing.T, ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: await PATTERN COMMAND…")
	}
	pattern := regexp.MustCompile("(?m)" + args[0])
	deadline, limited := t.Deadline()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := ts.Exec(args[1], args[2:]...)
		if err == nil && pattern.MatchString(ts.ReadFile("stdout")) {
			return
		}
		if limited && time.Until(deadline) < 10*time.Second {
			ts.Fatalf("no match of %q: %v\n%s%s", args[0], err, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
		}
		<-tick.C
	}
}

// occupy HOST:PORT or /ip4/HOST/tcp/PORT listens there until the script ends, as another
// program would.
func occupy(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: occupy ADDRESS")
	}
	addr := strings.Replace(strings.TrimPrefix(args[0], "/ip4/"), "/tcp/", ":", 1)
	l, err := net.Listen("tcp", addr)
	ts.Check(err)
	ts.Defer(func() { _ = l.Close() })
}

// change FILE OLD NEW writes the file "changed", which is FILE with its first OLD replaced.
func change(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: change FILE OLD NEW")
	}
	before := ts.ReadFile(args[0])
	after := strings.Replace(before, args[1], args[2], 1)
	if after == before {
		ts.Fatalf("%q is not in %s", args[1], args[0])
	}
	ts.Check(os.WriteFile(ts.MkAbs("changed"), []byte(after), 0o600))
}

// setField implements "field NAME VARIABLE". It sets the variable to the text field NAME of
// the JSON that the last command printed.
func setField(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: field NAME VARIABLE")
	}
	found := regexp.MustCompile(`"` + args[0] + `": ?"([^"]*)"`).FindStringSubmatch(ts.ReadFile("stdout"))
	if found == nil {
		ts.Fatalf("no field %q in %s", args[0], ts.ReadFile("stdout"))
	}
	ts.Setenv(args[1], found[1])
}
