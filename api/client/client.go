// Package client calls the HTTP API of a node. It has the types of the API's JSON and a Go client.
//
// The client verifies every hash that it can compute. Blocks, receipts and events that do not
// match are errors. Only the calls that wait retry. To record something, use a [Sender]. Programs
// that use this package do not include a node.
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
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	callTimeout      = 30 * time.Second // of each call except streams
	maxResponseBytes = 32 << 20         // a page of blocks and one more block
	adminPath        = "/v1/admin/"
	jsonType         = "application/json"
	linesType        = "application/x-ndjson"
)

// Client calls the API of one node. It is safe for concurrent use. Its methods return a *Problem
// if the node refuses, an *UnreachableError if no node answers, and the context's error.
type Client struct {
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
	c := &Client{HTTP: &http.Client{CheckRedirect: noRedirect}, base: base}
	u, err := url.Parse(base)
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		c.err = fmt.Errorf("invalid API address %.100q: want a URL such as http://127.0.0.1:9471", baseURL)
	}
	return c
}

// noRedirect keeps the token from going elsewhere. The API does not redirect.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// URL returns the address that the client calls.
func (c *Client) URL() string { return c.base }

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
	Code   string `json:"code,omitempty" doc:"names the problem for programs, such as not_final; absent if the status says all"`

	RetryAfter int `json:"retry_after,omitempty" doc:"set if the node is overloaded: seconds to wait before you try again, as in the header Retry-After"`
}

func (p *Problem) Error() string { return cmp.Or(p.Detail, p.Title, http.StatusText(p.Status)) }

// Raw returns the response to GET path unparsed, with fields that this client does not know.
func (c *Client) Raw(ctx context.Context, path string, query url.Values) ([]byte, error) {
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return c.fetch(ctx, http.MethodGet, path, nil)
}

func get[T any](ctx context.Context, c *Client, path string) (T, error) {
	return call[T](ctx, c, http.MethodGet, path, nil)
}

// call sends a request and parses the JSON of the response.
func call[T any](ctx context.Context, c *Client, method, path string, body any) (v T, err error) {
	raw, err := c.fetch(ctx, method, path, body)
	if err != nil {
		return v, err
	}
	var parsed *T
	if err := json.Unmarshal(raw, &parsed); err != nil || parsed == nil {
		return v, fmt.Errorf("%s%s: unexpected response: %w", c.base, path, cmp.Or(err, errors.New("null")))
	}
	setDeprecated(*parsed)
	return *parsed, nil
}

// fetch sends a request and returns the JSON of the response.
func (c *Client) fetch(ctx context.Context, method, path string, body any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := c.open(ctx, method, path, body, jsonType)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	raw, err := io.ReadAll(http.MaxBytesReader(nil, response, maxResponseBytes))
	if err != nil {
		return nil, fmt.Errorf("read the response of %s: %w", c.base, err)
	}
	return raw, nil
}

// open sends a request and returns the body of a response of the wanted media type. The caller
// must close it.
func (c *Client) open(ctx context.Context, method, path string, body any, wantType string) (io.ReadCloser, error) {
	req, err := newRequest(ctx, method, c.base+path, body)
	if err = cmp.Or(c.err, err); err != nil {
		return nil, err
	}
	if c.Token != "" && (method != http.MethodGet || strings.HasPrefix(path, adminPath)) {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil { // a *url.Error, which repeats method and URL
		return nil, &UnreachableError{URL: c.base, Err: errors.Unwrap(err)}
	}
	if err := checkResponse(c.base, resp, wantType); err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	return resp.Body, nil
}

// jsonLines is a request body with one JSON value on each line.
type jsonLines []byte

// newRequest returns a request whose body is nil, bytes of JSON, jsonLines, or a value to marshal.
func newRequest(ctx context.Context, method, url string, body any) (req *http.Request, err error) {
	var raw []byte
	contentType := jsonType
	switch body := body.(type) {
	case nil:
	case []byte:
		raw = body
	case jsonLines:
		raw, contentType = body, linesType
	default:
		if raw, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err = http.NewRequestWithContext(ctx, method, url, bytes.NewReader(raw))
	if err == nil && body != nil {
		req.Header.Set("Content-Type", contentType)
	}
	return req, err
}

// checkResponse returns nil if a response has the wanted media type, and otherwise its problem.
// A node that is not ready sends its checks with status 503.
func checkResponse(server string, resp *http.Response, wantType string) error {
	mediaType, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if mediaType == wantType && (resp.StatusCode < 300 || resp.StatusCode == http.StatusServiceUnavailable) {
		return nil
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return fmt.Errorf("read the response of %s: %w", server, err)
	}
	p := &Problem{}
	if mediaType == "application/problem+json" && json.Unmarshal(raw, p) == nil && p.Status == resp.StatusCode {
		if seconds, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil {
			p.RetryAfter = seconds
		}
		return p
	}
	return fmt.Errorf("the server at %s is not a node: it answers %s, %.60q", server, resp.Status, bytes.TrimSpace(raw))
}
