package system_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// BenchmarkServe records by lp2pnode serve on the four validators of BenchmarkNetwork, but under rules 1:
// first one request at a time, then 1,000. The reference is the load of BenchmarkNetwork/single, just
// before. LP2P_BENCH_SECONDS sets the length of a run.
func BenchmarkServe(b *testing.B) {
	d := runLength(b)
	c, all := newConsortium(b, d), figures{}
	for b.Loop() {
		single := c.measure(b, singles(d), "").rate
		n := c.start(b, "", "--reach=false")
		s := serveWriter(b, c, n.nodes[0], "--rate", "0")
		lone := dialEndpoint(b, s.endpoint(recordsPath), "lone")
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
		rate := measureClients(b, s.endpoint(recordsPath), 1000, d, recordCheck(c.rules)).rate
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

const recordsPath, itemsPath = "/v1/records", "/v1/items"

// endpoint is where clients post the description of a file.
type endpoint struct{ host, path, token string }

func (s *serveProcess) endpoint(path string) endpoint { return endpoint{s.host, path, s.token} }

// clientsResult has the measurements of clients that each wait for their answer.
type clientsResult struct {
	rate     float64 // answers a second
	medianMS float64 // until an answer
	requests int     // all, with those before and after the measured time
}

// answerCheck returns what is wrong with the answer to the last request of a client.
type answerCheck func(*endpointConn) error

func recordCheck(rules *chain.Rules) answerCheck {
	return func(c *endpointConn) error {
		tx, err := validRecord(rules, c.answer.Bytes())
		if want, _ := c.file().Encode(); err == nil && tx.Data != want {
			err = fmt.Errorf("want a receipt for %s, got one for %s", want, tx.Data)
		}
		return err
	}
}

// measureClients lets clients send requests for a time, and checks the last answer of each.
func measureClients(b *testing.B, to endpoint, count int, d time.Duration, check answerCheck) clientsResult {
	b.Helper()
	clients, delays := make([]*endpointConn, count), make([][]time.Duration, count)
	for i := range clients {
		clients[i] = dialEndpoint(b, to, fmt.Sprint(i))
	}
	begin := time.Now().Add(min(d, 2*time.Second)) // after the first answers
	end := begin.Add(d)
	var running errgroup.Group
	for i, conn := range clients {
		running.Go(func() error {
			defer conn.Close()
			for {
				sent := time.Now()
				err := conn.record()
				if now := time.Now(); err != nil || now.After(end) {
					return err
				} else if now.After(begin) {
					delays[i] = append(delays[i], now.Sub(sent))
				}
			}
		})
	}
	if err := running.Wait(); err != nil {
		b.Fatal(err)
	}
	all, requests := slices.Concat(delays...), 0
	if len(all) == 0 {
		b.Fatalf("%s has not answered within %s", to.path, d)
	}
	for _, conn := range clients {
		requests += conn.sent
		if err := check(conn); err != nil {
			b.Fatal(err)
		}
	}
	return clientsResult{float64(len(all)) / d.Seconds(), median(all), requests}
}

// endpointConn is a client that takes little of the processors, like those of BenchmarkNetwork.
type endpointConn struct {
	net.Conn
	in     *bufio.Reader
	to     endpoint
	name   string
	sent   int
	answer bytes.Buffer // the last one
	// redials is set if record may replace Conn, because serve ends the connections that it has accepted during its start.
	redials bool
}

func dialEndpoint(b *testing.B, to endpoint, name string) *endpointConn {
	b.Helper()
	c := &endpointConn{to: to, name: name, redials: true}
	if err := c.dial(b.Context()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	return c
}

func (c *endpointConn) dial(ctx context.Context) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.to.host)
	if err == nil {
		c.Conn, c.in = conn, bufio.NewReaderSize(conn, 8<<10)
	}
	return err
}

// content returns the bytes of the last request's file, which no other request has.
func (c *endpointConn) content() []byte { return fmt.Appendf(nil, "%s-%d", c.name, c.sent) }

func (c *endpointConn) file() record.File {
	content := c.content()
	return record.File{Name: fmt.Sprintf("invoice-%07d.pdf", c.sent), SHA256: sha256.Sum256(content), Size: uint64(len(content))}
}

// record records a new file like those of BenchmarkNetwork.
func (c *endpointConn) record() error {
	c.sent++
	file := c.file()
	body := fmt.Sprintf(`{"file":{"name":"%s","sha256":"%s","size":%d}}`, file.Name, file.SHA256, file.Size)
	const form = "POST %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nIdempotency-Key: %s-%d\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(c, form, c.to.path, c.to.host, c.to.token, c.name, c.sent, len(body), body); err != nil {
		return err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	c.answer.Reset()
	if _, err = c.answer.ReadFrom(response.Body); err == nil && response.StatusCode != http.StatusOK {
		err = &statusError{response.StatusCode, c.answer.String()}
	}
	if err == nil && response.Close && c.redials {
		_ = c.Close()
		err = c.dial(context.Background())
	}
	return err
}

// statusError is an answer whose status is not 200.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d: %s", e.status, e.body) }
