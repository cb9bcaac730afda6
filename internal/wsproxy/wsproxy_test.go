package wsproxy

import (
	"fmt"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

// The standard library reads the variables only once, so no other test here may call For.
func TestProxyIsChosenByTheURLOfTheHandshake(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://plain:3128")
	t.Setenv("HTTPS_PROXY", "socks5://secure:1080")
	t.Setenv("NO_PROXY", ".inside.test,10.0.0.0/8")
	const plain, secure, none = "http://plain:3128", "socks5://secure:1080", "<nil>"
	const relay = "/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA/p2p-circuit"
	for addr, want := range map[string]string{
		"/dns4/a.test/tcp/80/ws":                        plain,
		"/ip6/2001:db8::1/tcp/80/ws":                    plain,
		"/dns/a.test/tcp/443/wss":                       secure,
		"/dns6/a.test/tcp/443/tls/ws":                   secure,
		"/dns4/a.test/tcp/443/wss" + relay:              secure,
		"/ip4/10.0.0.1/tcp/443/tls/sni/a.test/ws":       secure,
		"/dns4/a.test/tcp/443/tls/sni/b.inside.test/ws": none,
		"/dns4/b.inside.test/tcp/80/ws":                 none,
		"/ip4/10.0.0.1/tcp/80/ws":                       none,
		"/dns4/localhost/tcp/80/ws":                     none,
		"/dns4/a.test/tcp/9470":                         none,
		"/dns4/a.test/tcp/9470" + relay:                 none,
		"/dns4/a.test/tcp/443/tls":                      none,
		"/dns4/a.test/udp/9470/quic-v1":                 none,
		"/dnsaddr/a.test":                               none,
	} {
		if got := fmt.Sprint(For(ma.StringCast(addr))); got != want {
			t.Errorf("%s: got %s, want %s", addr, got, want)
		}
	}
}
