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
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/slowlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// serveBehind runs a server at the end of a link.
func serveBehind(t *testing.T, cfg slowlink.Config, handler http.HandlerFunc) *slowlink.Link {
	link := slowlink.New(cfg)
	log := slog.New(slog.DiscardHandler)
	server := NewServer(t.Context(), handler, log)
	go func() { _ = Serve(t.Context(), server, LimitConnections(server, link, log)) }()
	t.Cleanup(func() { time.Sleep(2 * closeTimeout) }) // virtual
	return link
}

// request sends the headers of a request whose body has a size.
func request(t *testing.T, link *slowlink.Link, path string, size int) net.Conn {
	conn, err := link.Dial(context.Background(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", path, size)
	return conn
}

// pace moves so many bytes in each second, until that fails or the test ends.
func pace(t *testing.T, move func([]byte) (int, error), bytes int) {
	for bytes > 0 && t.Context().Err() == nil {
		if _, err := move(make([]byte, bytes)); err != nil {
			return
		}
		select {
		case <-time.After(time.Second):
		case <-t.Context().Done():
		}
	}
}

func readerOf(conn net.Conn) func([]byte) (int, error) {
	return func(b []byte) (int, error) { return io.ReadFull(conn, b) }
}

func withAndWithoutCounts(t *testing.T, test func(t *testing.T, hasCounts bool)) {
	for _, hasCounts := range []bool{false, true} {
		t.Run(fmt.Sprint("counts=", hasCounts), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, hasCounts) }) })
	}
}

func TestSlowTransfersComplete(t *testing.T) {
	const size = 200_000
	withAndWithoutCounts(t, func(t *testing.T, hasCounts bool) {
		cfg := slowlink.Config{Rate: transfer.Floor, Buffer: 8 << 10, HasCounts: hasCounts}
		link := serveBehind(t, cfg, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			time.Sleep(2 * transfer.Grace) // virtual; the handler's own time does not count
			_, _ = w.Write(body)
		})
		c := &http.Client{Transport: &http.Transport{DialContext: link.Dial}}
		chunked := struct{ io.Reader }{strings.NewReader(strings.Repeat("x", size))} // whose reads wait for a whole chunk
		resp, err := c.Post("http://localhost", "", chunked)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if n, err := io.Copy(io.Discard, resp.Body); n != size || err != nil {
			t.Errorf("got %d bytes, and %v", n, err)
		}
	})
}

func TestTransferEndsBySilenceOrBelowTheFloor(t *testing.T) {
	for name, row := range map[string]struct {
		isUpload    bool
		rate        int
		least, most time.Duration
	}{
		"silent body":    {true, 0, transfer.Silence, transfer.Silence + time.Second},
		"trickling body": {true, 1, transfer.Grace, transfer.Grace + time.Second},
		"silent reader":  {false, 0, WriteSilence, WriteSilence + time.Second},
		"slow reader":    {false, transfer.Floor / 2, transfer.Grace, 2*transfer.Grace + time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutCounts(t, func(t *testing.T, hasCounts bool) {
				ended := make(chan error)
				link := serveBehind(t, slowlink.Config{Rate: 1 << 30, Buffer: 1000, HasCounts: hasCounts}, func(w http.ResponseWriter, r *http.Request) {
					_, err := io.Copy(io.Discard, r.Body)
					if err == nil {
						_, err = w.Write(make([]byte, 1<<20))
					}
					ended <- err
				})
				began := time.Now()
				if row.isUpload {
					go pace(t, request(t, link, "/", 1<<20).Write, row.rate)
				} else {
					go pace(t, readerOf(request(t, link, "/", 0)), row.rate)
				}
				err := <-ended
				if took := time.Since(began); err == nil || took < row.least || took > row.most {
					t.Errorf("want an error after %s to %s, got %v after %s", row.least, row.most, err, took)
				}
			})
		})
	}
}

