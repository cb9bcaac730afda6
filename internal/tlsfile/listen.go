package tlsfile

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	handshakeRecord = 0x16                   // the first byte that a TLS client sends
	closeTime       = 100 * time.Millisecond // for the last record, to a client that may not be reading

	plainProblem = `{"title":"Bad Request","status":400,"detail":"this server needs TLS: begin its address with https://"}` + "\n"
)

var errPlain = errors.New("plain HTTP from another machine")

// Listen returns a listener for an HTTP server. Clients on other machines must use TLS. Those on
// this machine may also use plain HTTP on the same port: their bytes do not leave it, and the
// certificate seldom names the address that they call.
func (c *Certificate) Listen(l net.Listener) net.Listener { return listener{l, c.Config()} }

type listener struct {
	net.Listener
	config *tls.Config
}

func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: raw}
	c.choose = sync.OnceValues(func() (net.Conn, error) { return c.sniff(l.config) })
	return c, nil
}

// conn chooses between TLS and plain HTTP when it is first used, so that a silent client does not hold up Accept.
type conn struct {
	net.Conn
	choose func() (net.Conn, error)
	secure atomic.Pointer[tls.Conn]
}

func (c *conn) sniff(config *tls.Config) (net.Conn, error) {
	plain := peekedConn{c.Conn, bufio.NewReaderSize(c.Conn, 16)}
	first, err := plain.in.Peek(1)
	switch {
	case err != nil:
		return nil, err
	case first[0] == handshakeRecord:
		c.secure.Store(tls.Server(plain, config))
		return c.secure.Load(), nil
	case sameMachine(c.LocalAddr(), c.RemoteAddr()):
		return plain, nil
	}
	_ = c.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintf(c.Conn, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json\r\nContent-Length: %d\r\n\r\n%s", len(plainProblem), plainProblem)
	_, _ = io.CopyN(io.Discard, plain, 64<<10) // closing with unread bytes could discard the answer
	return nil, errPlain
}

func sameMachine(local, remote net.Addr) bool {
	here, ok := local.(*net.TCPAddr)
	there, alsoOK := remote.(*net.TCPAddr)
	return ok && alsoOK && (there.IP.IsLoopback() || there.IP.Equal(here.IP))
}

func (c *conn) Read(b []byte) (int, error) {
	chosen, err := c.choose()
	if err != nil {
		return 0, err
	}
	return chosen.Read(b)
}

func (c *conn) Write(b []byte) (int, error) {
	chosen, err := c.choose()
	if err != nil {
		return 0, err
	}
	return chosen.Write(b)
}

func (c *conn) Close() error {
	secure := c.secure.Load()
	if secure == nil {
		return c.Conn.Close()
	}
	defer time.AfterFunc(closeTime, func() { _ = c.Conn.Close() }).Stop()
	return secure.Close()
}

// peekedConn is a connection whose first bytes are in a buffer.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.in.Read(b) }
