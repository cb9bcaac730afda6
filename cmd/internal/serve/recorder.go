package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

const (
	// maxOpenBytes bounds the memory of requests that wait for the chain. Each counts with
	// requestBytes and its data.
	maxOpenBytes = 128 << 20
	requestBytes = 12 << 10

	retryPause    = 500 * time.Millisecond // after a failure of the node or the disk
	quietFor      = 750 * time.Millisecond // until a request notes why it waits; less than the shortest --timeout
	sweepInterval = time.Hour
)

// recorder makes one record for each request key. A record goes on when its clients leave.
type recorder struct {
	node     *client.Client
	sender   *client.Sender
	journal  *journal
	receipts *receipts
	log      *slog.Logger
	warn     rate.Sometimes
	running  sync.WaitGroup

	mu        sync.Mutex
	launch    func(key chain.Hash, r *request) // nil unless the recorder runs; guarded by mu
	open      map[chain.Hash]*request          // guarded by mu
	openBytes int                              // guarded by mu
}

// request is a request key that the chain has not decided about.
type request struct {
	digest  chain.Hash // of what the client has asked for
	data    string
	earlier *chain.Transaction // from the journal, or nil
	began   time.Time
	delay   atomic.Pointer[error] // why the Sender has to try again

	done chan struct{} // closed when the fields below are set
	tx   recorded
	err  error
}

func newRecorder(cfg Config, rules *chain.Rules, j *journal) *recorder {
	return &recorder{
		node: cfg.Node, sender: cfg.Sender, journal: j, receipts: newReceipts(cfg.Node, rules), log: cfg.Logger,
		warn: rate.Sometimes{Interval: 10 * time.Second}, open: map[chain.Hash]*request{},
	}
}

// start continues the open requests of the journal, and takes new ones until ctx ends. Then call wait.
func (rec *recorder) start(ctx context.Context, count func()) (wait func()) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rec.launch = func(key chain.Hash, r *request) {
		r.began, r.done = time.Now(), make(chan struct{})
		rec.open[key], rec.openBytes = r, rec.openBytes+requestBytes+len(r.data)
		rec.running.Go(func() {
			if r.tx, r.err = rec.send(ctx, key, r); r.err == nil {
				count()
			}
			rec.end(key, r)
		})
	}
	for _, e := range rec.journal.unfinished() {
		rec.launch(e.Request, &request{digest: e.Digest, data: e.Transaction.Data, earlier: e.Transaction.Transaction})
	}
	rec.running.Go(func() { rec.sweep(ctx) })
	return func() {
		rec.mu.Lock()
		rec.launch = nil
		rec.mu.Unlock()
		rec.running.Wait()
	}
}

// sweep forgets old request keys until ctx ends.
func (rec *recorder) sweep(ctx context.Context) {
	for ok := true; ok; ok = sleep(ctx, sweepInterval) {
		if err := rec.journal.sweep(); err != nil {
			rec.log.Warn("cannot shorten the journal", "error", err)
		}
	}
}

var errStopping = errors.New("the server is stopping")

// record returns the receipt of a request key's record, and makes that record if the chain has none.
func (rec *recorder) record(ctx context.Context, key, digest chain.Hash, data string) (proof, error) {
	var lost chain.Hash
	for {
		tx, err := rec.settle(ctx, key, digest, data, lost)
		if err != nil {
			return nil, err
		}
		receipt, err := rec.receipts.get(ctx, tx)
		if err == nil || ctx.Err() != nil || lost != (chain.Hash{}) {
			return receipt, err
		}
		if isLost, unknown := rec.isLost(ctx, tx.id); !isLost {
			return nil, cmp.Or(unknown, err)
		}
		lost = tx.id
	}
}

// settle waits until a request key has a record.
func (rec *recorder) settle(ctx context.Context, key, digest chain.Hash, data string, lost chain.Hash) (recorded, error) {
	r, id, err := rec.join(key, digest, data, lost)
	if err != nil || r == nil {
		return recorded{id: id}, err
	}
	select {
	case <-r.done:
		return r.tx, r.err
	case <-ctx.Done():
		if delay := r.delay.Load(); delay != nil && *delay != nil {
			return recorded{}, *delay
		}
		return recorded{}, context.Cause(ctx)
	}
}

