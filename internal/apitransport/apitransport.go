// Package apitransport has the HTTP transport of the programs that call a node.
package apitransport

import (
	"net/http"
	"time"
)

// pingAfter is how long an HTTP/2 connection may be silent until it gets a ping, and how long the answer may take.
const pingAfter = 4 * time.Second

// New returns a copy of a transport that closes a dead HTTP/2 connection. Otherwise all requests would keep
// going to a connection that a firewall has forgotten, until the kernel gives it up after many minutes.
func New(base *http.Transport) *http.Transport {
	t := base.Clone()
	if t.HTTP2 == nil {
		t.HTTP2 = &http.HTTP2Config{}
	}
	if t.HTTP2.SendPingTimeout == 0 {
		t.HTTP2.SendPingTimeout = pingAfter
		t.HTTP2.PingTimeout = pingAfter
	}
	return t
}
