package keys

import (
	"crypto/ed25519"
	"slices"
)

// Private returns the secret in the form that client.NewSender takes.
func (k Key) Private() ed25519.PrivateKey {
	if k.private == nil { // The zero Key has none.
		return nil
	}
	return ed25519.PrivateKey(slices.Clone(k.private()))
}
