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

func TestFileWithOnlyAMarkOpensItsKey(t *testing.T) {
	mark, path := "\uFEFF", filepath.Join(t.TempDir(), "passphrase")
	old, _ := encrypt(Generate(), Passphrase{text: &mark}, 1)
	if err := os.WriteFile(path, []byte(mark+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	file, _ := ReadPassphrase(path)
	if _, err := Decode([]byte(old), file); err != nil || file.IsText() {
		t.Errorf("got %v, and a text: %t", err, file.IsText())
	}
}

func TestPassphraseFileKeepsEveryCharacter(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passphrase")
	for _, row := range []struct {
		content, want string
		isText        bool
	}{
		{"\uFEFF\uFEFF\uFEFFhorse\r\n", "horse", true},
		{"\xff\xfe\xff\xfe\xff\xfeh\x00o\x00\r\x00\n\x00", "ho", true},
		{"\xff\xfe\x00\xd8random", "\xff\xfe\x00\xd8random", false},
		{"h\x00o\x00", "h\x00o\x00", false},
	} {
		if err := os.WriteFile(path, []byte(row.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ReadPassphrase(path)
		if err != nil {
			t.Fatalf("%q: %v", row.content, err)
		}
		if *got.text != row.want || got.IsText() != row.isText {
			t.Errorf("%q: want %q, got %q, and a text: %t", row.content, row.want, *got.text, got.IsText())
		}
	}
}
