package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// The functions here read the error of a failed dial, and say what has happened and what the user can do.

// particularFix returns the advice for a failed dial if the peer may be full, and otherwise "".
func particularFix(err error) string {
	if peerstream.IsClosedEarly(err) {
		return problems.MayBeFull
	}
	return ""
}

// entryFix is particularFix for an address that the user has given, and may have got wrong.
func entryFix(err error) string {
	if peerstream.IsOtherProtocol(err) {
		return problems.WrongPort
	}
	return particularFix(err)
}

// lacksRoute reports whether this machine has no route to any TCP address of a failed dial.
func lacksRoute(err error) bool {
	failed, ok := errors.AsType[*swarm.DialError](err)
	return ok && errors.Is(err, syscall.ENETUNREACH) && !slices.ContainsFunc(failed.DialErrors, func(e swarm.TransportError) bool {
		return !isDirectQUIC(e.Address) && !errors.Is(e.Cause, syscall.ENETUNREACH)
	})
}

// explainOther describes a peer that has answered in place of the one that the user wants.
func (c *Connector) explainOther(other peer.AddrInfo) (problem, fix string) {
	at := other.Addrs[0]
	if other.ID == c.host.ID() {
		return fmt.Sprintf("%s leads to this node itself", at), "use an address at which other machines reach that peer; lp2pnode status shows one there"
	}
	return fmt.Sprintf("another peer answers at %s", at), fmt.Sprintf("check who runs the node there; to accept it, write %s/p2p/%s", at, other.ID)
}

// answers returns the peers that answered in place of the one that was dialled.
func answers(err error, self peer.ID) []peer.AddrInfo {
	var failed *swarm.DialError
	if !errors.As(err, &failed) {
		return nil
	}
	var found []peer.AddrInfo
	for _, e := range failed.DialErrors {
		var mismatch sec.ErrPeerIDMismatch
		switch {
		case errors.As(e.Cause, &mismatch):
			found = append(found, peer.AddrInfo{ID: mismatch.Actual, Addrs: []ma.Multiaddr{e.Address}})
		case errors.Is(e.Cause, swarm.ErrDialToSelf):
			found = append(found, peer.AddrInfo{ID: self, Addrs: []ma.Multiaddr{e.Address}})
		}
	}
	return found
}

// Reason returns the cause of a failed dial or lookup in one short line.
func Reason(err error) string { return reasonAt(nil, err) }

// reasonAt is Reason for a peer with some addresses. The line begins with the error of the first, which is its main address.
func reasonAt(addrs []ma.Multiaddr, err error) string {
	if unsigned, ok := errors.AsType[*signer.HandshakeError](err); ok {
		return unsigned.Error()
	}
	var failed *swarm.DialError
	switch {
	case err == nil:
		return "no peer answered"
	case errors.Is(err, context.DeadlineExceeded) && !errors.As(err, &failed):
		return "no answer in time"
	case !errors.As(err, &failed) || len(failed.DialErrors) == 0:
		return oneLine(err)
	}
	isMain := func(e swarm.TransportError) bool { return len(addrs) > 0 && e.Address.Equal(addrs[0]) }
	dials := slices.SortedStableFunc(slices.Values(failed.DialErrors), func(a, b swarm.TransportError) int {
		return trueFirst(isMain(a), isMain(b))
	})
	var parts []string
	for _, e := range dials[:min(3, len(dials))] {
		cause := e.Cause
		for errors.Unwrap(cause) != nil {
			cause = errors.Unwrap(cause)
		}
		text := oneLine(cause)
		if failure, ok := errors.AsType[net.Error](e.Cause); ok && failure.Timeout() {
			text = "no answer in time"
		}
		if peerstream.IsClosedEarly(e.Cause) {
			text = "the connection was closed before the handshake, so that node may be full"
		}
		if peerstream.IsOtherProtocol(cause) {
			text = "a program answers, but does not speak libp2p, so this may be the port of the API"
		}
		// Only QUIC uses certificates. A node makes its own when it starts.
		if _, dates, expired := strings.Cut(text, "certificate has expired or is not yet valid"); expired {
			text = "the clocks of the two machines differ by more than an hour" + dates
		}
		parts = append(parts, e.Address.String()+": "+text)
	}
	return strings.Join(parts, "; ")
}
