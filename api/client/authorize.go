package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/token"
)

// UseLocalToken lets the client take the token from a data directory of this machine, if its node
// demands one for reading. It looks in dir, which may be "", and in the directory that a node on
// loopback names. The client sends that token only if the directory's node listens at the client's
// URL, and has proved that it knows the token. For the name localhost, the client then calls the IP
// address of that node. Such a node never gets Client.Token. Call it before the first request. It returns c.
func (c *Client) UseLocalToken(dir string) *Client {
	c.localDir = &dir
	return c
}

// SetLocalToken sets [Client.Token] to the token of a data directory of this machine, if the directory's node listens at
// the client's URL. Otherwise, and for a client of several nodes, it changes nothing. The name localhost stands for two
// addresses, and another program may listen on the other one, so the client then takes the node's IP address as its URL,
// and behaves as after [Client.UseLocalToken]. Do not call it while a request is under way.
func (c *Client) SetLocalToken(dir string) {
	if c.list != nil {
		return
	}
	secret, nodeURL := token.Local(dir, c.url)
	if secret == "" {
		return
	}
	c.Token = secret
	if nodeURL != c.url {
		c.url = nodeURL
		c.base = nodeURL
		c.localDir = &dir
		c.demanded.Store(nil) // It may lead to the former URL.
	}
}

// IsPrivate reports whether a node has demanded a token in one of the client's calls so far, or whether its address has a
// password. A file with what the client has read should then be for its owner alone.
func (c *Client) IsPrivate() bool {
	if c.list != nil {
		return slices.ContainsFunc(c.list.clients, (*Client).IsPrivate)
	}
	return c.demanded.Load() != nil || c.url != c.base
}

// access is where a request goes, and with which token.
type access struct {
	url    string
	secret string // or ""
}

// accessFor returns the access for a request. A read gets no token until the node demands it.
func (c *Client) accessFor(method, path string) access {
	isForOperator := strings.HasPrefix(path, adminPath) || strings.HasPrefix(path, templatePath)
	if demanded := c.demanded.Load(); demanded != nil && c.localDir != nil {
		return *demanded
	} else if demanded != nil || method != http.MethodGet || isForOperator {
		return access{c.url, c.Token}
	}
	return access{url: c.url}
}

// meetDemand notes that the node demands a token, and returns the access to use from now on.
func (c *Client) meetDemand(ctx context.Context) (access, error) {
	found := access{c.url, c.Token}
	if c.localDir != nil {
		var err error
		if found, err = c.localAccess(ctx); err != nil {
			return access{}, err
		}
	}
	c.demanded.Store(&found)
	return found, nil
}

// setToken adds a token to a request. It goes into two headers, because some proxies remove Authorization, whereas
// others check it. The password of a proxy keeps Authorization for itself.
func setToken(req *http.Request, secret string) {
	if secret == "" {
		return
	}
	req.Header.Set(token.Header, secret)
	if req.URL.User == nil {
		req.Header.Set("Authorization", "Bearer "+secret)
	}
}

// keepingToken returns an HTTP client whose redirects do not take the token to another server. The client of New
// follows none, but a program may have replaced it, and net/http protects only the headers that it knows.
func keepingToken(sender *http.Client) *http.Client {
	const maxRedirects = 10 // as in net/http
	guarded := *sender
	guarded.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		if req.URL.Host != via[0].URL.Host {
			req.Header.Del(token.Header)
		}
		if sender.CheckRedirect != nil {
			return sender.CheckRedirect(req, via)
		}
		if len(via) >= maxRedirects {
			return fmt.Errorf("stopped after %d redirects", maxRedirects)
		}
		return nil
	}
	return &guarded
}

// lacksToken reports whether a node has refused a request only because it has no valid token.
func lacksToken(err error) bool {
	return CodeOf(err) == CodeTokenNeeded || CodeOf(err) == CodeTokenInvalid
}

// localAccess has the token of the data directory that the client's node uses, if there is one. The
// proof alone is not enough, because a server at another address could pass the challenge on to that node.
func (c *Client) localAccess(ctx context.Context) (access, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+"/livez", nil)
	if err != nil || req.URL.Scheme != "http" { // as the address in every data directory
		return access{url: c.url}, nil
	}
	challenge := rand.Text()
	req.Header.Set(token.ChallengeHeader, challenge)
	req.Header.Set("Connection", token.ChallengeHeader)
	resp, err := c.do(c.HTTP, req, jsonType)
	if err != nil {
		return access{}, c.unreachable(errors.Unwrap(err))
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection is used again
	dirs, host := []string{*c.localDir}, req.URL.Hostname()
	if named, err := url.PathUnescape(resp.Header.Get(token.DirHeader)); err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback()) {
		dirs = append(dirs, named)
	}
	for _, dir := range dirs {
		if secret, nodeURL := token.Local(dir, c.url); secret != "" && token.Equal(resp.Header.Get(token.ProofHeader), token.Proof(secret, challenge)) {
			return access{nodeURL, secret}, nil
		}
	}
	return access{url: c.url}, nil
}
