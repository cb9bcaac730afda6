package keys_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func newStore(t testing.TB) *keys.Store {
	t.Helper()
	return openFast(filepath.Join(t.TempDir(), "data", "keys"))
}

func mustNew(t testing.TB, s *keys.Store, name, words string) keys.Entry {
	t.Helper()
	var p keys.Passphrase
	if words != "" {
		p = passphrase(t, words)
	}
	entry, err := s.Add(name, keys.Generate(), p)
	if err != nil {
		t.Fatal(err)
	}
	return entry
}

func TestEncryptedKeyNeedsItsPassphrase(t *testing.T) {
	s := newStore(t)
	want := mustNew(t, s, "alice", "secret")
	for _, id := range []string{"alice", string(want.Address)} {
		k, err := s.Unlock(id, passphrase(t, "secret"))
		if err != nil || k.Address() != want.Address {
			t.Errorf("%s: want the key of %s, got %v, %v", id, want.Address, k, err)
		}
		if _, err := s.Unlock(id, passphrase(t, "Secret")); !errors.Is(err, keys.ErrWrongPassphrase) || err.Error() != "key alice: wrong passphrase" {
			t.Errorf("%s: want %v, got %v", id, keys.ErrWrongPassphrase, err)
		}
		if _, err := s.Unlock(id, keys.Passphrase{}); !errors.Is(err, keys.ErrLocked) {
			t.Errorf("%s: want %v, got %v", id, keys.ErrLocked, err)
		}
	}
	k, err := s.Unlock("alice", passphrase(t, "secret"))
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(want.File)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(raw, []byte(k.Text())) || !bytes.Contains(raw, []byte(want.Address)) {
		t.Errorf("want the address unencrypted and the key encrypted, got %s", raw)
	}
}

func TestUnencryptedKeyIgnoresPassphrase(t *testing.T) {
	s := newStore(t)
	want := mustNew(t, s, "bob", "")
	for _, p := range []keys.Passphrase{{}, passphrase(t, "whatever")} {
		if k, err := s.Unlock("bob", p); err != nil || k.Address() != want.Address {
			t.Errorf("want the key of %s, got %v, %v", want.Address, k, err)
		}
	}
	if want.Age != "" {
		t.Error("an unencrypted key has age text")
	}
}

func TestListAndGetAgree(t *testing.T) {
	s := newStore(t)
	if entries, errs := s.List(); entries != nil || errs != nil {
		t.Errorf("no directory: want no entries, got %v, %v", entries, errs)
	}
	want := []keys.Entry{mustNew(t, s, "alice", "secret"), mustNew(t, s, "bob-2", ""), mustNew(t, s, "c_3", "secret")}
	entries, errs := s.List()
	if fmt.Sprint(entries) != fmt.Sprint(want) || errs != nil {
		t.Errorf("want %v, got %v, %v", want, entries, errs)
	}
	for i, e := range want {
		if e.Encrypted != (i != 1) || e.File != filepath.Join(s.Dir(), e.Name+".json") {
			t.Errorf("want encrypted %t and the file of %s, got %+v", i != 1, e.Name, e)
		}
		for _, id := range []string{e.Name, string(e.Address)} {
			if got, err := s.Get(id); err != nil || got != e {
				t.Errorf("%s: want %v, got %v, %v", id, e, got, err)
			}
		}
	}
	unknown := chain.AddressOf(make([]byte, 32))
	for _, id := range []string{"nobody", string(unknown)} {
		if _, err := s.Get(id); !errors.Is(err, keys.ErrNotFound) || !strings.Contains(err.Error(), id) {
			t.Errorf("want %v with %s, got %v", keys.ErrNotFound, id, err)
		}
	}
}

func TestNewKeyIsReadableOnlyByOwner(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no permission bits")
	}
	s := newStore(t)
	entry := mustNew(t, s, "alice", "")
	for path, want := range map[string]os.FileMode{entry.File: 0o600, s.Dir(): 0o700, filepath.Dir(s.Dir()): 0o700} {
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: want mode %o, got %v, %v", path, want, info.Mode(), err)
		}
	}
	left, err := os.ReadDir(s.Dir())
	if err != nil || len(left) != 1 {
		t.Errorf("want one file, got %v, %v", left, err)
	}
}

