package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
)

// useArchives leaves the receipt files of a directory with an erased item and of a log, and the
// proof of one item of each.
func (p *program) useArchives() {
	const genesis, dataDir = "--genesis archives/genesis.json", "scratch/archives"
	p.newKey(dataDir)
	p.write("archives/minutes/2024/märz.txt", "agreed")
	p.write("archives/minutes/.hidden", "")
	p.write("archives/minutes/private.txt", "to be erased")
	p.run("genesis new archives/genesis.json --chain-id archives --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir", dataDir))
	n := p.start(dataDir, genesis)
	n.ask("record", "archives/minutes --receipt archives/minutes.jsonl")
	for _, log := range []string{"20.5 °C\n", "20.5 °C\nnot UTF-8: \xff\n"} { // two batches
		p.write("archives/app.log", log)
		n.ask("record", "archives/app.log --lines --receipt archives/app.jsonl")
	}
	if p.facts["flag record --receipts VALUE"] {
		p.write("archives/nights/.lp2pignore", "*.tmp\n")
		for _, text := range []string{"first", "second"} {
			p.write("archives/nights/a.txt", text)
			p.write("archives/nights/"+text+".tmp", "")
			n.ask("record", "archives/nights --receipts archives/versions --subject nights")
		}
		n.ask("verify", "archives/versions --subject nights --current")
		p.keepOutput("verify", "archives/versions --file archives/nights", genesis)
	}
	n.stop()
	p.json("receipt extract", "archives/minutes.jsonl 2024/märz.txt --out archives/item.json")
	p.json("receipt extract", "archives/app.jsonl 2 --out archives/line.json")
	if p.facts["command receipt trim"] {
		p.json("receipt trim", "archives/app.jsonl --out archives/trimmed.jsonl")
	}
	p.json("receipt erase", "archives/minutes.jsonl private.txt")
	check(p.t, os.Remove(filepath.Join(p.dir, "archives/minutes/private.txt")))
	p.keepOutput("verify", erasedArchive, genesis+acceptErased)
	p.keepOutput("verify", "archives/item.json --file archives/minutes/2024/märz.txt", genesis)
	p.keepOutput("verify", "archives/app.jsonl --file archives/app.log", genesis)
	p.keepOutput("verify", "archives/line.json", genesis)
}

// erasedArchive has the arguments of verify for a directory from which an item was erased.
const erasedArchive = "archives/minutes.jsonl --file archives/minutes"

// acceptErased is the flag without which an erased item is NOT VALID. Releases up to 1eabb04 lack it, and only warn.
const acceptErased = " --accept erased"

// useOutbox leaves a record and its replacement, which only the outbox has.
func (p *program) useOutbox() {
	owner := p.newKey("outbox/client")
	p.run("genesis new outbox/genesis.json --chain-id outbox --interval 100ms --difficulty 16 --window 0 --allocate", owner+"=1000")
	n := p.start("scratch/outbox", "--genesis outbox/genesis.json --mine=false")
	p.write("outbox/id.txt", p.json("record", "--text unsent --wait=false --data-dir outbox/client --api", n.hostPort())["$.id"])
	replaced := p.json("record", "--replace all --fee 2 --wait=false --data-dir outbox/client --api", n.hostPort())
	p.write("outbox/replacement.txt", replaced["$[0].id"])
	n.stop()
	check(p.t, os.Rename(ownOutbox(p.dir), filepath.Join(p.dir, "outbox/left")))
}

// ownOutbox returns where the commands of this user keep the outbox of useOutbox.
func ownOutbox(dir string) string {
	return filepath.Join(dir, fmt.Sprintf("outbox/client/outbox-%d", os.Getuid()))
}

// resumeOutbox gives the record of useOutbox to a new node.
func (p *program) resumeOutbox() {
	check(p.t, os.Rename(filepath.Join(p.dir, "outbox/left"), ownOutbox(p.dir)))
	if id, err := os.ReadFile(filepath.Join(p.dir, "outbox/replacement.txt")); err == nil { // Releases up to dc0ca6e keep none.
		other := p.start("scratch/replacement", "--genesis outbox/genesis.json --mine=false")
		got := p.json("record", "--resume", string(id), "--wait=false --data-dir outbox/client --api", other.hostPort())
		if got["$.id"] != string(id) || got["$.state"] != "pending" {
			p.t.Errorf("want the replacement %s submitted from the outbox, got %v", id, got)
		}
		other.stop()
	}
	n := p.start("scratch/outbox", "--genesis outbox/genesis.json --mine-empty --reach=false")
	defer n.stop()
	got := p.json("record", "--resume all --wait --data-dir outbox/client --api", n.hostPort())
	if id := readFile(p.t, p.dir, "outbox/id.txt"); got["$[0].id"] != id || got["$[0].state"] != "recorded" {
		p.t.Errorf("want %s recorded from the outbox, got %v", id, got)
	}
}
