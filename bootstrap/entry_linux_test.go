package bootstrap

import (
	"strings"
	"testing"

	madns "github.com/multiformats/go-multiaddr-dns"
)

func TestUnknownLocalNameAdvisesTheIPAddress(t *testing.T) {
	resolver, err := madns.NewResolver(madns.WithDefaultResolver(&madns.MockResolver{}))
	if err != nil {
		t.Fatal(err)
	}
	for name, advised := range map[string]bool{"raspberrypi.local": true, "local.example.org": false} {
		entries, err := ParseEntries([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := entries[0].resolve(t.Context(), resolver); err == nil || strings.Contains(Reason(err), "use the IP address") != advised {
			t.Errorf("%s: want the advice: %t, got %v", name, advised, err)
		}
	}
}