func TestPermissionsForOthersAreRejected(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no permission bits")
	}
	for _, row := range []struct {
		dir  bool
		mode os.FileMode
		fix  string
	}{{false, 0o640, "chmod 600"}, {false, 0o602, "chmod 600"}, {true, 0o750, "chmod 700"}, {true, 0o701, "chmod 700"}} {
		s := newStore(t)
		entry := mustNew(t, s, "alice", "secret")
		path := entry.File
		if row.dir {
			path = s.Dir()
		}
		if err := os.Chmod(path, row.mode); err != nil {
			t.Fatal(err)
		}
		_, get := s.Get("alice")
		_, find := s.Get(string(entry.Address))
		_, unlock := s.Unlock("alice", passphrase(t, "secret"))
		entries, list := s.List()
		for name, err := range map[string]error{"get": get, "find": find, "unlock": unlock, "list": errors.Join(list...)} {
			if !errors.Is(err, keys.ErrPermissions) || !strings.Contains(err.Error(), row.fix+" "+path) {
				t.Errorf("%s with mode %o: want %v with %q, got %v", name, row.mode, keys.ErrPermissions, row.fix, err)
			}
		}
		if len(entries) != 0 {
			t.Errorf("mode %o: want no entries, got %v", row.mode, entries)
		}
		if _, err := s.Add("bob", keys.Generate(), keys.Passphrase{}); row.dir != errors.Is(err, keys.ErrPermissions) {
			t.Errorf("mode %o: got %v from New", row.mode, err)
		}
	}
}

