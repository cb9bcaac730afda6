package follower_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// keptLog is one file of a log, as the disk has it.
type keptLog struct {
	path, text string
	synced     int
}

// savedFile is a receipt file at the moment of a kill.
type savedFile struct {
	text     []byte
	modified time.Time
}

// life is a machine with a program that logs, a rotation, and a follower.
type life struct {
	*rand.Rand
	*logtest.Notary
	t              *testing.T
	logs, receipts string // directories
	writing        *keptLog
	unwritten      string // the rest of a torn line
	stop           func() // nil while no follower runs

	mu      sync.Mutex
	files   []*keptLog           // the oldest first; guarded by mu
	synced  int                  // of the present receipt file; guarded by mu
	dying   bool                 // the follower dies at its next sync; guarded by mu
	corpse  map[string]savedFile // the receipt files of a follower that is dead; guarded by mu
	counted map[string]int       // the events
}

func (l *life) receipt() string { return filepath.Join(l.receipts, "app.jsonl") }

// RecordOnce takes a block's time, and hears nothing from a dead follower.
func (l *life) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	l.mu.Lock()
	dead := l.corpse != nil
	l.mu.Unlock()
	if dead {
		return nil, client.ErrUndecided
	}
	r, err := l.Notary.RecordOnce(ctx, data)
	select {
	case <-time.After(2 * time.Second):
		return r, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *life) sync(f *os.File) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dying {
		l.die()
	}
	if l.corpse != nil {
		return nil
	}
	info := must(f.Stat())
	is := func(path string) bool { named, err := os.Stat(path); return err == nil && os.SameFile(info, named) }
	if is(l.receipt()) {
		l.synced = int(info.Size())
	}
	for _, log := range l.files {
		if is(log.path) {
			log.synced = len(log.text)
		}
	}
	return nil
}

// die saves the receipt files, because the follower will tidy them up as no killed process does.
func (l *life) die() {
	if l.corpse != nil {
		return
	}
	l.corpse = map[string]savedFile{}
	for _, e := range must(os.ReadDir(l.receipts)) {
		path := filepath.Join(l.receipts, e.Name())
		l.corpse[path] = savedFile{must(os.ReadFile(path)), must(e.Info()).ModTime()}
	}
}

func (l *life) start() {
	if l.stop != nil {
		return
	}
	ctx, cancel := context.WithCancel(l.t.Context())
	ended := make(chan error)
	go func() {
		_, err := archive.RecordLog(ctx, l, filepath.Join(l.logs, "app.log"), l.receipt(), archive.Options{
			Follow: true, Warn: func(why error) {
				if !strings.Contains(why.Error(), "has become longer") { // as a torn line may
					l.t.Errorf("a warning: %v", why)
				}
			},
			Rotated: func(string, uint64) {
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.corpse == nil {
					l.synced = 0
				}
			},
		})
		ended <- err
	}()
	l.stop = func() { cancel(); wantError(l.t, <-ended, context.Canceled) }
}

// kill ends the follower now, or just before one of its next syncs. With a power loss, each file
// keeps only a part of what was not synced.
func (l *life) kill(powerLoss bool) {
	if l.stop != nil {
		l.mu.Lock()
		l.dying = l.IntN(2) == 0
		l.mu.Unlock()
		synctest.Sleep(time.Duration(l.IntN(2000)) * time.Millisecond)
		l.mu.Lock()
		l.die()
		l.mu.Unlock()
		l.stop()
		must(0, errors.Join(os.RemoveAll(l.receipts), os.Mkdir(l.receipts, 0o700)))
		for path, file := range l.corpse {
			must(0, errors.Join(os.WriteFile(path, file.text, 0o600), os.Chtimes(path, file.modified, file.modified)))
		}
		l.stop, l.corpse, l.dying = nil, nil, false
	}
	if !powerLoss {
		return
	}
	lose := func(path string, synced int) int {
		info := must(os.Stat(path))
		size := int64(synced) + l.Int64N(info.Size()-int64(synced)+1)
		must(0, errors.Join(os.Truncate(path, size), os.Chtimes(path, info.ModTime(), info.ModTime())))
		return int(size)
	}
	if text, err := os.ReadFile(l.receipt()); err == nil { // it gets its name after its first line is synced
		l.synced = lose(l.receipt(), max(l.synced, bytes.IndexByte(text, '\n')+1))
	}
	for _, log := range l.files {
		if log.synced < len(log.text) {
			log.synced = lose(log.path, log.synced)
			log.text = log.text[:log.synced]
		}
	}
	l.writing, l.unwritten = l.files[len(l.files)-1], ""
}

