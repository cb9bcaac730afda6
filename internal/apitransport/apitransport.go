// Package apitransport sends all outgoing HTTP requests of the program, by the rule of package transfer.
//
// [Do] ends a request by silence or below the floor, with any transport. The transport of [New] also closes dead
// HTTP/2 connections, and counts the bytes of its connections where the kernel does not.
package apitransport

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const (
	// pingAfter is how long an HTTP/2 connection may be silent until it gets a ping.
	pingAfter = 4 * time.Second
	// neverLate keeps net/http from closing a connection whose ping queues behind other bytes.
	neverLate = time.Hour
)

// Transport is a copy of an http.Transport that closes a dead HTTP/2 connection. Otherwise all requests would keep
// going to a connection that a firewall has forgotten, until the kernel gives it up after many minutes.
type Transport struct {
	*http.Transport
	judgesPings bool // otherwise net/http does
}

// New returns a copy of a transport. It keeps the pings of one that has settings for them.
func New(base *http.Transport) *Transport {
	t := &Transport{Transport: base.Clone()}
	canCount := t.DialContext != nil && t.DialTLSContext == nil
	if dial := t.DialContext; canCount {
		t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return newConnection(conn), nil
		}
	}
	if t.HTTP2 == nil {
		t.HTTP2 = &http.HTTP2Config{}
	}
	if t.HTTP2.SendPingTimeout != 0 {
		return t
	}
	t.judgesPings = canCount
	t.HTTP2.SendPingTimeout = pingAfter
	t.HTTP2.PingTimeout = transfer.Silence
	if t.judgesPings {
		t.HTTP2.PingTimeout = neverLate
	}
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	isPlainHTTP2 := req.URL.Scheme == "http" && t.Protocols != nil && t.Protocols.UnencryptedHTTP2() && !t.Protocols.HTTP1()
	mayBeHTTP2 := req.URL.Scheme == "https" || isPlainHTTP2
	if !t.judgesPings || !mayBeHTTP2 {
		return t.Transport.RoundTrip(req)
	}
	var used atomic.Pointer[connection]
	size := max(0, req.ContentLength)
	moveTo := func(next *connection) {
		if next != nil {
			next.unanswered.Add(size)
		}
		if last := used.Swap(next); last != nil {
			last.unanswered.Add(-size)
		}
	}
	defer moveTo(nil)
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		if c := connectionOf(info.Conn); c != nil && (isPlainHTTP2 || hasNegotiatedHTTP2(info.Conn)) {
			c.closeWhenSilent()
			moveTo(c)
		}
	}}
	return t.Transport.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
}

func hasNegotiatedHTTP2(conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2"
}

// Default is the transport of a client that has none of its own. The zero value is ready for use.
type Default struct{ derived atomic.Pointer[derived] }

type derived struct {
	base *http.Transport
	copy *Transport
}

// Get returns a copy of http.DefaultTransport. A program may replace that at any time, and if
// the replacement cannot be copied, Get returns it as it is.
func (d *Default) Get() http.RoundTripper {
	base, isPlain := http.DefaultTransport.(*http.Transport)
	if !isPlain {
		return http.DefaultTransport
	}
	last := d.derived.Load()
	if last == nil || last.base != base {
		last = &derived{base, New(base)}
		d.derived.Store(last)
	}
	return last.copy
}
