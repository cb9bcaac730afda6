package keys_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestKeyInAnAgentHasANameButNoSecret(t *testing.T) {
	store, key := keys.Open(filepath.Join(t.TempDir(), "keys")), keys.Generate()
	added, err := store.AddAgent("clerk", key.Address())
	if got, errGet := store.Get(string(key.Address())); err != nil || errGet != nil || got != added || !got.SSHAgent {
		t.Fatalf("got %+v, %v, %v", got, err, errGet)
	}
	if _, err := store.Unlock("clerk", keys.Passphrase{}); !errors.Is(err, keys.ErrInAgent) {
		t.Errorf("unlock: %v", err)
	}
	raw, _ := os.ReadFile(added.File)
	if _, err := keys.Decode(raw, keys.Passphrase{}); !errors.Is(err, keys.ErrNotKey) {
		t.Errorf("decode: %v", err)
	}
	if _, err := store.Add("again", key, keys.Passphrase{}); !errors.Is(err, keys.ErrExists) {
		t.Errorf("add the same key: %v", err)
	}
}
