// Package httpguard has the defences that the program's HTTP servers share: against foreign host
// names and origins, and against too many connections.
package httpguard

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
)

// Hosts are the names under which clients may call a server. Without this check, a web page could
// point its own name to this machine's address (DNS rebinding).
type Hosts struct {
	names []string // lower case, allowed everywhere
	self  []string // names of this machine, allowed except on loopback
}

// NewHosts allows names, without port, beside localhost, IP addresses and the machine's name.
func NewHosts(names []string) Hosts {
	h := Hosts{names: []string{"localhost"}}
	for _, name := range names {
		h.names = append(h.names, strings.ToLower(name))
	}
	if name, err := os.Hostname(); err == nil && name != "" {
		name = strings.ToLower(name)
		h.self = []string{name, name + ".local"}
	}
	return h
}

// Allow reports whether a Host header names this server. An IP address cannot be rebound,
// so any will do except on loopback: routers translate addresses, and the server does not know
// all of its own. A request without the header, such as HAProxy's probe, cannot come from a browser.
func (h Hosts) Allow(hostport string, loopback bool) bool {
	if hostport == "" {
		return true
	}
	host, ok := HostName(hostport)
	if !ok || slices.Contains(h.names, host) {
		return ok
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().IsLoopback() || !loopback
	}
	return !loopback && slices.Contains(h.self, host)
}

// HostName returns the host of a Host header in lower case, without port and final dot. It
// returns false if the header is malformed.
func HostName(hostport string) (string, bool) {
	u, err := url.Parse("http://" + hostport)
	if err != nil || u.Host != hostport || u.User != nil {
		return "", false
	}
	host := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	return host, host != ""
}

// ByLoopback reports whether a request came by a loopback address, or without a connection.
func ByLoopback(r *http.Request) bool {
	addr, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return !ok || addr.IP.IsLoopback()
}
