package main

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
)

func TestRefusedDevelopmentChainChangesNothing(t *testing.T) {
	home := t.TempDir()
	env := environment{"HOME=" + home, "TMPDIR=" + home}
	other := filepath.Join(home, "other")
	kept := filepath.Join(home, "kept")
	if err := os.MkdirAll(filepath.Join(other, "keys"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := devchain.Prepare(kept); err != nil {
		t.Fatal(err)
	}
	files := func() (paths []string) {
		_ = fs.WalkDir(os.DirFS(home), ".", func(path string, _ fs.DirEntry, _ error) error {
			paths = append(paths, path)
			return nil
		})
		return paths
	}
	before := files()
	stopped, stop := context.WithCancel(t.Context()) // so that a node that is not refused ends
	stop()
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--dev", "--ephemeral"}, "--dev and --ephemeral do not go together"},
		{[]string{"run", "--dev", "--mdns"}, "--dev and --mdns do not go together"},
		{[]string{"--dev", "--config", "node.toml"}, "--dev and --config do not go together"},
		{[]string{"--dev", "--miner-threads", "0"}, "--miner-threads"},
		{[]string{"--dev", "--api", "nowhere"}, "want HOST:PORT"},
		{[]string{"--dev", "--data-dir", ""}, "empty"},
		{[]string{"--dev", "--data-dir", env.dataDir()}, "commands look for your chains in"},
		{[]string{"--dev", "--data-dir", env.dataDir() + "-test"}, "commands look for your chains in"},
		{[]string{"--dev", "--data-dir", other}, "has another chain or other keys"},
		{[]string{"--data-dir", kept, "--api", "off"}, "start it with lp2pnode --dev --data-dir"},
	} {
		var out strings.Builder
		status := run(stopped, c.args, env, strings.NewReader(""), &out, &out)
		if status == exitSuccess || !strings.Contains(out.String(), c.want) {
			t.Errorf("%v: want a failure with %q, got status %d and\n%s", c.args, c.want, status, &out)
		}
		if after := files(); !slices.Equal(after, before) {
			t.Fatalf("%v: want the files %v, got %v", c.args, before, after)
		}
	}
}
