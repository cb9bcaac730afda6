package screen

import (
	"strings"
	"unicode"

	"github.com/rivo/uniseg"
)

// MovesCursor reports whether a character could move the cursor or reorder the text.
func MovesCursor(c rune) bool { return unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c) }

// Printable replaces the characters that could move the cursor or reorder the text, because some texts come from other nodes.
func Printable(text string) string {
	return strings.Map(func(c rune) rune {
		if MovesCursor(c) {
			return unicode.ReplacementChar
		}
		return c
	}, text)
}

// cells returns the width of a text on a terminal. A Chinese character or an emoji takes two cells, and an accent none.
func cells(text string) int { return uniseg.StringWidth(text) }

// cut returns the longest beginning of a text that fits into a width.
func cut(text string, width int) string {
	for letters := uniseg.NewGraphemes(text); letters.Next(); {
		width -= letters.Width()
		if width < 0 {
			end, _ := letters.Positions()
			return text[:end]
		}
	}
	return text
}

func spaces(n int) string { return strings.Repeat(" ", max(n, 0)) }
