package adoption

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

const (
	// Protocol is the protocol with which a node asks a peer which rules it knows and consents to.
	Protocol = "/lp2p/adopt/1"

	askTimeout     = 5 * time.Second
	maxAnswerBytes = 1024
)

// answer is the one line of Protocol. There is no request.
type answer struct {
	Consent *consent `json:"consent,omitzero"` // only for validators, and without Founding
	InForce uint64   `json:"in_force"`         // the rules after its tip
	Known   uint64   `json:"known"`            // the newest rules of its program
}

// Serve answers Protocol.
func (c *Collector) Serve(st network.Stream) {
	a, err := c.answer(chain.Address(st.Conn().RemotePeer().String()))
	var line []byte
	if err == nil {
		line, err = canonical.Marshal(a)
	}
	if err != nil {
		_ = st.Reset()
		return
	}
	peerstream.Reply(st, append(line, '\n'))
}

// answer returns what this node tells a peer. It signs nothing.
func (c *Collector) answer(asker chain.Address) (answer, error) {
	own := c.own.Load() // first, because the consent is removed only after the rules have changed
	a := answer{InForce: c.cfg.Chain.RulesVersion(), Known: chain.PairRules}
	if own == nil {
		return a, nil
	}
	v, err := c.cfg.Chain.Validators()
	if v[asker] > 0 {
		a.Consent = &consent{Quorum: own.Quorum, Rules: own.Rules, Signature: own.Signature}
	}
	return a, err
}

// ask returns the answer of a connected peer.
func ask(ctx context.Context, h host.Host, id peer.ID) (answer, error) {
	st, err := peerstream.Open(ctx, h, id, Protocol)
	if err != nil {
		return answer{}, err
	}
	guarded := peerstream.Guard(st)
	guarded.Patience = askTimeout
	var a answer
	err = peerstream.Ask(ctx, guarded, nil, maxAnswerBytes, func(r io.Reader) (err error) {
		a, err = readAnswer(r)
		return err
	})
	return a, err
}

func readAnswer(from io.Reader) (a answer, err error) {
	line, err := bufio.NewReader(io.LimitReader(from, maxAnswerBytes)).ReadBytes('\n')
	if err != nil {
		return a, fmt.Errorf("read the answer: %w", err)
	}
	if err := canonical.Unmarshal(line[:len(line)-1], &a); err != nil {
		return answer{}, fmt.Errorf("read the answer: %w", err)
	}
	return a, nil
}
