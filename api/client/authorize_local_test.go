package client

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLocalTokenIsSetOnlyForTheAddressOfItsNode(t *testing.T) {
	const own = "http://127.0.0.1:1"
	secret, dir := strings.Repeat("5e", 32), t.TempDir()
	for name, content := range map[string]string{"api.token": secret, "node.json": `{"api":"` + own + `"}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for address, want := range map[string]access{
		"127.0.0.1:1": {own, secret},
		"localhost:1": {own, secret},
		"localhost:2": {"http://localhost:2", ""},
		"[::1]:1":     {"http://[::1]:1", ""},
	} {
		c := New(address)
		c.demanded.Store(&access{url: c.url}) // as after a read for which it had no token
		c.SetLocalToken(dir)
		if got := c.accessFor(http.MethodPost, submitPath); got != want || c.URL() != want.url || c.Redacted() != want.url {
			t.Errorf("%s: want %v, got %v, and the client names %s", address, want, got, c.Redacted())
		}
	}
	several := New("127.0.0.1:1,127.0.0.1:2")
	several.SetLocalToken(dir)
	if several.Token != "" {
		t.Error("a client of several nodes has the token of one")
	}
}
