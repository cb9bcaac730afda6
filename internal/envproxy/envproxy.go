// Package envproxy names the variable, such as HTTP_PROXY, that has sent a failed request to a forward proxy.
// Such a variable is often set for a whole machine, so the user may not know of it.
package envproxy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
)

// Error is the failure of a request that a variable has sent to a proxy.
type Error struct {
	Err      error
	Variable string // as the environment spells it
	Proxy    string // its host and port, without a password
	Host     string // that the request was for
}

func (e *Error) Error() string {
	return fmt.Sprintf("%v (%s sends the request to the proxy %s: check that proxy, or add %s to NO_PROXY)", e.Err, e.Variable, e.Proxy, e.Host)
}

func (e *Error) Unwrap() error { return e.Err }

// Variable returns the name of the variable that chooses the proxy for a scheme, or "" if none is set.
func Variable(scheme string) string {
	name := scheme + "_proxy"
	for _, spelling := range []string{strings.ToUpper(name), name} {
		if os.Getenv(spelling) != "" {
			return spelling
		}
	}
	return ""
}

// Explain returns the error of a request that has got no complete response, as an *Error if a variable
// makes the client use a proxy for the target.
func Explain(client *http.Client, target *url.URL, err error) error {
	proxy := proxyOf(client, target)
	if proxy == nil || err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	return &Error{Err: err, Variable: Variable(target.Scheme), Proxy: proxy.Host, Host: target.Hostname()}
}

// ExplainResponse is Explain for a wrong response. A proxy cannot have sent one that came through a tunnel.
func ExplainResponse(client *http.Client, target *url.URL, err error) error {
	proxy := proxyOf(client, target)
	if proxy == nil || target.Scheme != "http" || strings.HasPrefix(proxy.Scheme, "socks") {
		return err
	}
	return Explain(client, target, err)
}

// proxyOf returns nil unless the client uses the proxy of the environment for the target.
func proxyOf(client *http.Client, target *url.URL) *url.URL {
	sender := client.Transport
	if sender == nil {
		sender = http.DefaultTransport
	}
	if ours, ok := sender.(*apitransport.Transport); ok {
		sender = ours.Transport
	}
	transport, ok := sender.(*http.Transport)
	if !ok || transport.Proxy == nil || target == nil {
		return nil
	}
	proxy, _ := transport.Proxy(&http.Request{URL: target}) // The request has failed with the same error.
	if proxy == nil || !strings.Contains(os.Getenv(Variable(target.Scheme)), proxy.Host) {
		return nil
	}
	return proxy
}
