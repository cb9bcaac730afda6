package api

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// Client returns a client that calls this server inside the process, without a port and without
// Serve. It has the server's token and limits of its own, and it may always read. End its calls before you close the node.
func (s *Server) Client() *client.Client {
	own := *s
	own.limits = defaultLimits() // when Serve ends, it waits for all of the server's slots and keeps them
	server := &http.Server{Handler: &own, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug)}
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() { _ = server.Serve(&connListener{theirs}) }() // it returns at once; the connection stays
		return ours, nil
	}
	c := client.New("localhost")
	if c.Token = s.access.token; c.Token == "" && s.access.private {
		c.Token = s.access.nodeToken
	}
	c.HTTP.Transport = &http.Transport{
		DialContext: dial, DisableCompression: true, MaxIdleConnsPerHost: maxRequests, IdleConnTimeout: 10 * time.Second,
	}
	return c
}

// connListener is a net.Listener that accepts one connection.
type connListener struct{ conn net.Conn }

func (l *connListener) Accept() (net.Conn, error) {
	conn := l.conn
	if l.conn = nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (*connListener) Close() error   { return nil }
func (*connListener) Addr() net.Addr { return pipeListener{}.Addr() }
