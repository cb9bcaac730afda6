// Package signer signs transactions and writers' requests with a crypto.Signer, whose key may be
// outside the program.
package signer

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Address returns the address of a signer. It fails if the key is not an Ed25519 key.
func Address(s crypto.Signer) (chain.Address, error) {
	public, err := publicKey(s)
	if err != nil {
		return "", err
	}
	return chain.AddressOf(public), nil
}

// deferred is a signer that looks for its key when it is first used, and may not find it.
type deferred interface {
	interruptible
	Err() error
}

func publicKey(s crypto.Signer) (ed25519.PublicKey, error) {
	if s == nil {
		return nil, errors.New("want a signer, got nil")
	}
	if d, ok := s.(deferred); ok && d.Err() != nil {
		return nil, d.Err()
	}
	if private, ok := s.(ed25519.PrivateKey); ok && len(private) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("want an Ed25519 private key of %d bytes, got %d", ed25519.PrivateKeySize, len(private))
	}
	public, ok := s.Public().(ed25519.PublicKey)
	if !ok || len(public) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("want a signer with an Ed25519 key, got %T", s.Public())
	}
	return public, nil
}

// Transaction returns t signed for a chain. From becomes the signer's address.
func Transaction(rules *chain.Rules, t chain.Transaction, s crypto.Signer) (_ *chain.Transaction, err error) {
	if t.From, err = Address(s); err != nil {
		return nil, err
	}
	if t.Signature, err = Sign(context.Background(), s, t.SignedBytes(rules.Genesis().Hash)); err != nil {
		return nil, err
	}
	return chain.NewTransaction(t), nil
}

// WriterRequest returns the signer's request to write for an organisation.
func WriterRequest(rules *chain.Rules, organisation string, s crypto.Signer) (q chain.WriterRequest, err error) {
	q.Organisation = organisation
	if q.Key, err = Address(s); err == nil {
		q.Signature, err = Sign(context.Background(), s, chain.WriterRequestBytes(rules.Genesis().Hash, organisation))
	}
	return q, err
}

// interruptible is a signer that can stop waiting for a signature.
type interruptible interface {
	SignContext(ctx context.Context, message []byte) ([]byte, error)
}

// Sign checks the signature, because a service may use another key or hash the message first. Only some
// signers stop when ctx ends.
func Sign(ctx context.Context, s crypto.Signer, message []byte) (none chain.Signature, err error) {
	public, err := publicKey(s)
	if err != nil {
		return none, err
	}
	var signature []byte
	if i, ok := s.(interruptible); ok {
		signature, err = i.SignContext(ctx, message)
	} else {
		signature, err = s.Sign(rand.Reader, message, crypto.Hash(0))
	}
	if err != nil {
		return none, &RefusedError{fmt.Errorf("cannot sign with key %s: %w", chain.AddressOf(public), err)}
	}
	if !ed25519.Verify(public, message, signature) {
		return none, &RefusedError{fmt.Errorf("the signer of key %s returned a wrong signature: it must sign the whole message with plain Ed25519", chain.AddressOf(public))}
	}
	return chain.Signature(signature), nil
}

// RefusedError means that a signer has given no valid signature. Asking it again may disturb a person,
// or use up the tries of an HSM.
type RefusedError struct{ Err error }

// Error has one line, whatever the signer has returned.
func (e *RefusedError) Error() string { return strings.Join(strings.Fields(e.Err.Error()), " ") }

func (e *RefusedError) Unwrap() error { return e.Err }

// HandshakeError means that a connection has failed because this node's signer has not signed the handshake.
// It does not unwrap, so that a signer's closed socket or timeout is not taken for the peer's.
type HandshakeError struct{ Cause error }

func (e *HandshakeError) Error() string {
	return "this node's signer has not signed the handshake: " + e.Cause.Error()
}

// ExternalKey is a host's key in a signer that can fail. libp2p buries such a failure in pages of its internals, or
// only logs it. So between Starting and its result's call, the key keeps the failure to itself.
type ExternalKey interface {
	Starting() (failure func() error)
}
