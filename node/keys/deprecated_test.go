package keys_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestDeprecatedMethodsMoveAKeyBetweenStores(t *testing.T) {
	from, to := keys.Open(filepath.Join(t.TempDir(), "a")), keys.Open(filepath.Join(t.TempDir(), "b"))
	from.WorkFactor = 2
	secret, err := keys.NewPassphrase("secret")
	if err != nil {
		t.Fatal(err)
	}
	made, err := from.New("ann", secret)
	if err != nil || !errors.Is(from.Free("ann"), keys.ErrExists) || to.Free("ann") != nil {
		t.Fatalf("want the name in one store, got %v, %v, %v", err, from.Free("ann"), to.Free("ann"))
	}
	text, err := from.Export("ann")
	if err != nil || !keys.Encrypted([]byte(text)) {
		t.Fatalf("want age text, got %q, %v", text, err)
	}
	if got, err := to.Import("ann", []byte(text), secret, keys.Passphrase{}); err != nil || got.Address != made.Address {
		t.Fatalf("want %s, got %s, %v", made.Address, got.Address, err)
	}
	if _, err := to.Export("ann"); !errors.Is(err, keys.ErrNotEncrypted) {
		t.Errorf("want ErrNotEncrypted, got %v", err)
	}
	if keys.Encrypted([]byte(keys.Generate().Text())) {
		t.Error("a plain key counts as encrypted")
	}
}

func TestDeprecatedWriteNewReplacesNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if err := keys.WriteNew(path, []byte("first")); err != nil {
		t.Fatal(err)
	}
	err := keys.WriteNew(path, []byte("second"))
	if got, _ := os.ReadFile(path); !errors.Is(err, keys.ErrExists) || string(got) != "first" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestDeprecatedTextsHaveNoSecret(t *testing.T) {
	k := keys.Generate()
	for _, got := range []string{k.String(), k.GoString(), k.LogValue().String()} {
		if want := "redacted key of " + string(k.Address()); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}
