// Package abbrev shortens hashes and addresses for display, and finds the full values again.
//
// An abbreviation is the start of a value, its end, or both, with an ellipsis for what is left out:
// 000e18…0b969a or …Yt5XRWTd. Three dots may replace the ellipsis, and a prefix needs none.
// Anyone can generate a value with a given abbreviation, so only lookups may accept one.
package abbrev

import (
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// MinLength is the least number of characters in an abbreviation, not counting 12D3KooW.
const MinLength = 4

const (
	ellipsis     = "…"
	addressStart = "12D3KooW"
	addressSize  = 52
	hashSize     = 64
	hexDigits    = "0123456789abcdef"
	base58Digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
)

// fullValue matches hashes and peer ids, which are addresses too.
var fullValue = regexp.MustCompile(`\b([0-9a-f]{64}|12D3KooW[1-9A-HJ-NP-Za-km-z]{44})\b`)

// Shorten abbreviates the hashes and addresses in a text, as the web page does. It always keeps their
// ends, because mined hashes begin with zeros and all addresses begin alike.
func Shorten(text string) string {
	return fullValue.ReplaceAllStringFunc(text, func(id string) string {
		if strings.HasPrefix(id, addressStart) {
			return ellipsis + id[len(id)-8:]
		}
		return id[:6] + ellipsis + id[len(id)-6:]
	})
}

var shortenedHash = regexp.MustCompile(`^[0-9a-f]{6}(…|\.\.\.)[0-9a-f]{6}$`)

// IsShortenedHash reports whether a text has exactly the form that Shorten gives a hash.
func IsShortenedHash(text string) bool { return shortenedHash.MatchString(text) }

// Kind is what a full value identifies.
type Kind string

// The kinds. An account has an address, and the others have hashes.
const (
	Block       Kind = "block"
	Transaction Kind = "transaction"
	Account     Kind = "account"
	SHA256      Kind = "sha256" // of a recorded file or text
	Hash        Kind = "hash"   // of anything, so that it cannot be searched
)

// Pattern is a parsed abbreviation.
type Pattern struct {
	Kind       Kind
	head, tail string
}

// Parse reads an abbreviation of a value of some kind, and reports whether the text is one.
// A full value is a prefix of itself, and so it is accepted too.
func Parse(kind Kind, text string) (Pattern, bool) {
	if kind != Account {
		text = strings.TrimPrefix(strings.ToLower(text), "0x")
	}
	head, tail, _ := strings.Cut(strings.Replace(text, "...", ellipsis, 1), ellipsis)
	digits, size, given := hexDigits, hashSize, head+tail
	if kind == Account {
		rest, found := strings.CutPrefix(head, addressStart)
		if !found && head != "" {
			return Pattern{}, false
		}
		digits, size, given = base58Digits, addressSize-len(addressStart), rest+tail
	}
	if len(given) < MinLength || len(given) > size || strings.Trim(given, digits) != "" {
		return Pattern{}, false
	}
	return Pattern{kind, head, tail}, true
}

// Matches reports whether the pattern stands for a full value.
func (p Pattern) Matches(id string) bool {
	return strings.HasPrefix(id, p.head) && strings.HasSuffix(id, p.tail)
}

// FullHash returns the hash that a pattern spells out, and reports whether it does.
func (p Pattern) FullHash() (chain.Hash, bool) {
	if len(p.head) != hashSize {
		return chain.Hash{}, false
	}
	hash, err := chain.ParseHash(p.head)
	return hash, err == nil
}

// MatchesHash is Matches for a hash, and quick enough to try thousands. The zero Pattern matches every hash.
func (p Pattern) MatchesHash(h chain.Hash) bool {
	return hasDigitsAt(h, 0, p.head) && hasDigitsAt(h, hashSize-len(p.tail), p.tail)
}

// hasDigitsAt reports whether the text of a hash has some hex digits at an offset.
func hasDigitsAt(h chain.Hash, offset int, digits string) bool {
	for i := range len(digits) {
		at := offset + i
		value := h[at/2] & 0xf
		if at%2 == 0 {
			value = h[at/2] >> 4
		}
		if digits[i] != hexDigits[value] {
			return false
		}
	}
	return true
}

// First returns the hash or public key at which the search of a sorted index starts.
func (p Pattern) First() []byte {
	if p.Kind != Account {
		hash, _ := chain.ParseHash(p.head + strings.Repeat("0", hashSize-len(p.head))) // Parse has checked the digits
		return hash[:]
	}
	// Addresses sort as their keys do. If this is no address, the search starts at the lowest key.
	key, _ := chain.Address(p.head + strings.Repeat("1", addressSize-len(p.head))).Key()
	return key
}

// Before reports whether all matches sort before a full value, which ends the search of a sorted index.
func (p Pattern) Before(id string) bool { return id[:len(p.head)] > p.head }
