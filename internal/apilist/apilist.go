// Package apilist reads the lists of addresses and tokens with which a user names several nodes.
package apilist

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// ErrInvalid begins the error of each call of a client whose address is malformed.
var ErrInvalid = errors.New("invalid API address")

// blank matches white space and invisible characters, which separate the entries of every list.
const blank = `\s\v\x{85}\p{Z}\p{Cf}`

var (
	separator        = regexp.MustCompile(`[,` + blank + `]+`)
	startsWithScheme = regexp.MustCompile(`^(?i:https?)://`)
	startsWithHost   = regexp.MustCompile(`^([^/]*[.:]|(?i:localhost)(/|$))`)
	port             = regexp.MustCompile(`^[0-9]+$`)
)

// Addresses splits a list at its commas and its white space, and leaves out empty entries. A separator
// stays where it is if it may be part of a password, and so does a comma in a path that no host follows.
// A text with one address and no comma is returned unchanged, so the result is never empty.
func Addresses(text string) []string {
	var addresses []string
	words := wordsOf(text)
	start := 0 // of the address that is being read
	for i, w := range words {
		if i == 0 || beginsAddress(text[start:words[i-1].end], text[words[i-1].end:w.start], w) {
			start = w.start
			addresses = append(addresses, "")
		}
		addresses[len(addresses)-1] = text[start:w.end]
	}
	if len(addresses) == 0 || len(addresses) == 1 && !strings.Contains(text, ",") {
		return []string{text}
	}
	return addresses
}

// word is a part of a list between two separators.
type word struct {
	text       string
	start, end int  // in the list
	inPassword bool // an @ comes in this word or a later one, before the next scheme
}

func wordsOf(list string) (words []word) {
	start := 0
	for _, gap := range append(separator.FindAllStringIndex(list, -1), []int{len(list), len(list)}) {
		if gap[0] > start {
			words = append(words, word{text: list[start:gap[0]], start: start, end: gap[0]})
		}
		start = gap[1]
	}
	inPassword := false
	for i, w := range slices.Backward(words) {
		inPassword = !hasScheme(w.text) && (inPassword || strings.Contains(w.text, "@"))
		words[i].inPassword = inPassword
	}
	return words
}

func hasScheme(text string) bool { return startsWithScheme.MatchString(text) }

// beginsAddress reports whether a word is the next address, and not the rest of the one before the gap.
func beginsAddress(before, gap string, w word) bool {
	switch {
	case hasScheme(w.text):
		return true
	case w.inPassword:
		return false
	case !strings.Contains(gap, ","):
		return !port.MatchString(w.text) // "HOST 9471" is a mistake, and not two hosts
	case strings.Trim(gap, ",") != "" || !hasPath(before):
		return true
	}
	return startsWithHost.MatchString(w.text) || !hasScheme(before) && hasPath(w.text)
}

func hasPath(address string) bool {
	host := strings.LastIndexByte(address, '@') + 1
	if host == 0 {
		host = len(startsWithScheme.FindString(address))
	}
	return strings.Contains(strings.TrimRight(address[host:], "/"), "/")
}

// Join returns a list in which Addresses finds the addresses of all entries, and takes none for the
// password or the path of the one before.
func Join(entries []string) string {
	var addresses []string
	for _, entry := range entries {
		if entry = strings.TrimSpace(entry); entry != "" {
			addresses = append(addresses, Addresses(entry)...)
		}
	}
	if list := strings.Join(addresses, ","); len(addresses) < 2 || slices.Equal(Addresses(list), addresses) {
		return list
	}
	for i, address := range addresses {
		if !strings.Contains(address, "://") {
			addresses[i] = "http://" + address
		}
	}
	return strings.Join(addresses, ",")
}

var twoPasswords = regexp.MustCompile(`@.*[,` + blank + `].*@`)

// IsAmbiguous reports whether one of the results of Addresses may be two addresses with passwords. If it
// were taken for one, the second node would get the password of the first.
func IsAmbiguous(address string) bool { return twoPasswords.MatchString(address) }

// Tokens splits a list of tokens at its commas. An entry is empty for a node that needs no token.
func Tokens(text string) []string {
	tokens := strings.Split(text, ",")
	for i := range tokens {
		tokens[i] = strings.TrimSpace(tokens[i])
	}
	return tokens
}
