package p2p

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// watchPeers starts a watcher for each peer that connects.
func (n *Network) watchPeers(ctx context.Context, spawn func(func(context.Context))) {
	for {
		n.mu.Lock()
		fresh := n.fresh
		n.fresh = nil
		n.mu.Unlock()
		for _, r := range fresh {
			spawn(func(ctx context.Context) { n.watch(ctx, r, spawn) })
		}
		select {
		case <-n.arrived:
		case e := <-n.identified.Out():
			n.setObserved(e)
		case <-ctx.Done():
			return
		}
	}
}

// watch exchanges statuses with a peer while it is connected: at once, regularly, when
// kicked, and often while awaitBlock waits. It disconnects the peer after two failures in a row, and if the peer has another
// genesis.
func (n *Network) watch(ctx context.Context, r *remote, spawn func(func(context.Context))) {
	if n.reputation.Contains(r.ID) { // it connected while it was being banned
		n.reputationChanged(r.ID)
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	spawn(func(context.Context) {
		select {
		case <-r.gone:
			cancel()
		case <-ctx.Done():
		}
	})
	pulling := false
	for failures := 0; ; {
		theirs, err := n.exchange(ctx, r, nil)
		wait := n.timing.status
		switch {
		case ctx.Err() != nil:
			return
		case n.hasOtherGenesis(r):
			sleep(ctx, n.timing.retry/2, nil) // so that the peer can read this node's status
			n.disconnect(r, reputation.ReasonOtherGenesis, "")
			return
		case err == nil:
			failures = 0
			if !n.hasStored(r, theirs.Height) {
				wait = n.timing.retry
			}
			if !pulling {
				pulling = true
				spawn(func(context.Context) { n.sync.PullTransactions(ctx, r.ID) })
			}
		default:
			n.log.Debug("status exchange failed", "peer", r.ID, "error", err)
			if failures++; failures == 2 {
				reason := reputation.ReasonNoAnswer
				if errors.Is(err, errStatus) {
					reason = reputation.ReasonBadStatus
				}
				n.disconnect(r, reason, err.Error())
				n.reputation.ReportFailure(r.ID, reason, err)
				return
			}
			wait = n.timing.retry
		}
		sleep(ctx, min(wait, n.timing.retry/4), nil) // however often it is kicked
		sleep(ctx, wait, r.kick)
	}
}

// sleep waits for a time, or until ctx ends or kick has a value.
func sleep(ctx context.Context, d time.Duration, kick <-chan struct{}) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-kick:
	case <-ctx.Done():
	}
}

// hasOtherGenesis reports whether the peer has shown another genesis, in an exchange that
// either side opened.
func (n *Network) hasOtherGenesis(r *remote) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return r.Reason == reputation.ReasonOtherGenesis
}

// ownStatus returns this node's status line.
func (n *Network) ownStatus() []byte {
	tip := n.ledger.Tip()
	own := status{
		Agent:   n.agent,
		Genesis: n.rules.Genesis().Hash,
		Height:  tip.Tip.Height,
		Time:    uint64(n.now().UnixMilli()),
		Tip:     tip.Tip.Hash,
		Work:    tip.Work,
	}
	if n.rules.Params.Validators != nil {
		final := n.ledger.Final()
		if own.Final = (&finalStatus{final.Hash, final.Height, final.Seq}); final.Seq == 0 {
			own.Final.Hash = n.rules.Genesis().Hash
		}
	}
	return line(own)
}

// exchange opens a status exchange with a peer, over a certain connection unless that is
// nil.
func (n *Network) exchange(ctx context.Context, r *remote, over network.Conn) (theirs status, err error) {
	ctx, cancel := context.WithTimeout(ctx, n.timing.silence/2)
	defer cancel()
	err = n.converse(ctx, r.ID, over, statusProtocol, func(st deadlineStream) error {
		sent := time.Now()
		if theirs, err = exchangeStatus(st, n.ownStatus()); err != nil {
			return err
		}
		took := time.Since(sent)
		if n.finality != nil && theirs.Final != nil && theirs.Genesis == n.rules.Genesis().Hash {
			n.finality.CatchUp(ctx, r.ID, theirs.Final.Seq, theirs.head().Final)
		}
		n.setStatus(r, st.Conn(), theirs, sent, took)
		return nil
	})
	return theirs, err
}

// serveStatus answers a status exchange that a peer has opened.
func (n *Network) serveStatus(st deadlineStream) error {
	r := n.remote(st.Conn().RemotePeer())
	if r == nil {
		return network.ErrNoConn // it has just disconnected
	}
	if !n.reputation.Limits(r.ID).Statuses.Allow() {
		n.refuse(r, "status exchanges")
		return errors.New("too many status exchanges")
	}
	theirs, err := exchangeStatus(st, n.ownStatus())
	if err != nil {
		return err
	}
	n.setStatus(r, st.Conn(), theirs, time.Time{}, 0)
	return nil
}

