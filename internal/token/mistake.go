package token

import "strings"

// quotes has the plain quotation marks, and those that word processors put in their place.
const quotes = "\"'`“”„‘’«»"

// Mistake returns a sentence about what was copied together with a token that a server has refused, or
// "" if it looks like a token. The sentence does not repeat the token. One quotation mark is enough,
// because the first and the last token of a list in quotes have only one each.
func Mistake(secret string) string {
	bare := strings.Trim(secret, quotes)
	lower := strings.TrimPrefix(strings.ToLower(bare), "authorization:")
	hasQuotes := bare != secret
	hasScheme := strings.HasPrefix(lower, "bearer")
	switch {
	case hasQuotes && hasScheme:
		return "the token is in quotes and begins with the word Bearer: leave out both"
	case hasQuotes:
		return "the token is in quotes: leave them out"
	case hasScheme:
		return "the token begins with the word Bearer, which the client adds by itself: leave it out"
	}
	return ""
}
