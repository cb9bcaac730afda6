package keys

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestMarkedPassphraseFileOpensOldKeysAndMakesCleanOnes(t *testing.T) {
	key, path := Generate(), filepath.Join(t.TempDir(), "passphrase")
	typed, _ := NewPassphrase("horse")
	for content, released := range map[string]string{ // what the releases took from it
		"\uFEFFhorse\r\n":                   "\uFEFFhorse",
		"\xff\xfeh\x00o\x00r\x00s\x00e\x00": "\xff\xfeh\x00o\x00r\x00s\x00e\x00",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := ReadPassphrase(path)
		if err != nil {
			t.Fatal(err)
		}
		old, _ := encrypt(key, Passphrase{text: &released}, 1)
		fresh, _ := encrypt(key, file, 1)
		_, oldErr := Decode([]byte(old), file)
		_, typedErr := Decode([]byte(fresh), typed)
		if err := errors.Join(oldErr, typedErr); err != nil {
			t.Errorf("%q: %v", content, err)
		}
		other, _ := NewPassphrase("\uFEFFhouse")
		if _, err := Decode([]byte(old), other); !errors.Is(err, ErrWrongPassphrase) {
			t.Errorf("other words: got %v", err)
		}
	}
}
