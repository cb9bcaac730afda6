// Package client calls the HTTP API of a node. It has the types of the API's JSON and a Go client.
//
// The client verifies every hash that it can compute. Blocks, receipts and events that do not
// match are errors. Only Events retries. The package imports nothing of this module but chain, so
// programs that use it do not include a node.
package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"
)

const (
	// Timeout bounds each call except streams.
	Timeout          = 30 * time.Second
	maxResponseBytes = 32 << 20 // a page of blocks and one more block
	adminPath        = "/v1/admin/"
)

// Client calls the API of one node. It is safe for concurrent use. Its methods return a *Problem
// if the node refuses, an *UnreachableError if no node answers, and the context's error.
type Client struct{ Endpoint }

// Endpoint is where a Client sends its requests, and how.
type Endpoint struct {
	// HTTP sends the requests. Replace it only before the first call.
	HTTP *http.Client
	// Token is needed to write to a node on another machine and for admin calls, which are the
	// only ones that send it. It is in the file api.token of the node's data directory.
	Token string

	base string // without final slash
	err  error  // of the base URL
}

// New returns a client of the API at a URL such as "http://127.0.0.1:9471". The scheme may be
// missing. If the URL is invalid, every call returns an error.
func New(baseURL string) *Client {
	base := baseURL
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	base = strings.TrimRight(base, "/")
	c := &Client{Endpoint{HTTP: &http.Client{CheckRedirect: noRedirect}, base: base}}
	u, err := url.Parse(base)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		c.err = fmt.Errorf("invalid API address %.100q: want a URL such as http://127.0.0.1:9471", baseURL)
	}
	return c
}

// noRedirect keeps the token from going elsewhere. The API does not redirect.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// URL returns the address that the client calls.
func (c *Endpoint) URL() string { return c.base }

// UnreachableError means that nothing answers at a URL.
type UnreachableError struct {
	URL string
	Err error
}

func (e *UnreachableError) Error() string {
	if Refused(e.Err) {
		return fmt.Sprintf("no node answers at %s; start one with `lp2pnode`, or name another with --api", e.URL)
	}
	if errors.Is(e.Err, context.DeadlineExceeded) {
		return fmt.Sprintf("the node at %s does not answer in time", e.URL)
	}
	return fmt.Sprintf("cannot reach a node at %s: %v; name the address of its API with --api, usually 127.0.0.1:9471", e.URL, e.Err)
}

func (e *UnreachableError) Unwrap() error { return e.Err }

// Refused reports whether err means that no program listens at the address of a connection.
func Refused(err error) bool {
	const windows = syscall.Errno(10061) // WSAECONNREFUSED, which is not ECONNREFUSED
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windows)
}

// Problem is an error response (RFC 9457). Rule, Want and Got are set if a rule of the protocol
// was broken.
type Problem struct {
	Type   string `json:"type,omitempty" doc:"a URI of the kind of problem; about:blank if absent"`
	Title  string `json:"title" doc:"the text of the HTTP status"`
	Status int    `json:"status" doc:"the HTTP status"`
	Detail string `json:"detail,omitempty" doc:"what is wrong and what to do, in one line"`
	Rule   string `json:"rule,omitempty" doc:"the rule of the protocol that was broken"`
	Want   string `json:"want,omitempty" doc:"what the rule requires"`
	Got    string `json:"got,omitempty" doc:"what was found instead"`
}

func (p *Problem) Error() string { return cmp.Or(p.Detail, p.Title, http.StatusText(p.Status)) }

// Raw returns the response to GET path unparsed, with fields that this client does not know.
func (c *Endpoint) Raw(ctx context.Context, path string, query url.Values) ([]byte, error) {
	return c.fetch(ctx, http.MethodGet, path, query, nil)
}

func get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return call[T](ctx, c, http.MethodGet, path, query, nil)
}

func post[T any](ctx context.Context, c *Client, path string, body []byte) (T, error) {
	return call[T](ctx, c, http.MethodPost, path, nil, body)
}

// call sends a request and parses the JSON of the response.
func call[T any](ctx context.Context, c *Client, method, path string, query url.Values, body []byte) (v T, err error) {
	raw, err := c.fetch(ctx, method, path, query, body)
	if err != nil {
		return v, err
	}
	if err := json.Unmarshal(raw, &v); err != nil {
		return v, fmt.Errorf("%s%s: unexpected response: %w", c.base, path, err)
	}
	return v, nil
}

// fetch sends a request and returns the body of the response.
func (c *Endpoint) fetch(ctx context.Context, method, path string, query url.Values, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	req, err := c.request(ctx, method, path, query, body)
	if err != nil {
		return nil, err
	}
	resp, err := c.send(req)
	if err != nil {
		return nil, err
	}
	return c.read(resp)
}

// read returns the body of a response with JSON, or its problem.
func (c *Endpoint) read(resp *http.Response) ([]byte, error) {
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the response of %s: %w", c.base, err)
	}
	if len(raw) > maxResponseBytes {
		return nil, fmt.Errorf("%s: the response has more than %d bytes", c.base, maxResponseBytes)
	}
	return raw, c.check(resp, raw)
}

// request returns a request that may write, with JSON and the token.
func (c *Endpoint) request(ctx context.Context, method, path string, query url.Values, body []byte) (*http.Request, error) {
	if c.err != nil {
		return nil, c.err
	}
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("API address %s: %w", c.base, err)
	}
	req.URL.RawQuery = query.Encode()
	if method != http.MethodGet {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.Token != "" && (method != http.MethodGet || strings.HasPrefix(path, adminPath)) {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	return req, nil
}

// send returns the response, whose body the caller must close.
func (c *Endpoint) send(req *http.Request) (*http.Response, error) {
	resp, err := c.HTTP.Do(req)
	if err != nil {
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // without method and URL
		}
		return nil, &UnreachableError{URL: c.base, Err: err}
	}
	return resp, nil
}

// open sends a request for a stream of a media type. The caller must close it.
func (c *Endpoint) open(req *http.Request, mediaType string) (io.ReadCloser, error) {
	resp, err := c.send(req)
	if err != nil {
		return nil, err
	}
	if kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")); kind == mediaType && resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	raw, err := c.read(resp)
	if err == nil {
		err = c.notANode(resp, raw)
	}
	return nil, err
}

// check returns nil if a response has JSON that a node sent, and otherwise its problem.
func (c *Endpoint) check(resp *http.Response, raw []byte) error {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch {
	case kind == "application/problem+json":
		p := &Problem{}
		if err := json.Unmarshal(raw, p); err == nil && p.Status == resp.StatusCode {
			return p
		}
	case kind == "application/json" && (resp.StatusCode < 300 || resp.StatusCode == http.StatusServiceUnavailable):
		return nil
	}
	return c.notANode(resp, raw)
}

func (c *Endpoint) notANode(resp *http.Response, raw []byte) error {
	return fmt.Errorf("the server at %s is not a node: it answers %s, %.60q", c.base, resp.Status, bytes.TrimSpace(raw))
}
