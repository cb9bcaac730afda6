package audit_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// tamperings are what somebody without the key can do to the files that an auditor gets. The number
// chooses a log, and its quotient a variant.
var tamperings = []choice[*evidence]{
	{"keep-up-to", 8, (*evidence).keepUpTo},
	{"keep-from", 4, func(e *evidence, n int) { e.drop(0, n%len(e.logs)) }},
	{"drop", 2, func(e *evidence, n int) { e.drop(n%len(e.logs), n%len(e.logs)+1) }},
	{"cut", 6, func(e *evidence, n int) { e.log(n).cut() }},
	{"remove-log", 1, func(e *evidence, n int) { e.log(n).name = "" }},
	{"remove-later-logs", 3, (*evidence).removeLaterLogs},
	{"remove-receipts", 1, func(e *evidence, n int) { e.log(n).receipts = nil }},
	{"remove-link", 2, func(e *evidence, n int) { e.removeLinks(n, 1) }},
	{"remove-last-links", 1, func(e *evidence, n int) { e.removeLinks(n, len(e.links)) }},
	{"swap-logs", 1, func(e *evidence, n int) { a, b := e.log(n), e.log(n+1); a.name, b.name = b.name, a.name }},
	{"swap-receipts", 1, func(e *evidence, n int) { a, b := e.log(n), e.log(n+1); a.dated, b.dated = b.dated, a.dated }},
	{"rename", 1, func(e *evidence, n int) { e.log(n).name = fmt.Sprint("notes-", string(rune('a'+n%26))) }},
	{"hide", 3, (*evidence).hide},
	{"restore-backup", 2, (*evidence).restoreBackup},
	{"early-copy", 12, (*evidence).takeEarlyCopy},
	{"edit", 1, func(e *evidence, n int) { e.log(n).edit(n, false) }},
	{"erase", 1, func(e *evidence, n int) { e.log(n).edit(n, true) }},
}

// evidence is a copy of the files of a series.
type evidence struct {
	logs   []*heldLog // the oldest first; there is at least one
	links  []string
	backup *evidence // as it was before the follower lost a file, or nil
	copies []earlyCopy
}

// earlyCopy is a genuine copy of all files, made when the chain had a height.
type earlyCopy struct {
	evidence
	height uint64
}

func (e *evidence) takeEarlyCopy(n int) {
	if len(e.copies) > 0 {
		*e = *e.copies[n%len(e.copies)].clone()
	}
}

// text returns the receipts of all files.
func (e *evidence) text() []byte {
	all := []byte(strings.Join(e.links, ""))
	for _, l := range e.logs {
		all = append(all, l.receipts...)
	}
	return all
}

// height returns that of the latest receipt.
func (e *evidence) height() (height uint64) {
	for line := range bytes.Lines(e.text()) {
		if r, err := record.ParseReceipt(line); err == nil {
			height = max(height, r.Tip.Height)
		}
	}
	return height
}

// heldLog is a log and its receipt file, either of which may be absent.
type heldLog struct {
	name     string // "" without a file
	lines    []string
	dated    string // the name of the receipt file
	receipts []byte
	erased   int // a line to erase from the receipt file, or 0
}

func readLines(path string) []string {
	text := must(os.ReadFile(path))
	if zipped, err := gzip.NewReader(bytes.NewReader(text)); err == nil {
		text = must(io.ReadAll(zipped))
	}
	return strings.Fields(string(text))
}

func evidenceOf(h *home) evidence {
	e := evidence{backup: h.backup, copies: h.copies}
	files := slices.DeleteFunc(slices.Clone(h.files), func(f *logFile) bool { return f.path == "" })
	for _, path := range logtest.ReceiptFiles(receiptIn(h.root)) {
		l := &heldLog{dated: filepath.Base(path)}
		l.receipts, _ = os.ReadFile(path)
		at := slices.IndexFunc(files, func(f *logFile) bool {
			return receiptfile.CompareLog(bytes.NewReader(l.receipts), strings.NewReader(f.text)).Begins
		})
		if at >= 0 {
			l.name = filepath.Base(files[at].path)
			l.lines = readLines(files[at].path)
			files = slices.Delete(files, at, at+1)
		}
		e.logs = append(e.logs, l)
	}
	for _, f := range files {
		e.logs = append(e.logs, &heldLog{name: filepath.Base(f.path), lines: readLines(f.path)})
	}
	links, _ := os.ReadFile(loglink.FileName(receiptIn(h.root)))
	e.links = slices.Collect(strings.Lines(string(links)))
	return e
}

