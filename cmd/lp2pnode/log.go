package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/gologshim"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// logger is the log of a node.
type logger struct {
	*slog.Logger
	level, libp2pLevel slog.LevelVar
	human              humanLog
	format             string // json, human or text
}

// newLogger returns the node's logger, and sets those of libp2p and package log, which are one for the process.
func newLogger(ctx context.Context, out io.Writer, o *options) *logger {
	_, interactive := terminalOf(out)
	l := &logger{format: o.logFormat, human: humanLog{out: out, colour: interactive && o.env.colour(), hold: interactive}}
	if o.logFormat == "auto" && interactive {
		l.format = "human"
	}
	l.Logger = slog.New(l.newHandler(&l.human, &l.level))
	l.setLevel(o.logLevel)
	gologshim.SetDefaultHandler(l.newHandler(&l.human, &l.libp2pLevel))
	log.SetFlags(0)
	log.SetOutput(libraryLog{l.Logger})
	processOf(ctx).useFormatOf(l)
	if warning := o.env.timeZoneWarning(); warning != "" {
		l.Warn(warning)
	}
	return l
}

// newHandler returns a handler with the format of the log.
func (l *logger) newHandler(to *humanLog, level slog.Leveler) slog.Handler {
	switch l.format {
	case "json":
		return slog.NewJSONHandler(to.out, &slog.HandlerOptions{Level: level})
	case "human":
		return humanHandler{log: to, level: level}
	}
	return slog.NewTextHandler(to.out, &slog.HandlerOptions{Level: level})
}

// warning returns a line in the format of the log, without writing it.
func (l *logger) warning(text string) []byte {
	var line bytes.Buffer
	slog.New(l.newHandler(&humanLog{out: &line, colour: l.human.colour}, slog.LevelWarn)).Warn(text)
	return line.Bytes()
}

// libraryLog gets the lines that libraries write to package log.
type libraryLog struct{ *slog.Logger }

func (l libraryLog) Write(line []byte) (int, error) {
	text, level := strings.TrimSpace(string(line)), slog.LevelInfo
	if strings.Contains(text, "mdns:") || strings.Contains(text, "zeroconf") { // repeated for some adapters of Windows
		level = slog.LevelDebug
	}
	l.Log(context.Background(), level, "library", "text", text)
	return len(line), nil
}

// setLevel sets the lowest level to log. libp2p logs only errors, or everything at level debug.
func (l *logger) setLevel(level slog.Level) {
	l.level.Set(level)
	if level > slog.LevelDebug {
		level = slog.LevelError
	}
	l.libp2pLevel.Set(level)
}

// colour reports whether terminals get colours (no-color.org).
func (e environment) colour() bool {
	term := e.get("TERM")
	return e.get("NO_COLOR") == "" && term != "dumb" && (term != "" || e.get("WT_SESSION") != "")
}

// The colours of a terminal.
const (
	dim     = "2"
	red     = "1;31"
	green   = "32"
	yellow  = "33"
	magenta = "35"
	cyan    = "36"
)

