package p2p

import (
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// withSigner runs a step of a host's start. If the signer of the key fails during it, that is the only error.
func withSigner(key crypto.PrivKey, step func() error) error {
	external, ok := key.(signer.ExternalKey)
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