func (l *life) log(torn bool) {
	text := l.unwritten
	for range 1 + l.IntN(3) {
		text += fmt.Sprintf("%x é%s", l.Uint64(), []string{"\n", "\r\n", "\n\n"}[l.IntN(3)])
	}
	cut := len(text)
	if torn {
		cut -= 1 + l.IntN(8)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writing.text, l.unwritten = l.writing.text+text[:cut], text[cut:]
	logtest.AppendTo(l.writing.path, text[:cut])
}

// rotate does what logrotate does. The program may go on writing to the renamed file for a while.
func (l *life) rotate() {
	l.mu.Lock()
	live, last := filepath.Join(l.logs, "app.log"), l.files[len(l.files)-1]
	late := strings.Contains(last.text, "\n") && l.IntN(2) == 0
	for i, log := range l.files {
		path, modified := fmt.Sprintf("%s.%d", live, len(l.files)-i), must(os.Stat(log.path)).ModTime()
		switch {
		case strings.HasSuffix(log.path, ".gz"):
			path += ".gz"
			must(0, os.Rename(log.path, path))
		case log == last && (late || l.IntN(2) == 0):
			must(0, os.Rename(log.path, path))
		default:
			path, log.synced = path+".gz", len(log.text)
			must(0, errors.Join(os.WriteFile(path, []byte(logtest.Zipped(log.text)), 0o600), os.Chtimes(path, modified, modified), os.Remove(log.path)))
		}
		log.path = path
	}
	logtest.AppendTo(live, "")
	l.files = append(l.files, &keptLog{path: live})
	l.mu.Unlock()
	if late {
		l.writing = last
		for range l.IntN(3) {
			synctest.Sleep(time.Duration(l.IntN(9000)) * time.Millisecond)
			l.log(l.IntN(2) == 0)
		}
	}
	l.writing = l.files[len(l.files)-1]
}

// pairs returns each receipt file, and the logs that have text.
func (l *life) pairs() (receipts []string, logs []*keptLog) {
	receipts = must(filepath.Glob(filepath.Join(l.receipts, "*.jsonl"))) // the dated ones come first
	return receipts, slices.DeleteFunc(slices.Clone(l.files), func(log *keptLog) bool { return log.text == "" })
}

func (l *life) step() {
	events := []struct {
		name string
		do   func()
	}{
		{"lines", func() { l.log(false) }},
		{"a torn line", func() { l.log(true) }},
		{"a torn line", func() { l.log(true) }},
		{"a start", l.start},
		{"a start", l.start},
		{"a kill", func() { l.log(false); l.kill(false) }},
		{"a power loss", func() { l.log(true); l.kill(true) }},
		{"a rotation", l.rotate},
		{"the node", func() { l.Away.Store(l.IntN(3) == 0) }},
	}
	event := events[l.IntN(len(events))]
	l.counted[event.name]++
	event.do()
	synctest.Sleep(time.Duration(l.IntN(5000)) * time.Millisecond)
	receipts, logs := l.pairs()
	for i := max(0, len(receipts)-2); i < min(len(receipts), len(logs)); i++ {
		if got := logtest.Verify(l.t, receipts[i], logs[i].path); strings.HasPrefix(got, "NOT VALID") {
			l.t.Fatalf("after %s, %s with %s: %s", event.name, receipts[i], logs[i].path, got)
		}
	}
}

// checkEnd checks that each file of the log is proved by one receipt file, and the chain has no other batch.
func (l *life) checkEnd() {
	receipts, logs := l.pairs()
	if len(receipts) != len(logs) {
		l.t.Fatalf("want a receipt file for each of %d logs, got %d", len(logs), len(receipts))
	}
	var all string
	for i, receipt := range receipts {
		want(l.t, logtest.Verify(l.t, receipt, logs[i].path), "VALID")
		all += string(must(os.ReadFile(receipt)))
	}
	links := 0
	for _, data := range l.Records {
		if strings.Contains(data, `"type":"lp2p.log-`) {
			links++
		} else {
			want(l.t, strings.Count(all, "\n"+data+"\n"), 1)
		}
	}
	want(l.t, links, 2*len(logs)-1)
	want(l.t, logtest.SeriesOf(l.t, l.receipt()), "first"+strings.Repeat(" rotated", len(logs)-1))
	l.counted["lines that came again"] += strings.Count(all, `"again"`)
}

func (l *life) checkForgeries() {
	receipts, logs := l.pairs()
	receipt, text := receipts[len(receipts)-1], logs[len(logs)-1].text
	lines := slices.Collect(strings.Lines(text))
	last := len(lines) - 1
	for name, forged := range map[string]string{
		"a changed line":     "x" + text[1:] + "x",
		"a removed line":     strings.Join(lines[1:], ""),
		"an inserted line":   "x\n" + text,
		"swapped lines":      lines[last] + strings.Join(lines[1:last], "") + lines[0],
		"a cut end":          strings.Join(lines[:last], ""),
		"a longer last line": strings.TrimSuffix(text, "\n") + "0\n",
		"joined lines":       strings.Replace(text, "\n", "", 1),
		"a compressed one":   logtest.Zipped("x" + text),
	} {
		path := filepath.Join(logtest.Write(l.t, l.logs, map[string]string{"forged": forged}), "forged")
		if got := logtest.Verify(l.t, receipt, path); !strings.HasPrefix(got, "NOT VALID") {
			l.t.Errorf("%s: %s", name, got)
		}
		_, err := archive.RecordLog(l.t.Context(), l, path, receipt, archive.Options{Finished: true})
		wantError(l.t, err, archive.ErrExists)
	}
}

func TestLifeOfALog(t *testing.T) {
	counted := map[string]int{}
	for seed := range tier.Size[uint64](1, 40, 400) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			l := &life{Rand: rand.New(rand.NewPCG(seed, 39)), Notary: logtest.NewNotary("a", 1), logs: t.TempDir(), receipts: t.TempDir(), counted: counted}
			logtest.ReplaceSync(t, l.sync)
			synctest.Test(t, func(t *testing.T) {
				l.t, l.writing = t, &keptLog{path: filepath.Join(l.logs, "app.log")}
				l.files = []*keptLog{l.writing}
				l.log(false)
				l.start()
				defer func() { l.kill(false) }()
				synctest.Sleep(2 * time.Second)
				for range 40 {
					l.step()
				}
				l.Away.Store(false)
				l.unwritten += "last but one\nlast but not least\n"
				l.log(false)
				l.mu.Lock()
				l.writing.text += "end\n"
				l.mu.Unlock()
				logtest.AppendTo(l.writing.path, "end\n")
				l.start()
				synctest.Sleep(time.Duration(1+len(l.files)) * 15 * time.Second)
				l.kill(false)
				l.checkEnd()
				l.checkForgeries()
			})
		})
	}
	if t.Log(counted); len(counted) != 8 {
		t.Errorf("want each kind of event, got %v", counted)
	}
}

