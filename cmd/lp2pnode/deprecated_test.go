package main

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestDeprecatedCommandLinesWork runs command lines of release d2e1cd1 against a node.
func TestDeprecatedCommandLinesWork(t *testing.T) {
	const peer = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	server := httptest.NewServer(api.New(nodetest.Open(t, nodetest.Config()), api.Config{Token: "right"}))
	defer server.Close()
	home := t.TempDir()
	file := filepath.Join(home, "old.toml")
	if err := os.WriteFile(file, []byte(`api = ""`), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"HOME=" + home, "LP2P_TOKEN=wrong"}
	words := strings.NewReplacer("FILE", file, "NODE", "--api="+server.URL, "PEER", peer)
	for _, row := range []struct {
		line   string
		status int
		want   string
	}{
		{"ban add PEER NODE", exitFailure, "wrong token"},
		{"ban add PEER NODE --token right", exitSuccess, "is banned"},
		{"ban list NODE --token right", exitSuccess, peer},
		{"ban lift NODE", exitUsage, "PEER is missing"},
		{"ban lift PEER NODE --token right --json", exitSuccess, `"lifted": true`},
		{"chain verify NODE --token right --json", exitSuccess, `"ok": true`},
		{"key new --no-passphrase", exitSuccess, "12D3KooW"},
		{"record --file FILE NODE --token right", exitSuccess, `"name":"old.toml"`},
		{"record FILE --file FILE NODE", exitUsage, "either FILE or --file"},
		{"config --api=", exitSuccess, `api +"off"`},
		{"config --config FILE", exitSuccess, `api +"off"`},
		{"config --log-level WARN", exitSuccess, `log-level +"warn"`},
	} {
		args := strings.Fields(row.line)
		for i := range args {
			args[i] = words.Replace(args[i])
		}
		var out strings.Builder
		status := run(t.Context(), args, env, strings.NewReader(""), &out, &out)
		if status != row.status || !regexp.MustCompile(row.want).MatchString(out.String()) {
			t.Errorf("%s: want status %d and %s, got %d and %s", row.line, row.status, row.want, status, &out)
		}
	}
}

func TestDeprecatedNamesAreNotInHelpOrHints(t *testing.T) {
	for _, line := range []string{"ban --help", "ban remove --help", "ban lif", "record --help", "record --tokem", "record a b --embed --text c"} {
		var out strings.Builder
		run(t.Context(), strings.Fields(line), []string{"LP2P_API=off"}, strings.NewReader(""), &out, &out)
		if out.Len() == 0 || regexp.MustCompile(`lift|--token|--file`).MatchString(out.String()) {
			t.Errorf("%s: got %q", line, &out)
		}
	}
}
