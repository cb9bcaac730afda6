package main

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
	"github.com/spf13/cobra"
)

// screenColumns is the width of the terminal on which the examples run.
const screenColumns = 80

// The kinds of faults that a screen can have.
const (
	faultEscapeText   = "text of an escape sequence"
	faultControl      = "control character"
	faultWideTable    = "wide table"
	faultCrookedTable = "crooked table"
	faultBrokenRow    = "row broken by the terminal"
	faultCrookedRow   = "value not under its column"
	faultSplitCommand = "split command"
	faultSplitJSON    = "split JSON"
	faultSplitValue   = "split value"
)

// screenFault is a fault with the lines that have it.
type screenFault struct{ kind, text string }

// screenJudge finds the faults of one screen. It shares no code with the layout that it judges.
type screenJudge struct {
	root     *cobra.Command // tells where a command ends
	isDumb   bool           // the screen is that of TERM=dumb
	isSource bool           // the screen is a script or a page, which has no tables and rows
	known    string         // has the long values that the screen may show, each in one piece

	faults []screenFault
}

var (
	// ownEscape matches the colours and the redrawn lines of the program. The data of the examples has neither.
	ownEscape     = regexp.MustCompile(`\x1b\[[0-9;]*m|\r\x1b\[K`)
	ownEscapeText = regexp.MustCompile(`(\\u001b|\\x1b|\\033|\^\[|\x{fffd})\[[0-9;]*[mK]`)
	controlChar   = regexp.MustCompile(`[\x00-\x08\x0b-\x1f\x7f-\x{9f}]`)

	headingsRow = regexp.MustCompile(`^ *[A-Z][A-Z0-9 /-]*  [A-Z][A-Z0-9 /-]*$`)
	cellText    = regexp.MustCompile(`\S+( \S+)*`)
	errorLine   = regexp.MustCompile(`^(lp2pnode|warning): `)
	qrCodeLine  = regexp.MustCompile(`^[ █▀▄]+$`)

	// longValue matches the words that count as a hash, an address, a path or a token.
	longValue   = regexp.MustCompile(`[!-~]{32,}`)
	hashOrPeer  = regexp.MustCompile(`\b([0-9a-f]{64}|12D3KooW\w{44})\b`)
	programName = regexp.MustCompile("(?:^|[ (`])(lp2pnode)(?: |$)")
	shellWord   = regexp.MustCompile(`^\s+((?:'[^']*'|"[^"]*"|\S)+)`)
	proseWord   = regexp.MustCompile(`^(\pL?\p{Ll}*[.,;:)]*|lp2pnode)$`)
)

// judge returns the faults of the bytes that a terminal has received.
func (j screenJudge) judge(raw string) []screenFault {
	j.checkEscapes(raw)
	lines := strings.Split(visibleText(raw), "\n")
	if !j.isSource {
		j.checkSplitValues(lines)
		lines = j.checkJSON(lines)
		j.checkSplitCommands(lines)
		j.checkLayout(lines)
	}
	return j.faults
}

func (j *screenJudge) add(kind string, lines ...string) {
	j.faults = append(j.faults, screenFault{kind, strings.Join(lines, "\n")})
}

// visibleText returns what stays on a screen, without colours and without the lines that were drawn over.
func visibleText(raw string) string {
	lines := strings.Split(strings.ReplaceAll(raw, "\r\n", "\n"), "\n")
	for i, line := range lines {
		line = line[max(0, strings.LastIndex(line, "\r\x1b[K")):]
		lines[i] = strings.TrimRight(ownEscape.ReplaceAllString(line, ""), " ")
	}
	return strings.Join(lines, "\n")
}

func (j *screenJudge) checkEscapes(raw string) {
	for line := range strings.SplitSeq(raw, "\r\n") {
		if !j.isDumb {
			line = ownEscape.ReplaceAllString(line, "")
		}
		if controlChar.MatchString(line) {
			j.add(faultControl, line)
		}
		if ownEscapeText.MatchString(line) {
			j.add(faultEscapeText, line)
		}
	}
}

// checkSplitValues looks for hashes, peer IDs and known values that are whole only without a line feed.
func (j *screenJudge) checkSplitValues(lines []string) {
	known := longValue.FindAllString(j.known, -1)
	for i, line := range lines[:len(lines)-1] {
		// A value in a narrow column may go on for several lines.
		joined := line
		for _, next := range lines[i+1 : min(len(lines), i+9)] {
			joined += strings.TrimSpace(next)
			crossesLineFeed := func(value string) bool {
				at := strings.LastIndex(joined, value)
				return 0 <= at && at < len(line) && len(line) < at+len(value)
			}
			if slices.ContainsFunc(slices.Concat(known, hashOrPeer.FindAllString(joined, -1)), crossesLineFeed) {
				j.add(faultSplitValue, line, lines[i+1])
				break
			}
		}
	}
}

// checkJSON requires that indented JSON is valid, and that compact JSON is on one line. It returns the
// lines without the indented JSON.
func (j *screenJudge) checkJSON(lines []string) (others []string) {
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		if line == "{" || line == "[" {
			rest := strings.Join(lines[i:], "\n")
			if length := jsonLength(rest); length > 0 {
				i += strings.Count(rest[:length], "\n")
				continue
			}
			j.add(faultSplitJSON, rest)
		}
		// JSON that the program has shortened is incomplete even with the lines after it.
		if at := strings.Index(line, `{"`); at >= 0 && jsonLength(line[at:]) == 0 {
			if jsonLength(line[at:]+strings.Join(strings.Fields(strings.Join(lines[i+1:], "")), "")) > 0 {
				j.add(faultSplitJSON, line, lines[i+1])
			}
		}
		others = append(others, line)
	}
	return others
}

