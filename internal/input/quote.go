package input

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// plainWord matches texts that a shell takes as they are.
var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// Quote returns a text as people can paste it into a POSIX shell. The result is safe to print: it
// has no control characters.
func Quote(s string) string {
	isOdd := func(c rune) bool {
		return c == utf8.RuneError || unicode.In(c, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
	}
	if plainWord.MatchString(s) {
		return s
	}
	if !strings.ContainsFunc(s, isOdd) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	quoted := []byte("$'")
	for _, b := range []byte(s) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' || b == '!' {
			quoted = fmt.Appendf(quoted, `\%03o`, b)
		} else {
			quoted = append(quoted, b)
		}
	}
	return string(quoted) + "'"
}
