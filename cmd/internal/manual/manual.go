// Package manual shows the pages of the embedded manual, and help texts, on a terminal.
package manual

import (
	"cmp"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

// Index is the topic of the manual's table of contents.
const Index = "manual"

// topicNames has the topics of the pages whose files are not named after their titles.
var topicNames = map[string]string{
	"README.md":  Index,
	"by-hand.md": "custom-genesis",
	"defence.md": "threat-model",
	"page.md":    "web-ui",
}

// Topics returns the names of some pages in Markdown, as lp2pnode help takes them.
func Topics(pages fs.FS) (topics []string) {
	files, _ := fs.Glob(pages, "*.md") // the pattern is valid
	for _, file := range files {
		topics = append(topics, topicOf(file))
	}
	return topics
}

func topicOf(file string) string {
	return cmp.Or(topicNames[file], strings.TrimSuffix(file, ".md"))
}

func fileOf(topic string) string {
	for file, name := range topicNames {
		if name == topic {
			return file
		}
	}
	return topic + ".md"
}

// Page returns a page as plain text, wrapped to a width. A width of 0 leaves each paragraph on one line.
func Page(pages fs.FS, topic string, width int) (text string, found bool) {
	raw, err := fs.ReadFile(pages, fileOf(topic))
	if err != nil {
		return "", false
	}
	return render(string(raw), width), true
}

var (
	image    = regexp.MustCompile(`!\[[^\]]*\]\([^)]*\)`)
	link     = regexp.MustCompile(`\[([^\[\]]+)\]\(([^)\s]+)\)`)
	strong   = regexp.MustCompile(`\*\*([^*\s][^*]*)\*\*`)
	hidden   = regexp.MustCompile(`(?s)(<!--.*?-->|<a id="[^"]*"></a>)\n?`) // comments and anchors
	listItem = regexp.MustCompile(`^ *(- |\d+\. )`)
)

// inline removes the markup of a paragraph. A link to another page becomes the command that shows it,
// and a link to a file outside the manual says where that file is.
func inline(text string) string {
	text = link.ReplaceAllStringFunc(image.ReplaceAllString(text, ""), func(whole string) string {
		parts := link.FindStringSubmatch(whole)
		switch file, _, _ := strings.Cut(parts[2], "#"); {
		case strings.Contains(file, "://"):
			return parts[1] + " (" + parts[2] + ")"
		case path.Ext(file) == ".md" && path.Dir(file) == ".":
			return parts[1] + " (lp2pnode help " + topicOf(file) + ")"
		case file == "../"+strings.Trim(parts[1], "`"):
			return parts[1] + " (in the source repository)"
		case strings.HasPrefix(file, "../"):
			return parts[1] + " (" + strings.TrimPrefix(file, "../") + " in the source repository)"
		}
		return parts[1]
	})
	return strong.ReplaceAllString(text, "$1")
}

// render turns the Markdown that the manual uses into text.
func render(page string, width int) string {
	var blocks []string
	lines := strings.Split(hidden.ReplaceAllString(strings.ReplaceAll(page, "\r\n", "\n"), ""), "\n")
	for len(lines) > 0 {
		var block string
		if block, lines = renderBlock(lines, width); strings.TrimSpace(block) != "" {
			blocks = append(blocks, block)
		}
	}
	return strings.Join(blocks, "\n\n") + "\n"
}

// renderBlock renders the block with which some lines begin, and returns the other lines.
func renderBlock(lines []string, width int) (text string, rest []string) {
	take := func(from int, belongs func(string) bool) (block []string) {
		end := from
		for end < len(lines) && belongs(lines[end]) {
			end++
		}
		block, rest = lines[from:end], lines[end:]
		return block
	}
	isFence := func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "```") }
	switch first := lines[0]; {
	case strings.TrimSpace(first) == "":
		return "", lines[1:]
	case isFence(first):
		code := take(1, func(line string) bool { return !isFence(line) })
		return "    " + strings.Join(code, "\n    "), rest[min(1, len(rest)):]
	case strings.HasPrefix(first, "#"):
		title := inline(strings.TrimLeft(first, "# "))
		rule := map[bool]string{true: "=", false: "-"}[strings.HasPrefix(first, "# ")]
		return title + "\n" + strings.Repeat(rule, len([]rune(title))), lines[1:]
	case strings.HasPrefix(first, "|"):
		text = renderTable(take(0, func(line string) bool { return strings.HasPrefix(line, "|") }), width)
		return text, rest
	}
	paragraph := take(0, func(line string) bool { return strings.TrimSpace(line) != "" && !isFence(line) })
	if text = strings.Join(paragraph, "\n"); !strings.HasPrefix(text, "    ") {
		text = Wrap(inline(text), width)
	}
	return text, rest
}

// renderTable writes each row as a short list, because few tables fit a terminal.
func renderTable(rows []string, width int) string {
	cells := func(row string) []string {
		row = strings.ReplaceAll(strings.Trim(strings.TrimSpace(row), "|"), `\|`, "\x00")
		all := strings.Split(row, "|")
		for i, cell := range all {
			all[i] = inline(strings.ReplaceAll(strings.TrimSpace(cell), "\x00", "|"))
		}
		return all
	}
	var lines []string
	heads := cells(rows[0])
	for _, row := range rows[min(2, len(rows)):] {
		for i, cell := range cells(row) {
			switch {
			case i == 0:
				lines = append(lines, fill(cell, "- ", "  ", width))
			case cell == "":
			case len(heads) > 2 && i < len(heads):
				lines = append(lines, fill(heads[i]+": "+cell, "    ", "      ", width))
			default:
				lines = append(lines, fill(cell, "    ", "    ", width))
			}
		}
	}
	return strings.Join(lines, "\n")
}
