package chain

import (
	"bytes"
	"fmt"
)

// jsonSpace has the bytes that JSON allows between its tokens, and canonical JSON does not.
const jsonSpace = " \t\r\n"

// malformed returns the error about RuleForm for a block, or a part of one, that a decoder has refused. Most JSON
// libraries write white space by default, which a decoder would report as a missing or wrong field, so the error names
// white space in place of the decoder's reason.
func malformed(raw []byte, want string, reason any) error {
	at := indexWhiteSpace(raw)
	if at < 0 || !isBracketed(raw) {
		return Invalid(RuleForm, want, reason)
	}
	const reach = 16 // bytes that are shown on each side
	near := raw[max(at-reach, 0):min(at+reach, len(raw))]
	return Invalid(RuleForm, want, fmt.Sprintf("white space outside a string, near %q", near))
}

// indexWhiteSpace returns the index of the first white space outside the strings of some JSON, or -1.
func indexWhiteSpace(raw []byte) int {
	isQuoted := false
	for i := 0; i < len(raw); i++ {
		switch raw[i] {
		case '\\':
			i++
		case '"':
			isQuoted = !isQuoted
		case ' ', '\t', '\r', '\n':
			if !isQuoted {
				return i
			}
		}
	}
	return -1
}

// isBracketed reports whether raw begins and ends as an object or an array does. White space is not what is wrong with
// other text, or with a value that is cut off.
func isBracketed(raw []byte) bool {
	raw = bytes.Trim(raw, jsonSpace)
	if len(raw) == 0 {
		return false
	}
	ends := string([]byte{raw[0], raw[len(raw)-1]})
	return ends == "{}" || ends == "[]"
}
