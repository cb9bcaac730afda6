package record

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// showLines quotes a line on record and the line of the log, which is nil if the log has ended. It
// leaves out a long start that both share.
func (c *comparison) showLines(number uint64, want, got *Leaf) (notes []string) {
	const context = 20 // bytes before the difference
	from := 0
	if got != nil {
		for from < min(len(want.Line), len(got.Line)) && want.Line[from] == got.Line[from] {
			from++
		}
	}
	if from -= context; from < context {
		from = 0
	}
	for least := from - utf8.UTFMax; from > max(0, least) && !utf8.RuneStart(want.Line[from]); {
		from--
	}
	show := func(l *Leaf) string {
		switch {
		case l.isHashed():
			return fmt.Sprintf("a line of %d bytes with SHA-256 %s", l.Size, l.SHA256)
		case from > 0:
			return "…" + quote(string(l.Line[from:]))
		}
		return quote(string(l.Line))
	}
	if !want.IsErased() {
		notes = append(notes, fmt.Sprintf("Line %d on record is %s.", number, show(want)))
	}
	if got != nil {
		notes = append(notes, fmt.Sprintf("Line %d of %s is %s.", number, c.ContentName, show(got)))
	}
	return notes
}

// causeOf names a usual reason why a line of the log is not the one on record, or returns "".
func causeOf(recorded, present *Leaf) string {
	if present == nil || !recorded.hasText() || !present.hasText() {
		return ""
	}
	want, got := recorded.Line, present.Line
	same := func(change func([]byte) []byte) bool { return bytes.Equal(change(want), change(got)) }
	without := func(b []byte, letters string) []byte { return bytes.ReplaceAll(b, []byte(letters), nil) }
	switch format := packed.Format(got); {
	case format != "":
		return "The file is compressed with " + format + ": unpack it first."
	case same(func(b []byte) []byte { return bytes.TrimRight(b, " \t\r") }):
		return "They differ only in trailing spaces, which an editor may add or remove."
	case same(func(b []byte) []byte { return bytes.Join(bytes.Fields(b), nil) }):
		return "They differ only in white space."
	case same(func(b []byte) []byte { return without(b, "\uFEFF") }):
		return "They differ only in a byte order mark."
	case bytes.Count(got, []byte{0}) > bytes.Count(want, []byte{0}) && bytes.Equal(bytes.TrimSuffix(without(got, "\x00"), []byte("\r")), want):
		return "They differ only in zero bytes: the file may be in the encoding UTF-16 without a byte order mark."
	case bytes.Equal(fromWindows1252(got), want), bytes.Equal(fromWindows1252(want), got):
		return "They differ only in their encoding: one was converted between Windows-1252 and UTF-8."
	case same(norm.NFC.Bytes):
		return "They differ only in their Unicode form."
	case bytes.HasPrefix(got, want) && got[len(want)] == '\r':
		return "The file has a CR without LF there, which ends no line."
	}
	return ""
}

func fromWindows1252(text []byte) []byte {
	decoded, _ := charmap.Windows1252.NewDecoder().Bytes(text) // each byte has a letter
	return decoded
}
