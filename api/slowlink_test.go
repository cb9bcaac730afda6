package api

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/slowlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

var slowestLink = slowlink.Config{Rate: transfer.LinkFloor, Buffer: 128 << 10, HasCounts: true}

// serveBehind serves a handler with the API's limits at the end of a link, and returns a client of it.
func serveBehind(t *testing.T, cfg slowlink.Config, handler http.HandlerFunc) *http.Client {
	link := slowlink.New(cfg)
	s := newServer(Config{Token: adminToken}, handler)
	go func() { _ = s.Serve(t.Context(), link) }()
	t.Cleanup(func() { time.Sleep(time.Minute) }) // virtual; the server stops
	return &http.Client{Transport: &http.Transport{DialContext: link.Dial, DisableCompression: true}}
}

func TestLargeBodyAndResponsePassTheSlowestLink(t *testing.T) {
	const size = 600_000
	synctest.Test(t, func(t *testing.T) {
		c := serveBehind(t, slowestLink, func(w http.ResponseWriter, r *http.Request) {
			body, _ := readBody(w, r, maxBodyBytes)
			_, _ = w.Write(body)
		})
		resp, err := c.Post("http://localhost/v1/transactions/batch", linesType, bytes.NewReader(make([]byte, size)))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if n, err := io.Copy(io.Discard, resp.Body); n != size || err != nil {
			t.Errorf("got %s with %d bytes, and %v", resp.Status, n, err)
		}
	})
}

func TestSlowReaderLosesItsSlotToARequestThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int64
		c := serveBehind(t, slowlink.Config{Rate: 1 << 30, Buffer: 1000}, func(w http.ResponseWriter, r *http.Request) {
			open.Add(1)
			defer open.Add(-1)
			_, _ = w.Write(make([]byte, 20_000))
		})
		get := func() *http.Response {
			resp, err := c.Get("http://localhost/v1/blocks")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = resp.Body.Close() })
			return resp
		}
		for range maxRequests {
			get() // and reads nothing
		}
		if resp := get(); resp.StatusCode != http.StatusOK || open.Load() != maxRequests {
			t.Errorf("got %s, with %d requests left", resp.Status, open.Load())
		}
	})
}

func TestOnlyTheSlowestClientsThatAreInTheWayLoseTheirMemory(t *testing.T) {
	for _, row := range []struct {
		address byte
		bytes   int64
		want    string
	}{
		{9, 2 << 20, "1"},
		{9, 4 << 20, "12"},
		{3, 5 << 20, "123"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newMemoryLimiter(8 << 20)
			aborted := make([]atomic.Bool, 5)
			for address := byte(1); address <= 4; address++ {
				holder := reservationOf(l, address)
				if err := holder.grow(t.Context(), 2<<20); err != nil {
					t.Fatal(err)
				}
				holder.transferring(func() {
					aborted[address].Store(true)
					time.AfterFunc(stalledAfter/2, func() { holder.shrink(0) }) // a handler needs time to end
				})
				time.Sleep(stalledAfter) // virtual
			}
			waiter := &reservation{limiter: l, from: netip.AddrFrom4([4]byte{192, 0, 2, row.address}), wait: maxQueueing}
			err := waiter.grow(t.Context(), row.bytes)
			got := ""
			for address := range aborted {
				if aborted[address].Load() {
					got += fmt.Sprint(address)
				}
			}
			if err != nil || got != row.want {
				t.Errorf("%+v: got %v, and the end of %q", row, err, got)
			}
		})
	}
}

func TestWebSocketSurvivesAMessageAndAPingOnTheSlowestLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := make(chan error, 1)
		c := serveBehind(t, slowestLink, func(w http.ResponseWriter, r *http.Request) {
			conn, err := websocket.Accept(w, r, nil)
			if err != nil {
				sent <- err
				return
			}
			defer func() { _ = conn.CloseNow() }()
			ctx := conn.CloseRead(r.Context())
			out := &webSocketWriter{conn: conn, transfer: httpguard.TransferOf(ctx)}
			err = out.send(ctx, client.Message{Event: client.EventBlock, Data: []byte(strings.Repeat("1", 600_000))})
			if err == nil {
				err = out.ping(ctx)
			}
			sent <- err
		})
		conn, _, err := websocket.Dial(t.Context(), "ws://localhost/v1/events", &websocket.DialOptions{HTTPClient: c})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.CloseNow() }()
		conn.SetReadLimit(-1)
		if _, _, err := conn.Read(t.Context()); err != nil {
			t.Fatal(err)
		}
		conn.CloseRead(context.Background()) // answers the ping
		if err := <-sent; err != nil {
			t.Error(err)
		}
	})
}

func TestWebSocketEndsIfItsClientTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := make(chan error, 1)
		c := serveBehind(t, slowlink.Config{Rate: 1 << 30, Buffer: 1000}, func(w http.ResponseWriter, r *http.Request) {
			conn, err := websocket.Accept(w, r, nil)
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = conn.CloseNow() }()
			out := &webSocketWriter{conn: conn, transfer: httpguard.TransferOf(r.Context())}
			sent <- out.send(r.Context(), client.Message{Event: client.EventBlock, Data: make([]byte, 100_000)})
		})
		conn, _, err := websocket.Dial(t.Context(), "ws://localhost/v1/events", &websocket.DialOptions{HTTPClient: c})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.CloseNow() }()
		began := time.Now()
		if err := <-sent; err == nil || time.Since(began) > httpguard.WriteSilence+time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
