package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// UseLocalToken lets the client take the token from a data directory of this machine, if its node
// demands one for reading. It looks in dir, which may be "", and in the directory that a node on
// loopback names. The client sends that token only if the directory's node listens at the client's
// URL, and has proved that it knows the token. Such a node never gets Client.Token. Call it before
// the first request. It returns c.
func (c *Client) UseLocalToken(dir string) *Client {
	c.localDir = &dir
	return c
}

// tokenFor returns the token to send with a request, or "". A read gets none until the node demands it.
func (c *Client) tokenFor(method, path string) string {
	if demanded := c.demanded.Load(); demanded != nil && c.localDir != nil {
		return *demanded
	} else if demanded != nil || method != http.MethodGet || strings.HasPrefix(path, adminPath) {
		return c.Token
	}
	return ""
}

// meetDemand notes that the node demands a token, and returns the one to send from now on, or "".
func (c *Client) meetDemand(ctx context.Context) (string, error) {
	secret := c.Token
	if c.localDir != nil {
		var err error
		if secret, err = c.localToken(ctx); err != nil {
			return "", err
		}
	}
	c.demanded.Store(&secret)
	return secret, nil
}

// setToken adds a token to a request, beside the password of a proxy.
func setToken(req *http.Request, secret string) {
	switch {
	case secret == "":
	case req.URL.User != nil:
		req.Header.Set(token.Header, secret)
	default:
		req.Header.Set("Authorization", "Bearer "+secret)
	}
}

// lacksToken reports whether a node has refused a request only because it has no valid token.
func lacksToken(err error) bool {
	return CodeOf(err) == CodeTokenNeeded || CodeOf(err) == CodeTokenInvalid
}

// localToken returns the token of the data directory that the client's node uses, or "".
func (c *Client) localToken(ctx context.Context) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+"/livez", nil)
	if err != nil || req.URL.Scheme != "http" { // as the address in every data directory
		return "", nil
	}
	challenge := rand.Text()
	req.Header.Set(token.ChallengeHeader, challenge)
	req.Header.Set("Connection", token.ChallengeHeader)
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return "", &UnreachableError{URL: c.base, Err: errors.Unwrap(err)}
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection is used again
	dirs, host := []string{*c.localDir}, req.URL.Hostname()
	if named, err := url.PathUnescape(resp.Header.Get(token.DirHeader)); err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback()) {
		dirs = append(dirs, named)
	}
	for _, dir := range dirs {
		if secret := c.tokenIn(dir); secret != "" && token.Equal(resp.Header.Get(token.ProofHeader), token.Proof(secret, challenge)) {
			return secret, nil
		}
	}
	return "", nil
}

// tokenIn returns the token of a data directory if its node has the client's URL, or "". A server at
// another address could pass the challenge on to that node.
func (c *Client) tokenIn(dir string) string {
	var holder struct{ API string }
	if dir == "" || json.Unmarshal(readSmall(filepath.Join(dir, "node.json")), &holder) != nil ||
		holder.API != strings.Replace(c.url, "//localhost:", "//127.0.0.1:", 1) {
		return ""
	}
	return input.Token(string(readSmall(filepath.Join(dir, "api.token"))))
}

// readSmall returns the text of a small regular file, or nil.
func readSmall(path string) []byte {
	if info, err := os.Stat(path); err != nil || !safefile.IsFile(info.Mode()) {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := input.ReadAll(f, 4096) // nil if it fails
	return text
}
