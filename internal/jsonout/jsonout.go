// Package jsonout writes JSON that has canonical JSON inside, in the same bytes with every Go.
package jsonout

import (
	"bytes"
	"encoding/json"
	"io"
)

// NewEncoder returns an encoder that leaves the strings of canonical JSON as they are.
//
// From Go 1.27 on, encoding/json escapes U+2028 and U+2029 even in what a MarshalJSON returns, and
// no option stops it. Releases also differ in whether they escape the U+FFFD that replaces bad
// UTF-8. Canonical JSON escapes none of the three, so the encoder writes them plainly everywhere.
func NewEncoder(w io.Writer) *json.Encoder {
	enc := json.NewEncoder(unescaper{w})
	enc.SetEscapeHTML(false)
	return enc
}

var plain = map[string]string{`\u2028`: "\u2028", `\u2029`: "\u2029", `\ufffd`: "\ufffd"}

const escapeSize = len(`\u2028`)

// unescaper needs whole JSON values, as a json.Encoder writes them.
type unescaper struct{ w io.Writer }

func (u unescaper) Write(value []byte) (int, error) {
	if _, err := u.w.Write(unescape(value)); err != nil {
		return 0, err
	}
	return len(value), nil
}

// unescape replaces the escapes of plain. It copies nothing if there are none.
func unescape(value []byte) []byte {
	var out []byte
	copied := 0
	for at := 0; at < len(value); at += 2 { // the second byte of an escape may be a backslash
		next := bytes.IndexByte(value[at:], '\\')
		if next < 0 {
			break
		}
		at += next
		if char, ok := plain[string(value[at:min(at+escapeSize, len(value))])]; ok {
			out = append(append(out, value[copied:at]...), char...)
			copied = at + escapeSize
		}
	}
	if out == nil {
		return value
	}
	return append(out, value[copied:]...)
}
