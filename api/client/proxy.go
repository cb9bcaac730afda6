package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/envproxy"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// maxProxyPause bounds the pause that a proxy can ask for.
	maxProxyPause = 5 * time.Minute
	// limitedFor is how long a read is repeated after status 503, counted from the node's last answer.
	// A proxy that limits requests may use that status too, and nginx does by default.
	limitedFor = 3 * time.Second
)

// awayError is the answer of a proxy that does not pass requests to the node for now.
type awayError struct {
	status int
	pause  time.Duration // of the header Retry-After
	until  time.Time     // the end of the pause
	detail string        // set if the node itself is busy

	isLasting bool // the proxy has limited such requests for long, or is going to
}

func (e *awayError) Error() string {
	text := fmt.Sprintf("its proxy answers %d %s", e.status, http.StatusText(e.status))
	if e.detail != "" {
		text = "it is busy (" + e.detail + ")"
	}
	if e.pause > 0 {
		text += fmt.Sprintf(", and asks to wait %s", e.pause)
	}
	return text
}

// awayOf returns the awayError in err's chain, or nil.
func awayOf(err error) *awayError {
	away, _ := errors.AsType[*awayError](err)
	return away
}

// retryAfter returns the pause that a response asks for, in seconds or by a date, or 0.
func retryAfter(h http.Header) time.Duration {
	if seconds, err := strconv.ParseUint(h.Get("Retry-After"), 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	end, err := http.ParseTime(h.Get("Retry-After"))
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date")) // the proxy's clock may differ from ours
	if err != nil {
		now = time.Now()
	}
	return max(0, end.Sub(now).Round(time.Second))
}

// checkResponse returns nil if a response is the node's and has the wanted media type. Otherwise it
// returns the node's problem, or who has answered in its place.
func (c *Client) checkResponse(resp *http.Response, path, wantType string) error {
	status := resp.StatusCode
	mediaType, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if mediaType == wantType && status < http.StatusMultipleChoices {
		c.answered.Store(new(time.Now()))
		return nil
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return c.unreachable(err)
	}
	if mediaType == wantType && status == http.StatusServiceUnavailable && isHealth(path, raw) {
		_ = resp.Body.Close() // it is read to its end
		resp.Body = io.NopCloser(bytes.NewReader(raw))
		return nil
	}
	pause, p := retryAfter(resp.Header), &Problem{}
	if mediaType == "application/problem+json" && json.Unmarshal(raw, p) == nil && p.Status == status && nodeUses(status, path) {
		if pause > 0 {
			p.RetryAfter = int(pause / time.Second)
		}
		return p
	}
	switch status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		pause = min(pause, maxProxyPause)
		away := &awayError{status: status, pause: pause, until: time.Now().Add(pause)}
		away.isLasting = pause >= lastingLimit || c.limits.haveLasted(resp.Request)
		if p.Code == "busy" {
			away.detail = p.Detail
		}
		if last := c.away.Load(); last == nil || away.until.After(last.until) {
			c.away.Store(away)
		}
		return c.unreachable(away)
	case http.StatusRequestHeaderFieldsTooLarge: // net/http answers before the API sees the request
		return &Problem{Status: status, Title: http.StatusText(status), Detail: "the request is too long: a node takes at most 16 KiB in the URL and the headers"}
	case http.StatusUnauthorized:
		return c.viaProxy(lasting(CodeUnauthorized, "the proxy at %s answers 401 Unauthorized: it needs a valid user and password", c.base))
	case http.StatusForbidden:
		return c.viaProxy(lasting(CodeForbidden, "the proxy at %s answers 403 Forbidden: ask its operator for access", c.base))
	}
	err = c.otherAddress(resp, raw, path)
	if err == nil {
		err = fmt.Errorf("the server at %s is not a node: it answers %s, %.60q", c.base, resp.Status, bytes.TrimSpace(raw))
	}
	// Some proxies forget the route to a node while it restarts.
	return &codedError{c.viaProxy(err), CodeNotANode, status >= http.StatusInternalServerError || c.answered.Load() != nil}
}

