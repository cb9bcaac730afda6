package p2p

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// A node exchanges new transactions with a few peers (protocol §8): it opens links to three of them,
// and some open links to it. So each transaction reaches it a few times, however many peers it has.
// If all of them withhold a transaction, the node finds it in the pools of its other peers.

const (
	ownLinks      = 3
	flushDelay    = 5 * time.Millisecond // in which transactions gather for one write
	maxGroupBytes = 1 << 20              // of transactions that are written or checked together
	maxOutbox     = 8192                 // transactions
	// If two nodes open links to each other, one ends after duplicateLifetime. So each node has
	// links to several peers, and the network does not fall apart.
	duplicateLifetime = time.Second
)

// links are the open exchanges of transactions.
type links struct {
	n *Network

	mu       sync.Mutex
	boxes    map[*outbox]struct{}    // guarded by mu
	inFlight map[chain.Hash]struct{} // guarded by mu; received and not yet added
}

func newLinks(n *Network) *links {
	return &links{n: n, boxes: map[*outbox]struct{}{}, inFlight: map[chain.Hash]struct{}{}}
}

// open adds a link that a peer has opened, and reports whether there is another one to that peer.
func (l *links) open(box *outbox) (duplicate bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for other := range l.boxes {
		duplicate = duplicate || other.peer == box.peer
	}
	l.boxes[box] = struct{}{}
	return duplicate
}

func (l *links) close(box *outbox) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.boxes, box)
}

// outbox holds the transactions that are to be sent over a link.
type outbox struct {
	peer   peer.ID
	filled chan struct{} // holds one if txs are not empty

	mu  sync.Mutex
	txs []*chain.Transaction // guarded by mu
}

func newOutbox(id peer.ID) *outbox { return &outbox{peer: id, filled: make(chan struct{}, 1)} }

// add returns how many old transactions it dropped.
func (o *outbox) add(txs []*chain.Transaction) (unsent int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.txs = append(o.txs, txs...)
	unsent = max(0, len(o.txs)-maxOutbox)
	o.txs = slices.Delete(o.txs, 0, unsent)
	nudge(o.filled)
	return unsent
}

// take removes and returns the next transactions to write.
func (o *outbox) take() []*chain.Transaction {
	o.mu.Lock()
	defer o.mu.Unlock()
	count, size := 0, 0
	for ; count < len(o.txs) && size < maxGroupBytes; count++ {
		size += len(o.txs[count].Raw())
	}
	taken := slices.Clone(o.txs[:count])
	o.txs = slices.Delete(o.txs, 0, count)
	return taken
}

// remove removes transactions that the peer has.
func (o *outbox) remove(ids map[chain.Hash]struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.txs = slices.DeleteFunc(o.txs, func(t *chain.Transaction) bool {
		_, has := ids[t.ID()]
		return has
	})
}

// PublishTransaction sends a transaction that the ledger has accepted to the peers. It returns
// ErrTooLarge like PublishBlock.
func (n *Network) PublishTransaction(_ context.Context, tx *chain.Transaction) error {
	if err := n.checkSize(topicTransactions, tx.Raw()); err != nil {
		return err
	}
	n.gossip.counters.count(topicTransactions, "own", "")
	n.links.spread("", tx)
	return nil
}

// spread sends transactions to all peers with a link, except for the one from which they came.
func (l *links) spread(from peer.ID, txs ...*chain.Transaction) {
	if len(txs) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	done := map[peer.ID]bool{from: true} // two peers may open links to each other at once
	for box := range l.boxes {
		if done[box.peer] {
			continue
		}
		done[box.peer] = true
		for range box.add(txs) {
			l.n.gossip.counters.count(topicTransactions, "unsent", "")
		}
	}
}

// serveTransactions answers a peer that opens a link. The peer ends it.
func (l *links) serveTransactions(ctx context.Context, st deadlineStream) error {
	id := st.Conn().RemotePeer()
	if !slices.Contains(l.n.Handshaked(), id) {
		l.n.kickOne(id)
	}
	if !l.n.awaitHandshake(id) {
		l.n.gossip.counters.count(topicTransactions, "ignore", ruleNoStatus)
		return errors.New("the peer has not sent its status yet")
	}
	box, lifetime := newOutbox(id), l.n.timing.request
	if l.open(box) && l.n.host.ID() < id {
		lifetime = duplicateLifetime
	}
	defer l.close(box)
	return l.exchangeTransactions(ctx, st, box, lifetime)
}