// join returns the open request of a key, or else the id of its record. It begins a request if the
// key is new, or if its record is the lost one.
func (rec *recorder) join(key, digest chain.Hash, data string, lost chain.Hash) (_ *request, id chain.Hash, _ error) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	r := rec.open[key]
	finished, isFinished := rec.journal.lookUp(key)
	switch {
	case rec.launch == nil:
		return nil, id, errStopping
	case r != nil && r.digest != digest, isFinished && finished.digest != digest:
		return nil, id, newProblem(http.StatusUnprocessableEntity, "key_reused", "this Idempotency-Key was used with other data: send the same data again, or a new key for a new record")
	case r != nil:
		return r, id, nil
	case isFinished && finished.id != lost:
		return nil, finished.id, nil
	case rec.openBytes >= maxOpenBytes:
		return nil, id, newProblem(http.StatusServiceUnavailable, "busy", "%d records wait for the chain already; repeat the request", len(rec.open))
	}
	if isFinished {
		rec.log.Warn("the chain has given up a record, so its repeated request records it again", "id", lost)
	}
	r = &request{digest: digest, data: data}
	rec.journal.begin(key, digest)
	rec.launch(key, r)
	return r, id, nil
}

// end answers the clients of a request.
func (rec *recorder) end(key chain.Hash, r *request) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if errors.Is(r.err, errStopping) { // the key stays open, and must not begin again
		rec.launch = nil
	}
	delete(rec.open, key)
	rec.openBytes -= requestBytes + len(r.data)
	close(r.done)
}

// send goes on until the chain has the record of a request, until it never will, or until ctx ends.
func (rec *recorder) send(ctx context.Context, key chain.Hash, r *request) (recorded, error) {
	opts := client.SendOptions{Progress: func(p client.SendProgress) { rec.delayed(r, p.Delay) }}
	for earlier := r.earlier; ; {
		hook := &sendhook.Hook{Journal: rec, Request: key, Earlier: earlier, Quiet: quietFor}
		results, err := rec.sender.Send(sendhook.With(ctx, hook), opts, chain.Transaction{Data: r.data})
		sent := results[0]
		if earlier = sent.Transaction; sent.State == client.SendRecorded {
			if rec.journal.finish(key, sent.Transaction.ID()) {
				return recorded{sent.Transaction.ID(), sent.Location, hook.Final}, nil
			}
			earlier = nil // a deterministic signer has made one transaction of two equal texts
			continue
		}
		if earlier == nil { // nothing is on its way
			if back, _ := rec.hasReturned(ctx, key); back != (chain.Hash{}) && rec.journal.finish(key, back) { // after an error, Signed asks again
				return recorded{id: back}, nil
			}
		}
		if p := refusalOf(sent); p != nil {
			if err = rec.journal.forget(key); err == nil {
				rec.warn.Do(func() { rec.log.Warn("a record is refused", "error", sent.Err) })
				return recorded{}, p
			}
		}
		if ctx.Err() == nil {
			rec.delayed(r, err)
		}
		if !sleep(ctx, retryPause) {
			return recorded{}, errStopping
		}
	}
}

// delayed notes why a request has to wait, or nil.
func (rec *recorder) delayed(r *request, why error) {
	r.delay.Store(&why)
	if why != nil {
		rec.warn.Do(func() { rec.log.Warn("records are waiting", "error", why) })
	}
}

// refusalOf returns the answer to a record that the chain's rules or the node's fee keep out, or nil
// if it may still get in.
func refusalOf(sent client.Sent) *problem {
	if sent.State != client.SendRefused || client.MayPass(sent.Err) {
		return nil
	}
	p, _ := errors.AsType[*client.Problem](sent.Err)
	switch code := client.CodeOf(sent.Err); {
	case p != nil && p.Rule != "", errors.As(sent.Err, new(*chain.RuleError)), code == client.CodeHighFee:
		return &problem{http.StatusForbidden, "refused", fmt.Sprintf("nothing was recorded: %v", sent.Err)}
	}
	return nil
}

// waiting returns the number of open requests, and how long the oldest one has been open.
func (rec *recorder) waiting() (count int, longest time.Duration) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	for _, r := range rec.open {
		longest = max(longest, time.Since(r.began))
	}
	return len(rec.open), longest
}

// sleep waits for a time, and reports whether ctx has lasted.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
