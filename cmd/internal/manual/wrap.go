package manual

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// Wrap fills the paragraphs and list items of a text to a width, or puts each on one line if the width
// is 0. Other indented lines, such as commands, stay as they are.
func Wrap(text string, width int) string {
	var out []string
	var words, marker string // of the open paragraph or item
	end := func() {
		if words != "" {
			out = append(out, fill(words, marker, strings.Repeat(" ", len(marker)), width))
		}
		words, marker = "", ""
	}
	for line := range strings.SplitSeq(text, "\n") {
		switch item := listItem.FindString(line); {
		case item != "":
			end()
			words, marker = line[len(item):], item
		case strings.TrimSpace(line) == "" || marker == "" && line[0] == ' ':
			end()
			out = append(out, line)
		default:
			words += " " + line
		}
	}
	end()
	return strings.Join(out, "\n")
}

// fill breaks words into lines, the first of which has its own indentation. It never breaks a word or a command.
func fill(words, first, others string, width int) string {
	return screen.WrapIndented(first, strings.Join(strings.Fields(words), " "), len(others), width)
}
