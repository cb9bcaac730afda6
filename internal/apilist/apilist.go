// Package apilist reads the lists of addresses and tokens with which a user names several nodes.
package apilist

import (
	"regexp"
	"strings"
)

var startsWithScheme = regexp.MustCompile(`^\s*(?i:https?)://`)

// Addresses splits a list at its commas, and leaves out empty entries. A comma in the password or the
// path of a URL stays where it is, unless a scheme follows it. A text without a comma that separates
// two addresses is returned unchanged, so the result is never empty.
func Addresses(text string) []string {
	var urls []string
	for _, piece := range strings.Split(text, ",") {
		if len(urls) == 0 || startsWithScheme.MatchString(piece) {
			urls = append(urls, piece)
		} else {
			urls[len(urls)-1] += "," + piece
		}
	}
	var addresses []string
	for _, rest := range urls {
		for rest != "" {
			var address string
			address, rest = cutAfterHost(rest)
			if address = strings.Trim(address, ", \t\r\n"); address != "" {
				addresses = append(addresses, address)
			}
		}
	}
	if len(addresses) == 0 || !strings.Contains(text, ",") {
		return []string{text}
	}
	return addresses
}

// cutAfterHost cuts a text at a comma that follows the host and port of its first address.
func cutAfterHost(text string) (address, rest string) {
	host := strings.LastIndexByte(text, '@') + 1
	if host == 0 {
		host = len(startsWithScheme.FindString(text))
	}
	before, after, found := strings.Cut(text[host:], ",")
	hasPath := strings.Contains(strings.TrimRight(before, "/"), "/")
	if !found || hasPath {
		return text, ""
	}
	return text[:host] + before, after
}

var twoPasswords = regexp.MustCompile(`@.*,.*@`)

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