func (e evidence) clone() *evidence {
	c := &evidence{links: slices.Clone(e.links), backup: e.backup, copies: e.copies}
	for _, l := range e.logs {
		c.logs = append(c.logs, new(*l))
	}
	return c
}

func (e *evidence) log(n int) *heldLog { return e.logs[n%len(e.logs)] }

// startOf returns the index of a log's start among the links, or -1.
func (e *evidence) startOf(l *heldLog) int {
	first, _ := receiptfile.FirstBatch(bytes.NewReader(l.receipts))
	field := fmt.Sprintf(`\"first\":\"%s\"`, loglink.HashOf(first.String()))
	return slices.IndexFunc(e.links, func(link string) bool { return strings.Contains(link, field) })
}

// drop removes the logs from one index to before another, each with its start and the end after that.
func (e *evidence) drop(from, to int) {
	for _, l := range e.logs[from:to] {
		if at := e.startOf(l); at >= 0 {
			e.removeLinks(at, 2)
		}
		*l = heldLog{}
	}
}

func (e *evidence) removeLinks(n, count int) {
	if len(e.links) > 0 {
		at := n % len(e.links)
		e.links = slices.Delete(e.links, at, min(at+count, len(e.links)))
	}
}

func (e *evidence) removeLaterLogs(n int) {
	for _, l := range e.logs[n%len(e.logs)+1:] {
		l.name = ""
	}
}

func (e *evidence) restoreBackup(int) {
	if e.backup != nil {
		*e = *e.backup.clone()
	}
}

// keepUpTo makes a log look like the running one.
func (e *evidence) keepUpTo(n int) {
	e.logs = e.logs[:n%len(e.logs)+1]
	l := e.logs[len(e.logs)-1]
	if at := e.startOf(l); at >= 0 {
		e.links = e.links[:at+1]
	}
	l.name, l.dated = "app.log", "app.jsonl"
}

// cut removes the last batch from a receipt file, and its lines from the log.
func (l *heldLog) cut() {
	const ofReceipt = `"finality"`
	last := bytes.LastIndex(l.receipts, []byte(ofReceipt))
	before := bytes.LastIndex(l.receipts[:max(0, last)], []byte(ofReceipt))
	if before < 0 {
		return
	}
	l.receipts = l.receipts[:before+bytes.IndexByte(l.receipts[before:], '\n')+1]
	fit := receiptfile.CompareLog(bytes.NewReader(l.receipts), strings.NewReader(strings.Join(l.lines, "\n")+"\n"))
	l.lines = l.lines[:fit.Intact+fit.Erased]
}

// hide puts a log where no reader looks, and may give its name to the log before.
func (e *evidence) hide(n int) {
	l := e.log(n)
	at, variant := n%len(e.logs), n/len(e.logs)
	if at > 0 && variant%3 == 0 && l.name != "" && e.logs[at-1].name != "" {
		e.logs[at-1].name = l.name
	}
	l.name = []string{".cache", ".cache/app.log"}[variant%2]
	for _, other := range e.logs {
		if other != l && strings.HasPrefix(other.name, ".cache") {
			other.name = ""
		}
	}
}

func (l *heldLog) edit(n int, erase bool) {
	if len(l.lines) == 0 {
		return
	}
	at := n / 7 % len(l.lines)
	l.lines = slices.Clone(l.lines)
	l.lines[at] = "forged"
	if erase {
		l.erased = at + 1
	}
}

// readable returns the lines that a reader finds. Hidden files count only if there are no others.
func (e *evidence) readable() map[string]bool {
	files := map[string][]string{}
	for _, l := range e.logs {
		if l.name != "" {
			files[l.name] = l.lines
		}
	}
	visible, hidden := map[string]bool{}, map[string]bool{}
	for name, lines := range files {
		for _, line := range lines {
			if strings.HasPrefix(name, ".") {
				hidden[line] = true
			} else {
				visible[line] = true
			}
		}
	}
	if len(visible) == 0 {
		return hidden
	}
	return visible
}

func (e *evidence) save(root string) {
	check(os.RemoveAll(root))
	check(os.MkdirAll(filepath.Join(root, "logs"), 0o700))
	write(loglink.FileName(receiptIn(root)), []byte(strings.Join(e.links, "")))
	for _, l := range e.logs {
		if l.name != "" {
			writeText(filepath.Join(root, "logs", l.name), l.lines)
		}
		if l.receipts == nil || l.dated == "" {
			continue
		}
		path := filepath.Join(root, "receipts", l.dated)
		write(path, l.receipts)
		if l.erased > 0 {
			_ = archive.Erase(context.Background(), path, fmt.Sprint(l.erased)) // the line may have no receipt
		}
	}
}
