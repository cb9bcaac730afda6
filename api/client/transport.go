package client

import (
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
)

// derivedTransport is a copy of http.DefaultTransport that notices dead connections. A program may replace base.
type derivedTransport struct{ base, copy *http.Transport }

// httpFor returns the client for a URL. That is Client.HTTP, unless the URL may lead to HTTP/2 and the
// program has left the choice of a transport to us.
func (c *Client) httpFor(url string) *http.Client {
	base, isPlain := http.DefaultTransport.(*http.Transport)
	if c.HTTP.Transport != nil || !isPlain || !strings.HasPrefix(strings.ToLower(url), "https:") {
		return c.HTTP
	}
	derived := c.tlsTransport.Load()
	if derived == nil || derived.base != base {
		derived = &derivedTransport{base, apitransport.New(base)}
		c.tlsTransport.Store(derived)
	}
	sender := *c.HTTP
	sender.Transport = derived.copy
	return &sender
}
