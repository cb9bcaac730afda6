package audit_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// events are what the manual lets operators do, or tells them to expect. Each takes any number, which
// chooses a file or a variant, and does nothing where it is impossible. So any list of them is a history.
var events = []choice[*history]{
	{"write", 5, func(h *history, _ int) { h.write() }},
	{"rotate", 8, func(h *history, _ int) { h.rotate(); h.write() }},
	{"rotate-quietly", 1, func(h *history, _ int) { h.rotate() }},
	{"late", 4, (*history).writeLate},
	{"late-by-hand", 1, func(h *history, n int) { h.recordByHand(n, false) }},
	{"late-by-old-release", 1, func(h *history, n int) { h.recordByHand(n, true) }},
	{"outage", 1, func(h *history, _ int) { h.node.away.Store(true) }},
	{"stop", 1, func(h *history, _ int) { h.stop() }},
	{"resume", 3, func(h *history, _ int) { h.resume() }},
	{"lose-file", 2, (*history).loseFile},
	{"lose-all", 2, func(h *history, n int) { h.move(h.key, n) }},
	{"new-key", 2, (*history).changeKey},
	{"erase", 1, (*history).erase},
	{"expire", 1, func(h *history, _ int) { h.expire() }},
	{"neighbour", 1, (*history).recordNeighbour},
	// These two are never drawn, because the oracle does not know which lines of another branch are demanded.
	{"keep-copy", 0, (*history).keepCopy},
	{"run-copy", 0, (*history).runCopy},
}

// home is a directory with the logs and the follower's files of one series.
type home struct {
	*disk
	root    string
	key     ed25519.PrivateKey
	backup  *evidence
	touched bool // the operator has lost or erased something
	lost    bool // and that may be a reason for a restart
}

func (h *home) from() chain.Address { return chain.AddressOf(h.key[32:]) }

func receiptIn(root string) string { return filepath.Join(root, "receipts", "app.jsonl") }

// history plays events with the real follower, and remembers what has really happened.
type history struct {
	*home // the present one
	setup
	node    *memoryNode
	base    string
	name    string
	cancel  func() // nil while no follower runs
	failure error  // of a follower

	homes    []*home
	moments  []time.Time          // before the first event, and after each one
	written  map[string]time.Time // by the text of each line
	unmarked map[string]bool      // the late lines that an earlier release has recorded
	logs     map[chain.Hash]*trueLog
	lines    []trueLine
	restarts []loglink.Start // that were signed although nothing was lost
}

// trueLog is what a receipt file has once had.
type trueLog struct {
	*home
	texts     []string
	began     time.Time
	restarted bool
}

// trueLine is a line that a block has recorded.
type trueLine struct {
	log  *trueLog
	text string
	at   time.Time
	late bool // a later log had begun, or its start names an earlier batch
}

func play(n *memoryNode, dir string, s setup, steps []step) *history {
	h := &history{node: n, setup: s, base: dir, written: map[string]time.Time{}, unmarked: map[string]bool{}, logs: map[chain.Hash]*trueLog{}}
	if s.named {
		h.name = n.newName()
	}
	h.move(n.newWriter(), 0)
	h.pause()
	for _, step := range steps {
		apply(events, h, step)
		h.pause()
	}
	h.finish()
	h.moments = append(h.moments, time.Now())
	h.readChain()
	return h
}

// pause gives the follower time for a line.
func (h *history) pause() {
	logtest.Pass(2100 * time.Millisecond)
	h.moments = append(h.moments, time.Now())
	logtest.Pass(10 * time.Millisecond)
}

func (h *history) record(ctx context.Context, o job.RecordOptions) error {
	c := h.node.client()
	o.Lines = true
	_, err := job.Record(ctx, c, client.NewSender(c, h.key, client.SenderConfig{RetryFor: 5 * time.Second}), o)
	return err
}

// follow starts a follower, and returns the function that ends it.
func (h *history) follow(d *disk, receipt, name string) (cancel func()) {
	check(os.MkdirAll(filepath.Dir(receipt), 0o700))
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	o := job.RecordOptions{Path: d.log, Receipt: receipt, Subject: name, Options: archive.Options{Follow: true}}
	go func() { ended <- h.record(ctx, o) }()
	logtest.Pass(time.Millisecond)
	return func() {
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			h.failure = err
		}
	}
}

func (h *history) resume() {
	h.node.away.Store(false)
	if h.cancel == nil {
		h.cancel = h.follow(h.disk, receiptIn(h.root), h.name)
	}
}

func (h *history) stop() {
	if h.cancel != nil {
		h.cancel()
		h.cancel = nil
	}
	h.readReceipts()
}

