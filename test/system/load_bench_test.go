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
	"golang.org/x/sync/semaphore"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	loadNodes   = 4
	loadWriters = 64     // keys; each has one client and one node
	loadWindow  = 16_000 // clients wait while so many records are not final on all nodes
	pollEvery   = 25 * time.Millisecond
)

// load is how clients submit records.
type load struct {
	clients  int
	size     int // records in a request
	duration time.Duration
	rate     float64 // records a second; 0 is as many as the nodes take
}

func singles(d time.Duration) load { return load{clients: loadWriters, size: 1, duration: d} }
func batches(d time.Duration) load { return load{clients: 8, size: 1000, duration: d} }

// loadTarget is a running network.
type loadTarget interface {
	size() int // its nodes
	endpoint(node int) (host string, pid int)
	// encode returns the request that submits records, and what blocks will have for each.
	encode(host string, records [][]byte) (request []byte, txs [][]byte)
	// judge reports whether a request has to be repeated later, or returns why it has failed.
	judge(status int, body []byte) (busy bool, err error)
	finalHeight(node int) (uint64, error)
	// count returns the number of transactions in the blocks above from, up to to.
	count(from, to uint64) (int, error)
	transactions(height uint64) ([][]byte, error)
}

// loadResult has the measurements of one run.
type loadResult struct {
	rate   float64         // records a second, from the first request until all are final on all nodes
	cpu    float64         // µs of a processor for each record and node
	delays []time.Duration // from a request until its records were final on all nodes, ascending
}

// shareWithin returns the percentage of records that were final within d.
func (r loadResult) shareWithin(d time.Duration) float64 {
	n, _ := slices.BinarySearch(r.delays, d+1)
	return 100 * float64(n) / float64(len(r.delays))
}

// loadRun is one load on one network.
type loadRun struct {
	load
	target  loadTarget
	chain   *consortium
	window  *semaphore.Weighted
	begin   time.Time
	sent    [][]sentRecord // by client
	first   uint64         // the last final block before the run
	finalAt []time.Time    // when each later block was final on all nodes
}

type sentRecord struct {
	id chain.Hash
	at time.Time
}

// measure puts the load on a network. It fails if a record does not become final.
func (l load) measure(b *testing.B, c *consortium, target loadTarget) loadResult {
	b.Helper()
	run := &loadRun{load: l, target: target, chain: c, window: semaphore.NewWeighted(loadWindow), sent: make([][]sentRecord, l.clients)}
	var err error
	if run.first, err = run.finalEverywhere(); err != nil {
		b.Fatal(err)
	}
	before := run.processorTime(b)
	ctx, cancel := context.WithTimeout(b.Context(), l.duration+2*time.Minute)
	defer cancel()
	watcher, ctx := errgroup.WithContext(ctx)
	watcher.Go(func() error { return run.watch(ctx) })
	clients, sending := errgroup.WithContext(ctx)
	run.begin = time.Now()
	for i := range l.clients {
		clients.Go(func() error { return run.client(sending, i) })
	}
	if err = clients.Wait(); err == nil {
		err = run.window.Acquire(ctx, loadWindow)
	}
	took, cpu := time.Since(run.begin), run.processorTime(b)-before
	cancel()
	if watched := watcher.Wait(); err != nil || watched != nil {
		b.Fatalf("submit records until all are final: %v; follow the chain: %v", err, watched)
	}
	delays := run.delays(b)
	count := float64(len(delays))
	return loadResult{count / took.Seconds(), float64(cpu.Microseconds()) / count / float64(target.size()), delays}
}

func (r *loadRun) processorTime(b *testing.B) (sum time.Duration) {
	b.Helper()
	for node := range r.target.size() {
		_, pid := r.target.endpoint(node)
		sum += processorTimeOf(b, pid)
	}
	return sum
}

// client submits records over one connection. Its keys take turns.
func (r *loadRun) client(ctx context.Context, number int) error {
	host, _ := r.target.endpoint(number % r.target.size())
	conn, err := net.Dial("tcp", host)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	in, keys := bufio.NewReader(conn), loadWriters/r.clients
	var body bytes.Buffer
	for i := 0; time.Since(r.begin) < r.duration; i++ {
		if err := r.window.Acquire(ctx, int64(r.size)); err != nil {
			return err
		}
		raw, txs := r.target.encode(host, r.chain.records(number+i%keys*r.clients, i/keys*r.size, r.size))
		at := time.Now()
		if r.rate > 0 { // a late request counts from when it was due
			at = r.begin.Add(time.Duration(float64((i*r.clients+number)*r.size) / r.rate * float64(time.Second)))
			time.Sleep(time.Until(at))
		}
		for _, tx := range txs {
			r.sent[number] = append(r.sent[number], sentRecord{sha256.Sum256(tx), at})
		}
		for busy := true; busy; {
			if busy, err = r.post(conn, in, raw, &body); err != nil {
				return fmt.Errorf("%s: %w", host, err)
			} else if busy {
				time.Sleep(time.Second) // as Retry-After says
			}
		}
	}
	return nil
}

func (r *loadRun) post(conn net.Conn, in *bufio.Reader, raw []byte, body *bytes.Buffer) (busy bool, err error) {
	if _, err := conn.Write(raw); err != nil {
		return false, err
	}
	response, err := http.ReadResponse(in, nil)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	body.Reset()
	if _, err := body.ReadFrom(response.Body); err != nil {
		return false, err
	}
	return r.target.judge(response.StatusCode, body.Bytes())
}

// watch notes when blocks become final on all nodes, until ctx ends.
func (r *loadRun) watch(ctx context.Context) error {
	for last, tick := r.first, time.Tick(pollEvery); ctx.Err() == nil; <-tick {
		height, err := r.finalEverywhere()
		if err != nil {
			return err
		}
		if height <= last {
			continue
		}
		r.finalAt = append(r.finalAt, slices.Repeat([]time.Time{time.Now()}, int(height-last))...)
		count, err := r.target.count(last, height)
		if err != nil {
			return err
		}
		r.window.Release(int64(count))
		last = height
	}
	return nil
}

// finalEverywhere returns the highest block that is final on all nodes. It does not ask the
// others while one has nothing new, because the questions cost the nodes time too.
func (r *loadRun) finalEverywhere() (lowest uint64, err error) {
	known := r.first + uint64(len(r.finalAt))
	for node := range r.target.size() {
		height, err := r.target.finalHeight(node)
		if err != nil || height <= known {
			return known, err
		}
		if node == 0 || height < lowest {
			lowest = height
		}
	}
	return lowest, nil
}

// delays finds each record in the final blocks.
func (r *loadRun) delays(b *testing.B) (delays []time.Duration) {
	b.Helper()
	finalAt := map[chain.Hash]time.Time{}
	for i, at := range r.finalAt {
		txs, err := r.target.transactions(r.first + 1 + uint64(i))
		if err != nil {
			b.Fatal(err)
		}
		for _, tx := range txs {
			finalAt[sha256.Sum256(tx)] = at
		}
	}
	for _, s := range slices.Concat(r.sent...) {
		at, final := finalAt[s.id]
		if !final {
			b.Fatalf("transaction %s is in no final block", s.id)
		}
		delays = append(delays, at.Sub(s.at))
	}
	slices.Sort(delays)
	return delays
}