// exchangeTransactions sends new transactions to a peer and receives those of the peer. It stops
// sending after a time, or when the peer does.
func (l *links) exchangeTransactions(ctx context.Context, st deadlineStream, box *outbox, lifetime time.Duration) error {
	writing, cancel := context.WithTimeout(ctx, lifetime)
	defer cancel()
	written := make(chan error, 1)
	go func() { written <- l.writeTransactions(writing, st, box) }()
	in := deadlineStream{st.Stream, l.n.timing.request} // there may be no transactions
	err := l.readTransactions(ctx, box.peer, bufio.NewReaderSize(in, bufferBytes))
	cancel()
	return errors.Join(err, <-written)
}

func (l *links) writeTransactions(ctx context.Context, st deadlineStream, box *outbox) error {
	out := bufio.NewWriterSize(st, bufferBytes)
	for open := true; open; {
		select {
		case <-box.filled:
			sleep(ctx, flushDelay, nil)
		case <-ctx.Done():
			l.close(box) // then what it holds is all that is left to send
			open = false
		}
		for txs := box.take(); len(txs) > 0; txs = box.take() {
			for _, tx := range txs {
				_, _ = out.Write(tx.Raw()) // Flush returns the error
				_ = out.WriteByte('\n')
			}
			if err := out.Flush(); err != nil {
				_ = st.Reset() // ends readTransactions
				return fmt.Errorf("write transactions: %w", err)
			}
		}
	}
	return st.CloseWrite()
}

