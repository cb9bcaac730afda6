package keys

import (
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"fmt"

	"golang.org/x/crypto/ssh"
)

const openSSHHeader = "-----BEGIN OPENSSH PRIVATE KEY-----"

// decodeOpenSSH reads the format in which a node key is exported, and to which ssh-keygen -p adds a passphrase.
func decodeOpenSSH(text []byte, passphrase Passphrase) (Key, error) {
	parsed, err := ssh.ParseRawPrivateKey(text)
	if _, isEncrypted := errors.AsType[*ssh.PassphraseMissingError](err); isEncrypted {
		if passphrase.IsZero() {
			return Key{}, ErrLocked
		}
		parsed, err = ssh.ParseRawPrivateKeyWithPassphrase(text, []byte(*passphrase.text))
	}
	if errors.Is(err, x509.IncorrectPasswordError) {
		return Key{}, ErrWrongPassphrase
	}
	private, isEd25519 := parsed.(*ed25519.PrivateKey)
	if !isEd25519 { // The library's error may quote the input.
		return Key{}, fmt.Errorf("%w: in OpenSSH's format, want a whole Ed25519 key, unencrypted or with the default cipher of ssh-keygen", ErrNotKey)
	}
	return keyOfPair(*private)
}
