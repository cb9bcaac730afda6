package p2p

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
)

// externalKey is a key in a signer that can fail. libp2p buries such a failure in pages of its internals, or
// only logs it. So between Starting and its result's call, the key keeps the failure to itself.
type externalKey interface {
	Starting() (failure func() error)
}

// withSigner runs a step of a host's start. If the signer of the key fails during it, that is the only error.
func withSigner(key crypto.PrivKey, step func() error) error {
	external, ok := key.(externalKey)
	if !ok {
		return step()
	}
	failure := external.Starting()
	err := step()
	if err := failure(); err != nil {
		return fmt.Errorf("node key: %w", err)
	}
	return err
}
