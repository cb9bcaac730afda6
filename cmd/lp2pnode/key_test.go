package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// ring returns a keyring with unencrypted keys.
func ring(t *testing.T, names ...string) *keyring {
	t.Helper()
	dir := t.TempDir()
	store := keys.Open(filepath.Join(dir, "keys"))
	for _, name := range names {
		if _, err := store.Add(name, keys.Generate(), keys.Passphrase{}); err != nil {
			t.Fatal(err)
		}
	}
	return &keyring{cli: &cli{options: &options{node: node.Config{DataDir: dir}}}}
}

func TestSignerIsTheNamedTheOnlyOrTheDefaultKey(t *testing.T) {
	for want, row := range map[string]struct {
		key   string
		names []string
	}{
		"alice":   {"", []string{"alice"}},
		"default": {"", []string{"alice", "default", "bob"}},
		"bob":     {"bob", []string{"alice", "default", "bob"}},
	} {
		k := ring(t, row.names...)
		chosen, err := k.choose(row.key)
		if err != nil {
			t.Fatal(err)
		}
		key, err := k.unlock(t.Context(), chosen)
		if err != nil {
			t.Fatal(err)
		}
		entry, err := k.choose(string(key.Address()))
		if err != nil || entry.Name != want {
			t.Errorf("want %s, got %s, %v", want, entry.Name, err)
		}
	}
	for want, row := range map[string]struct {
		key   string
		names []string
		usage bool
	}{
		"create one with lp2pnode key new":                             {"", nil, true},
		"name one of your keys: alice, bob (to sign, pass --key NAME)": {"", []string{"alice", "bob"}, true},
		"no such key: carol":                                           {"carol", []string{"alice"}, false},
		"want a key's name":                                            {"../x", []string{"alice"}, true},
	} {
		_, err := ring(t, row.names...).choose(row.key)
		if err == nil || !strings.Contains(err.Error(), want) || errors.As(err, new(usageError)) != row.usage {
			t.Errorf("want %q, wrong usage %v, got %v", want, row.usage, err)
		}
	}
}