// errStatus is wrapped by the error of a status that arrived and is not valid.
var errStatus = errors.New("bad status")

// exchangeStatus sends a status line and reads the other side's.
func exchangeStatus(st deadlineStream, ours []byte) (status, error) {
	if err := st.send(ours); err != nil {
		return status{}, err
	}
	return readStatus(st)
}

// readStatus reads one line and nothing after it.
func readStatus(st deadlineStream) (status, error) {
	in := bufio.NewReader(st)
	raw, err := readLine(in, maxLine)
	if err != nil && !errors.Is(err, errLongLine) {
		return status{}, fmt.Errorf("read status: %w", err)
	}
	var theirs status
	if err == nil {
		theirs, err = parseStatus(raw)
	}
	if err == nil && in.Buffered() > 0 {
		err = errors.New("more than one line")
	}
	if err != nil {
		return status{}, fmt.Errorf("%w: %w", errStatus, err)
	}
	return theirs, nil
}

// setStatus records a peer's status, which came over this connection. If this node opened
// the exchange, sent and took say when and how long; otherwise they are zero.
func (n *Network) setStatus(r *remote, over network.Conn, theirs status, sent time.Time, took time.Duration) {
	if n.reputation.Contains(r.ID) {
		return // it is about to be disconnected
	}
	if theirs.Genesis != n.rules.Genesis().Hash {
		n.refuseGenesis(r, theirs.Genesis)
		nudge(r.kick)
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, open := r.conns[over]; !open { // it was closed meanwhile
		nudge(r.kick)
		return
	}
	joined := !r.Handshaked
	r.Handshaked, r.Agent = true, reputation.Printable(theirs.Agent)
	// If another connection shows less work, it leads to another node with the same key.
	if r.claimedOver == nil || r.claimedOver == over || !r.Head.Better(theirs.head()) {
		r.Head, r.claimedOver = theirs.head(), over
	}
	if !sent.IsZero() {
		r.Latency = took
		r.clock, r.timed = time.UnixMilli(int64(theirs.Time)), sent.Add(took/2)
	}
	n.notifyLocked()
	if joined {
		n.log.Info("peer connected", "peer", r.ID, "addr", r.Addr, "direction", r.Direction, "agent", r.Agent, "height", theirs.Height)
	}
}

// PeerStatus is what a node said in one status exchange (protocol §8).
type PeerStatus struct {
	Agent   string
	Genesis chain.Hash
	Height  uint64
	Offset  time.Duration // its clock minus this one
	Took    time.Duration // the exchange
}

// QueryStatus exchanges statuses with a connected peer from a host without a Network. It
// claims a chain that has only the first block.
func QueryStatus(ctx context.Context, h host.Host, id peer.ID, rules *chain.Rules, agent string) (PeerStatus, error) {
	st, err := h.NewStream(network.WithNoDial(ctx, statusProtocol), id, statusProtocol)
	if err != nil {
		return PeerStatus{}, fmt.Errorf("open %s: %w", statusProtocol, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = st.Reset() })
	defer stop()
	defer func() { _ = st.Close() }()
	sent, genesis := time.Now(), rules.GenesisState()
	theirs, err := exchangeStatus(deadlineStream{st, defaultTiming.silence}, line(status{
		Agent: agent, Genesis: genesis.Tip.Hash, Time: uint64(sent.UnixMilli()), Tip: genesis.Tip.Hash, Work: genesis.Work,
	}))
	if err != nil {
		return PeerStatus{}, err
	}
	took := time.Since(sent)
	return PeerStatus{
		Agent: reputation.Printable(theirs.Agent), Genesis: theirs.Genesis, Height: theirs.Height,
		Offset: time.UnixMilli(int64(theirs.Time)).Sub(sent.Add(took / 2)), Took: took,
	}, nil
}

// AnswerStatus answers status exchanges on a host without a Network, so that nodes of this
// chain accept it as a peer. It claims a chain that has only the first block.
func AnswerStatus(h host.Host, genesis chain.Hash, agent string) {
	h.SetStreamHandler(statusProtocol, func(st network.Stream) {
		_, err := exchangeStatus(deadlineStream{st, defaultTiming.silence}, line(status{
			Agent: agent, Genesis: genesis, Time: uint64(time.Now().UnixMilli()), Tip: genesis,
		}))
		if err != nil {
			_ = st.Reset()
			return
		}
		_ = st.Close()
	})
}

// handshakeTimeout is how long a request of a new peer waits for the peer's status.
const handshakeTimeout = 3 * time.Second

// awaitHandshake reports whether a peer is of this chain. If it has just connected, its
// status may be on the way.
func (n *Network) awaitHandshake(id peer.ID) bool {
	timeout := time.After(handshakeTimeout)
	for {
		changed := n.Changed()
		r := n.remote(id)
		if r == nil || slices.Contains(n.Handshaked(), id) {
			return r != nil
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		}
	}
}
