// Package wsproxy finds the forward proxy through which libp2p dials a WebSocket address.
package wsproxy

import (
	"net"
	"net/http"
	"net/url"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/envproxy"
)

// For returns the proxy that HTTP_PROXY, HTTPS_PROXY and NO_PROXY choose for an address, or nil if the
// address is dialled directly. The proxy resolves the host name, which this machine may be unable to do.
func For(addr ma.Multiaddr) *url.URL {
	target := httpURL(addr)
	if target == nil {
		return nil
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: target}) // The dial reports the same error.
	return proxy
}

// Variable returns the name of the variable that has chosen the result of For.
func Variable(addr ma.Multiaddr) string {
	target := httpURL(addr)
	if target == nil {
		return ""
	}
	return envproxy.Variable(target.Scheme)
}

// httpURL returns the URL that a WebSocket handshake with an address or its relay requests, or nil.
func httpURL(addr ma.Multiaddr) *url.URL {
	if len(addr) < 3 || addr[1].Code() != ma.P_TCP {
		return nil
	}
	scheme := "http"
	host := addr[0].Value()
	for _, c := range addr[2:] {
		switch c.Code() {
		case ma.P_TLS:
			scheme = "https"
		case ma.P_SNI:
			host = c.Value()
		case ma.P_WSS:
			return &url.URL{Scheme: "https", Host: net.JoinHostPort(host, addr[1].Value())}
		case ma.P_WS:
			return &url.URL{Scheme: scheme, Host: net.JoinHostPort(host, addr[1].Value())}
		default:
			return nil
		}
	}
	return nil
}
