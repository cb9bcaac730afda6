package client

import (
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
)

// derivedTransport is a copy of base that notices dead connections.
type derivedTransport struct{ base, copy *http.Transport }

// tlsTransport is derived from the latest value of http.DefaultTransport, which a program may replace.
var tlsTransport atomic.Pointer[derivedTransport]

// httpFor returns the client for a URL. That is Client.HTTP, unless the URL may lead to HTTP/2 and the
// program has left the choice of a transport to us.
func (c *Client) httpFor(url string) *http.Client {
	base, isPlain := http.DefaultTransport.(*http.Transport)
	if c.HTTP.Transport != nil || !isPlain || !strings.HasPrefix(strings.ToLower(url), "https:") {
		return c.HTTP
	}
	derived := tlsTransport.Load()
	if derived == nil || derived.base != base {
		derived = &derivedTransport{base, apitransport.New(base)}
		tlsTransport.Store(derived)
	}
	sender := *c.HTTP
	sender.Transport = derived.copy
	return &sender
}
