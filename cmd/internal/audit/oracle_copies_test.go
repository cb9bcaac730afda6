package audit_test

// These events of the oracle change who records, and under which name.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// copyHome returns a copy of the present machine, whose follower does not run yet.
func (h *history) copyHome() *home {
	h.finish()
	defer h.resume()
	h.touched, h.lost = true, true // each copy lacks what the other one records
	c := *h.home
	c.root = filepath.Join(h.base, h.node.newName())
	c.copies = slices.Clone(c.copies)
	check(os.CopyFS(c.root, os.DirFS(h.root)))
	c.disk = &disk{dir: filepath.Join(c.root, "logs"), log: filepath.Join(c.root, "logs", "app.log"), suffix: h.suffix}
	for _, f := range h.files {
		copied := &logFile{path: strings.Replace(f.path, h.root, c.root, 1), text: f.text}
		if f.path != "" {
			modified := must(os.Stat(f.path)).ModTime()
			check(os.Chtimes(copied.path, modified, modified))
		}
		c.files = append(c.files, copied)
	}
	return &c
}

// clone copies a running machine, and both go on.
func (h *history) clone(n int) {
	if h.twin != nil {
		return
	}
	h.twin = h.copyHome()
	h.homes = append(h.homes, h.twin)
	h.switchToTwin(0)
	synctest.Sleep(2 * time.Second)
	if n%2 == 0 { // the log forks at once
		h.switchToTwin(0)
		h.pass()
		h.switchToTwin(0)
	}
}

// switchToTwin lets the further events happen on the other clone.
func (h *history) switchToTwin(int) {
	if h.twin != nil {
		h.home, h.twin = h.twin, h.home
		h.resume()
		h.write()
	}
}

// stopTwin ends the follower of the other clone.
func (h *history) stopTwin() {
	if h.twin != nil {
		present := h.home
		h.home = h.twin
		h.finish()
		h.home, h.twin = present, nil
	}
}

// keepCopy makes a backup of the machine.
func (h *history) keepCopy(int) { h.kept = h.copyHome() }

// runCopy replaces the machine with that backup. The follower refuses a receipt file whose log has gone
// on, which the operator then removes.
func (h *history) runCopy(int) {
	if h.kept == nil || !h.kept.key.Equal(h.key) {
		return
	}
	h.finish()
	h.home, h.kept = h.kept, nil
	h.homes = append(h.homes, h.home)
	earlier := h.failure
	h.resume()
	h.pass()
	h.stop()
	if h.failure != earlier {
		h.failure = earlier
		check(os.Remove(receiptIn(h.root)))
	}
	h.resume()
}

// rename restarts the follower without a name, or with one of two.
func (h *history) rename(n int) {
	h.finish()
	h.name = []string{"", h.names[0], h.names[0], h.names[1]}[n%4]
	h.touched = true // not all logs have the name that an auditor demands
	h.resume()
	h.write()
}

// steal declares the key stolen from just after one of the early copies, and goes on with a new one.
func (h *history) steal(n int) {
	h.finish()
	h.stopTwin()
	since := h.node.Ledger().Tip().Tip.Height
	if len(h.copies) > 0 {
		since = min(since, h.copies[n%len(h.copies)].height+1)
	}
	h.node.order(chain.RevokeWriterOrder(h.from(), since))
	for _, other := range h.homes {
		other.touched = other.touched || other.key.Equal(h.key)
	}
	h.move(h.node.newWriter(), 0)
}

// writeUnsettled records a last line in a block that does not become final.
func (h *history) writeUnsettled() {
	h.resume()
	h.pass()
	h.keepEarlyCopy()
	h.node.isUndecided.Store(true)
	defer h.node.isUndecided.Store(false)
	h.write()
	h.pass()
	h.stop()
	h.touched = true
}
