// Package openchain lets a new node find out which chain runs at an address. The nodes of an open chain
// hand out its genesis file to everybody who asks (protocol §8).
package openchain

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

const (
	// Protocol is served only by the nodes that hand out their genesis file.
	Protocol = "/lp2p/genesis/1"

	// answerOverhead is how much longer than its genesis file an answer may be.
	answerOverhead = 256
)

// Answer is what a node hands out.
type Answer struct {
	Genesis chain.Params `json:"genesis"`
	// MaxHashrate is the limit to which the node's operator has set its miner, or 0. On a chain that has
	// hardly any blocks yet, it is the only sign that the miners are slow.
	MaxHashrate uint64 `json:"max_hashrate,omitzero"`
}

// IsOpen reports whether a genesis file may be handed out, as far as its content decides that.
func IsOpen(p chain.Params) bool { return p.Organisations == nil && !defaults.Closed(p) }

// Serve makes a host hand out an answer until the handler of Protocol is removed.
func Serve(h host.Host, a Answer) error {
	line, err := canonical.Marshal(a)
	if err != nil {
		return fmt.Errorf("encode the genesis file: %w", err)
	}
	line = append(line, '\n')
	h.SetStreamHandler(Protocol, func(st network.Stream) { peerstream.Reply(st, line) })
	return nil
}

// IsOffered reports whether a peer has said that it hands out its genesis file. known is false if the host
// has not heard the peer's protocols, or has forgotten them, which it does a minute after a connection.
func IsOffered(h host.Host, id peer.ID) (offered, known bool) {
	all, _ := h.Peerstore().GetProtocols(id) // A peerstore in memory does not fail.
	matching, _ := h.Peerstore().SupportsProtocols(id, Protocol)
	return len(matching) > 0, len(all) > 0
}

// ErrDeclined means that a node answers, but does not hand out its genesis file.
var ErrDeclined = errors.New("the node there does not hand out its genesis file")

// Ask asks a connected peer for its chain. The error matches ErrBeyondBounds if the genesis file is larger than
// CheckBounds allows, and larger than that of each chain that the user has already.
func Ask(ctx context.Context, h host.Host, id peer.ID, known ...chain.Params) (Answer, error) {
	st, err := peerstream.Open(ctx, h, id, Protocol)
	if err != nil {
		if offered, known := IsOffered(h, id); known && !offered {
			return Answer{}, ErrDeclined
		}
		return Answer{}, errors.New("the node there closes the connection")
	}
	most := maxUnaskedBytes
	for _, p := range known {
		most = max(most, len(p.Canonical()))
	}
	raw, err := peerstream.Fetch(ctx, st, nil, int64(most+answerOverhead+1))
	if err != nil {
		return Answer{}, fmt.Errorf("read the genesis file: %w", err)
	}
	if len(raw) > most+answerOverhead {
		return Answer{}, fmt.Errorf("%w (the size of its genesis file is above %d)", ErrBeyondBounds, maxUnaskedBytes)
	}
	return parseAnswer(raw)
}

func parseAnswer(raw []byte) (Answer, error) {
	line, isWhole := bytes.CutSuffix(raw, []byte("\n"))
	if !isWhole {
		return Answer{}, errors.New("the genesis file is incomplete")
	}
	var a Answer
	err := canonical.Unmarshal(line, &a)
	if err == nil {
		_, err = chain.NewRules(a.Genesis)
	}
	if err != nil {
		return Answer{}, fmt.Errorf("the genesis file is invalid, or needs a newer release: %w", err)
	}
	if !IsOpen(a.Genesis) {
		return Answer{}, ErrDeclined
	}
	return a, nil
}

// InvitationAdvice says how to join a chain whose nodes do not hand out its genesis file.
const InvitationAdvice = "ask its operator for an invitation, which lp2pnode invite prints there, and pass that to lp2pnode join"

// Mismatch describes a peer that follows another chain.
type Mismatch struct {
	Ours    *chain.Rules
	Theirs  chain.Hash
	Offered bool   // the peer hands out its genesis file
	Command string // joins the peer's chain in that case

	IsProvisional bool // our chain is a marked trial, and the peer is a bootstrap peer
}

// Problem names both chains. It continues a sentence whose subject is the peer.
func (m Mismatch) Problem() string {
	return fmt.Sprintf("has another chain: genesis %s, here %s of chain %s", m.Theirs, m.Ours.Genesis().Hash, m.Ours.Params.ChainID)
}

// Fix says how to get onto the peer's chain.
func (m Mismatch) Fix() string {
	switch {
	case m.IsProvisional && m.Offered:
		return "restart this node, and it joins that chain in place of the built-in one"
	case m.IsProvisional:
		return "to join that chain instead, restart this node with that chain's genesis file, or " + InvitationAdvice
	case !m.Offered:
		return "to join that chain instead, " + InvitationAdvice
	}
	return "to join that chain instead, stop this node and run: " + m.Command
}

// JoinCommand returns the command that joins the open chain at an address, for a node with default settings.
func JoinCommand(address string, _ chain.Hash) string { return "lp2pnode join " + input.Quote(address) }
