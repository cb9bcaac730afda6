package nodekey

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/crypto/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// Libp2p returns the key as the identity of a host.
func (k *Key) Libp2p() crypto.PrivKey {
	if k.external == nil {
		private, _ := crypto.UnmarshalEd25519PrivateKey(k.private) // its length is right
		return private
	}
	return hostKey{k}
}

// hostKey is an external key for libp2p, which signs each handshake over TCP, each reservation at this node's
// relay, the certificate for QUIC and the record of the host's addresses.
type hostKey struct{ key *Key }

// peerRecordPrefix begins the signed bytes of the record of a host's addresses.
var peerRecordPrefix = append([]byte{byte(len(peer.PeerRecordEnvelopeDomain))}, peer.PeerRecordEnvelopeDomain...)

// Sign implements crypto.PrivKey.
func (h hostKey) Sign(message []byte) ([]byte, error) {
	switch state := h.key.external.state(); {
	case state.starting || state.startErr != nil:
		return h.signAtStart(message), nil
	case bytes.HasPrefix(message, peerRecordPrefix):
		return h.signPeerRecord(message)
	}
	signature, err := h.key.external.signForPeer(context.Background(), message, true)
	if err != nil {
		return nil, &signer.HandshakeError{Cause: err}
	}
	return signature[:], nil
}

var _ signer.ExternalKey = hostKey{}

// Starting hides failures of the signer from libp2p, until the caller asks for the first of them. From
// such a failure on, the signer is not asked and all signatures are invalid, so the host has to be closed.
func (h hostKey) Starting() (failure func() error) {
	q := h.key.external
	q.update(func(state *health) {
		state.starting = true
		state.startErr = nil
	})
	return func() error {
		q.update(func(state *health) { state.starting = false })
		return q.state().startErr
	}
}

func (h hostKey) signAtStart(message []byte) []byte {
	q := h.key.external
	if q.state().startErr == nil {
		signature, err := q.sign(context.Background(), message)
		if err == nil {
			return signature[:]
		}
		q.update(func(state *health) { state.startErr = err })
	}
	return make([]byte, ed25519.SignatureSize)
}

// signPeerRecord waits for the signer while the node runs. libp2p would not ask again, and would go on
// telling peers the old addresses.
func (h hostKey) signPeerRecord(message []byte) ([]byte, error) {
	for {
		signature, err := h.key.Sign(context.Background(), message)
		watched := h.key.external.state().watched
		if err == nil || watched == nil {
			return signature[:], err
		}
		select {
		case <-time.After(probeFailing):
		case <-watched:
			return signature[:], err
		}
	}
}

// Raw returns the local secret. libp2p only derives the keys of QUIC's resets and tokens from it.
func (h hostKey) Raw() ([]byte, error) { return bytes.Clone(h.key.secret), nil }

// Type implements crypto.Key.
func (hostKey) Type() pb.KeyType { return pb.KeyType_Ed25519 }

// GetPublic implements crypto.PrivKey.
func (h hostKey) GetPublic() crypto.PubKey {
	raw, _ := h.key.address.Key() // the address was made of a key
	public, _ := crypto.UnmarshalEd25519PublicKey(raw)
	return public
}

// Equals implements crypto.Key.
func (h hostKey) Equals(other crypto.Key) bool {
	private, ok := other.(crypto.PrivKey)
	return ok && private.GetPublic().Equals(h.GetPublic())
}
