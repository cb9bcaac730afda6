package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/receiptcheck"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/apilist"
	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

const (
	callTimeout      = 30 * time.Second // until an answer begins, from the end of the upload
	maxResponseBytes = 32 << 20         // a page of blocks and one more block
	adminPath        = "/v1/admin/"
	statusPath       = "/v1/status"
	templatePath     = "/v1/template"
	verifyPath       = "/v1/receipts/verify"
	explainPath      = "/v1/explain"
	submitPath       = "/v1/transactions"
	batchPath        = submitPath + "/batch"
	jsonType         = "application/json"
	linesType        = "application/x-ndjson"
	eventsType       = "text/event-stream"
)

// Client calls the API of one node at a time. It is safe for concurrent use. Its methods return a *Problem
// if the node refuses, an *UnreachableError if no node answers, and the context's error.
//
// A call may take any time while its bytes move. It fails if the answer has not begun 30 seconds after the upload has
// last advanced, if the answer stops for 10 seconds, or if the call takes two minutes longer than its bytes need
// at 500 bytes a second. For a fixed limit, give the context a deadline.
type Client struct {
	// HTTP sends the requests. Replace it only before the first call.
	HTTP *http.Client
	// Token is needed to write to a node on another machine and for admin calls. It is in the file
	// api.token of the node's data directory. A node may demand a token for reading too, and only then
	// do reads send it. For them and for transactions, a reading token is enough. See also UseLocalToken.
	//
	// A client of several nodes takes a token for each, separated by commas. Set them before the first call.
	Token string

	url  string // without final slash
	base string // url without user and password, for messages
	err  error  // of url

	list *nodeList // nil for one node; otherwise its clients have the addresses and all that belongs to them

	isListed bool // it is one of the clients of a list, which leaves a node that is cut off

	localDir *string                // of UseLocalToken
	demanded atomic.Pointer[access] // set once the node has demanded a token: the one that was found

	answered atomic.Pointer[time.Time] // when the node last did
	away     atomic.Pointer[awayError] // the answer of a proxy whose pause ends last
	limits   rateLimits                // of a proxy

	tlsTransport apitransport.Default
	activity     apitransport.Activity // of all requests to the node

	highWater highWater
	missed    atomic.Pointer[time.Time]            // when noteMiss has last reported a miss
	connected atomic.Pointer[time.Time]            // when an answer has last said that its node is not cut off
	adopted   atomic.Pointer[chainview.Recoveries] // the recoveries that the node has last shown, or nil
	trusted   *[]chain.Hash                        // of TrustRecoveries, or nil
	refused   atomic.Pointer[[]chain.Hash]         // the recoveries for which the node's last answer was refused, or nil

	cutOff    atomic.Pointer[string] // nil unless the node is cut off
	onWarning atomic.Pointer[func(Diagnosis)]

	knownBehind atomic.Pointer[string] // nil unless the node is behind

	verifier   atomic.Pointer[receiptcheck.Verifier] // nil until a chain is known
	recoveries *sync.Map                             // has the hashes of those that were reported
}

// New returns a client of the API at a URL such as "http://127.0.0.1:9471". The scheme may be
// missing. A user and a password in the URL go to a proxy as basic authentication. If the URL is
// invalid, every call returns an error.
//
// With several URLs that are separated by commas, the client uses the first node that is up to date,
// and changes to the next when that one fails or falls behind. It then repeats its reads, but not a
// submission that may have arrived. If the nodes have different histories, it follows most of them, or
// fails with [CodeDisagreement]. Otherwise it believes each of them as it believes a single one.
// Calls that need the token of api.token fail, because they act on one particular node.
func New(baseURL string) *Client {
	addresses := apilist.Addresses(baseURL)
	if len(addresses) > 1 {
		return newList(addresses)
	}
	return newSingle(addresses[0])
}

