package stricttext_test

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

func decode(raw io.Reader) (string, error) {
	text, err := stricttext.Decode(bufio.NewReader(raw))
	if err != nil {
		return "", err
	}
	all, err := io.ReadAll(text)
	return string(all), err
}

func TestOnlyUTF16WithAMarkIsDecoded(t *testing.T) {
	for raw, want := range map[string]string{
		"\xff": "\xff", "a\x00b\x00": "a\x00b\x00", "\uFEFFa": "\uFEFFa", "\xff\xfe": "", "\xff\xfea\x00\xff\xfe": "a\uFEFF",
		"\xfe\xff\xd8\x3d\xde\x00": "\U0001F600", "\xfe\xff\x00\x00": "\x00", "\xff\xfe\xfd\xff": "\uFFFD",
		strings.Repeat("\xfe\xff", 4) + "\x00a": "a",
		strings.Repeat("\xfe\xff", 5) + "\x00a": "\uFEFFa",
	} {
		if got, err := decode(iotest.OneByteReader(strings.NewReader(raw))); got != want || err != nil {
			t.Errorf("%q: want %q, got %q, %v", raw, want, got, err)
		}
	}
}

func TestTextLosesUpToFourMarksInEachEncoding(t *testing.T) {
	for raw, want := range map[string]string{
		"": "", "\uFEFF\xff\xfe": "\xff\xfe",
		strings.Repeat("\uFEFF", 4) + "a":       "a",
		strings.Repeat("\uFEFF", 5) + "a":       "\uFEFFa",
		strings.Repeat("\xff\xfe", 5) + "a\x00": "\uFEFFa",
	} {
		if got, err := stricttext.Text([]byte(raw)); string(got) != want || err != nil {
			t.Errorf("%q: want %q, got %q, %v", raw, want, got, err)
		}
	}
}

func TestUndecodableTextNamesItsEncoding(t *testing.T) {
	for raw, want := range map[string]string{
		"\xff\xfea\x00b": "UTF-16", "\xff\xfe\x00\xd8a\x00": "UTF-16", "\xfe\xff\xd8\x00": "UTF-16", "\xff\xfe\x00\x00a\x00\x00\x00": "UTF-32",
	} {
		if _, err := stricttext.Text([]byte(raw)); !errors.Is(err, stricttext.ErrEncoding) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want an error with %s, got %v", raw, want, err)
		}
	}
}

func TestErrorOfTheSourceIsNeitherAnEndNorDamage(t *testing.T) {
	failed := errors.New("failed")
	for _, start := range []string{"", "a", "\xff", "\xff\xfe", "\xff\xfea\x00b", "\xff\xfe\x3d\xd8"} {
		if _, err := decode(io.MultiReader(strings.NewReader(start), iotest.ErrReader(failed))); !errors.Is(err, failed) {
			t.Errorf("after %q: got %v", start, err)
		}
	}
}
