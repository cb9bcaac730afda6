package httpguard

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// smallServer has room for four connections, over pipes and in virtual time.
type smallServer struct {
	t        *testing.T
	accepted chan net.Conn
	closed   chan struct{}
}

func newSmallServer(t *testing.T) *smallServer {
	s := &smallServer{t, make(chan net.Conn, 100), make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/livez", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/slow", func(http.ResponseWriter, *http.Request) { time.Sleep(300 * time.Millisecond) })
	mux.HandleFunc("/stream", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/admin", func(_ http.ResponseWriter, r *http.Request) { KeepOpen(r); <-r.Context().Done() })
	mux.HandleFunc("/hijack", func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.Copy(io.Discard, conn)
	})
	server := &http.Server{Handler: mux}
	l := limitConnections(server, s, func() int { return 4 }, slog.New(slog.DiscardHandler))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

func (s *smallServer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}
func (s *smallServer) Close() error   { close(s.closed); return nil }
func (s *smallServer) Addr() net.Addr { return &net.TCPAddr{} }

type connFrom struct {
	net.Conn
	machine byte
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, c.machine}), 1))
}

// smallClient is one connection.
type smallClient struct {
	net.Conn
	answered chan bool // gets whether a response came
	closed   chan struct{}
}

// connect asks for a path, unless that is "", and lets a little time pass.
func (s *smallServer) connect(machine byte, path string) *smallClient {
	ours, theirs := net.Pipe()
	s.t.Cleanup(func() { _ = ours.Close() })
	s.accepted <- connFrom{theirs, machine}
	c := &smallClient{ours, make(chan bool, 1), make(chan struct{})}
	go func() {
		defer close(c.closed)
		if path != "" {
			fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", path)
		}
		_, err := http.ReadResponse(bufio.NewReader(c), nil)
		c.answered <- err == nil
		_, _ = io.Copy(io.Discard, c)
	}()
	time.Sleep(time.Millisecond)
	return c
}

// requireOpen takes a letter for each client: o if it is open, and x if the server has closed it.
func (s *smallServer) requireOpen(want string, clients ...*smallClient) {
	s.t.Helper()
	synctest.Wait()
	got := ""
	for _, c := range clients {
		select {
		case <-c.closed:
			got += "x"
		default:
			got += "o"
		}
	}
	if got != want {
		s.t.Fatalf("want connections %s, got %s", want, got)
	}
}

func TestIdleConnectionsAreClosedFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallServer(t)
		idle := s.connect(1, "/livez") // before the server is full, or it would end the connection
		all := []*smallClient{s.connect(1, "/admin"), s.connect(1, "/stream"), s.connect(1, ""), idle}
		time.Sleep(2 * time.Second)
		for _, want := range []string{"ooox", "ooxx", "oxxx", "oxxx"} {
			s.connect(1, "/stream")
			s.requireOpen(want, all...)
		}
		if !<-s.connect(1, "/livez").answered {
			t.Error("/livez got no answer while all connections were busy")
		}
		s.requireOpen("oxxx", all...)
	})
}

func TestAddressWithMostConnectionsLosesOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallServer(t)
		all := []*smallClient{s.connect(1, "/stream"), s.connect(2, "/hijack"), s.connect(2, "/stream"), s.connect(2, "/stream")}
		time.Sleep(2 * time.Second)
		s.connect(2, "/stream")
		s.requireOpen("oxoo", all...)
	})
}

func TestEndedWebSocketFreesItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallServer(t)
		idle := s.connect(1, "/livez")
		time.Sleep(time.Second)
		for range 5 {
			_ = s.connect(1, "/hijack").Close()
			synctest.Wait()
		}
		s.requireOpen("o", idle)
	})
}

func TestAllUsersBehindOneProxyGetTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSmallServer(t)
		var all []*smallClient
		for range 50 {
			all = append(all, s.connect(1, "/slow"))
		}
		for i, c := range all {
			if !<-c.answered {
				t.Errorf("request %d was cut off", i)
			}
		}
	})
}
