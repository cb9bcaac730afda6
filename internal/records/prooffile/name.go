package prooffile

import (
	"cmp"
	"regexp"
	"strings"
)

const nameBytes = 200 // of the document's name, so that file systems accept that of the proof

// Name returns the name of a document's proof. The document's is as on record, so it may be any text.
func Name(document string) string {
	plain := regexp.MustCompile(`[\p{Cc}\p{Cf}/\\:*?"<>|]`).ReplaceAllString(document, "_")
	plain = strings.TrimLeft(plain, ". ")
	plain = strings.ToValidUTF8(plain[:min(len(plain), nameBytes)], "")
	return cmp.Or(plain, "record") + ".proof.html"
}
