package node

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/node/invite"
	"github.com/lp2pnode/lp2pnode/node/newfile"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// GenesisFile is the name of the file in a data directory or backup that has the
// chain's parameters, as --genesis takes them.
const GenesisFile = "genesis.json"

// The other files beside the store.
const (
	keyFile    = "node.key"     // Ed25519 key, base64 of libp2p's protobuf encoding
	memberFile = "members.json" // the group that the node belongs to
	tokenFile  = "api.token"    // allows writing through the API, hex
	backupFile = "backup.json"  // describes a backup
	bansFile   = "bans.json"
	inviteFile = "invitations.json"

	tokenBytes     = 32
	maxSecretBytes = 4096
	maxListBytes   = 1 << 20
)

// ReadGenesis returns the parameters of the chain that a data directory or backup keeps. The
// error matches os.ErrNotExist if the directory has none.
func ReadGenesis(fs vfs.FS, dir string) (chain.Params, error) {
	path := fs.PathJoin(dir, GenesisFile)
	raw, err := readFile(fs, path, chain.MaxParamsBytes)
	if err != nil {
		return chain.Params{}, err
	}
	params, err := chain.ParseParams(raw)
	if err != nil {
		return chain.Params{}, fmt.Errorf("%s is damaged: %w (copy it from another machine of this chain)", path, err)
	}
	return params, nil
}

func writeGenesis(fs vfs.FS, dir string, rules *chain.Rules) error {
	return newfile.Replace(fs, fs.PathJoin(dir, GenesisFile), append(rules.Params.Canonical(), '\n'))
}

// nodeKey is the identity of a node in the forms that libp2p and the chain need.
type nodeKey struct {
	private crypto.PrivKey
	seed    []byte
	address chain.Address
}

// loadKey returns the node's key. It creates one if the directory has none.
func loadKey(fs vfs.FS, dir string) (nodeKey, error) {
	path := fs.PathJoin(dir, keyFile)
	text, err := readFile(fs, path, maxSecretBytes)
	isNew := errors.Is(err, os.ErrNotExist)
	if isNew {
		raw, _ := crypto.MarshalPrivateKey(generateKey()) // never fails for Ed25519
		text = []byte(base64.StdEncoding.EncodeToString(raw) + "\n")
		err = newfile.Replace(fs, path, text)
	}
	if err != nil {
		return nodeKey{}, fmt.Errorf("node key: %w", err)
	}
	key, err := decodeKey(text)
	if err != nil {
		return nodeKey{}, fmt.Errorf("node key %s is damaged: %w; restore the file, or remove the file to give the node a new identity", path, err)
	}
	raw, err := key.Raw()
	address := chain.AddressOf(raw[ed25519.SeedSize:])
	if err == nil && isNew {
		err = finalizer.NoteNewKey(fs, dir, address)
	}
	return nodeKey{key, raw[:ed25519.SeedSize], address}, err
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
	if err == nil && key.Type() != crypto.Ed25519 {
		err = fmt.Errorf("want an Ed25519 key, got %s", key.Type())
	}
	return key, err
}

func generateKey() crypto.PrivKey {
	key, _, _ := crypto.GenerateEd25519Key(rand.Reader) // rand.Reader never fails
	return key
}

// loadToken returns the API token. It creates one if the directory has none.
func loadToken(fs vfs.FS, dir string) (string, error) {
	token, err := ReadToken(fs, dir)
	if errors.Is(err, os.ErrNotExist) {
		raw := make([]byte, tokenBytes)
		_, _ = rand.Read(raw) // never fails
		token = hex.EncodeToString(raw)
		return token, newfile.Replace(fs, fs.PathJoin(dir, tokenFile), []byte(token+"\n"))
	}
	return token, err
}

// ReadToken returns the API token of a data directory. It never returns other content
// of the file. The error matches os.ErrNotExist if the directory has no token.
func ReadToken(fs vfs.FS, dir string) (string, error) {
	path := fs.PathJoin(dir, tokenFile)
	text, err := readFile(fs, path, maxSecretBytes)
	if err != nil {
		return "", fmt.Errorf("api token: %w", err)
	}
	token := input.Token(string(text))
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

// saveList replaces a list in the data directory.
func saveList[T any](fs vfs.FS, dir, file string, list []T) error {
	raw, err := json.Marshal(list, jsontext.WithIndent("  "))
	if err != nil {
		return fmt.Errorf("encode %s: %w", file, err)
	}
	return newfile.Replace(fs, fs.PathJoin(dir, file), append(raw, '\n'))
}

// decodeList decodes a JSON array of at most limit valid entries.
func decodeList[T any](raw []byte, limit int, invalid func(T) bool) ([]T, error) {
	var list []T
	if err := json.Unmarshal(raw, &list, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(list) > limit {
		return nil, fmt.Errorf("want at most %d entries, got %d", limit, len(list))
	}
	if i := slices.IndexFunc(list, invalid); i >= 0 {
		return nil, fmt.Errorf("entry %d is invalid", i+1)
	}
	return list, nil
}

func decodeInvitations(raw []byte) ([]invite.Invitation, error) {
	return decodeList(raw, invite.MaxInvitations, func(i invite.Invitation) bool { return i.ID.Validate() != nil })
}

func decodeBans(raw []byte) ([]reputation.Ban, error) {
	bans, err := decodeList(unwrapLegacyBans(raw), reputation.MaxBans, func(b reputation.Ban) bool {
		return b.ID.Validate() != nil || max(len(b.Detail), len(b.Reason)) > reputation.MaxDetail || b.Times < 0 || b.Until.Before(b.Since)
	})
	for i, b := range bans {
		bans[i].Reason = cmp.Or(legacyReasons[b.Reason], b.Reason)
	}
	return bans, err
}

// readFile returns the text of a regular file of at most limit bytes.
func readFile(fs vfs.FS, path string, limit int64) ([]byte, error) {
	f, err := newfile.OpenRegular(fs, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := input.ReadAll(f, limit)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return raw, nil
}
