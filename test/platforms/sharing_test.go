package platforms_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// hold starts a program that keeps all files of a directory open, and waits until it has these.
func (m *machine) hold(helper, dir, share string, names ...string) (release func()) {
	m.t.Helper()
	p := m.start(helper, "hold", dir, share)
	for _, name := range names {
		p.awaitText("holds " + name + "\n")
	}
	return func() {
		m.check(p.input.Close())
		p.wait(0)
	}
}

func (n node) awaitBlocks(count uint64) {
	n.t.Helper()
	height := n.status().Height + count
	n.await("new blocks", func() bool { return n.status().Height >= height })
}

func (n node) awaitFinality() {
	n.t.Helper()
	height := n.status().Height
	n.await("a new final block", func() bool { return n.status().Final.Height > height })
}

func TestReaderOfTheDataDirectoryDoesNotStopTheNode(t *testing.T) {
	onWindows(t, func(m *machine) {
		helper := m.build("explorer", "./testdata/helper")
		m.run("genesis", "new", "one.json", "--interval", "500ms", "--consensus", "authority", "--validator", "./data")
		m.set("LP2P_GENESIS=one.json", "LP2P_DATA_DIR=data")
		n := m.startNode()
		n.makeDefault()
		n.awaitFinality()

		release := m.hold(helper, "data", "read", "TIP", "votes.jsonl", "node.json")
		n.awaitText("does not vote until it can save its votes")
		final := n.status().Final.Height
		n.awaitBlocks(5)
		if got := n.status().Final.Height; got != final {
			m.t.Errorf("block %d became final by votes that are not on disk", got)
		}
		release()
		n.awaitFinality()

		release = m.hold(helper, "data", "write", "TIP", "votes.jsonl", "node.json")
		n.awaitFinality()
		m.start(m.program, "--api", "off").awaitText("is in use by process")
		n.stop()
		release()

		release = m.hold(helper, "data", "read", "LOCK")
		if out := m.start(m.program, "--api", "off").wait(1); !strings.Contains(out, "another program has it open") {
			m.t.Errorf("want the reader as the cause, got %s", out)
		}
		release()
		m.startNode().awaitFinality()
	})
}

func TestReaderOfTheOutboxDoesNotStopRecords(t *testing.T) {
	onWindows(t, func(m *machine) {
		helper := m.build("explorer", "./testdata/helper")
		m.run("genesis", "new", "one.json", "--interval", "500ms", "--consensus", "authority", "--validator", "./data")
		m.set("LP2P_DATA_DIR=data", "LP2P_PASSPHRASE=")
		m.startNode("--genesis", "one.json").makeDefault()
		m.run("key", "new", "--no-passphrase")
		record := func(name string) {
			m.write(name, name)
			m.run("record", name, "--receipt", name+".json")
		}
		record("first")
		record("second")
		release := m.hold(helper, "data/outbox", "read", "lock", "writable", "settled.json")
		record("third")
		release()
		record("fourth")
	})
}

func TestBackupLeavesAFileOfItsName(t *testing.T) {
	onWindows(t, func(m *machine) {
		m.startNode("--mine=false").makeDefault()
		m.write("notes", "my notes")
		out := m.start(m.program, "backup", "notes").wait(1)
		if kept, err := os.ReadFile(filepath.Join(m.dir, "notes")); string(kept) != "my notes" || !strings.Contains(out, "is not a directory") {
			m.t.Errorf("want a refusal and the file, got %s and %q, %v", out, kept, err)
		}
	})
}
