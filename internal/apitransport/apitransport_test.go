package apitransport

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// forgettable is a connection whose packets a firewall can begin to drop.
type forgettable struct {
	net.Conn
	isForgotten atomic.Bool
}

func (c *forgettable) Write(p []byte) (int, error) {
	if c.isForgotten.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, isOpen := <-l; isOpen {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error { close(l); return nil }
func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestDeadHTTP2ConnectionIsReplacedWithinFifteenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		listener, server := make(pipeListener), &http.Server{Protocols: &protocols, Handler: http.NotFoundHandler()}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()
		var last atomic.Pointer[forgettable]
		c := &http.Client{Timeout: time.Second, Transport: New(&http.Transport{Protocols: &protocols, DialContext: func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			listener <- theirs
			last.Store(&forgettable{Conn: ours})
			return last.Load(), nil
		}})}
		defer c.CloseIdleConnections()
		works := func() bool {
			response, err := c.Get("http://node.invalid")
			return err == nil && response.Body.Close() == nil && response.ProtoMajor == 2
		}
		if !works() {
			t.Fatal("the first request has failed")
		}
		last.Load().isForgotten.Store(true)
		for began := time.Now(); !works(); {
			if time.Since(began) > 15*time.Second {
				t.Fatal("the requests still go to the dead connection")
			}
		}
	})
}