func newSingle(baseURL string) *Client {
	address := baseURL
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	address = strings.TrimRight(address, "/")
	c := &Client{HTTP: &http.Client{CheckRedirect: noRedirect}, url: address, base: address, recoveries: new(sync.Map)}
	u, err := url.Parse(address)
	switch {
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "":
		advice := ""
		if c.base = baseURL[strings.LastIndexByte(baseURL, '@')+1:]; c.base != baseURL {
			advice = ", and percent-encoding for special characters of a password"
		}
		c.err = fmt.Errorf("%w %.100q: want a URL such as http://127.0.0.1:9471%s", apilist.ErrInvalid, c.base, advice)
	case apilist.IsAmbiguous(address):
		c.base = "…" + address[strings.LastIndexByte(address, '@'):]
		c.err = fmt.Errorf("%w %.100q: in a list, begin each address that has a password with http:// or https://", apilist.ErrInvalid, c.base)
	case strings.Contains(u.Path, "@"): // a password with a slash looks like a port and a path
		c.base = "…" + address[strings.LastIndexByte(address, '@'):]
	case u.User != nil:
		u.User = nil
		c.base = u.String()
	}
	return c
}

// noRedirect keeps the token from going elsewhere. The API does not redirect.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// URL returns the address of the node in use. It may have a password: in messages, use Redacted.
func (c *Client) URL() string { return c.inUse().url }

// Redacted returns the address of the node in use, without user and password.
func (c *Client) Redacted() string { return c.inUse().base }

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

	Behind     string `json:"behind,omitempty" doc:"with status 404: why the node may not have it yet"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`

	RetryAfter int `json:"retry_after,omitempty" doc:"set if the node is overloaded: seconds to wait before you try again, as in the header Retry-After"`
}

func (p *Problem) Error() string { return cmp.Or(p.Detail, p.Title, http.StatusText(p.Status)) }

func (p *Problem) errorCode() Code { return cmp.Or(Code(p.Code), CodeRefused) }

// Raw returns the response to GET path unparsed, with fields that this client does not know.
func (c *Client) Raw(ctx context.Context, path string, query url.Values) ([]byte, error) {
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return c.fetch(ctx, http.MethodGet, path, nil)
}

// open sends a request and returns a response of the wanted media type. The caller must close
// its body. It fills the reply from the headers, also those of a problem.
func (c *Client) open(ctx context.Context, method, path string, body any, wantType string, r *reply) (*http.Response, error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.HTTP == nil {
		return nil, errors.New("the field HTTP of the client is nil: make the client with client.New, and keep or replace that field")
	}
	if away := c.away.Load(); away != nil && time.Now().Before(away.until) {
		return nil, c.unreachable(away)
	}
	sent := c.accessFor(method, path)
	response, err := c.send(ctx, method, path, body, wantType, sent, r)
	if !lacksToken(err) {
		return response, err
	}
	found, errFinding := c.meetDemand(ctx)
	if found.secret == "" || found == sent {
		return nil, cmp.Or(errFinding, err)
	}
	return c.send(ctx, method, path, body, wantType, found, r)
}

// send is one try of open.
func (c *Client) send(ctx context.Context, method, path string, body any, wantType string, to access, r *reply) (*http.Response, error) {
	req, err := newRequest(ctx, method, to.url+path, body)
	if e, ok := errors.AsType[*url.Error](err); ok { // it repeats the URL
		return nil, fmt.Errorf("%s%.100q: %w", c.base, path, e.Err)
	} else if err != nil {
		return nil, err
	}
	setToken(req, to.secret)
	setLookupMode(req)
	if covered := coverageOf(ctx); covered != nil && covered.key != "" {
		req.Header.Set(chainview.AccountHeader, string(covered.key))
	}
	mark := c.highWater.mark()
	resp, err := c.do(keepingToken(c.httpFor(to.url)), req, wantType)
	if err != nil { // a *url.Error, which repeats method and URL
		return nil, c.unreachable(errors.Unwrap(err))
	}
	err = c.judge(resp.Header, mark, r)
	if r.stale == "" {
		c.noteCutOff(resp.Header)
		c.noteKnownBehind(resp.Header)
		chainview.NoteRefusal(ctx, resp.Header)
	}
	if err == nil {
		err = c.checkResponse(resp, path, wantType)
	}
	c.limits.note(method, err)
	if err != nil {
		_ = resp.Body.Close()
		markStale(err, r.stale)
		return nil, err
	}
	return resp, nil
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
