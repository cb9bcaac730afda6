package node

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// A node counts as full once its limits have refused manyRefusals connections over refusalsSpan or longer, which a
// single burst does not do. That ends after refusalsLapse without a refusal.
const (
	manyRefusals  = 10
	refusalsSpan  = 5 * time.Second
	refusalsLapse = 2 * time.Minute
	repeatFull    = time.Hour // between two warnings, because anybody can cause refusals
)

// refusals counts the inbound connections that the limits have refused. It is safe for concurrent use.
type refusals struct {
	mu          sync.Mutex // guards all below
	count       int
	first, last time.Time
	warned      time.Time
}

// add counts a refusal, and reports whether the log should warn now.
func (r *refusals) add(now time.Time) (warns bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.last) >= refusalsLapse {
		r.count = 0
		r.first = now
	}
	r.count++
	r.last = now
	if !r.areMany() || now.Sub(r.warned) < repeatFull {
		return false
	}
	r.warned = now
	return true
}

// areMany needs mu to be held.
func (r *refusals) areMany() bool {
	return r.count >= manyRefusals && r.last.Sub(r.first) >= refusalsSpan
}

// notes returns a note while the node counts as full.
func (r *refusals) notes(now time.Time) []health.Check {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.areMany() || now.Sub(r.last) >= refusalsLapse {
		return nil
	}
	return []health.Check{health.Full(r.count, now.Sub(r.first))}
}

// noteRefusal implements p2p.HostConfig.OnRefused.
func (n *Node) noteRefusal() {
	n.metrics.refused.Inc()
	if n.refusals.add(time.Now()) {
		n.log.Warn("this node is full, and keeps refusing connections", "fix", health.RaiseMaxPeers)
	}
}
