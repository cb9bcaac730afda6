package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// TestEventStreamsDoNotBlockRequests checks that event streams do not use the slots of other
// requests. If all slots for streams are used, a new stream ends the oldest one of the address
// with the most streams.
func TestEventStreamsDoNotBlockRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := serverWith(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == eventsPath {
				<-r.Context().Done()
			}
		})
		s.limits = newLimits(8)
		ctx, leave := context.WithCancel(t.Context())
		var mu sync.Mutex
		var ended []string
		follow := func(name, from string) {
			local := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9471}
			if from != "" {
				local.IP = net.IPv4(192, 0, 2, 9)
			}
			r := httptest.NewRequestWithContext(context.WithValue(ctx, http.LocalAddrContextKey, local), http.MethodGet, "http://"+local.String()+eventsPath, nil)
			r.RemoteAddr = cmp.Or(from, "127.0.0.1") + ":1000"
			go func() {
				w := httptest.NewRecorder()
				s.ServeHTTP(w, r)
				mu.Lock()
				defer mu.Unlock()
				ended = append(ended, fmt.Sprint(name, " ", w.Code))
			}()
			synctest.Wait()
		}
		follow("neighbour", "192.0.2.1")
		for i := range 9 {
			follow(fmt.Sprint("local ", i), "")
		}
		follow("another", "192.0.2.2")
		if want := []string{"local 0 200", "local 1 200", "local 2 200"}; !slices.Equal(ended, want) {
			t.Errorf("want %v to end, got %v", want, ended)
		}
		if w := ask(t.Context(), s, nil); w.Code != http.StatusOK {
			t.Errorf("a request beside the streams: got %d", w.Code)
		}
		leave()
		synctest.Wait()
		if len(ended) != 11 || len(s.limits.streams.open) != 0 {
			t.Errorf("%d streams of 11 have ended, %d are listed as open", len(ended), len(s.limits.streams.open))
		}
	})
}

func TestUsersBehindOneAddressGetAllFreeStreams(t *testing.T) {
	streams := newLimits(8).streams
	for i := range 8 {
		if _, _, ok := streams.acquire(t.Context(), netip.MustParseAddr("192.0.2.1"), 0); !ok {
			t.Fatalf("stream %d is refused", i+1)
		}
	}
}

func TestRequestsAboveTheLimitWaitAndAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leave := make(chan struct{})
		s, _ := serverWith(func(http.ResponseWriter, *http.Request) { <-leave })
		for range maxRequests {
			go ask(t.Context(), s, nil)
		}
		synctest.Wait()
		start := time.Now()
		w := ask(t.Context(), s, nil)
		if p := problemIn(t, w); p.Status != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
			t.Errorf("got %+v", p)
		}
		if waited := time.Since(start); waited != maxQueueing {
			t.Errorf("waited %s, want %s", waited, maxQueueing)
		}
		late := make(chan int, 1)
		go func() { late <- ask(t.Context(), s, nil).Code }()
		synctest.Wait()
		close(leave)
		if code := <-late; code != http.StatusOK {
			t.Errorf("a request that waited for a slot got %d", code)
		}
	})
}

// TestSlowBodiesDoNotBlockRequests reads and writes while many other clients have sent only a
// part of a body.
func TestSlowBodiesDoNotBlockRequests(t *testing.T) {
	for name, sent := range map[string]int{"one byte": 1, "more than a small body": maxSmallBody + 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := serverWith(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
				request := func(method string, body io.Reader) int {
					w := httptest.NewRecorder()
					s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "http://localhost/v1/transactions", body))
					return w.Code
				}
				for range 2 * maxRequests {
					body, client := io.Pipe()
					defer client.Close()
					go func() { _, _ = client.Write(make([]byte, sent)) }()
					go request(http.MethodPost, body)
				}
				synctest.Wait()
				start := time.Now()
				for _, method := range []string{http.MethodGet, http.MethodPost} {
					if code := request(method, strings.NewReader("{}")); code != http.StatusOK || time.Since(start) != 0 {
						t.Errorf("%s got %d after %s, want 200 at once", method, code, time.Since(start))
					}
				}
			})
		})
	}
}

// TestBodyThatDoesNotArriveIsRefused checks that the request is refused before it uses a slot.
func TestBodyThatDoesNotArriveIsRefused(t *testing.T) {
	s, _ := serverWith(func(http.ResponseWriter, *http.Request) { t.Error("the request was handled") })
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/v1/transactions", iotest.ErrReader(os.ErrDeadlineExceeded)))
	if p := problemIn(t, w); p.Status != http.StatusRequestTimeout {
		t.Errorf("got %+v", p)
	}
}

// TestOneAddressHasAShareOfTheSlots checks that the node answers others while one address uses
// its whole share.
func TestOneAddressHasAShareOfTheSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leave := make(chan struct{})
		s, _ := serverWith(func(http.ResponseWriter, *http.Request) { <-leave })
		outside := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 9), Port: 9471})
		from := func(addr string) int {
			r := httptest.NewRequestWithContext(outside, http.MethodGet, "http://192.0.2.9:9471/v1/status", nil)
			r.RemoteAddr = addr
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			return w.Code
		}
		const share = maxRequests / addrShare
		for range share {
			go from("[2001:db8::1]:1000")
		}
		synctest.Wait()
		if code := from("[2001:db8::2:2]:1001"); code != http.StatusServiceUnavailable {
			t.Errorf("the next of the same network got %d", code)
		}
		others := make(chan int, 2)
		go func() { others <- from("[2001:db8:0:1::1]:1000") }()
		go func() { others <- from("192.0.2.1:1000") }()
		synctest.Wait()
		if n := len(s.limits.reads.slots); n != share+2 {
			t.Errorf("%d requests are being answered, want %d and two more", n, share)
		}
		close(leave)
		if a, b := <-others, <-others; a != http.StatusOK || b != http.StatusOK {
			t.Errorf("others got %d and %d", a, b)
		}
	})
}

func TestBodiesAreBounded(t *testing.T) {
	s, _ := serverWith(func(_ http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		var tooLarge *http.MaxBytesError
		if n != maxBodyBytes || !errors.As(err, &tooLarge) {
			t.Errorf("read %d bytes, then %v", n, err)
		}
	})
	ask(t.Context(), s, io.LimitReader(zeroes{}, maxBodyBytes+1))
}

type zeroes struct{}

func (zeroes) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// TestProbesAreAnsweredUnderLoad matters because monitoring could restart a busy node.
func TestProbesAreAnsweredUnderLoad(t *testing.T) {
	s, _ := serverWith(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	for range maxRequests {
		s.limits.reads.acquire(t.Context(), netip.Addr{}, maxQueueing)
	}
	for _, path := range []string{livePath, readyPath, metricsPath} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
		r.Host = "localhost"
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			t.Errorf("%s with all slots taken: got %d", path, w.Code)
		}
	}
}
