//go:build unix

package main

import (
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestFilesAreAsPrivateAsTheNodeThatServesThem(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for auth, want := range map[api.Auth]fs.FileMode{api.AuthOpen: 0o644, api.AuthToken: 0o600} {
		d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
		secret := strings.Repeat("a", 64)
		server := httptest.NewServer(api.New(d.node, api.Config{Auth: auth, Token: secret}))
		t.Cleanup(server.Close)
		d.env = []string{"LP2P_API=" + server.URL, d.env[1], "LP2P_TOKEN=" + secret}
		source := filepath.Join(t.TempDir(), "salaries")
		write(t, source, "figures")
		d.want("record "+source, exitSuccess, "pending")
		id := d.last
		d.mine(6)
		for _, line := range []string{
			"record " + source + " --receipt @own.json --proof @own.html",
			"receipt " + id + " --out @alone.json",
			"receipt " + id + " --out @both.json --proof @both.html",
			"receipt pack @alone.json --proof @packed.html",
			"records --csv @list.csv --receipts @.",
		} {
			d.want(line, exitSuccess, "")
		}
		d.env = slices.Delete(d.env, 1, 2) // The directory has only keys, so the export has to ask the node.
		d.want("chain export @blocks.jsonl", exitSuccess, "has blocks")
		files, err := os.ReadDir(d.dir)
		if err != nil || len(files) != 9 {
			t.Errorf("want 9 files, got %v and %v", files, err)
		}
		for _, file := range files {
			if info, err := file.Info(); err != nil || info.Mode().Perm() != want {
				t.Errorf("%s: want mode %o for %s, got %v and %v", auth, want, file.Name(), info, err)
			}
		}
	}
}
