package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// A load balancer may send each request to another node, and a node need not know that it lags. So the
// client judges each answer by the view in its own headers. An answer is stale if its tip is below a block
// that an earlier answer from the same address has called settled. A stale denial means "not yet".

const (
	// staleTries is how often a read is sent until a stale answer has to do. A balancer may pick a better node.
	staleTries = 3
	// insistFor is how long all answers have to be stale until the client accepts that the chain has become shorter.
	insistFor = 10 * time.Second
	// catchingUp is the code of a node that lacks blocks which others have.
	catchingUp = "catching_up"
)

// highWater is the highest settled block that the answers from one address have shown.
type highWater struct {
	mu         sync.Mutex
	view       chainview.View // that has shown it; guarded by mu
	staleSince time.Time      // the first stale answer since one has reached the mark, or zero; guarded by mu
}

// mark returns the height that the answer to a request which is sent now has to reach.
func (w *highWater) mark() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.view.Settled.Height
}

// note takes the view of an answer whose request was sent at a mark, and returns why that answer is stale, or "".
func (w *highWater) note(v chainview.View, mark uint64) (why string) {
	if !v.Known {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if v.Height < mark && w.staleSince.IsZero() {
		w.staleSince = time.Now()
	}
	// A node that merely lags has neither a later tip nor a further recovery.
	isOtherHistory := v.Timestamp > w.view.Timestamp || len(v.Recoveries) > len(w.view.Recoveries)
	isShorter := v.Height < mark && (isOtherHistory || time.Since(w.staleSince) >= insistFor)
	if isShorter || v.Settled.Height >= w.view.Settled.Height {
		w.view = v
		w.staleSince = time.Time{}
	} else if v.Height < mark {
		return fmt.Sprintf("it has only block %d, although this address has answered with the settled block %d before", v.Height, mark)
	}
	return ""
}

// raise notes a final block that a receipt has proved. The node may have waited for it after it took its view.
func (w *highWater) raise(final *chain.Header) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.view.Known && final.Height > w.view.Settled.Height {
		w.view.Settled = final.Cursor()
		w.view.Timestamp = max(w.view.Timestamp, final.Timestamp)
	}
}

// coverage is what the answers to the requests of a context have to include. Its zero value demands nothing,
// and only keeps the last view. An answer without a view, which a proxy may have dropped, is always accepted.
type coverage struct {
	key    chain.Address // whose nonces count, or ""
	height uint64

	mu        sync.Mutex
	nonce     uint64         // rises with the answers, so that none has fewer transactions than an earlier one; guarded by mu
	nextNonce uint64         // guarded by mu
	last      chainview.View // of the last answer that had one; guarded by mu
}

type coverageKey struct{}

// context returns a context whose reads fail with CodeBehind unless their answers have the coverage.
func (c *coverage) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, coverageKey{}, c)
}

// coverageOf returns nil if a context has none.
func coverageOf(ctx context.Context) *coverage {
	c, _ := ctx.Value(coverageKey{}).(*coverage)
	return c
}

// admit returns what an answer lacks, or else notes its view and returns "". c may be nil.
func (c *coverage) admit(v chainview.View) (lacking string) {
	if c == nil || !v.Known {
		return ""
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case v.Height < c.height:
		return fmt.Sprintf("block %d", c.height)
	case v.HasNonce && (v.Nonce < c.nonce || v.NextNonce < c.nextNonce):
		return "transactions of this key"
	}
	c.nonce = max(c.nonce, v.Nonce)
	c.last = v
	return ""
}

// requirePending makes the answers include the key's transactions in the mempool below a nonce.
func (c *coverage) requirePending(nextNonce uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextNonce = nextNonce
}

// view returns the view of the last answer.
func (c *coverage) view() chainview.View {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// settledHeight lowers the settled height that another answer has given to that of the last answer.
func (c *coverage) settledHeight(other uint64) uint64 {
	if v := c.view(); v.Known {
		return min(other, v.Settled.Height)
	}
	return other
}

// lagging is a response with the fields Behind and BehindCode.
type lagging interface {
	// noteLag fills them for a stale answer, unless the node has, and reports whether the answer is a denial.
	noteLag(why string) (isDenial bool)
}

func (s *TxStatus) noteLag(why string) bool {
	isDenial := s.Pending == nil && s.Included == nil
	if isDenial && s.Lag() == "" {
		s.Behind = why
		s.BehindCode = catchingUp
	}
	return isDenial
}

func (p *RecordPage) noteLag(why string) bool {
	if p.Lag() == "" {
		p.Behind = why
		p.BehindCode = catchingUp
	}
	return len(p.Records) == 0 && p.Next == ""
}
