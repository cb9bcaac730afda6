package api

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
)

// ServeDirectory calls use with a client of a data directory that no node uses. Only operations that
// need no network work: those that read the chain, explain, backup and verify.
func ServeDirectory(ctx context.Context, d *node.Directory, use func(*client.Client) error) error {
	if d == nil || use == nil {
		return errors.New("serve a data directory: the directory or the function to call is nil")
	}
	var failures strings.Builder
	mux, listener, c := http.NewServeMux(), newPipeListener(), client.New("localhost")
	c.Token, c.HTTP.Transport = rand.Text(), &http.Transport{DialContext: listener.dial, DisableCompression: true}
	s := newServer(Config{Token: c.Token, Logger: slog.New(slog.NewTextHandler(&failures, nil))}, mux)
	addRoutes(mux, &node.Node{Directory: d}, s.log)

	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the server ends after its client
	served := make(chan error)
	go func() { served <- s.Serve(ctx, listener) }()
	err := use(c)
	cancel()
	err = errors.Join(err, <-served)
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusInternalServerError {
		return fmt.Errorf("cannot read %s: %s", d.Path(), &failures) // there is no log to look at
	}
	return err
}

// pipeListener is a net.Listener in memory. It needs no network, and no other program reaches it.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func newPipeListener() pipeListener { return pipeListener{make(chan net.Conn), make(chan struct{})} }

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case l.conns <- theirs:
		return ours, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }
