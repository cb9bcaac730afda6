package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// adminKey is the name of an organisation's administration key.
const adminKey = "admin"

// firstKeys makes the administration key of a new organisation, and its first writer. Both get one
// passphrase. It uses the keys of these names if they exist, so a command can be repeated.
type firstKeys struct {
	keyring
	elsewhere chain.Address // --administrator

	admin  *signingKey     // once it is unlocked
	secret keys.Passphrase // of admin
}

// administrator returns the address of the administration key. It makes the key if there is none.
func (k *firstKeys) administrator(ctx context.Context) (chain.Address, error) {
	if k.elsewhere != "" {
		return k.elsewhere, nil
	}
	entry, err := k.store().Get(adminKey)
	if !errors.Is(err, keys.ErrNotFound) {
		return entry.Address, err
	}
	names := adminKey
	if _, err := k.store().Get(defaultKey); errors.Is(err, keys.ErrNotFound) {
		names += " and key " + defaultKey
	}
	if k.secret, err = k.newPassphrase(ctx, names); err != nil {
		return "", err
	}
	key := keys.Generate()
	k.admin = &signingKey{signer: key.Private(), address: key.Address()}
	entry, err = k.store().Add(adminKey, key, k.secret)
	return entry.Address, err
}

// unlockAdministrator returns the administration key with this address. It asks at most once.
func (k *firstKeys) unlockAdministrator(ctx context.Context, address chain.Address) (key signingKey, err error) {
	if k.admin != nil {
		return *k.admin, nil
	}
	entry, err := k.store().Get(string(address))
	if err == nil && entry.Encrypted {
		k.secret, err = k.passphrase(ctx, "Passphrase of key "+entry.Name+": ")
	}
	if err != nil {
		return key, err
	}
	if key, err = k.openWithSecret(ctx, entry); err == nil {
		k.admin = &key
	}
	return key, err
}

// saveFirstWriter saves the order that adds the key default, which the node then submits. It does
// nothing if the administration key is on another machine.
func (k *firstKeys) saveFirstWriter(ctx context.Context, rules *chain.Rules, organisation string, administrator chain.Address) error {
	if k.elsewhere != "" {
		return nil
	}
	admin, err := k.unlockAdministrator(ctx, administrator)
	if errors.Is(err, keys.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	writer, err := k.firstWriter(ctx, admin)
	if err != nil || writer.Address() == administrator { // which writes anyway
		return err
	}
	return founding.SaveFirstWriter(vfs.Default, k.options.node.DataDir, rules, organisation, admin.signer, writer.signer)
}

// firstWriter returns the key default. It makes the key if there is none.
func (k *firstKeys) firstWriter(ctx context.Context, admin signingKey) (none signingKey, err error) {
	entry, err := k.store().Get(defaultKey)
	if err == nil {
		return k.openWithSecret(ctx, entry)
	} else if !errors.Is(err, keys.ErrNotFound) {
		return none, err
	}
	if admin.inAgent { // so it has no passphrase to share
		if k.secret, err = k.newPassphrase(ctx, defaultKey); err != nil {
			return none, err
		}
	}
	key := keys.Generate()
	_, err = k.store().Add(defaultKey, key, k.secret)
	return inMemory(key, err)
}

// openWithSecret is like open, but tries the passphrase of the administration key first.
func (k *firstKeys) openWithSecret(ctx context.Context, entry keys.Entry) (signingKey, error) {
	key, err := inMemory(k.store().Unlock(entry.Name, k.secret))
	if errors.Is(err, keys.ErrInAgent) || entry.Name == defaultKey && (errors.Is(err, keys.ErrLocked) || errors.Is(err, keys.ErrWrongPassphrase)) {
		return k.open(ctx, entry) // the user has made it earlier
	}
	return key, err
}

// awaitFirstWriter waits while the node of the data directory has yet to get a key admitted.
func (s *sender) awaitFirstWriter(ctx context.Context, key chain.Address) error {
	dir := cmp.Or(s.keys.options.location.NodeKeys, s.keys.options.node.DataDir)
	slow := time.AfterFunc(silentFor, func() {
		s.keys.progress("").note("waiting for the final block that admits this key; lp2pnode status says what the node waits for (a new organisation first needs lp2pnode approve of the validators)")
	})
	defer slow.Stop()
	for tick := time.Tick(100 * time.Millisecond); dir != ""; {
		if _, writer, _ := founding.FirstWriter(vfs.Default, dir); writer != key { // the node reports damage
			break
		}
		status, err := s.node.Status(ctx)
		if err != nil || status.Final == nil {
			return err
		}
		if account, err := s.node.Account(ctx, key); err != nil || account.Organisation != "" && account.Writer.Added <= status.Final.Height {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the first writer: %w", ctx.Err())
		case <-tick:
		}
	}
	return nil
}
