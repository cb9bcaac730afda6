package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// printer writes text and tables for people. Rows that follow each other form a table with aligned
// columns. After an error it writes nothing more, and flush returns that error.
type printer struct {
	w     io.Writer
	width int   // columns of the terminal, or 0
	wide  bool  // --wide
	table table // not written yet
	err   error
}

func newPrinter(w io.Writer) *printer {
	p := &printer{w: w, width: screenWidth(w)}
	if p.width > 0 { // programs get the exact bytes
		p.w = &escaper{raw: unescaped(w)}
	}
	return p
}

// isTerminal reports whether a person reads the output, and not a script or a log.
func (p *printer) isTerminal() bool { return p.width > 0 }

// Write implements io.Writer.
func (p *printer) Write(b []byte) (n int, err error) {
	if p.flush() == nil {
		n, p.err = p.w.Write(b)
	}
	return n, p.err
}

// printf is like fmt.Printf, but makes the strings among args printable.
func (p *printer) printf(format string, args ...any) {
	for i, arg := range args {
		if s, ok := arg.(string); ok {
			args[i] = printable(s)
		}
	}
	fmt.Fprintf(p, format, args...)
}

// row adds a row to the table.
func (p *printer) row(cells ...any) *printer {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = printable(fmt.Sprint(cell))
		if p.table.width > 0 {
			texts[i] = abbrev.Shorten(texts[i])
		}
	}
	p.table.rows = append(p.table.rows, texts)
	return p
}

// fit follows the row of headings, and makes the table fit the terminal, if there is one. It shortens
// hashes and peer ids, leaves out the optional columns if necessary, and wraps the last column.
func (p *printer) fit(optional ...string) {
	if !p.wide {
		p.table.width, p.table.optional = p.width, optional
	}
}

// flush writes the table, and returns the first error of all writes.
func (p *printer) flush() error {
	if len(p.table.rows) > 0 && p.err == nil {
		_, p.err = io.WriteString(p.w, p.table.format())
	}
	p.table = table{}
	return p.err
}

// table is rows of texts.
type table struct {
	rows     [][]string
	width    int      // columns that it has to fit, or 0
	optional []string // headings of columns, in the order in which they are left out
}

// minLastColumn is the width that the last column gets before others are left out.
const minLastColumn = 24

func (t *table) format() string { return strings.Join(t.lines(), "\n") + "\n" }

// lines returns the text of each row, which has line feeds if it is wrapped.
func (t *table) lines() []string {
	tooLong := func(line string) bool { return t.width > 0 && utf8.RuneCountInString(line) > t.width }
	lines, last := t.align()
	for _, heading := range t.optional {
		if last+minLastColumn <= t.width || !slices.ContainsFunc(lines, tooLong) {
			break
		}
		column := slices.Index(t.rows[0], heading)
		for i, cells := range t.rows {
			t.rows[i] = slices.Delete(cells, column, column+1)
		}
		lines, last = t.align()
	}
	for i, line := range lines {
		if last+minLastColumn/2 <= t.width {
			lines[i] = wrap(line, last, t.width)
		}
	}
	return lines
}

// align returns the rows with aligned columns, and where the last heading begins.
func (t *table) align() (lines []string, last int) {
	var text strings.Builder
	tabs := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range t.rows {
		fmt.Fprintln(tabs, strings.Join(row, "\t"))
	}
	_ = tabs.Flush() // a strings.Builder takes everything
	for line := range strings.Lines(text.String()) {
		lines = append(lines, strings.TrimRight(line, " \n"))
	}
	return lines, strings.LastIndex(lines[0], "  ") + 2
}

// wrap breaks a line that is too long, at spaces if there are any, and indents the new lines.
func wrap(line string, indent, width int) string {
	letters := []rune(line)
	if len(letters) <= width {
		return line
	}
	end := width
	for i := width; i > (indent+width)/2; i-- {
		if letters[i] == ' ' {
			end = i
			break
		}
	}
	rest := strings.Repeat(" ", indent) + strings.TrimLeft(string(letters[end:]), " ")
	return strings.TrimRight(string(letters[:end]), " ") + "\n" + wrap(rest, indent, width)
}

