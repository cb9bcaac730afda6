package node

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// formerFile has the addresses of the keys that the node has replaced because they were missing, one a line.
const (
	formerFile = "former-addresses.txt"
	maxFormer  = 16
)

// nodeKey is the identity of a node in the forms that libp2p and the chain need.
type nodeKey struct {
	private crypto.PrivKey
	seed    []byte
	address chain.Address

	replaces bool            // it was just made, in a directory that had another
	former   []chain.Address // of formerFile
}

// loadKey returns the node's key. It creates one if the directory has none.
func loadKey(fs vfs.FS, dir string) (nodeKey, error) {
	path := fs.PathJoin(dir, keyFile)
	text, err := readFile(fs, path, maxSecretBytes)
	if errors.Is(err, os.ErrNotExist) {
		return createKey(fs, dir)
	} else if err != nil {
		return nodeKey{}, fmt.Errorf("node key: %w", err)
	}
	key, err := decodeKey(text)
	if err != nil {
		return nodeKey{}, fmt.Errorf("node key %s is damaged: %w; restore the file, or remove the file to give the node a new identity", path, err)
	}
	return newNodeKey(key, readFormer(fs, dir)), nil
}

func newNodeKey(key crypto.PrivKey, former []chain.Address) nodeKey {
	raw, _ := key.Raw() // never fails for Ed25519
	return nodeKey{private: key, seed: raw[:ed25519.SeedSize], address: chain.AddressOf(raw[ed25519.SeedSize:]), former: former}
}

// createKey first notes the address of a lost key, because only the record of votes has it.
func createKey(fs vfs.FS, dir string) (nodeKey, error) {
	key := newNodeKey(generateKey(), readFormer(fs, dir))
	_, noToken := fs.Stat(fs.PathJoin(dir, tokenFile)) // each node writes it, and no backup has it
	votes, _ := (&finalizer.VoteFile{FS: fs, Dir: dir}).Load()
	key.replaces = noToken == nil || votes != nil
	var err error
	if votes != nil && !slices.Contains(key.former, votes.Address) {
		key.former = append(key.former[max(0, len(key.former)-maxFormer+1):], votes.Address)
		var lines []byte
		for _, a := range key.former {
			lines = fmt.Appendln(lines, a)
		}
		err = datadir.Replace(fs, fs.PathJoin(dir, formerFile), lines)
	}
	if err == nil {
		raw, _ := crypto.MarshalPrivateKey(key.private) // never fails for Ed25519
		err = datadir.Replace(fs, fs.PathJoin(dir, keyFile), []byte(base64.StdEncoding.EncodeToString(raw)+"\n"))
	}
	if err != nil {
		return nodeKey{}, fmt.Errorf("node key: %w", err)
	}
	return key, finalizer.NoteNewKey(fs, dir, key.address)
}

// readFormer leaves out what it cannot read: the addresses only serve a warning.
func readFormer(fs vfs.FS, dir string) (former []chain.Address) {
	text, _ := readFile(fs, fs.PathJoin(dir, formerFile), maxSecretBytes)
	for word := range strings.FieldsSeq(string(text)) {
		if a, err := chain.ParseAddress(word); err == nil {
			former = append(former, a)
		}
	}
	return former
}

// Address returns the address of the node that uses a data directory. It creates the node's key
// if there is none.
func Address(cfg Config) (chain.Address, error) {
	s := settings{Config: cfg}
	s.setDefaults()
	if _, missing := s.FS.Stat(s.path(keyFile)); errors.Is(missing, os.ErrNotExist) {
		lock, err := store.LockDir(s.dir, s.FS) // it creates the directory
		if err != nil {
			return "", err
		}
		defer lock.Close()
	}
	key, err := loadKey(s.FS, s.dir)
	return key.address, err
}

func decodeKey(text []byte) (crypto.PrivKey, error) {
	raw, err := base64.StdEncoding.DecodeString(input.Token(string(text)))
	if err != nil {
		return nil, err
	}
	key, err := crypto.UnmarshalPrivateKey(raw)
	if err != nil {
		return nil, err
	} else if key.Type() != crypto.Ed25519 {
		return nil, fmt.Errorf("want an Ed25519 key, got %s", key.Type())
	}
	if halves, _ := key.Raw(); !bytes.Equal(ed25519.NewKeyFromSeed(halves[:ed25519.SeedSize]), halves) {
		return nil, errors.New("its secret and its public half do not belong together")
	}
	return key, nil
}

func generateKey() crypto.PrivKey {
	key, _, _ := crypto.GenerateEd25519Key(rand.Reader) // rand.Reader never fails
	return key
}

// checkFormerValidator fails while a key that the node has replaced is that of a validator.
func checkFormerValidator(n *Node) Check {
	for _, a := range n.key.former {
		if a == n.key.address || n.ledger.Final().Validators[a] == 0 {
			continue
		}
		if _, err := n.cfg.FS.Stat(n.cfg.path(formerFile)); err == nil || n.key.replaces && n.cfg.isDryRun() {
			return failed("identity", fmt.Sprintf("stop the node and restore %s from your copy, or let the other validators replace that address; "+
				"if that validator runs elsewhere, remove %s once this node has started", n.cfg.path(keyFile), n.cfg.path(formerFile)),
				"%s of the validator %s is missing, so this node has another address and does not vote for it", keyFile, a).withCode("validator_key_lost")
		}
	}
	return passed("identity", "no replaced key is that of a validator")
}

// logIdentity warns that the node has lost its key.
func (n *Node) logIdentity() {
	if n.key.replaces {
		n.log.Warn("the node key is missing, so the node gets a new identity", "path", n.cfg.path(keyFile), "fix", "to keep the old one, stop the node and restore the file")
	}
	if c := checkFormerValidator(n); !c.OK && !n.cfg.isDryRun() { // which returns the check itself
		n.log.Warn("this node has lost the key of a validator", "error", c.Detail, "fix", c.Fix)
	}
}
