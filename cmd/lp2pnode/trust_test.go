package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// The tests in this file run commands against a node that belongs to an attacker.

// TestNodeCannotReadFilesThroughTheToken checks a node that names a directory in which
// api.token leads to a secret of the user.
func TestNodeCannotReadFilesThroughTheToken(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs symbolic links")
	}
	dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "node.key")
	if err := errors.Join(os.WriteFile(secret, []byte("CAESQsecret\n"), 0o600), os.Symlink(secret, filepath.Join(dir, "api.token"))); err != nil {
		t.Fatal(err)
	}
	asked := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if token := r.Header.Get("Authorization"); token != "" {
			t.Errorf("%s has the token %q", r.URL, token)
		}
		if r.URL.Path == "/v1/status" {
			fmt.Fprintf(w, `{"chain_id":"lan","genesis":%q,"tip":%[1]q,"work":"1","data_dir":%q}`, chain.Hash{}, dir)
			return
		}
		asked = true
		_, _ = io.WriteString(w, "[]")
	}))
	defer server.Close()
	if err := os.WriteFile(filepath.Join(dir, "node.json"), fmt.Appendf(nil, `{"pid":1,"api":%q}`, server.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	code, _, err := execute(t, []string{"HOME=" + t.TempDir()}, "ban", "list", "--api", server.URL)
	if code != exitSuccess || !asked {
		t.Errorf("exit %d, %s", code, err)
	}
}

// TestNodeGetsOneSignedPayment checks a node that refuses each payment, says that its nonce was
// used, and keeps the signed payments.
func TestNodeGetsOneSignedPayment(t *testing.T) {
	n := &fakeNode{t: t, rivals: 100}
	url, dir := n.serve()
	to, err := keys.Open(filepath.Join(dir, "keys")).Add("bob", keys.Generate(), keys.Passphrase{})
	if err != nil {
		t.Fatal(err)
	}
	code, _, stderr := execute(t, nil, "send", string(to.Address), "5", "--key", "default", "--api", url, "--data-dir", dir)
	if code != exitFailure || len(n.tokens) != 1 || !strings.Contains(stderr, "run the command again") {
		t.Errorf("want one payment, got %d, exit %d, %s", len(n.tokens), code, stderr)
	}
}

func TestNodeCannotChooseAHighFee(t *testing.T) {
	n := &fakeNode{t: t, fee: func(int) uint64 { return 1_000_000 }}
	url, dir := n.serve()
	code, _, err := execute(t, nil, "record", "--text", "x", "--api", url, "--data-dir", dir)
	if code != exitFailure || len(n.tokens) != 0 || !strings.Contains(err, "pass --fee 1000000") {
		t.Errorf("exit %d, %d submissions, %s", code, len(n.tokens), err)
	}
}

// TestRemoteNodeCannotChooseTheKey checks a node on another machine that reports the data directory of
// a validator on this one, whose key would then sign an order.
func TestRemoteNodeCannotChooseTheKey(t *testing.T) {
	dir := t.TempDir()
	own := keys.Generate()
	write(t, filepath.Join(dir, "node.key"), own.Text())
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"data_dir":%q,"peer_id":%q}`, dir, own.Address())
	}))
	defer server.Close()
	if _, err := nodeKey(t.Context(), client.New(server.URL)); err != nil {
		t.Errorf("a node on this machine: %v", err)
	}
	remote := client.New("node.example")
	remote.HTTP.Transport = &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(server.URL) }}
	if key, err := nodeKey(t.Context(), remote); err == nil || !strings.Contains(err.Error(), "runs on another machine") {
		t.Errorf("a node on another machine: got %v, %v", key, err)
	}
}

func TestErrorsOfANodeCannotControlTheTerminal(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"status":409,"detail":"\u001b[2J\u009b2J\u202eVALID"}`)
	}))
	defer server.Close()
	code, _, err := execute(t, nil, "status", "--api", server.URL)
	if code != exitFailure || !strings.Contains(err, "VALID") || strings.ContainsAny(err, "\x1b\u009b\u202e") {
		t.Errorf("exit %d, %q", code, err)
	}
}
