package receiptfile

import (
	"bytes"
	"regexp"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// HeadBytes is how much of a file Resembles needs.
const HeadBytes = 64 << 10

// marks matches what receipts of any kind have near their start, and other documents do not.
var marks = regexp.MustCompile(`"(history_proof|history_root|tx_proof|tx_root|handovers)"|"finality"\s*:\s*\{|` +
	`"format"\s*:\s*"lp2p-|"leaf"\s*:\s*\{|"salt"\s*:\s*"[0-9a-f]{32}"|-----(BEGIN|END) LP2P `)

// openings are the first bytes of receipts as they are written, which is all that a short piece of one has.
var openings = []string{`{"finality":{`, `{"header":{"`, `{"format":"lp2p-`, `{}`}

// Resembles reports whether a file that begins with head is a receipt of any kind, or what is left of one. That tells
// a damaged receipt from a document that was never meant as one. An empty file counts as a receipt that was cut off.
func Resembles(head []byte) bool {
	text := input.Text(head)
	if timestamp.Looks(head) || marks.Match(text) || marks.Match(head) {
		return true
	}
	text = bytes.Join(bytes.Fields(text), nil)
	for _, opening := range openings {
		if bytes.HasPrefix([]byte(opening), text) {
			return true
		}
	}
	return cutInHeader.Match(text)
}

// cutInHeader matches a receipt without a certificate that ends before the first of the marks.
var cutInHeader = regexp.MustCompile(`^\{"header":\{"[^{}]*$`)