// jsonLength returns the length of the JSON value with which a text begins, or 0.
func jsonLength(text string) int {
	decoder := json.NewDecoder(strings.NewReader(text))
	if decoder.Decode(new(json.RawMessage)) != nil {
		return 0
	}
	return int(decoder.InputOffset())
}

// checkSplitCommands looks for commands that go on in the next line.
func (j *screenJudge) checkSplitCommands(lines []string) {
	for i, line := range lines[:len(lines)-1] {
		next := strings.TrimSpace(lines[i+1])
		if len(cellStarts(next)) != 1 { // An empty line or a new row continues nothing.
			continue
		}
		for _, c := range j.commandsIn(line + " " + next) {
			if c.start < len(line) && c.certainEnd > len(line) {
				j.add(faultSplitCommand, line, lines[i+1])
			}
		}
	}
}

// endsCommand has the punctuation with which a sentence goes on after a command.
const endsCommand = ".,;:)`"

// commandSpan is where a text has a command. The words between certainEnd and end may be
// arguments, or else the rest of the sentence.
type commandSpan struct{ start, certainEnd, end int }

// commandsIn returns the commands of lp2pnode in a text, with as many arguments as each of them takes.
func (j *screenJudge) commandsIn(text string) (spans []commandSpan) {
	for _, name := range programName.FindAllStringSubmatchIndex(text, -1) {
		span := commandSpan{start: name[2], certainEnd: name[3], end: name[3]}
		cmd := j.root
		arguments := 0
		needsValue := false
	words:
		for !strings.ContainsAny(text[span.end-1:span.end], endsCommand) {
			found := shellWord.FindStringSubmatch(text[span.end:])
			if found == nil {
				break
			}
			word := strings.TrimRight(found[1], endsCommand)
			sub, _, _ := cmd.Find([]string{word})
			isCertain := true
			switch {
			case needsValue:
				needsValue = false
			case strings.HasPrefix(word, "--"):
				flag := cmd.Flags().Lookup(word[2:])
				needsValue = flag != nil && flag.NoOptDefVal == ""
			case sub != nil && sub != cmd:
				cmd = sub
				arguments = len(strings.Fields(cmd.Use)) - 1
			case arguments > 0:
				arguments--
				isCertain = !proseWord.MatchString(word)
			default:
				break words
			}
			span.end += len(found[0])
			if isCertain {
				span.certainEnd = span.end
			}
		}
		spans = append(spans, span)
	}
	return spans
}

// checkLayout checks the tables with headings, and the labelled rows.
func (j *screenJudge) checkLayout(lines []string) {
	var headings []int // where the columns of the current table begin
	var row []int      // where the cells of the current labelled row begin
	for _, line := range lines {
		starts := cellStarts(line)
		isSentence := len(starts) == 1 && starts[0] == 0 || errorLine.MatchString(line)
		switch {
		case line == "" || isSentence || qrCodeLine.MatchString(line):
			headings = nil
			row = nil
		case headingsRow.MatchString(line) && len(starts) > 1 && !slices.Equal(starts, row):
			headings = starts
			j.checkTableRow(line, headings)
		case headings != nil:
			j.checkTableRow(line, headings)
		case len(starts) > 1:
			row = starts
			j.checkEdges(line)
		case row != nil && starts[0] > row[0]:
			if !slices.Contains(row, starts[0]) {
				j.add(faultCrookedRow, line)
			}
			j.checkEdges(line)
		}
	}
}

// cellStarts returns the columns of the screen in which a text begins after two spaces or more.
func cellStarts(line string) (starts []int) {
	for _, cell := range cellText.FindAllStringIndex(line, -1) {
		starts = append(starts, uniseg.StringWidth(line[:cell[0]]))
	}
	return starts
}

func (j *screenJudge) checkTableRow(line string, headings []int) {
	if uniseg.StringWidth(line) > screenColumns {
		j.add(faultWideTable, line)
		return
	}
	for _, cell := range cellText.FindAllStringIndex(line, -1) {
		start, end := uniseg.StringWidth(line[:cell[0]]), uniseg.StringWidth(line[:cell[1]])
		// A first column of marks has no heading, and the last column may have a text with two spaces.
		last := headings[len(headings)-1]
		isMark := end < headings[0]
		continuesLast := start > last && slices.Contains(cellStarts(line), last)
		isPlaced := slices.Contains(headings, start) || isMark || continuesLast
		overflows := slices.ContainsFunc(headings, func(h int) bool { return start < h && h <= end })
		if !isPlaced || overflows {
			j.add(faultCrookedTable, line)
			return
		}
	}
}

// checkEdges requires that the terminal breaks a labelled row only inside a long value, JSON or a command.
func (j *screenJudge) checkEdges(line string) {
	unbreakable := longValue.FindAllStringIndex(line, -1)
	for _, c := range j.commandsIn(line) {
		unbreakable = append(unbreakable, []int{c.start, c.end})
	}
	if at := strings.Index(line, `{"`); at >= 0 {
		unbreakable = append(unbreakable, []int{at, at + jsonLength(line[at:])})
	}
	label, value, _ := strings.Cut(line, "  ")
	isSetting := label == "value" || j.root.Flags().Lookup(label) != nil // as config shows it
	if isSetting && json.Valid([]byte(value)) {
		unbreakable = append(unbreakable, []int{len(line) - len(strings.TrimSpace(value)), len(line)})
	}
	for edge := screenColumns; edge < uniseg.StringWidth(line); edge += screenColumns {
		hasEdge := func(span []int) bool {
			return uniseg.StringWidth(line[:span[0]]) < edge && edge < uniseg.StringWidth(line[:span[1]])
		}
		if !slices.ContainsFunc(unbreakable, hasEdge) {
			j.add(faultBrokenRow, line)
			return
		}
	}
}
