package bootstrap

import (
	"os"
	"os/exec"
	"testing"

	madns "github.com/multiformats/go-multiaddr-dns"
)

// The standard library reads the proxy's variables only once, so the test runs in a process of its own.
func TestNameIsNotLookedUpIfAForwardProxyDoesThat(t *testing.T) {
	const proxy = "http://127.0.0.1:1" // which is never dialled
	if os.Getenv("HTTP_PROXY") != proxy {
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "HTTP_PROXY="+proxy, "HTTPS_PROXY="+proxy, "NO_PROXY=inside.test")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	records := map[string][]string{"_dnsaddr.list.test": {"dnsaddr=/dns4/outside.test/tcp/443/wss"}}
	resolver, err := madns.NewResolver(madns.WithDefaultResolver(&madns.MockResolver{TXT: records}))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"/dns4/outside.test/tcp/80/ws":   true,
		"/dns4/outside.test/tcp/443/wss": true,
		"/dnsaddr/list.test":             true,
		"/dns4/inside.test/tcp/80/ws":    false,
		"outside.test":                   false,
	} {
		if found, err := entries(t, text)[0].resolve(t.Context(), resolver); (len(found) == 1) != want {
			t.Errorf("%s: want an address: %t, got %v, %v", text, want, found, err)
		}
	}
}
