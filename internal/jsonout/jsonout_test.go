package jsonout

import (
	"bytes"
	"encoding/json/jsontext"
	"testing"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// FuzzCanonicalBytesStay wraps a canonical string, and checks that a plain one reads back the same.
func FuzzCanonicalBytesStay(f *testing.F) {
	for _, text := range []string{"one\u2028two\u2029", `\u2028`, "\\\u2028", `\\u2029\`, "<&>\ufffd\x00\x7f\b\f\"", "\u2028\u2028"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			return
		}
		raw := canonical.AppendString(nil, text)
		var out bytes.Buffer
		if err := Write(&out, []any{jsontext.Value(raw), text}); err != nil {
			t.Fatal(err)
		}
		if want := "[" + string(raw) + "," + string(raw) + "]\n"; out.String() != want {
			t.Errorf("want %q, got %q", want, out.String())
		}
	})
}

func TestBadUTF8IsReplacedInOneWay(t *testing.T) {
	var out bytes.Buffer
	if err := Write(&out, []string{"a\xff\u2028"}, jsontext.WithIndent(" ")); err != nil || out.String() != "[\n \"a\ufffd\u2028\"\n]\n" {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
