package system_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// BenchmarkServe records by lp2pnode serve on the four validators of BenchmarkNetwork: first one
// request at a time, then 1,000. The reference is the load of BenchmarkNetwork/single, just before.
// LP2P_BENCH_SECONDS sets the length of a run.
func BenchmarkServe(b *testing.B) {
	d := runLength(b)
	c, all := newConsortium(b, d), figures{}
	for b.Loop() {
		single := c.measure(b, singles(d), "").rate
		n := c.start(b, "", "--reach=false")
		s := serveWriter(b, c, n.nodes[0], "--rate", "0")
		lone := dialServe(b, s, "lone")
		var delays []time.Duration
		for i := range 1 + int(d.Seconds()) {
			time.Sleep(time.Duration(i*37)*time.Millisecond%tutorialInterval + tutorialInterval) // any moment of a slot
			began := time.Now()
			if err := lone.record(); err != nil {
				b.Fatal(err)
			}
			delays = append(delays, time.Since(began))
		}
		slices.Sort(delays)
		rate := receiptRate(b, c, s, d)
		all.add("lone-ms", median(delays))
		all.add("lone-max-ms", delays[len(delays)-1].Seconds()*1000)
		all.add("per-s", rate)
		all.add("single-per-s", single)
		all.add("of-single", rate/single)
		s.kill()
		n.remove()
	}
	all.report(b)
}

// receiptRate returns how many receipts a second 1,000 clients get, and verifies the last of each.
func receiptRate(b *testing.B, c *consortium, s *serveProcess, d time.Duration) float64 {
	b.Helper()
	clients := make([]*serveConn, 1000)
	for i := range clients {
		clients[i] = dialServe(b, s, fmt.Sprint(i))
	}
	begin := time.Now().Add(min(d, 2*time.Second)) // after the first answers
	end := begin.Add(d)
	var count atomic.Int64
	var running errgroup.Group
	for _, conn := range clients {
		running.Go(func() error {
			for {
				err := conn.record()
				if now := time.Now(); err != nil || now.After(end) {
					return err
				} else if now.After(begin) {
					count.Add(1)
				}
			}
		})
	}
	if err := running.Wait(); err != nil {
		b.Fatal(err)
	}
	for _, conn := range clients {
		if _, err := validRecord(c.rules, conn.receipt.Bytes()); err != nil {
			b.Fatal(err)
		}
	}
	return float64(count.Load()) / d.Seconds()
}

// serveConn is a client that takes little of the processors, like those of BenchmarkNetwork.
type serveConn struct {
	net.Conn
	in      *bufio.Reader
	s       *serveProcess
	name    string
	sent    int
	receipt bytes.Buffer // the last one
}

func dialServe(b *testing.B, s *serveProcess, name string) *serveConn {
	b.Helper()
	conn, err := new(net.Dialer).DialContext(b.Context(), "tcp", s.host)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	return &serveConn{Conn: conn, in: bufio.NewReader(conn), s: s, name: name}
}

// record records a file like those of BenchmarkNetwork.
func (c *serveConn) record() error {
	c.sent++
	body := `{"file":` + fileRecord("", uint64(c.sent)).Data + `}`
	const form = "POST /v1/records HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nIdempotency-Key: %s-%d\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(c, form, c.s.host, c.s.token, c.name, c.sent, len(body), body); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	c.receipt.Reset()
	if _, err = c.receipt.ReadFrom(response.Body); err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, &c.receipt)
	}
	return err
}
