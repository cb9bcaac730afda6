package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/slowlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// slowestLink has a queue of a minute, in which a probe outlasts even callTimeout.
var slowestLink = slowlink.Config{Rate: transfer.LinkFloor, Buffer: 256 << 10, HasCounts: true}

// behindLink returns a client of nodes that share one link, and that are up to date. Each request
// first goes to handle, which reports whether it has answered.
func behindLink(t *testing.T, addresses string, cfg slowlink.Config, handle func(http.ResponseWriter, *http.Request) bool) *Client {
	link := slowlink.New(cfg)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", jsonType)
		if !handle(w, r) {
			fmt.Fprintf(w, `{"genesis":%q,"synced":true}`, chain.Hash{1})
		}
	})}
	go func() { _ = server.Serve(link) }()
	t.Cleanup(func() {
		_ = errors.Join(link.Close(), server.Close())
		time.Sleep(time.Minute) // virtual; the last probe ends
	})
	c := New(addresses)
	c.HTTP.Transport = apitransport.New(&http.Transport{DialContext: link.Dial})
	return c
}

func TestSlowTransferKeepsItsNode(t *testing.T) {
	large := []byte(strings.Repeat(" ", 1_000_000))
	for _, addresses := range []string{"a.test", "a.test,b.test,c.test"} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			synctest.Test(t, func(t *testing.T) {
				var requests atomic.Int64
				c := behindLink(t, addresses, slowestLink, func(w http.ResponseWriter, r *http.Request) bool {
					if r.URL.Path != "/large" {
						return false
					}
					requests.Add(1)
					if r.Method == http.MethodGet {
						_, _ = w.Write(large)
					}
					return true
				})
				var body any
				if method == http.MethodPost {
					body = large
				}
				began := time.Now()
				_, err := c.fetch(t.Context(), method, "/large", body)
				linkTime := time.Duration(len(large)/transfer.LinkFloor) * time.Second
				if took := time.Since(began); err != nil || requests.Load() != 1 || took > linkTime*13/10 {
					t.Errorf("%s at %s: got %v after %s and %d requests", method, addresses, err, took, requests.Load())
				}
				if f := c.Failover(); f.Changes > 0 {
					t.Errorf("%s: %s", method, f.Last.Detail)
				}
			})
		}
	}
}

// TestFrozenNodeIsLeftAlthoughItsKernelTakesUploads freezes the node at several moments between two probes.
func TestFrozenNodeIsLeftAlthoughItsKernelTakesUploads(t *testing.T) {
	for after := time.Second; after < 4*time.Second; after += 700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			frozen := time.Now().Add(after)
			fast := slowlink.Config{Rate: 1 << 30, Buffer: 256 << 10, HasCounts: true}
			c := behindLink(t, "a.test,b.test", fast, func(_ http.ResponseWriter, r *http.Request) bool {
				if r.Host == "a.test" && time.Now().After(frozen) {
					<-r.Context().Done()
				}
				return false
			})
			for c.Failover().Changes == 0 {
				if time.Since(frozen) > probeTimeout+2500*time.Millisecond {
					t.Fatal("the client still uses the frozen node")
				}
				go func() { _, _ = c.fetch(t.Context(), http.MethodPost, batchPath, make([]byte, 20_000)) }()
				time.Sleep(200 * time.Millisecond) // virtual
			}
		})
	}
}

func TestCallThatGetsNoAnswerEndsAfterThirtySeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := behindLink(t, "a.test", slowestLink, func(_ http.ResponseWriter, r *http.Request) bool {
			<-r.Context().Done()
			return true
		})
		began := time.Now()
		_, err := c.Status(t.Context())
		if took := time.Since(began); CodeOf(err) != CodeTimeout || !errors.Is(err, context.DeadlineExceeded) || took != 30*time.Second {
			t.Errorf("got %v after %s", err, took)
		}
	})
}

func TestEventMayTakeLongerThanTheSilenceOfAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := behindLink(t, "a.test", slowestLink, func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Content-Type", eventsType)
			fmt.Fprintf(w, "event: peer\ndata: {%s}\n\n", strings.Repeat(" ", 400_000))
			return true
		})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		for e, err := range c.Events(ctx, chain.Cursor{}) {
			if err != nil || e.Kind != EventPeer {
				t.Errorf("got %+v, %v", e, err)
			}
			break
		}
	})
}
