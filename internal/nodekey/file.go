package nodekey

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"

	libp2p "github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/internal/sshagent"
)

// The file node.key has one line. For a key in memory, that is the base64 of libp2p's protobuf encoding. For an
// external key, it is "external:ADDRESS:SECRET:CHECKSUM". Releases without external keys refuse that line and
// leave it alone, whereas they would replace a missing file with a new identity.
const externalPrefix = "external:"

var (
	// ErrOtherKey means that a signer does not have the key that the file names.
	ErrOtherKey = errors.New("the signer has another key")
	// ErrNotMoved means that the file still has the private key of a signer.
	ErrNotMoved = errors.New("the file still has the private key")
)

// DamagedError means that the content of node.key is neither a key nor the name of one.
type DamagedError struct{ Err error }

func (e *DamagedError) Error() string { return e.Err.Error() }
func (e *DamagedError) Unwrap() error { return e.Err }

// New returns the key of a signer with a new secret, or a new key in memory if s is nil.
func New(s crypto.Signer) (*Key, error) {
	secret := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(secret) // never fails
	if s == nil {
		return InMemory(ed25519.NewKeyFromSeed(secret)), nil
	}
	return External(s, secret)
}

// secretMessage is signed to derive a secret. Like probe, it is not the form of anything that a peer can have signed.
const secretMessage = "lp2pnode derives its local secret"

// FromSigner returns the key of a signer, and fails if the signer does not work. The secret is derived from a
// signature, so a node that has lost its directory still recognises its backups, unless the signer is one of the
// few that randomise Ed25519.
func FromSigner(ctx context.Context, s crypto.Signer) (*Key, error) {
	key, err := External(s, nil)
	if err != nil {
		return nil, err
	}
	signature, err := key.Sign(ctx, []byte(secretMessage))
	if err != nil {
		return nil, err
	}
	secret := sha256.Sum256(signature[:])
	key.secret = secret[:]
	return key, nil
}

// Encode returns the content of node.key.
func (k *Key) Encode() []byte {
	if k.external != nil {
		return []byte(externalLine(k.address, k.secret) + "\n")
	}
	raw, _ := libp2p.MarshalPrivateKey(k.Libp2p()) // never fails for Ed25519
	return []byte(base64.StdEncoding.EncodeToString(raw) + "\n")
}

func externalLine(address chain.Address, secret []byte) string {
	line := fmt.Sprintf("%s%s:%x", externalPrefix, address, secret)
	return fmt.Sprintf("%s:%08x", line, crc32.ChecksumIEEE([]byte(line)))
}

// IsExternal reports whether the content of node.key only names its key.
func IsExternal(text []byte) bool {
	return strings.HasPrefix(input.Token(string(text)), externalPrefix)
}

// Decode reads the content of node.key, and asks no signer. An external key signs with s, or with ssh-agent
// if s is nil. If s does not fit the file, the error matches ErrOtherKey or ErrNotMoved.
func Decode(text []byte, s crypto.Signer) (*Key, error) {
	decode := decodePrivate
	if IsExternal(text) {
		decode = decodeExternal
	}
	key, err := decode(input.Token(string(text)))
	switch {
	case err != nil:
		return nil, &DamagedError{err}
	case s == nil:
		return key, nil
	}
	switch address, err := signer.Address(s); {
	case err != nil:
		return nil, err
	case address != key.address:
		return nil, fmt.Errorf("this node is %s, but %w, %s", key.address, ErrOtherKey, address)
	case key.external == nil:
		return nil, ErrNotMoved
	}
	return External(s, key.secret)
}

func decodeExternal(line string) (*Key, error) {
	fields := strings.SplitN(line, ":", 4)
	if len(fields) != 4 {
		return nil, errors.New("it names an external key, but is incomplete")
	}
	address := chain.Address(fields[1])
	secret, _ := hex.DecodeString(fields[2]) // the comparison finds a fault
	if len(secret) != ed25519.SeedSize || line != externalLine(address, secret) {
		return nil, errors.New("it names an external key, but its checksum is wrong")
	}
	inAgent, err := sshagent.ByAddress(os.Getenv(sshagent.Variable), address)
	if err != nil {
		return nil, err
	}
	return External(inAgent, secret)
}

func decodePrivate(line string) (*Key, error) {
	switch {
	case line == "":
		return nil, errors.New("it is empty")
	case strings.Trim(line, "\x00") == "":
		return nil, errors.New("it has only zero bytes, as a power cut can leave them")
	case strings.HasPrefix(line, "-----BEGIN"), strings.HasPrefix(line, "ssh-"):
		return nil, errors.New("it has a key in the format of OpenSSH or PEM, which a node can use only through ssh-agent")
	}
	raw, err := base64.StdEncoding.DecodeString(line)
	if err != nil {
		return nil, errors.New("it is cut off or has other text: want one line of base64")
	}
	key, err := libp2p.UnmarshalPrivateKey(raw)
	if err != nil {
		return nil, errors.New("it is cut off, or is not a private key of libp2p")
	} else if key.Type() != libp2p.Ed25519 {
		return nil, fmt.Errorf("want an Ed25519 key, got %s", key.Type())
	}
	halves, _ := key.Raw() // never fails for Ed25519
	if !bytes.Equal(ed25519.NewKeyFromSeed(halves[:ed25519.SeedSize]), halves) {
		return nil, errors.New("its secret and its public half do not belong together")
	}
	return InMemory(halves), nil
}
