// Package adoption collects the signatures with which the validators adopt new rules (protocol §12.13).
//
// A validator's node keeps its operator's consent, and shows the signature in it to the other validators.
// It uses their signatures only at the moment at which it has fetched them, so an operator can take the
// consent back until the order is sent.
package adoption

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	// FileName is the file of a consent in a data directory. The node removes it when the consent has ended.
	FileName     = "adoption.json"
	maxFileBytes = 4096

	// declinedFile is empty, and exists during a founding whose user wants to keep chain.SlotRules.
	declinedFile = "adoption-declined"
)

// Key is the key of a node.
type Key interface {
	Address() chain.Address
	Sign(ctx context.Context, message []byte) (chain.Signature, error)
}

// consent is an operator's signature for a version of the rules.
type consent struct {
	Founding  bool            `json:"founding,omitzero"` // it ends if a founder has given none
	Quorum    bool            `json:"quorum,omitzero"`   // it also counts in an order that some validators have not signed
	Rules     uint64          `json:"rules"`
	Signature chain.Signature `json:"signature"` // over chain.Rules.AdoptionBytes
}

// holds reports whether c is the signer's consent to a version, among these validators. c may be nil.
func (c *consent) holds(rules *chain.Rules, version uint64, v chain.Validators, signer chain.Address) bool {
	if c == nil || c.Rules != version || v[signer] == 0 {
		return false
	}
	key, err := signer.Key()
	return err == nil && ed25519.Verify(key, rules.AdoptionBytes(version, v), c.Signature[:])
}

// SaveFounding gives a founder's consent to the newest rules, before its node starts for the first time.
// Unlike an operator's consent, it does not wait for a validator that is too old or has declined.
func SaveFounding(ctx context.Context, disk vfs.FS, dir string, rules *chain.Rules, key Key) error {
	signature, err := key.Sign(ctx, rules.AdoptionBytes(chain.PairRules, rules.Params.Validators))
	if err != nil {
		return err
	}
	return save(disk, dir, &consent{Founding: true, Rules: chain.PairRules, Signature: signature})
}

// ForgetFounding undoes SaveFounding before a node starts. It leaves an operator's later consent alone.
func ForgetFounding(disk vfs.FS, dir string) error {
	if c, _ := load(disk, dir); c == nil || !c.Founding { // the node reports damage
		return nil
	}
	return save(disk, dir, nil)
}

// HasDeclined reports whether the user of an unfinished founding has declined the newest rules in an earlier run.
func HasDeclined(disk vfs.FS, dir string) bool {
	_, err := disk.Stat(disk.PathJoin(dir, declinedFile))
	return !errors.Is(err, fs.ErrNotExist) // in doubt, nothing is signed
}

// SetDeclined sets what HasDeclined reports.
func SetDeclined(disk vfs.FS, dir string, declined bool) error {
	path := disk.PathJoin(dir, declinedFile)
	if declined {
		return datadir.Replace(disk, path, nil)
	}
	if err := disk.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// save replaces the consent of a directory, and removes it if c is nil.
func save(disk vfs.FS, dir string, c *consent) error {
	path := disk.PathJoin(dir, FileName)
	if c != nil {
		text, err := canonical.Marshal(c)
		if err != nil {
			return err
		}
		return datadir.Replace(disk, path, append(text, '\n'))
	}
	if err := disk.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return datadir.SyncDir(disk, dir) // or a power failure could bring a withdrawn consent back
}

// load returns the consent of a directory, or nil if it has none.
func load(disk vfs.FS, dir string) (*consent, error) {
	f, err := datadir.OpenRegular(disk, disk.PathJoin(dir, FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxFileBytes)
	if err != nil {
		return nil, err
	}
	c := new(consent)
	if _, err := canonical.FromJSON(text, c); err != nil {
		return nil, err
	}
	if c.Rules <= chain.SlotRules {
		return nil, fmt.Errorf("want rules after %d, got %d", chain.SlotRules, c.Rules)
	}
	return c, nil
}