func TestHeadersAndUnreadBodiesHaveFixedLimits(t *testing.T) {
	for sent, want := range map[string]time.Duration{
		"POST / HTTP/1.1\r\nHost: localhost\r\nSlow: ":                         HeaderTimeout,
		"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n": transfer.Silence,
	} {
		synctest.Test(t, func(t *testing.T) {
			link := serveBehind(t, slowlink.Config{Rate: 1 << 30}, func(http.ResponseWriter, *http.Request) {})
			conn, err := link.Dial(t.Context(), "", "")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			began := time.Now()
			fmt.Fprint(conn, sent)
			go pace(t, func([]byte) (int, error) { return fmt.Fprint(conn, "x") }, 1)
			_, _ = io.Copy(io.Discard, conn)
			if took := time.Since(began); took < want || took > want+time.Second {
				t.Errorf("%q: the connection ended after %s, want %s", sent, took, want)
			}
		})
	}
}

func TestSlowestHolderLosesItsSlotOnlyWhileARequestWaits(t *testing.T) {
	for name, row := range map[string]struct {
		rates     []int
		wantEnded string
	}{
		"slow holders": {[]int{16_000, 4000, 8000}, "/4000"},
		"fast holders": {[]int{SlowBytes, SlowBytes}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutCounts(t, func(t *testing.T, hasCounts bool) {
				var holders Holders
				slots := make(chan struct{}, len(row.rates))
				otherSlots := make(chan struct{}, 1)
				ended := make(chan string, len(row.rates)+1)
				link := serveBehind(t, slowlink.Config{Rate: 1 << 30, Buffer: 1000, HasCounts: hasCounts}, func(w http.ResponseWriter, r *http.Request) {
					slots := slots
					if r.URL.Path == "/other" {
						slots = otherSlots
					}
					if !holders.Take(r.Context(), time.Now().Add(5*time.Second), slots) {
						w.WriteHeader(http.StatusServiceUnavailable)
						return
					}
					defer holders.Release(r.Context(), slots)
					if r.URL.Path != "/quick" {
						_, _ = w.Write(make([]byte, 4<<20))
						ended <- r.URL.Path
					}
				})
				for _, rate := range row.rates {
					go pace(t, readerOf(request(t, link, fmt.Sprint("/", rate), 0)), rate)
				}
				// This one is the slowest of all, but nobody waits for its slot.
				go pace(t, readerOf(request(t, link, "/other", 0)), 1000)
				time.Sleep(5 * SlowAfter) // virtual
				if len(ended) > 0 {
					t.Fatalf("%s has ended although nobody waits", <-ended)
				}
				resp, err := http.ReadResponse(bufio.NewReader(request(t, link, "/quick", 0)), nil)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(SlowAfter) // virtual
				got := ""
				for len(ended) > 0 {
					got += <-ended
				}
				if got != row.wantEnded || (resp.StatusCode == http.StatusOK) != (got != "") {
					t.Errorf("want %q to end, got %q, and status %d", row.wantEnded, got, resp.StatusCode)
				}
			})
		})
	}
}

func TestHijackedConnectionHasNoLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hijacked := make(chan net.Conn, 1)
		link := serveBehind(t, slowlink.Config{Rate: 1 << 30}, func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := w.(http.Hijacker).Hijack()
			hijacked <- conn
		})
		request(t, link, "/", 0)
		conn := <-hijacked
		defer conn.Close()
		time.Sleep(2 * transfer.Grace) // virtual
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Error(err)
		}
	})
}

func TestPatientServerWaitsLongerForABody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silence = 3 * transfer.Silence
		link := slowlink.New(slowlink.Config{Rate: 1 << 30})
		ended := make(chan struct{})
		server := NewPatientServer(t.Context(), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			close(ended)
		}), silence, slog.New(slog.DiscardHandler))
		go func() { _ = server.Serve(link) }()
		defer server.Close()
		began := time.Now()
		request(t, link, "/", 1)
		<-ended
		if took := time.Since(began); took < silence || took > silence+time.Second {
			t.Errorf("the body has ended after %s", took)
		}
		time.Sleep(time.Second) // virtual; net/http lingers before it closes a connection
	})
}
