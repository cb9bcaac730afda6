package timestamp

import (
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// decodeText returns the bytes that a text in PEM, base64 or hex stands for. If the text is cut off or
// has a wrong character, decodeText returns the bytes before that place, and whole is false.
func decodeText(data []byte) (decoded []byte, whole bool) {
	text := strings.Trim(string(input.Text(data)), " \t\r\n\x00")
	if body, found, ended := pemBody(text); found {
		decoded, whole = decodeBase64(body)
		return decoded, whole && ended
	}
	// DER begins with the byte 0x30, so base64 begins with M. A PDF has its hex between angle brackets.
	if digits := strings.TrimPrefix(text, "<"); strings.HasPrefix(digits, "30") {
		decoded, err := hex.AppendDecode(nil, []byte(without(strings.TrimSuffix(digits, ">"), " \t\r\n:")))
		return decoded, err == nil
	}
	return decodeBase64(text)
}

// pemBody returns the base64 of the first PEM block that is no certificate. Tools disagree about the
// label. Unlike encoding/pem, it also reads a block of which only the start is known.
func pemBody(text string) (body string, found, ended bool) {
	if text == "" || strings.ContainsRune("{[<", rune(text[0])) { // JSON or HTML that quotes a block
		return "", false, false
	}
	for {
		if _, text, found = strings.Cut(text, "-----BEGIN "); !found {
			return "", false, false
		}
		label, rest, _ := strings.Cut(text, "-----")
		if label != "CERTIFICATE" {
			body, _, ended = strings.Cut(rest, "-----END ")
			return body, true, ended
		}
	}
}

// decodeBase64 reads both alphabets, with or without padding.
func decodeBase64(text string) (decoded []byte, whole bool) {
	text = strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(without(text, " \t\r\n"), "="))
	decoded, err := base64.RawStdEncoding.AppendDecode(nil, []byte(text))
	return decoded, err == nil
}

func without(text, characters string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(characters, r) {
			return -1
		}
		return r
	}, text)
}
