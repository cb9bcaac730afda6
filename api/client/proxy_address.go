package client

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// otherAddress returns an error that names the address to which a server sends its clients, or nil if
// its response names none. The client never goes there by itself, because its token would go along.
func (c *Client) otherAddress(resp *http.Response, body []byte, path string) error {
	// The error pages of nginx, Apache and Go all name the protocol that the port expects.
	host, isPlain := strings.CutPrefix(c.base, "http://")
	if isPlain && resp.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("HTTPS")) {
		return fmt.Errorf("the server at %s expects TLS: use the address https://%s", c.base, host)
	}

	location := resp.Header.Get("Location")
	if resp.StatusCode/100 != 3 || location == "" {
		return nil
	}
	asked, err := url.Parse(c.url + path)
	if err != nil {
		return nil
	}
	target, err := asked.Parse(location)
	if err != nil {
		return nil
	}
	// A relative location inherits the proxy's password, and the query of a sign-in page may have secrets.
	shown := url.URL{Scheme: target.Scheme, Host: target.Host, Path: target.Path, RawPath: target.RawPath}
	route, _, _ := strings.Cut(path, "?")
	base, hasRoute := strings.CutSuffix(shown.String(), route)
	if hasRoute && base != c.base {
		return fmt.Errorf("the server at %s redirects to %.200s (status %d): if that is your node, use that address instead", c.base, base, resp.StatusCode)
	}
	return fmt.Errorf("the server at %s redirects to %.200s (status %d), which may be a sign-in page: ask its operator how programs reach the node",
		c.base, shown.String(), resp.StatusCode)
}