func TestFollowBeginsAgainAfterALostLogOrADamagedReceiptFile(t *testing.T) {
	dir := t.TempDir()
	log, receipt := filepath.Join(dir, "app.log"), filepath.Join(dir, "r.jsonl")
	synctest.Test(t, func(t *testing.T) {
		n := logtest.NewNotary("a", 1)
		reports := logtest.Following(t, dir, n)
		logtest.AppendTo(log, "one\ntwo\n")
		synctest.Sleep(10 * time.Second)
		logtest.Write(t, dir, map[string]string{"app.log": "one\n2\nthree\n"})
		logtest.WantPart(t, reports(), "does not exist yet", "begins with the 2 lines", "rotated after 2")
		want(t, logtest.Verify(t, receipt, log), "NOT VALID")
		want(t, logtest.Verify(t, receipt, log, record.CodeLogRestarted), "VALID")
		want(t, logtest.Verify(t, must(filepath.Glob(filepath.Join(dir, "r-*")))[0], log), "NOT VALID, changed 2")

		logtest.Write(t, dir, map[string]string{"r.jsonl": strings.Replace(string(must(os.ReadFile(receipt))), "three", "tree", 1)})
		logtest.WantPart(t, logtest.Following(t, dir, n)(), "damaged in line 4")
		want(t, logtest.Verify(t, receipt, log, record.CodeLogRestarted), "VALID")
		want(t, len(must(filepath.Glob(filepath.Join(dir, "r-*")))), 2)
	})
}

func TestFollowTellsLogsWithTheSameStartApart(t *testing.T) {
	for _, rotated := range []string{"app.log.1", "app.log-20260301", "app.log.2026-03-01"} {
		dir := logtest.Write(t, t.TempDir(), map[string]string{"app.log": "time,value\n", "app.log.bak": "other\n"})
		log := filepath.Join(dir, "app.log")
		synctest.Test(t, func(t *testing.T) {
			reports := logtest.Following(t, dir, logtest.NewNotary("a", 1))
			logtest.AppendTo(log, "1,old\n2,")
			must(0, os.Rename(log, filepath.Join(dir, rotated)))
			logtest.AppendTo(log, "time,value\n3,new\n")
			want(t, reports(), "rotated after 3\n")
			want(t, logtest.Verify(t, filepath.Join(dir, "r.jsonl"), log), "VALID")
			want(t, logtest.Verify(t, must(filepath.Glob(filepath.Join(dir, "r-*")))[0], filepath.Join(dir, rotated)), "VALID")
		})
	}
}

func TestFollowGoesOnAfterAFailedWrite(t *testing.T) {
	dir := logtest.Write(t, t.TempDir(), map[string]string{"app.log": "one\n"})
	failures := 0
	logtest.ReplaceSync(t, func(f *os.File) error {
		if failures == 0 || strings.HasSuffix(f.Name(), ".log") {
			return nil
		}
		failures--
		return fs.ErrInvalid
	})
	synctest.Test(t, func(t *testing.T) {
		reports := logtest.Following(t, dir, logtest.NewNotary("a", 1))
		failures = 5
		logtest.AppendTo(filepath.Join(dir, "app.log"), "two\n")
		want(t, strings.Count(reports(), "recording goes on as soon as it can"), 1)
		want(t, logtest.Verify(t, filepath.Join(dir, "r.jsonl"), filepath.Join(dir, "app.log")), "VALID")
	})
}