// finish lets the follower catch up, and stops it.
func (h *history) finish() {
	h.resume()
	for tries := 0; tries < 20 && !h.hasCaughtUp(); tries++ {
		logtest.Pass(3 * time.Second)
	}
	h.stop()
}

func (h *history) hasCaughtUp() bool {
	var recorded []byte
	for _, path := range logtest.ReceiptFiles(receiptIn(h.root)) {
		text, _ := os.ReadFile(path)
		recorded = append(recorded, text[:bytes.LastIndex(text, []byte(`"finality"`))+1]...)
	}
	return !slices.ContainsFunc(h.files, func(f *logFile) bool {
		lines := strings.Fields(f.text)
		return f.path != "" && len(lines) > 0 && lines[len(lines)-1] != erasedText && !bytes.Contains(recorded, []byte(lines[len(lines)-1]))
	})
}

func (h *history) newLine() string {
	text := fmt.Sprintf("line-%03d", len(h.written))
	h.written[text] = time.Now()
	return text
}

func (h *history) write() { h.append(h.present(), h.newLine()+"\n") }

func newLogs(dir string) *disk {
	d := &disk{dir: dir, log: filepath.Join(dir, "app.log"), suffix: ".gz"}
	d.create("app.log")
	return d
}

// move begins a series in a new directory, as in a new container. With an odd n, the running log comes along.
func (h *history) move(key ed25519.PrivateKey, n int) {
	carried := ""
	if h.home != nil {
		h.stop()
		carried = strings.Repeat(h.present().text, n%2)
	}
	root := filepath.Join(h.base, fmt.Sprint("home", len(h.homes)))
	h.home = &home{disk: newLogs(filepath.Join(root, "logs")), root: root, key: key}
	h.homes = append(h.homes, h.home)
	h.append(h.present(), carried)
	h.write()
	h.resume()
}

func (h *history) changeKey(n int) {
	h.finish()
	if n%4 < 2 {
		h.node.order(chain.RevokeWriterOrder(h.from(), 0))
	}
	h.move(h.node.newWriter(), n)
}

// rotate does what logrotate does.
func (h *history) rotate() {
	old := h.rotated()
	for i, f := range append(old, h.present()) {
		if !h.dated {
			h.disk.move(f, fmt.Sprint("app.log.", len(old)+1-i))
		} else if f == h.present() {
			h.disk.move(f, day(len(h.files)).Format("app.log-20060102"))
		}
	}
	h.create("app.log")
	if old = h.rotated(); h.compress > 0 && len(old) >= h.compress {
		h.compressLog(old[len(old)-h.compress])
	}
	logtest.Pass(3 * time.Second)
}

func (h *history) compressLog(f *logFile) {
	if !h.shred {
		h.pack(f, true)
		return
	}
	plain := f.path
	modified := must(os.Stat(plain)).ModTime()
	f.path += ".gz"
	logtest.AppendTo(f.path, logtest.Zipped(f.text))
	check(os.Chtimes(f.path, modified, modified))
	for pass := range 3 {
		check(os.WriteFile(plain, bytes.Repeat([]byte{0x80 + byte(pass), 0xf7, '\n', 0x9c}, len(f.text)), 0o600))
		touch(plain)
		logtest.Pass(900 * time.Millisecond)
	}
	check(os.Remove(plain))
}

// plainRotated chooses a rotated file that has lines and is not compressed, and returns its dated receipt
// file if it has one.
func (h *history) plainRotated(n int) (f *logFile, dated string) {
	files := slices.DeleteFunc(h.rotated(), func(f *logFile) bool { return f.compression() != "" || f.text == "" })
	if len(files) == 0 {
		return nil, ""
	}
	f = files[n%len(files)]
	for _, path := range must(receiptfile.Dated(receiptIn(h.root))) {
		if receiptfile.CompareLog(bytes.NewReader(must(os.ReadFile(path))), strings.NewReader(f.text)).Intact > 0 {
			dated = path
		}
	}
	return f, dated
}

func (h *history) writeLate(n int) {
	if f, _ := h.plainRotated(n); f != nil {
		h.append(f, h.newLine()+"\n")
		touch(h.dir) // which spares the wait for the follower's next scan
	}
}

// recordByHand is record LOG --lines --receipt DATED. Earlier releases did not treat a dated receipt file
// differently from any other, so another name makes today's code record as they did.
func (h *history) recordByHand(n int, asOldRelease bool) {
	h.stop()
	h.node.away.Store(false)
	defer h.resume()
	f, dated := h.plainRotated(n)
	if dated == "" {
		return
	}
	recorded := len(logtest.ReadRecorded(dated).Lines)
	h.append(f, h.newLine()+"\n")
	path := dated
	if asOldRelease {
		path = filepath.Join(h.root, "other.jsonl")
		for _, line := range strings.Fields(f.text)[recorded:] {
			h.unmarked[line] = true
		}
	}
	check(os.Rename(dated, path))
	h.failure = errors.Join(h.failure, h.record(context.Background(), job.RecordOptions{Path: f.path, Receipt: path}))
	check(os.Rename(path, dated))
}