// printable replaces characters that could move the cursor or reorder the text: some texts
// come from other nodes.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if movesCursor(r) {
			return '�'
		}
		return r
	}, s)
}

// shorten returns at most so many characters of a text, and its size if it is longer.
func shorten(text string, most int) string {
	if letters := []rune(text); len(letters) > most {
		return fmt.Sprintf("%s… (%d bytes)", string(letters[:most]), len(text))
	}
	return text
}

// newEncoder returns an encoder that leaves canonical JSON as it is.
func newEncoder(out io.Writer) *json.Encoder { return jsonout.NewEncoder(out) }

// printJSON prints v indented.
func printJSON(out io.Writer, v any) error {
	enc := newEncoder(out)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// timestampText shows Unix milliseconds as local time.
func timestampText(ms uint64) string { return time.UnixMilli(int64(ms)).Format(time.DateTime) }

// ago shows how long ago a time was, or how far it is in the future.
func ago(then time.Time) string {
	if d := time.Until(then); d > 0 {
		return "in " + durationText(d)
	}
	return durationText(time.Since(then)) + " ago"
}

// durationText shows a duration in days, in hours and minutes, or in minutes and seconds.
func durationText(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	case d >= time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}
	return d.Round(time.Second).String()
}

// count shows a number of things, with an s unless it is one.
func count[N int | uint64](n N, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// terminalOf returns the file descriptor of a stream, and whether it is a terminal.
func terminalOf(stream any) (fd int, ok bool) {
	if w, ok := stream.(io.Writer); ok {
		stream = unescaped(w)
	}
	f, ok := stream.(interface{ Fd() uintptr })
	if !ok {
		return 0, false
	}
	return int(f.Fd()), term.IsTerminal(int(f.Fd()))
}

// screenWidth returns the columns of a terminal, or 0 if a stream is none.
func screenWidth(stream any) int {
	fd, ok := terminalOf(stream)
	if !ok {
		return 0
	}
	if width, _, err := term.GetSize(fd); err == nil && width > 0 {
		return width
	}
	return 80
}

// progress is a line on stderr that shows how far a task is. It shows nothing if stderr
// is not a terminal.
type progress struct {
	out   io.Writer
	width int // columns; 0 if there is no terminal
	task  string
	began time.Time
	shown time.Time
	done  uint64
}

func (c *cli) progress(task string) *progress {
	return &progress{out: c.err, width: screenWidth(c.err), task: task, began: time.Now()}
}

// line replaces the text of the line. It cuts off what does not fit.
func (p *progress) line(text string) {
	if p.width > 0 {
		letters := []rune(printable(text))
		fmt.Fprintf(unescaped(p.out), "\r\x1b[K%s", string(letters[:min(len(letters), p.width-1)]))
	}
}

// note prints a line that stays, also without a terminal.
func (p *progress) note(text string) {
	p.end()
	fmt.Fprintln(p.out, printable(text))
}

// progressInterval is the time between two changes of a progress bar.
const progressInterval = 100 * time.Millisecond

// show draws a bar for done of total parts.
func (p *progress) show(done, total uint64) {
	if done < p.done { // A second pass has begun.
		p.began = time.Now()
	}
	p.done = done
	if p.width == 0 || total == 0 || (done < total && time.Since(p.shown) < progressInterval) {
		return
	}
	p.shown = time.Now()
	p.line(barText(p.task, done, total, time.Since(p.began)))
}

// barText returns a bar with the time left, which it estimates from the time taken.
func barText(task string, done, total uint64, took time.Duration) string {
	const cells = 24
	done = min(done, total)
	full := int(cells * done / total)
	text := fmt.Sprintf("%s [%s%s] %d%%", task, strings.Repeat("#", full), strings.Repeat(".", cells-full), 100*done/total)
	if done == 0 || took < time.Second {
		return text
	}
	left := time.Duration(float64(took) / float64(done) * float64(total-done))
	return fmt.Sprintf("%s, about %s left", text, left.Round(time.Second))
}

// end removes the line.
func (p *progress) end() { p.line("") }