// paint returns text in a colour, if there are colours.
func paint(colour, text string, on bool) string {
	if !on || colour == "" {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

// humanLog is where humanHandler writes.
type humanLog struct {
	colour bool

	mu   sync.Mutex
	out  io.Writer // guarded by mu
	hold bool      // keep lines below level warn until release; guarded by mu
	held strings.Builder
}

func (l *humanLog) write(level slog.Level, line string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hold && level < slog.LevelWarn {
		l.held.WriteString(line)
		return nil
	}
	_, err := io.WriteString(l.out, line)
	return err
}

// release writes what was held, and holds nothing from then on.
func (l *humanLog) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, _ = io.WriteString(l.out, l.held.String())
	l.held.Reset()
	l.hold = false
}

// humanHandler writes log records as short, aligned lines:
//
//	12:03:07  mined block 42            0000de…0d72f9  3.1 s
type humanHandler struct {
	log   *humanLog
	level slog.Leveler
	attrs []slog.Attr
}

// Enabled implements slog.Handler.
func (h humanHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.level.Level()
}

// WithAttrs implements slog.Handler.
func (h humanHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

// WithGroup implements slog.Handler. People read the names without their groups.
func (h humanHandler) WithGroup(string) slog.Handler { return h }

// sentences are the texts of frequent messages. A tab separates columns. A column whose
// value is missing is left out.
var sentences = map[string]struct{ colour, text string }{
	"mined":          {green, "mined block $height\t$hash\t$took"},
	"produced block": {green, "produced block $height\t$hash"},
	"adopted":        {cyan, "received block $height\t$hash\tby $producer\tvia $peer\t$quote"},
	"reorg":          {magenta, "switched to another branch\t$hash\tblock $height, $depth reverted, $blocks added"},
	"peer connected": {"", "peer connected\t$peer\t$agent"},

	"looking for peers on the LAN": {"", "announced on the LAN by mDNS"}, // The miner says that it waits for the search.
}

// plurals replace the messages of lines about several peers. The other formats keep one message, which programs match.
var plurals = map[string]struct {
	text      string
	omitsHint bool // the hint adds nothing to the warnings of lost connections and stalled blocks
}{
	"a validator is missing":                    {text: "validators are missing", omitsHint: true},
	"a validator is back":                       {text: "validators are back"},
	"bootstrap entry not reached, trying again": {text: "bootstrap entries not reached, trying again"},
	"bootstrap entry reached":                   {text: "bootstrap entries reached"},
	"cannot use a bootstrap peer":               {text: "cannot use bootstrap peers"},
}

// Handle implements slog.Handler.
func (h humanHandler) Handle(_ context.Context, r slog.Record) error {
	attrs := slices.Clone(h.attrs)
	r.Attrs(func(a slog.Attr) bool {
		attrs = append(attrs, a)
		return true
	})
	columns, hints, values := []string{printable(r.Message)}, "", map[string]string{}
	for _, a := range attrs {
		text := humanValue(a.Value)
		if text == "" {
			continue
		}
		switch a.Key {
		case "error", "reason", "warning", "text":
			columns = append(columns, text)
		case "names": // They stand for the addresses before them.
			columns = append(columns[:1], text)
		case "hint", "fix":
			hints += "          " + text + "\n"
		default:
			text = abbrev.Shorten(text)
			columns = append(columns, a.Key+" "+text)
		}
		values[a.Key] = text
	}
	if plural, has := plurals[r.Message]; has && values["also"] != "" {
		columns[0] = plural.text
		if plural.omitsHint {
			hints = ""
		}
	}
	sentence, frequent := sentences[r.Message]
	if frequent {
		nameProducer(values)
		columns = fillIn(sentence.text, values)
	}
	colour := sentence.colour
	switch {
	case r.Level >= slog.LevelError:
		colour, columns[0] = red, "error: "+columns[0]
	case r.Level >= slog.LevelWarn:
		colour, columns[0] = yellow, "warning: "+columns[0]
	case r.Level < slog.LevelInfo:
		colour = dim
	}
	return h.log.write(r.Level, logLine(r.Time, colour, columns, h.log.colour)+hints)
}

// nodeName matches the notes of blocks that are probably the name of their node, and not a text.
var nodeName = regexp.MustCompile(`^[\pL\pN][\pL\pN ._'@-]*$`)

// nameProducer adds the values producer and quote, from the miner and the note of a block.
func nameProducer(values map[string]string) {
	note := values["note"]
	isName := len(note) <= maxNameBytes && len(strings.Fields(note)) <= 2 && nodeName.MatchString(note)
	if !isName && note != "" {
		values["quote"] = `"` + shorten(note, maxNameBytes) + `"`
		note = ""
	}
	values["producer"] = minerName(note, chain.Address(values["miner"]))
}

// fillIn returns the columns of a sentence whose values are known.
func fillIn(sentence string, values map[string]string) []string {
	var columns []string
	for column := range strings.SplitSeq(sentence, "\t") {
		known := true
		text := os.Expand(column, func(name string) string {
			known = known && values[name] != ""
			return values[name]
		})
		if known || len(columns) == 0 {
			columns = append(columns, text)
		}
	}
	return columns
}

// logLine returns a line with the time and aligned columns, the first of them in a colour.
func logLine(at time.Time, colour string, columns []string, on bool) string {
	first := columns[0]
	if len(columns) > 1 {
		first = fmt.Sprintf("%-26s", first)
	}
	line := paint(dim, at.Format(time.TimeOnly), on) + "  " + paint(colour, first, on)
	return strings.Join(append([]string{line}, columns[1:]...), "  ") + "\n"
}

// humanValue returns the text of a value on one line.
func humanValue(v slog.Value) string {
	v = v.Resolve()
	if d, ok := v.Any().(time.Duration); ok {
		if d = d.Round(time.Millisecond); d < time.Minute {
			return fmt.Sprintf("%.2g s", d.Seconds())
		}
		return durationText(d)
	}
	return printable(strings.Join(strings.FieldsFunc(v.String(), func(r rune) bool { return r == '\n' || r == '\r' }), "; "))
}
