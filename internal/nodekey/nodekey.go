// Package nodekey signs with the key of a node. That key is either in memory or external: it then belongs
// to a crypto.Signer, which may be slow or absent.
package nodekey

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// Key is the key of a node. It is safe for concurrent use.
type Key struct {
	address  chain.Address
	secret   []byte
	private  ed25519.PrivateKey // nil if the key is external
	external *queue             // nil if it is not
}

// InMemory returns a key that signs at once and never fails.
func InMemory(private ed25519.PrivateKey) *Key {
	return &Key{address: chain.AddressOf(private[ed25519.SeedSize:]), secret: private.Seed(), private: private}
}

// External returns the key of a signer, without asking it for a signature. secret becomes its Secret.
func External(s crypto.Signer, secret []byte) (*Key, error) {
	address, err := signer.Address(s)
	if err != nil {
		return nil, err
	}
	return &Key{address: address, secret: secret, external: newQueue(s)}, nil
}

// Address returns the address of the key, which is also the node's peer id.
func (k *Key) Address() chain.Address { return k.address }

// IsExternal reports whether the key belongs to a signer.
func (k *Key) IsExternal() bool { return k.external != nil }

// Secret returns 32 bytes from which the node derives local secrets. It is the seed of a key in memory.
func (k *Key) Secret() []byte { return k.secret }

// Signer returns the key for a command, which can wait for a signature as long as it takes.
func (k *Key) Signer() crypto.Signer {
	if k.external == nil {
		return k.private
	}
	return k.external.signer
}

// Sign returns the valid signature of a message. An external key can take seconds, so the caller must
// hold no lock that readers need. After an error, the signature is never delivered to anyone, even if
// the signer still makes it.
func (k *Key) Sign(ctx context.Context, message []byte) (chain.Signature, error) {
	if k.external == nil {
		return chain.Signature(ed25519.Sign(k.private, message)), nil
	}
	return k.external.sign(ctx, message)
}

// SignForPeer is Sign for an answer that any peer of the chain can ask for. It waits until no call of Sign
// does, so it delays a vote by at most one signature.
func (k *Key) SignForPeer(ctx context.Context, message []byte) (chain.Signature, error) {
	if k.external == nil {
		return k.Sign(ctx, message)
	}
	return k.external.signForPeer(ctx, message, false)
}

// Check asks for a signature, to find out whether the signer works.
func (k *Key) Check(ctx context.Context) error {
	_, err := k.Sign(ctx, []byte(probe))
	return err
}

// Err returns why the signer has failed when it was last asked, or nil. It never blocks.
func (k *Key) Err() error {
	if k.external == nil {
		return nil
	}
	return k.external.state().err
}

// Took returns how long the signer took when it was last asked. It never blocks.
func (k *Key) Took() time.Duration {
	if k.external == nil {
		return 0
	}
	return k.external.state().took
}

// Watch probes an external signer until ctx ends, and calls changed when it has begun or ceased to fail.
// While Watch runs and the signer fails, all other calls fail at once, and the probes pause longer each time.
func (k *Key) Watch(ctx context.Context, changed func(error)) {
	if k.external != nil {
		k.external.watch(ctx, changed)
	}
}
