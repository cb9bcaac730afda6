package httpguard

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener in memory, so that virtual time can pass. Its connections have no buffers.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// holding is a starting service in virtual time, which notes the requests that it carries out.
type holding struct {
	*Startup
	t     *testing.T
	pipes *pipes
	done  chan string // the path, and for how long the request was held
}

func newHolding(t *testing.T, limit time.Duration) holding {
	h := holding{t: t, pipes: &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}, done: make(chan string, 10)}
	h.Startup = ServeStartup(t.Context(), h.pipes, StartupConfig{
		Activity: "counting", Logger: slog.New(slog.DiscardHandler), Limit: limit,
		Refuse: func(w http.ResponseWriter, activity string) { http.Error(w, activity, http.StatusServiceUnavailable) },
	})
	t.Cleanup(h.Close)
	return h
}

// start lets the service take over. Like a decoder, it reads the number of bytes that it expects, and not on to io.EOF.
func (h holding) start(size int) {
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.ReadFull(r.Body, make([]byte, size)); err == nil || r.URL.Path == "/unread" {
			h.done <- fmt.Sprint(r.URL.Path, " ", HeldFor(r.Context()))
		}
	})
	ctx, cancel := context.WithCancel(h.t.Context())
	var serving sync.WaitGroup
	l := h.HandOver(ctx, handler)
	serving.Go(func() { _ = Serve(ctx, NewServer(ctx, handler, h.cfg.Logger), l) })
	h.t.Cleanup(func() {
		cancel()
		h.Close()
		serving.Wait()
	})
}

// send writes a request in the background. A client that leaves does so after its last byte, as the kernel would.
func (h holding) send(request string, leaves bool) (answer <-chan string) {
	client, server := net.Pipe()
	h.pipes.conns <- server
	status := make(chan string, 1)
	go func() {
		defer client.Close()
		if _, err := io.WriteString(client, request); err != nil || leaves {
			return
		}
		if response, err := http.ReadResponse(bufio.NewReader(client), nil); err == nil {
			status <- response.Status
		}
	}()
	return status
}

func (h holding) carriedOut() (requests []string) {
	time.Sleep(time.Hour)
	for len(h.done) > 0 {
		requests = append(requests, <-h.done)
	}
	return requests
}

func post(path string, size int) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", path, size, strings.Repeat("x", size))
}

func chunkedPost(path string, size int) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", path, size, strings.Repeat("x", size))
}

func TestStartCarriesOutOnlyRequestsWhoseClientsStillWait(t *testing.T) {
	for _, size := range []int{1, maxHeldBody - 1, maxHeldBody, maxHeldBody + 1, 1 << 20} {
		for name, request := range map[string]func(string, int) string{"sized": post, "chunked": chunkedPost} {
			t.Run(fmt.Sprint(name, size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := newHolding(t, 0)
					h.send(request("/left", size), true)
					h.send(post("/unread", 1), true)
					h.send(post("/unread", 0), true)
					answer := h.send(request("/waits", size), false)
					time.Sleep(10 * time.Minute)
					h.start(size)
					if got := h.carriedOut(); len(got) != 1 || got[0] != "/waits 10m0s" {
						t.Errorf("want only the request that has waited, got %q", got)
					}
					wantAnswer(t, answer, "200")
				})
			})
		}
	}
}

func TestHeldRequestBuffersLittleOfItsBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHolding(t, 0)
		client, server := net.Pipe()
		defer client.Close()
		h.pipes.conns <- server
		_ = client.SetWriteDeadline(time.Now().Add(time.Minute))
		if taken, _ := io.WriteString(client, post("/", 1<<20)); taken > 2*maxHeldBody {
			t.Errorf("the server has taken %d bytes", taken)
		}
	})
}

func TestRequestThatIsHeldTooLongIsRefusedAndNeverCarriedOut(t *testing.T) {
	for name, request := range map[string]string{
		"whole":     post("/", 5),
		"unsent":    strings.TrimSuffix(post("/", 5), "xx"),
		"expecting": "POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHolding(t, 3*time.Second)
				began := time.Now()
				wantAnswer(t, h.send(request, false), "503")
				if waited := time.Since(began); waited != 3*time.Second {
					t.Errorf("the answer came after %v", waited)
				}
				h.start(0)
				if got := h.carriedOut(); got != nil {
					t.Errorf("the service has carried out %q", got)
				}
			})
		})
	}
}
