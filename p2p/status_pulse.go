package p2p

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

// A regular status nearly always repeats what its reader has itself, and its stream takes a dozen packets. So two nodes
// first compare digests over a stream that stays open. The asker writes one byte, the responder its pulse, and the
// asker its own. That gives each side a round trip and a clock. Statuses follow only if the digests differ (protocol §8).
//
// No setting changes the interval of ten seconds. Asking less often would save as much traffic as the digest does, but
// a node would notice a dead validator later. The digest has its own price: a difference takes one more round trip, and
// a node whose peers have not changed for five minutes may need twenty to learn of a newcomer that cannot dial it.
//
// A pulse does not name its request. It is fresh because a stream has one exchange at a time, and is reset when that fails.

const (
	// pulseLifetime is how long a pulse counts. The next one is due by then.
	pulseLifetime = statusInterval + retryDelay
	pulseRequest  = 0
	pulseBytes    = 17
)

// pulse is a message of /lp2p/pulse/1.
type pulse struct {
	Time            uint64  // Unix ms
	Digest          [8]byte // of the status with this time, which keeps anybody from preparing a collision
	HasTransactions bool    // in its pool
}

func (p pulse) encode() []byte { return must(binary.Append(nil, binary.BigEndian, p)) }

// readPulse reads one pulse and nothing after it.
func readPulse(in io.Reader) (pulse, error) {
	var raw [pulseBytes]byte
	if _, err := io.ReadFull(in, raw[:]); err != nil {
		return pulse{}, fmt.Errorf("read pulse: %w", err)
	}
	p := pulse{binary.BigEndian.Uint64(raw[:]), [8]byte(raw[8:]), raw[16] == 1}
	if p.Time > canonical.MaxInteger || raw[16] > 1 {
		return pulse{}, fmt.Errorf("%w: the pulse is %x", errStatus, raw)
	}
	return p, nil
}

func (s status) digest() [8]byte {
	s.Agent = ""
	sum := sha256.Sum256(line(s))
	return [8]byte(sum[:])
}

func (n *Network) ownPulse() []byte {
	own := n.status()
	return pulse{own.Time, own.digest(), !n.pool.IsEmpty()}.encode()
}

// checkStatus is askStatus, but begins a regular exchange with a pulse.
func (r *remote) checkStatus(ctx context.Context, isRegular bool) (status, error) {
	if isRegular && supports(r.n.host, r.ID, pulseProtocol) {
		theirs, isSame, err := r.askPulse(ctx)
		// A second wait would keep a dead peer twice as long. Any other failure may be that of an old stream.
		if isSame || errors.Is(err, os.ErrDeadlineExceeded) {
			return theirs, err
		}
	}
	return r.askStatus(ctx, nil)
}

// confirmStatus returns the present status of a peer if that was this node's, and a new pulse shows that it still is.
// Otherwise it returns nil.
func (n *Network) confirmStatus(ctx context.Context, id peer.ID) *status {
	own := n.status()
	n.mu.Lock()
	r := n.remotes[id]
	wasSame := r != nil && r.handshaked && r.Head == own.head()
	n.mu.Unlock()
	if !wasSame || !supports(n.host, id, pulseProtocol) {
		return nil
	}
	same := make(chan *status, 1)
	go func() { // A roll call ends with its quorum, which must not cost the other peers their streams.
		defer close(same)
		if theirs, isSame, _ := r.askPulse(context.WithoutCancel(ctx)); isSame {
			same <- &theirs
		}
	}()
	select {
	case theirs := <-same:
		return theirs
	case <-ctx.Done():
		return nil
	}
}

// askPulse makes one exchange. It returns the peer's status if that is this node's.
func (r *remote) askPulse(ctx context.Context) (theirs status, isSame bool, err error) {
	lasting, err := r.takePulseStream(ctx)
	if err != nil {
		return theirs, false, err
	}
	defer context.AfterFunc(ctx, func() { _ = lasting.Reset() })()
	st := guardPulse(lasting)
	theirs, isSame, err = r.awaitPulse(ctx, st, []byte{pulseRequest})
	if err == nil {
		_, err = st.Write(r.n.ownPulse())
	}
	if err != nil {
		_ = lasting.Reset() // A late answer would pass for that of the next request.
		return theirs, false, err
	}
	select {
	case r.pulseStream <- lasting:
	default: // Another exchange has run meanwhile, and its stream is kept.
		_ = lasting.Close()
	}
	return theirs, isSame, nil
}

func (r *remote) takePulseStream(ctx context.Context) (network.Stream, error) {
	select {
	case st := <-r.pulseStream:
		return st, nil
	default:
		return peerstream.Open(ctx, r.n.host, r.ID, pulseProtocol)
	}
}

// guardPulse makes one exchange a transfer of its own.
func guardPulse(lasting network.Stream) *peerstream.Stream {
	st := peerstream.Guard(lasting)
	st.Patience = statusTimeout
	return st
}

// servePulses answers the exchanges of a peer until the stream ends.
func servePulses(ctx context.Context, r *remote, st lineStream) error {
	lasting := st.Stream.Stream
	for {
		var request [1]byte
		_, err := io.ReadFull(lasting, request[:])
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case !r.n.reputation.Limits(r.ID).Statuses.Allow():
			r.refuse("status exchanges")
			return errors.New("too many pulses")
		case request[0] != pulseRequest || !r.n.isHandshaked(r.ID):
			return errors.New("the request is unknown, or has come before the first status")
		}
		if err := r.answerPulse(ctx, guardPulse(lasting)); err != nil {
			return err
		}
	}
}

func (r *remote) answerPulse(ctx context.Context, st network.Stream) error {
	_, isSame, err := r.awaitPulse(ctx, st, r.n.ownPulse())
	switch {
	case err != nil:
		return err
	case isSame: // This replaces the node's own regular exchange.
		r.n.mu.Lock()
		r.pulsed = time.Now()
		r.n.mu.Unlock()
		r.ensureGossip()
	case r.n.cfg.Finality != nil && !r.isTrailing(): // Only the side that asks for a status catches up with decisions.
		signal(r.refresh)
	}
	return nil
}

// awaitPulse writes a message, and reads the pulse that answers it. If the peer has this node's status, it records that.
func (r *remote) awaitPulse(ctx context.Context, st network.Stream, message []byte) (theirs status, isSame bool, err error) {
	sent := time.Now()
	if _, err := st.Write(message); err != nil {
		return theirs, false, err
	}
	p, err := readPulse(st)
	if err != nil {
		return theirs, false, err
	}
	took := time.Since(sent)
	r.notePool(p.HasTransactions)
	theirs = r.n.status()
	theirs.Time = p.Time
	if theirs.digest() != p.Digest {
		return status{}, false, nil
	}
	r.n.mu.Lock()
	theirs.Agent = r.Agent
	r.n.mu.Unlock()
	if r.n.cfg.Finality != nil && theirs.Final != nil {
		r.awaitProof(ctx, theirs, 0) // This node has the proof, but may be looking for a peer with its trusted block.
	}
	r.setStatus(st.Conn(), theirs, sent, took)
	return theirs, true, nil
}

func (r *remote) notePool(hasTransactions bool) {
	emptyAt := time.Now()
	if hasTransactions {
		emptyAt = time.Time{}
		r.n.txRelay.rest.Notify()
	}
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	r.emptyPoolAt = emptyAt
}

// HasEmptyPool implements chainsync.Network.
func (c client) HasEmptyPool(id peer.ID) bool {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	r := c.n.remotes[id]
	return r != nil && time.Since(r.emptyPoolAt) < pulseLifetime
}
