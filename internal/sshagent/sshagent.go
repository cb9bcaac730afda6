// Package sshagent signs with Ed25519 keys that an ssh-agent holds.
package sshagent

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// Variable is the environment variable with the path of the agent's socket.
	Variable = "SSH_AUTH_SOCK"

	pipePrefix = `\\.\pipe\`
	// timeout leaves a person the time to confirm a signature.
	timeout = 2 * time.Minute
	// maxMessageBytes is what fits into one request to OpenSSH's agent, which has at most 256 KiB.
	maxMessageBytes = 255 << 10
)

// Key is a key in an agent. It is a crypto.Signer, and safe for concurrent use. Each signature has a
// connection of its own, so the agent may restart.
type Key struct {
	Fingerprint, Comment string // as ssh-add -l shows them

	socket string
	public ssh.PublicKey
	raw    ed25519.PublicKey // nil for a key of another type
}

// Find returns the key with a fingerprint, a comment or an address. socket is the value of Variable.
func Find(ctx context.Context, socket, id string) (*Key, error) {
	all, err := list(ctx, socket)
	if err != nil {
		return nil, err
	}
	var found []*Key
	for _, k := range all {
		if id == k.Fingerprint || id == k.Comment || k.raw != nil && id == string(k.Address()) {
			found = append(found, k)
		}
	}
	switch {
	case len(found) == 0:
		return nil, fmt.Errorf("ssh-agent does not have the key %.100q: load it with ssh-add; ssh-add -l lists the keys", id)
	case len(found) > 1:
		return nil, fmt.Errorf("ssh-agent has %d keys named %.100q: pass the fingerprint that ssh-add -l shows", len(found), id)
	case found[0].raw == nil:
		return nil, fmt.Errorf("the key %.100q in ssh-agent has the type %.60q: make one with ssh-keygen -t ed25519", id, found[0].public.Type())
	}
	return found[0], nil
}

// ByAddress returns the key with an address, without asking the agent whether it has that key.
func ByAddress(socket string, address chain.Address) (*Key, error) {
	raw, err := address.Key()
	if err != nil {
		return nil, err
	}
	public, err := ssh.NewPublicKey(ed25519.PublicKey(raw))
	if err != nil {
		return nil, err
	}
	return &Key{Fingerprint: ssh.FingerprintSHA256(public), socket: socket, public: public, raw: raw}, nil
}

func list(ctx context.Context, socket string) (all []*Key, err error) {
	err = ask(ctx, socket, func(a agent.Agent) error {
		listed, err := a.List()
		for _, l := range listed {
			k := &Key{Fingerprint: ssh.FingerprintSHA256(l), Comment: l.Comment, socket: socket, public: l}
			if parsed, err := ssh.ParsePublicKey(l.Blob); err == nil && parsed.Type() == ssh.KeyAlgoED25519 {
				k.raw = parsed.(ssh.CryptoPublicKey).CryptoPublicKey().(ed25519.PublicKey)
			}
			all = append(all, k)
		}
		if err != nil {
			return fmt.Errorf("ssh-agent does not list its keys: %w; check %s", err, Variable)
		}
		return nil
	})
	return all, err
}

// CheckListed returns an error unless the agent runs and lists the key. Nobody has to confirm that.
func (k *Key) CheckListed(ctx context.Context) error {
	all, err := list(ctx, k.socket)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(listed *Key) bool { return listed.raw.Equal(k.raw) }) {
		return errors.New("ssh-agent does not have the key: unlock it, or load the key again with ssh-add")
	}
	return nil
}

// Address returns the key's address.
func (k *Key) Address() chain.Address { return chain.AddressOf(k.raw) }

// Public implements crypto.Signer.
func (k *Key) Public() crypto.PublicKey { return k.raw }

// Sign implements crypto.Signer. The signature is plain Ed25519.
func (k *Key) Sign(_ io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if opts.HashFunc() != 0 {
		return nil, errors.New("ssh-agent signs whole messages, and no hashes")
	}
	return k.SignContext(context.Background(), message)
}

// SignContext is Sign, but it stops waiting when ctx ends.
func (k *Key) SignContext(ctx context.Context, message []byte) (signature []byte, err error) {
	if len(message) > maxMessageBytes {
		return nil, fmt.Errorf("ssh-agent signs at most %d bytes, and this has %d: record the hash of the data", maxMessageBytes, len(message))
	}
	err = ask(ctx, k.socket, func(a agent.Agent) error {
		signed, err := a.Sign(k.public, message)
		if err != nil {
			return fmt.Errorf("ssh-agent has not signed (%w): unlock it, confirm the use of the key, or load the key again with ssh-add", err)
		}
		signature = signed.Blob
		return nil
	})
	return signature, err
}

// ask calls use with a new connection, which ends with ctx or after the timeout.
func ask(ctx context.Context, socket string, use func(agent.Agent) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if runtime.GOOS == "windows" {
		socket = cmp.Or(socket, pipePrefix+"openssh-ssh-agent")
	}
	var conn io.ReadWriteCloser
	switch {
	case socket == "":
		return fmt.Errorf("%s is not set: start ssh-agent, and load the key with ssh-add", Variable)
	case runtime.GOOS == "windows" && strings.HasPrefix(socket, pipePrefix):
		conn, err = os.OpenFile(socket, os.O_RDWR, 0)
	default:
		conn, err = new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	if err != nil {
		return fmt.Errorf("cannot reach ssh-agent: %w; start it, or correct %s", err, Variable)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	// Without a Close method, the library reads only while it waits for an answer, as a pipe needs.
	err = use(agent.NewClient(struct{ io.ReadWriter }{conn}))
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("ssh-agent at %s has not answered in time: confirm the use of the key, or restart the agent", socket)
	}
	return err
}