// viaProxy adds to the error of a response which variable has sent the request to a forward proxy, if one has.
func (c *Client) viaProxy(err error) error {
	target, _ := url.Parse(c.url) // New has checked it
	return envproxy.ExplainResponse(c.HTTP, target, err)
}

// unreachable returns the error for a request that the node has not answered.
func (c *Client) unreachable(cause error) error {
	if awayOf(cause) != nil {
		return &UnreachableError{URL: c.base, Err: c.viaProxy(cause)}
	}
	target, _ := url.Parse(c.url) // New has checked it
	return &UnreachableError{URL: c.base, Err: envproxy.Explain(c.HTTP, target, cause)}
}

// isHealth reports whether a body has the checks that a node which is not ready sends with status 503.
func isHealth(path string, raw []byte) bool {
	var h Health
	return (path == "/readyz" || path == "/livez") && json.Unmarshal(raw, &h) == nil && len(h.Checks) > 0
}

// nodeUses reports whether a node may answer a path with a status. Gateways send problems too.
func nodeUses(status int, path string) bool {
	if status == http.StatusTooManyRequests {
		return path == submitPath || path == batchPath
	}
	return status != http.StatusBadGateway && status != http.StatusGatewayTimeout
}

// persistence says how the requests of a context deal with a proxy that says that the node is away.
type persistence struct {
	limit  time.Duration
	report func(error)
	writes bool // submissions are repeated like reads
}

type persistenceKey struct{}

// KeepTrying returns a context whose calls repeat a read while a proxy says that the node is away,
// for at most limit beyond the proxy's Retry-After, or while the node lacks its pinned block. They call report, if not nil, before each pause,
// and may do so concurrently.
//
// Use it for the reads before and after a wait. The calls that wait do not need it.
func KeepTrying(ctx context.Context, limit time.Duration, report func(error)) context.Context {
	return context.WithValue(ctx, persistenceKey{}, persistence{limit: limit, report: report})
}

// repeat calls try until it succeeds, or until the answer of a proxy, or of a node without its pin, is no longer worth another try.
func (c *Client) repeat(ctx context.Context, method string, try func() error) error {
	p, _ := ctx.Value(persistenceKey{}).(persistence)
	began := time.Now()
	awaitsPin := false
	for pause := minPause; ; pause = min(2*pause, pollInterval) {
		err := try()
		// A wrong pin is corrected by a restart, which a read has to outlast.
		isRestarting := awaitsPin && method == http.MethodGet && MayPass(err)
		awaitsPin = CodeOf(err) == CodePinMissing || isRestarting
		away := awayOf(err)
		wait, limit := pause, p.limit
		switch {
		case away != nil:
			wait = max(pause, time.Until(away.until)) + rand.N(min(pause, 4*minPause)) // concurrent requests spread out
			limit = c.patience(p, method, away, began)
		case !awaitsPin:
			return err
		}
		if time.Since(began)+wait > limit {
			return err
		}
		if isThrottled := away != nil && away.status == http.StatusTooManyRequests; p.report != nil && !isThrottled {
			p.report(err)
		}
		if !waits.Sleep(ctx, c.boundPause(wait)) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// patience returns for how long a request is repeated.
func (c *Client) patience(p persistence, method string, away *awayError, began time.Time) (limit time.Duration) {
	if p.limit > 0 {
		limit = p.limit + away.pause
	}
	switch {
	case away.status == http.StatusTooManyRequests: // the node has not got the request
		return max(limit, callTimeout)
	case method != http.MethodGet && !p.writes:
		return 0
	case away.status != http.StatusServiceUnavailable:
		return limit
	}
	var progress time.Duration
	if last := c.answered.Load(); last != nil {
		progress = min(max(0, last.Sub(began)), callTimeout)
	}
	return max(limit, progress+limitedFor)
}
