package main

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestDirectoryOfAnotherUserMeansTheNodeThatNamesIt(t *testing.T) {
	running := newWatchedNode(t, node.LANParams(), api.AuthAuto)
	// Without its capabilities, root is refused like any other user. The thread ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
	for dir, isOwn := range map[string]bool{running.Path(): true, t.TempDir(): false} {
		o, err := newSettings(environment{"LP2P_DATA_DIR=" + dir}).options("data-dir")
		if err == nil {
			err = os.Chmod(dir, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		o.values["api"] = value{text: running.url, source: fromDefault}
		_, err = o.client(t.Context())
		if isOwn && err != nil || !isOwn && (err == nil || !strings.Contains(err.Error(), "cannot read")) {
			t.Errorf("the node uses the directory: %t, but got %v", isOwn, err)
		}
		if err := os.Chmod(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}