// keepLink keeps one exchange of transactions open until ctx ends, each time with another peer.
func (l *links) keepLink(ctx context.Context) {
	for ctx.Err() == nil {
		changed := l.n.Changed()
		box := l.nextLink()
		if box == nil {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		began := time.Now()
		err := l.n.converse(ctx, box.peer, nil, transactionsProtocol, func(st deadlineStream) error {
			// Jitter keeps the links from ending together.
			return l.exchangeTransactions(ctx, st, box, l.n.timing.request/3+rand.N(l.n.timing.request/3))
		})
		l.close(box)
		l.n.log.Debug("exchange of transactions ended", "peer", box.peer, "error", err)
		if time.Since(began) < l.n.timing.retry {
			sleep(ctx, l.n.timing.retry/4+rand.N(l.n.timing.retry/4), nil)
		}
	}
}

// nextLink returns the outbox of a new link to a random peer that has none, or nil.
func (l *links) nextLink() *outbox {
	peers := l.n.Handshaked()
	l.mu.Lock()
	defer l.mu.Unlock()
	for box := range l.boxes {
		peers = slices.DeleteFunc(peers, func(id peer.ID) bool { return id == box.peer })
	}
	if len(peers) == 0 {
		return nil
	}
	box := newOutbox(peers[rand.IntN(len(peers))])
	l.boxes[box] = struct{}{}
	return box
}

// readTransactions reads transactions until the peer sends no more. It checks together what arrives
// together.
func (l *links) readTransactions(ctx context.Context, from peer.ID, in *bufio.Reader) error {
	for {
		var group [][]byte
		for size := 0; len(group) == 0 || in.Buffered() > 0 && len(group) < chainsync.MaxTransactions && size < maxGroupBytes; {
			raw, err := readLine(in, max(int(l.n.rules.Params.MaxBlockBytes), maxLine))
			if errors.Is(err, errLongLine) {
				return l.rejectTransaction(from, fmt.Errorf("%w: %w", chain.ErrInvalid, err))
			}
			if err != nil && !errors.Is(err, io.EOF) {
				return fmt.Errorf("read transactions: %w", err)
			}
			if err != nil {
				return l.receive(from, group)
			}
			group, size = append(group, raw), size+len(raw)
		}
		if err := l.receive(from, group); err != nil {
			return err
		}
		// A peer that sends too fast has to wait, and loses nothing.
		sleep(ctx, l.n.reputation.Limits(from).Transactions.ReserveN(time.Now(), len(group)).Delay(), nil)
	}
}

// receive adds transactions of a peer to the ledger, and spreads those that are new. Their
// signatures are checked in one batch. The error is about the first one that breaks a rule: then
// the rest is not looked at, and the peer is reported.
func (l *links) receive(from peer.ID, lines [][]byte) error {
	ids, set := make([]chain.Hash, len(lines)), map[chain.Hash]struct{}{}
	for i, raw := range lines {
		ids[i] = sha256.Sum256(raw)
		set[ids[i]] = struct{}{}
	}
	marked := l.markInFlight(from, set)
	defer l.release(marked)
	missing, err := l.n.ledger.MissingTransactions(marked)
	if err != nil {
		return err
	}
	clear(set)
	for _, id := range missing {
		set[id] = struct{}{}
	}
	var txs []*chain.Transaction
	flooding := l.n.reputation.Limits(from).Ignored.Tokens() < 1
	for i, raw := range lines {
		if _, isMissing := set[ids[i]]; !isMissing {
			l.n.gossip.counters.count(topicTransactions, "duplicate", "")
			continue
		}
		delete(set, ids[i]) // it may come twice
		if flooding {
			l.n.reputation.AddEvent(from, reputation.EventRefused, reputation.ReasonTooMany, topicTransactions)
			l.n.gossip.counters.count(topicTransactions, "ignore", ruleRate)
			continue
		}
		err := l.n.safely(func() error {
			tx, err := l.n.rules.DecodeUnverified(raw)
			if err == nil {
				txs = append(txs, tx)
			}
			return err
		})
		if err != nil && !l.ignoreTransaction(ids[i], from, err) {
			return l.rejectTransaction(from, err)
		}
	}
	if txs, err = l.verifyTransactions(from, txs); err != nil {
		return l.rejectTransaction(from, err)
	}
	var fresh []*chain.Transaction
	for _, tx := range txs {
		err := l.n.safely(func() error {
			ready, err := l.n.ledger.AddTransaction(gossipSource(from), tx)
			if err == nil && !ready {
				return errNonceGap
			}
			return err
		})
		if err == nil {
			l.n.gossip.counters.count(topicTransactions, "accept", "")
			fresh = append(fresh, tx)
		} else if !l.ignoreTransaction(tx.ID(), from, err) {
			return l.rejectTransaction(from, err)
		}
	}
	l.spread(from, fresh...)
	return nil
}

// verifyTransactions checks signatures in one batch. If that panics, it checks the halves, until
// only the transactions are left out that cause it.
func (l *links) verifyTransactions(from peer.ID, txs []*chain.Transaction) ([]*chain.Transaction, error) {
	err := l.n.safely(func() error { return l.n.rules.VerifyTransactions(txs) })
	if !errors.Is(err, errPanic) {
		return txs, err
	}
	if len(txs) == 1 {
		l.ignoreTransaction(txs[0].ID(), from, err)
		return nil, nil
	}
	var good []*chain.Transaction
	for half := range slices.Chunk(txs, (len(txs)+1)/2) {
		some, err := l.verifyTransactions(from, half)
		if err != nil {
			return nil, err
		}
		good = append(good, some...)
	}
	return good, nil
}

// ignoreTransaction counts a transaction that was not added, and reports whether the peer is not
// to blame for the error.
func (l *links) ignoreTransaction(id chain.Hash, from peer.ID, err error) bool {
	if breaksRule(err) {
		return false
	}
	rule := ruleOf(err)
	if rule == ruleInternal && !errors.Is(err, errPanic) { // which safely has logged
		l.n.log.Error("cannot add a transaction", "id", id, "peer", from, "error", err)
	}
	l.n.gossip.counters.count(topicTransactions, "ignore", rule)
	if !errors.Is(err, errNonceGap) { // which the pool has accepted
		l.n.reputation.Limits(from).Ignored.Reserve()
	}
	return true
}

func (l *links) rejectTransaction(from peer.ID, err error) error {
	l.n.gossip.counters.count(topicTransactions, "reject", ruleOf(err))
	l.n.reputation.ReportFailure(from, reputation.ReasonBadTransaction, err)
	return err
}

// markInFlight removes transactions from the outboxes of a peer that has them. It returns the ids of
// those that are not being checked, and marks them.
func (l *links) markInFlight(has peer.ID, ids map[chain.Hash]struct{}) (marked []chain.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for box := range l.boxes {
		if box.peer == has {
			box.remove(ids)
		}
	}
	for id := range ids {
		if _, taken := l.inFlight[id]; !taken {
			l.inFlight[id] = struct{}{}
			marked = append(marked, id)
		}
	}
	return marked
}

func (l *links) release(ids []chain.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range ids {
		delete(l.inFlight, id)
	}
}
