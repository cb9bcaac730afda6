package screen

import (
	"regexp"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
)

// piece is a part of a text that has to stay on one line.
type piece struct {
	gap    string // the spaces before it, which are left out at the start of a line
	text   string
	colour Colour
}

var (
	word      = regexp.MustCompile(`( *)([^ ]+)`)
	plainWord = regexp.MustCompile("^[a-z][a-z-]*[,.;:)`]*$")
	flagWord  = regexp.MustCompile("^[(`]?--[a-z-]+$")
	pathWord  = regexp.MustCompile(`^\W?[/~.]|:[/\\]`)
	jsonStart = regexp.MustCompile("^[(`]?[{[]+\"")
)

// programs are those with which the commands in our messages and help begin.
var programs = []string{
	"lp2pnode", "lp2pnode-backup", "sudo", "systemctl", "journalctl", "timedatectl", "chmod", "chown", "ulimit", "ssh-add", "ssh-keygen",
	"curl", "openssl", "docker", "docker-compose",
}

// The most lower-case words that follow each other in a command, as in "lp2pnode chain use union" and "--key alice".
const (
	wordsAfterProgram  = 3
	wordsAfterArgument = 1
)

// split divides a text at the places where a line may end.
func split(text string) []piece {
	var words, pieces []piece
	for _, match := range word.FindAllStringSubmatch(text, -1) {
		words = append(words, piece{gap: match[1], text: match[2]})
	}
	for len(words) > 0 {
		if n := wordsToCopy(words); n > 0 {
			pieces = append(pieces, joined(words[:n]))
			words = words[n:]
		} else {
			pieces = append(pieces, splitWide(words[0])...)
			words = words[1:]
		}
	}
	return pieces
}

// wordsToCopy returns how many of the first words a reader may want to copy together, or 0 for prose. Many texts come from
// a node as plain sentences, so this is a guess. It rather takes too many words, which only makes a line end early.
func wordsToCopy(words []piece) int {
	switch first := words[0].text; {
	case jsonStart.MatchString(first):
		return wordsOfJSON(words)
	case isProgram(first):
		return wordsOfCommand(words)
	case flagWord.MatchString(first): // Its value may follow.
		return min(2, len(words))
	case pathWord.MatchString(first):
		return 1
	}
	return 0
}

func isProgram(word string) bool { return slices.Contains(programs, strings.TrimLeft(word, "(`")) }

// wordsOfJSON counts the words up to the last one that closes an object or an array.
func wordsOfJSON(words []piece) int {
	for i, w := range slices.Backward(words) {
		if strings.ContainsAny(w.text, "}]") {
			return i + 1
		}
	}
	return 1
}

// wordsOfCommand counts the words up to the end of their clause, or to where they can only be prose.
func wordsOfCommand(words []piece) int {
	var allowed, quotes int
	for i, w := range words {
		isQuoted := quotes%2 == 1
		switch {
		case isProgram(w.text):
			allowed = wordsAfterProgram
		case isQuoted || !plainWord.MatchString(w.text):
			allowed = wordsAfterArgument
		case allowed == 0:
			return i
		default:
			allowed--
		}
		if isQuoted || strings.IndexAny(w.text, `'"`) == 0 { // An apostrophe inside a word quotes nothing.
			quotes += strings.Count(w.text, "'") + strings.Count(w.text, `"`)
		}
		endsClause := strings.TrimRight(w.text, ",.;:)`") != w.text
		if endsClause && quotes%2 == 0 {
			return i + 1
		}
	}
	return len(words)
}

func joined(words []piece) piece {
	var text strings.Builder
	for _, w := range words {
		text.WriteString(w.gap + w.text)
	}
	return piece{gap: words[0].gap, text: text.String()[len(words[0].gap):]}
}

// splitWide divides a long word after its wide characters, as far as Unicode allows a line to end there, because Chinese and
// Japanese have no spaces. A word that fits every column, such as a name, stays whole.
func splitWide(w piece) []piece {
	if cells(w.text) <= minRoom {
		return []piece{w}
	}
	var pieces []piece
	gap, start := w.gap, 0
	for letters := uniseg.NewGraphemes(w.text); letters.Next(); {
		_, end := letters.Positions()
		if end == len(w.text) || letters.Width() > 1 && letters.LineBreak() != uniseg.LineDontBreak {
			pieces = append(pieces, piece{gap: gap, text: w.text[start:end]})
			gap = ""
			start = end
		}
	}
	return pieces
}
