package compat_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// built is the directory of the program that all tests share.
var built string

func TestMain(m *testing.M) {
	testenv.Isolate()
	var err error
	if built, err = os.MkdirTemp("", "compat"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(built)
	m.Run()
}

var buildOnce = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-ldflags=-w", "-o", filepath.Join(built, "lp2pnode"), "../../cmd/lp2pnode").CombinedOutput()
})

// todaysProgram returns the path of the program that this checkout builds.
func todaysProgram(t *testing.T) string {
	t.Helper()
	if out, err := buildOnce(); err != nil {
		t.Fatalf("build lp2pnode: %v\n%s", err, out)
	}
	return filepath.Join(built, "lp2pnode")
}