func TestDamagedKeyFileIsNamedInError(t *testing.T) {
	s := newStore(t)
	good := mustNew(t, s, "good", "")
	alice, bob := mustNew(t, s, "alice", "secret"), mustNew(t, s, "bob", "")
	swap := func(path, old, new string) {
		raw, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, bytes.Replace(raw, []byte(old), []byte(new), 1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	swap(alice.File, "BEGIN AGE", "BEGIN")
	swap(bob.File, string(bob.Address), string(good.Address))
	for name, raw := range map[string]string{"empty": "", "cut": `{"address":`, "Not A Name": "{}", ".hidden": "no key of ours"} {
		if err := os.WriteFile(filepath.Join(s.Dir(), name+".json"), []byte(raw), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, detail := range map[string]string{"bob": "belongs to another", "empty": "not JSON", "cut": "not JSON"} {
		_, err := s.Get(name)
		if !errors.Is(err, keys.ErrDamaged) || !strings.Contains(err.Error(), detail) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: want %v in one line with %q, got %v", name, keys.ErrDamaged, detail, err)
		}
	}
	if _, err := s.Unlock("alice", passphrase(t, "secret")); !errors.Is(err, keys.ErrDamaged) || !strings.Contains(err.Error(), alice.File) {
		t.Errorf("want %v with the file's name, got %v", keys.ErrDamaged, err)
	}
	entries, errs := s.List()
	if len(entries) != 2 || entries[0].File != alice.File || entries[0].Address != alice.Address || !entries[0].Encrypted || entries[1] != good {
		t.Errorf("want the readable entries, got %v", entries)
	}
	if len(errs) != 4 {
		t.Errorf("want four errors, got %v", errs)
	}
	for _, err := range errs {
		if !errors.Is(err, keys.ErrDamaged) {
			t.Errorf("want %v, got %v", keys.ErrDamaged, err)
		}
	}
}

// TestReplacedAddressIsDetected matters because an attacker who can write the file could
// otherwise receive payments to the key.
func TestReplacedAddressIsDetected(t *testing.T) {
	s := newStore(t)
	alice, mallory := mustNew(t, s, "alice", "secret"), mustNew(t, s, "mallory", "")
	raw, err := os.ReadFile(alice.File)
	if err != nil {
		t.Fatal(err)
	}
	raw = bytes.Replace(raw, []byte(alice.Address), []byte(mallory.Address), 1)
	if err := os.WriteFile(alice.File, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Unlock("alice", passphrase(t, "secret")); !errors.Is(err, keys.ErrDamaged) {
		t.Errorf("want %v, got %v", keys.ErrDamaged, err)
	}
}

func TestKeysAreNeverOverwritten(t *testing.T) {
	s := newStore(t)
	alice := mustNew(t, s, "alice", "")
	before, err := os.ReadFile(alice.File)
	if err != nil {
		t.Fatal(err)
	}
	_, again := s.Add("alice", keys.Generate(), keys.Passphrase{})
	same, err := s.Unlock("alice", keys.Passphrase{})
	if err != nil {
		t.Fatal(err)
	}
	_, twice := s.Add("twin", same, keys.Passphrase{})
	for name, err := range map[string]error{"new": again, "another name": twice, "free": s.CheckName("alice")} {
		if !errors.Is(err, keys.ErrExists) || !strings.Contains(err.Error(), "alice") {
			t.Errorf("%s: want %v with alice's name, got %v", name, keys.ErrExists, err)
		}
	}
	after, err := os.ReadFile(alice.File)
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("want the key file unchanged, got other content or %v", err)
	}
	if left, err := os.ReadDir(s.Dir()); err != nil || len(left) != 1 {
		t.Errorf("want one file, got %v, %v", left, err)
	}
}

func TestConcurrentNewCreatesOneKey(t *testing.T) {
	s := newStore(t)
	made := make([]error, 8)
	addresses := make([]chain.Address, len(made))
	var all sync.WaitGroup
	for i := range made {
		all.Go(func() {
			var entry keys.Entry
			entry, made[i] = s.Add("alice", keys.Generate(), keys.Passphrase{})
			addresses[i] = entry.Address
		})
	}
	all.Wait()
	stored, err := s.Get("alice")
	if err != nil {
		t.Fatal(err)
	}
	created := 0
	for i, err := range made {
		if err == nil {
			created++
			if addresses[i] != stored.Address {
				t.Errorf("got address %s, want %s from the store", addresses[i], stored.Address)
			}
		} else if !errors.Is(err, keys.ErrExists) {
			t.Errorf("want %v, got %v", keys.ErrExists, err)
		}
	}
	if created != 1 {
		t.Errorf("want one new key, got %d", created)
	}
}

func TestNamesCannotContainPaths(t *testing.T) {
	s := newStore(t)
	for _, name := range []string{"", ".", "..", "../x", "a/b", "a.b", "-x", "_x", "A", "ä", "a b", "a\x00", strings.Repeat("a", 65)} {
		_, made := s.Add(name, keys.Generate(), keys.Passphrase{})
		_, got := s.Get(name)
		for _, err := range []error{made, got} {
			if !errors.Is(err, keys.ErrName) || strings.Contains(err.Error(), "\x00") {
				t.Errorf("%q: want %v, got %v", name, keys.ErrName, err)
			}
		}
	}
	for _, name := range []string{"a", "0", "a-_9", strings.Repeat("a", 64)} {
		mustNew(t, s, name, "")
	}
}

func TestPassphraseFileMustBeOnePrivateLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passphrase")
	for text, want := range map[string]string{"secret": "secret", "secret\n": "secret", " se cret \r\n": " se cret ", strings.Repeat("x", 1024) + "\r\n": strings.Repeat("x", 1024)} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if p, err := keys.ReadPassphrase(path); err != nil || !p.Equal(passphrase(t, want)) {
			t.Errorf("%q: want %q, got another passphrase or %v", text, want, err)
		}
	}
	for text, detail := range map[string]string{"": "empty", "\n": "empty", "a\nb\n": "one line", strings.Repeat("x", 1025): "at most", strings.Repeat("x", 4096): "at most"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := keys.ReadPassphrase(path); err == nil || !strings.Contains(err.Error(), detail) || !strings.Contains(err.Error(), path) {
			t.Errorf("%d bytes: want an error with the path and %q, got %v", len(text), detail, err)
		}
	}
	if runtime.GOOS == "windows" {
		return // It has no permission bits.
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.ReadPassphrase(path); !errors.Is(err, keys.ErrPermissions) || !strings.Contains(err.Error(), "chmod 600 "+path) {
		t.Errorf("want %v with the fix, got %v", keys.ErrPermissions, err)
	}
}
