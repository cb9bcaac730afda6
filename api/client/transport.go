package client

import (
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
)

// httpFor returns the client for a URL. That is Client.HTTP, unless the URL may lead to HTTP/2 and the
// program has left the choice of a transport to us.
func (c *Client) httpFor(url string) *http.Client {
	if c.HTTP.Transport != nil || !strings.HasPrefix(strings.ToLower(url), "https:") {
		return c.HTTP
	}
	sender := *c.HTTP
	sender.Transport = c.tlsTransport.Get()
	return &sender
}

// do sends a request with the limits for the media type of its answer.
func (c *Client) do(sender *http.Client, req *http.Request, wantType string) (*http.Response, error) {
	switch wantType {
	case linesType: // a task of the node may work for any time between two lines
		return sender.Do(req)
	case eventsType:
		return apitransport.Do(sender, req, apitransport.Limits{Answer: maxSilence, IsStream: true, Activity: &c.activity})
	}
	return apitransport.Do(sender, req, apitransport.Limits{Answer: callTimeout, Activity: &c.activity})
}
