// Package peerstream sends a request on a libp2p stream, and answers one. All protocols of the node follow the
// same rules: a request never dials, a stream ends with its context, a failure resets the stream, and a success
// closes it. No deadline ends a stream, but only the rule of package transfer, which [Stream] applies.
package peerstream

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// Open opens a stream to a connected peer, with the first of the protocols that the peer speaks. The caller
// passes the stream to Use, Ask or Fetch, which end it.
func Open(ctx context.Context, h host.Host, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	oldest := protocols[len(protocols)-1]
	var links []peerlink.Link
	for _, c := range h.Network().ConnsToPeer(id) {
		links = append(links, peerlink.Of(c))
	}
	st, err := open(ctx, links, func(ctx context.Context) (network.Stream, error) {
		return h.NewStream(network.WithNoDial(ctx, string(oldest)), id, protocols...)
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", oldest, err)
	}
	return st, nil
}

// open applies the rule of package transfer to the opening of a stream over one of some connections. Its deadline also
// keeps libp2p from setting a shorter one.
func open(ctx context.Context, links []peerlink.Link, newStream func(context.Context) (network.Stream, error)) (network.Stream, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, transfer.Grace, ErrTooSlow)
	defer cancel()
	stop := watch(beginWait(transfer.Silence, links...).check, cancel)
	st, err := newStream(ctx)
	if ended := stop(); ended != nil && err != nil {
		return nil, ended
	}
	if err != nil && errors.Is(context.Cause(ctx), ErrTooSlow) {
		return nil, ErrTooSlow
	}
	return st, err
}

// OpenOver is like Open, but uses one particular connection.
func OpenOver(ctx context.Context, conn network.Conn, proto protocol.ID) (network.Stream, error) {
	st, err := open(ctx, []peerlink.Link{peerlink.Of(conn)}, conn.NewStream)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", proto, err)
	}
	err = resetOnFailure(ctx, st, func() error {
		if err := st.SetProtocol(proto); err != nil {
			return err
		}
		return multistream.SelectProtoOrFail(proto, Guard(st))
	})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", proto, errors.Join(ctx.Err(), err))
	}
	return st, nil
}

// resetOnFailure calls use, and resets the stream if ctx ends meanwhile or use fails.
func resetOnFailure(ctx context.Context, st network.Stream, use func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = st.Reset() })
	defer stop()
	err := use()
	if err != nil {
		_ = st.Reset()
	}
	return err
}

// Use calls use and closes the stream. It resets the stream instead if ctx ends or use fails.
func Use(ctx context.Context, st network.Stream, use func() error) error {
	if err := resetOnFailure(ctx, st, use); err != nil {
		return err
	}
	return st.Close()
}

// Ask writes a request and closes its side of the stream, unless the request is nil. It then calls read, which
// can read at most limit bytes, and ends the stream as Use does.
func Ask(ctx context.Context, st network.Stream, request []byte, limit int64, read func(io.Reader) error) error {
	st = Guard(st)
	err := resetOnFailure(ctx, st, func() error {
		if request != nil {
			if _, err := st.Write(request); err != nil {
				return err
			}
			if err := st.CloseWrite(); err != nil {
				return err
			}
		}
		return read(io.LimitReader(st, limit))
	})
	if err == nil {
		_ = st.Close() // The answer is complete, even if the connection has ended since.
	}
	return err
}

// Fetch is Ask for an answer that ends with the stream. An answer of more than limit bytes is cut off.
func Fetch(ctx context.Context, st network.Stream, request []byte, limit int64) (answer []byte, err error) {
	err = Ask(ctx, st, request, limit, func(r io.Reader) error {
		answer, err = io.ReadAll(r)
		return err
	})
	return answer, err
}

// Reply writes an answer and closes the stream. If the peer does not take the answer, Reply resets the
// stream, so that the peer cannot mistake a part of the answer for the whole.
func Reply(st network.Stream, answer []byte) {
	if _, err := Guard(st).Write(answer); err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

// ErrHungUp means that a peer has closed its connection before the handshake.
var ErrHungUp = errors.New("it has closed the connection")
