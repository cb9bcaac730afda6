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
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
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
	{"neighbour", 3, (*history).recordNeighbour},
	{"neighbour-goes-on", 2, (*history).continueNeighbour},
	{"namesake", 1, (*history).recordNamesake},
	{"successor", 2, (*history).moveToSuccessor},
	{"rename", 3, (*history).rename},
	{"steal", 2, (*history).steal},
	{"clone", 3, (*history).clone},
	{"switch", 4, (*history).switchToTwin},
	{"keep-copy", 2, (*history).keepCopy},
	{"run-copy", 4, (*history).runCopy},
	{"end-unsettled", 1, func(h *history, _ int) { h.endsUnsettled = true }},
}

// tidyEvents leave the series without a flaw, whatever its honest neighbours do.
var tidyEvents = slices.DeleteFunc(slices.Clone(events), func(c choice[*history]) bool {
	return !slices.Contains([]string{"write", "rotate", "neighbour", "neighbour-goes-on", "namesake"}, c.name)
})

func isTidy(steps []step) bool {
	return !slices.ContainsFunc(steps, func(s step) bool {
		return !slices.ContainsFunc(tidyEvents, func(c choice[*history]) bool { return c.name == s.name })
	})
}

// home is a directory with the logs and the follower's files of one series.
type home struct {
	*disk
	ledger  *memoryNode
	root    string
	key     ed25519.PrivateKey
	name    string
	cancel  func() // nil while no follower runs
	backup  *evidence
	copies  []earlyCopy // after each event
	touched bool        // the operator has lost or erased something
	lost    bool        // and that may be a reason for a restart
}

func (h *home) from() chain.Address { return chain.AddressOf(h.key[32:]) }

func receiptIn(root string) string { return filepath.Join(root, "receipts", "app.jsonl") }

// history plays events with the real follower, and remembers what has really happened.
type history struct {
	*home // the present one
	setup
	node    *memoryNode // of the present ledger
	next    *memoryNode // of its successor, or nil
	base    string
	names   [2]string // that the follower may be given
	failure error     // of a follower

	twin, kept    *home // a clone whose follower runs too, and a backup; or nil
	endsUnsettled bool
	isTidy        bool

	neighbours     []*home     // that have a follower
	nameSharedUpTo time.Time   // by a neighbour
	toEnd          *memoryNode // a predecessor that ends after all events, or nil

	homes    []*home
	moments  []time.Time          // before the first event, and after each one
	written  map[string]time.Time // by the text of each line
	unmarked map[string]bool      // the late lines that an earlier release has recorded
	logs     []*trueLog
	strands  map[chain.Hash]*strand  // by the first batch of each log
	logNames map[chain.Hash][]string // likewise
	mined    []mined
	lines    []trueLine
	restarts []loglink.Start // that were signed although nothing was lost
}

func play(n, next *memoryNode, dir string, s setup, steps []step) *history {
	h := &history{node: n, next: next, setup: s, isTidy: isTidy(steps), base: dir, written: map[string]time.Time{}, unmarked: map[string]bool{}}
	h.names = [2]string{n.newName(), n.newName()}
	h.move(n.newWriter(), 0)
	h.pause()
	for _, step := range steps {
		apply(events, h, step)
		h.pause()
	}
	h.stopTwin()
	h.finish()
	if h.endsUnsettled {
		h.writeUnsettled()
	}
	h.moments = append(h.moments, time.Now())
	if h.toEnd != nil {
		h.pass()
		h.toEnd.end()
	}
	h.readChain()
	return h
}

// pass gives the follower time for a line.
func (h *history) pass() { synctest.Sleep(2100 * time.Millisecond) }

func (h *history) keepEarlyCopy() {
	h.copies = append(h.copies, earlyCopy{evidenceOf(h.home), h.node.Ledger().Tip().Tip.Height})
}

// pause ends an event.
func (h *history) pause() {
	h.pass()
	h.keepEarlyCopy()
	h.moments = append(h.moments, time.Now())
	synctest.Sleep(10 * time.Millisecond)
}

func (h *history) record(ctx context.Context, at *home, o job.RecordOptions) error {
	c := at.ledger.client()
	o.Lines = true
	_, err := job.Record(ctx, c, client.NewSender(c, at.key, client.SenderConfig{RetryFor: 5 * time.Second}), o)
	return err
}

// follow starts a follower, and returns the function that ends it.
func (h *history) follow(at *home) (cancel func()) {
	receipt := receiptIn(at.root)
	check(os.MkdirAll(filepath.Dir(receipt), 0o700))
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	o := job.RecordOptions{Path: at.log, Receipt: receipt, Subject: at.name, Follow: true}
	go func() { ended <- h.record(ctx, at, o) }()
	synctest.Sleep(time.Millisecond)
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
		h.cancel = h.follow(h.home)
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
		synctest.Sleep(3 * time.Second)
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
	carried, name := "", ""
	if h.named {
		name = h.names[0]
	}
	if h.home != nil {
		name = h.name
		h.stop()
		carried = strings.Repeat(h.present().text, n%2)
	}
	root := filepath.Join(h.base, fmt.Sprint("home", len(h.homes)))
	h.home = &home{disk: newLogs(filepath.Join(root, "logs")), ledger: h.node, root: root, key: key, name: name}
	h.homes = append(h.homes, h.home)
	h.append(h.present(), carried)
	h.write()
	h.resume()
}

func (h *history) changeKey(n int) {
	h.finish()
	h.stopTwin()
	if n%4 < 2 {
		h.node.order(chain.RevokeWriterOrder(h.from(), 0))
	}
	h.move(h.node.newWriter(), n)
}

// moveToSuccessor stops the follower, and starts another one with the same key and name on the next ledger. The
// old ledger mostly ends, but only after all events.
func (h *history) moveToSuccessor(n int) {
	if h.next == nil {
		return
	}
	h.finish()
	h.stopTwin()
	h.kept = nil
	h.neighbours = nil
	if n/2%4 < 3 {
		h.toEnd = h.node
	}
	h.pass()
	h.mined = h.node.takeMined()
	h.node = h.next
	h.next = nil
	h.node.admit(h.key)
	h.move(h.key, n)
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
	synctest.Sleep(3 * time.Second)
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
		synctest.Sleep(900 * time.Millisecond)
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
	h.failure = errors.Join(h.failure, h.record(context.Background(), h.home, job.RecordOptions{Path: f.path, Receipt: path}))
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
