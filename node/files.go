package node

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/invite"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// The node's own files in its data directory.
const (
	keyFile    = "node.key"     // Ed25519 key, base64 of libp2p's protobuf encoding
	memberFile = "members.json" // the group that the node belongs to; without it, it admits everybody
	tokenFile  = "api.token"    // allows writing through the API, hex
	bansFile   = "bans.json"
	inviteFile = "invitations.json"

	tokenBytes     = 32
	maxSecretBytes = 4096
	maxListBytes   = 1 << 20
)

// loadKey returns the node's key. It creates one if the directory has none.
func loadKey(fs vfs.FS, dir string) (crypto.PrivKey, error) {
	path := fs.PathJoin(dir, keyFile)
	text, err := readFile(fs, path, maxSecretBytes)
	if errors.Is(err, os.ErrNotExist) {
		return createKey(fs, path)
	}
	if err != nil {
		return nil, fmt.Errorf("node key: %w", err)
	}
	key, err := decodeKey(text)
	if err != nil {
		return nil, fmt.Errorf("node key %s is damaged: %w; restore the file, or remove the file to give the node a new identity", path, err)
	}
	return key, nil
}

// Address returns the address of the node that uses a data directory. It creates the node's key
// if there is none.
func Address(cfg Config) (chain.Address, error) {
	s := settings{Config: cfg}
	s.fill()
	if _, missing := s.FS.Stat(s.FS.PathJoin(s.dir, keyFile)); errors.Is(missing, os.ErrNotExist) {
		lock, err := store.LockDir(s.dir, s.FS) // it creates the directory
		if err != nil {
			return "", err
		}
		defer lock.Close()
	}
	key, err := loadKey(s.FS, s.dir)
	if err != nil {
		return "", err
	}
	return addressOf(key)
}

func addressOf(key crypto.PrivKey) (chain.Address, error) {
	public, err := key.GetPublic().Raw()
	if err != nil {
		return "", fmt.Errorf("public key: %w", err)
	}
	return chain.AddressOf(public), nil
}

func decodeKey(text []byte) (crypto.PrivKey, error) {
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}
	key, err := crypto.UnmarshalPrivateKey(raw)
	if err == nil && key.Type() != crypto.Ed25519 {
		err = fmt.Errorf("want an Ed25519 key, got %s", key.Type())
	}
	return key, err
}

func createKey(fs vfs.FS, path string) (crypto.PrivKey, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate node key: %w", err)
	}
	raw, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode node key: %w", err)
	}
	return key, store.WriteFile(fs, path, []byte(base64.StdEncoding.EncodeToString(raw)+"\n"))
}

// loadToken returns the API token. It creates one if the directory has none.
func loadToken(fs vfs.FS, dir string) (string, error) {
	token, err := ReadToken(fs, dir)
	if errors.Is(err, os.ErrNotExist) {
		raw := make([]byte, tokenBytes)
		_, _ = rand.Read(raw) // never fails
		token = hex.EncodeToString(raw)
		return token, store.WriteFile(fs, fs.PathJoin(dir, tokenFile), []byte(token+"\n"))
	}
	return token, err
}

// ReadToken returns the API token of a data directory. It returns nothing from a file that has
// anything else. The error matches os.ErrNotExist if the directory has no token.
func ReadToken(fs vfs.FS, dir string) (string, error) {
	path := fs.PathJoin(dir, tokenFile)
	text, err := readFile(fs, path, maxSecretBytes)
	if err != nil {
		return "", fmt.Errorf("api token: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if raw, err := hex.DecodeString(token); err != nil || len(raw) != tokenBytes {
		return "", fmt.Errorf("api token %s is damaged: want %d hex digits; remove the file and the node creates a new one", path, 2*tokenBytes)
	}
	return token, nil
}

// loadList returns a list that the node keeps in its data directory. If the file is damaged, the
// node starts without it and keeps the file under another name.
func loadList[T any](fs vfs.FS, dir, file string, log *slog.Logger, decode func([]byte) ([]T, error)) []T {
	path := fs.PathJoin(dir, file)
	raw, err := readFile(fs, path, maxListBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var list []T
	if err == nil {
		list, err = decode(raw)
	}
	if err != nil {
		aside := path + ".damaged"
		log.Warn("a list of the node is damaged; starting without it", "path", path, "kept as", aside, "error", errors.Join(err, fs.Rename(path, aside)))
		return nil
	}
	return list
}

// saveList replaces such a list.
func saveList[T any](fs vfs.FS, dir, file string, list []T) error {
	raw, err := json.Marshal(list, jsontext.WithIndent("  "))
	if err != nil {
		return fmt.Errorf("encode %s: %w", file, err)
	}
	return store.WriteFile(fs, fs.PathJoin(dir, file), append(raw, '\n'))
}

func decodeInvitations(raw []byte) ([]invite.Invitation, error) {
	var list []invite.Invitation
	if err := json.Unmarshal(raw, &list, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(list) > invite.MaxInvitations {
		return nil, fmt.Errorf("want at most %d invitations, got %d", invite.MaxInvitations, len(list))
	}
	for _, i := range list {
		if err := i.ID.Validate(); err != nil {
			return nil, fmt.Errorf("invalid invitation: %w", err)
		}
	}
	return list, nil
}

func decodeBans(raw []byte) ([]reputation.Ban, error) {
	var bans []reputation.Ban
	if err := json.Unmarshal(raw, &bans, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(bans) > reputation.MaxBans {
		return nil, fmt.Errorf("want at most %d bans, got %d", reputation.MaxBans, len(bans))
	}
	for _, b := range bans {
		if b.ID.Validate() != nil || len(b.Detail) > reputation.MaxDetail || len(b.Reason) > reputation.MaxDetail || b.Times < 0 || b.Until.Before(b.Since) {
			return nil, fmt.Errorf("invalid ban of %q", b.ID)
		}
	}
	return bans, nil
}

// readFile returns the content of a regular file of at most so many bytes.
func readFile(fs vfs.FS, path string, limit int64) ([]byte, error) {
	f, err := store.OpenRegular(fs, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("larger than %d bytes", limit)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return raw, nil
}
