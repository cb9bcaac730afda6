package keys_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

// openSSHText returns a key in OpenSSH's format, which is encrypted unless words is "".
func openSSHText(t testing.TB, private any, words string) string {
	t.Helper()
	block, err := ssh.MarshalPrivateKey(private, "comment")
	if words != "" {
		block, err = ssh.MarshalPrivateKeyWithPassphrase(private, "comment", []byte(words))
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(block))
}

func TestOpenSSHKeyIsReadWithAndWithoutAPassphrase(t *testing.T) {
	want := fromHex(t, strings.Repeat("5c", keys.SeedBytes))
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{0x5c}, keys.SeedBytes))
	mismatched := ed25519.PrivateKey(slices.Concat(make([]byte, keys.SeedBytes), private[keys.SeedBytes:]))
	otherKind, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	plain := openSSHText(t, private, "")
	sealed := openSSHText(t, private, "secret")
	for name, c := range map[string]struct {
		text       string
		passphrase keys.Passphrase
		want       error
	}{
		"plain":               {text: plain},
		"indented in a mail":  {text: strings.ReplaceAll(plain, "\n", "\r\n  ")},
		"needless passphrase": {text: plain, passphrase: passphrase(t, "secret")},
		"encrypted":           {text: sealed, passphrase: passphrase(t, "secret")},
		"no passphrase":       {text: sealed, want: keys.ErrLocked},
		"other passphrase":    {text: sealed, passphrase: passphrase(t, "sesame"), want: keys.ErrWrongPassphrase},
		"cut off":             {text: plain[:len(plain)/2], want: keys.ErrNotKey},
		"two halves":          {text: openSSHText(t, mismatched, ""), want: keys.ErrNotKey},
		"ECDSA":               {text: openSSHText(t, otherKind, ""), want: keys.ErrNotKey},
	} {
		got, err := keys.Decode([]byte(c.text), c.passphrase)
		if !errors.Is(err, c.want) || err == nil && got.Text() != want.Text() {
			t.Errorf("%s: want the error %v, got %v and %v", name, c.want, got, err)
		}
	}
}