// loseFile removes one of the follower's files while it is stopped. Only the loss of a receipt file justifies a restart.
func (h *history) loseFile(n int) {
	h.stop()
	h.backup = new(evidenceOf(h.home))
	suffix := []string{receiptfile.StateSuffix, receiptfile.StateSuffix, "", loglink.Suffix}[n%4]
	_ = os.Remove(receiptIn(h.root) + suffix) // it may not exist yet
	h.touched = h.touched || suffix != receiptfile.StateSuffix
	h.lost = h.lost || suffix == ""
	h.resume()
}

const erasedText = "erased"

// erase erases the last recorded line of a rotated log, as the manual says.
func (h *history) erase(n int) {
	h.readReceipts()
	f, dated := h.plainRotated(n)
	if dated == "" {
		return
	}
	number := len(logtest.ReadRecorded(dated).Lines)
	if archive.Erase(context.Background(), dated, fmt.Sprint(number)) != nil { // the follower is adding late lines
		return
	}
	lines := strings.Fields(f.text)
	lines[number-1] = erasedText
	f.text = strings.Join(lines, "\n") + "\n"
	write(f.path, []byte(f.text))
	touch(f.path)
	h.touched = true
}

func (h *history) expire() {
	if old := h.rotated(); len(old) > 0 {
		check(os.Remove(old[0].path))
		old[0].path = ""
		h.touched = true
		h.lost = true
	}
}

// recordNeighbour lets the key record a series of another program, which no audit may confuse with this one.
func (h *history) recordNeighbour(n int) {
	h.node.away.Store(false)
	root := filepath.Join(h.base, h.node.newName())
	d := newLogs(root)
	d.append(d.present(), "next door\n")
	cancel := h.follow(d, receiptIn(root), strings.Repeat(filepath.Base(root), n%2))
	logtest.Pass(2 * time.Second)
	d.move(d.present(), "app.log.1")
	d.create("app.log")
	d.append(d.present(), "next day\n")
	logtest.Pass(5 * time.Second)
	cancel()
}

// readReceipts remembers the lines of each log, before an event can remove them.
func (h *history) readReceipts() {
	for _, path := range logtest.ReceiptFiles(receiptIn(h.root)) {
		text, _ := os.ReadFile(path)
		first, _ := receiptfile.FirstBatch(bytes.NewReader(text))
		if first.Lines == 0 {
			continue
		}
		id := loglink.HashOf(first.String())
		if h.logs[id] == nil {
			h.logs[id] = &trueLog{home: h.home}
		}
		l, texts := h.logs[id], logtest.ReadRecorded(path).Lines
		l.texts = append(l.texts, texts[min(len(l.texts), len(texts)):]...)
	}
}

// readChain finds out from the blocks when each line was recorded.
func (h *history) readChain() {
	all := h.node.takeMined()
	latest, ended := map[*home]*trueLog{}, map[*trueLog]bool{}
	previous := map[chain.Hash]bool{} // the batches that a start names
	for _, tx := range all {
		if start, ok := loglink.ParseStart(tx.Data); ok && start.Previous != (chain.Hash{}) {
			previous[start.Previous] = true
		}
	}
	for _, tx := range all {
		if start, ok := loglink.ParseStart(tx.Data); ok && h.logs[start.First] != nil {
			l := h.logs[start.First]
			l.began = tx.at
			l.restarted = start.Reason == loglink.Lost
			latest[l.home] = l
			if l.restarted && !l.lost {
				h.restarts = append(h.restarts, start)
			}
		}
		b, err := record.ParseBatch(tx.Data)
		l := h.logOf(all, tx.Data)
		if err != nil || l == nil {
			continue
		}
		ended[l] = ended[l] || previous[b.Previous] || latest[l.home] != l
		for _, text := range l.texts[b.After : b.After+b.Lines] {
			h.lines = append(h.lines, trueLine{l, text, tx.at, ended[l]})
		}
	}
}

// logOf returns the log of a batch, or nil for that of a neighbour.
func (h *history) logOf(all []mined, batch string) *trueLog {
	b, _ := record.ParseBatch(batch)
	if at := slices.IndexFunc(all, func(tx mined) bool { return loglink.HashOf(tx.Data) == b.Previous }); at >= 0 {
		return h.logOf(all, all[at].Data)
	}
	return h.logs[loglink.HashOf(batch)]
}
