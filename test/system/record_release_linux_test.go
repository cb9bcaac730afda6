package system_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestReceiptFilesOfAReleaseContinue(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	// Earlier releases record neither logs nor directories.
	releases.Each(t, "868503c", continueReceiptFiles)
}

func continueReceiptFiles(t *testing.T, release string) {
	p, old := loopbackParty(t, "north", t.TempDir()), releasedProgram(t, release)
	p.output("lp2pnode key new --no-passphrase && lp2pnode genesis new g.json --chain-id old --consensus authority --interval 100ms --validator $(lp2pnode validator address)")
	p.begin("lp2pnode --genesis g.json --mine-alone --mine-empty=false", false)
	p.sees("open this page")
	p.output("seq 3 > app.log && " + old + " record app.log --lines --receipt app.jsonl")
	p.output("mkdir minutes nights && echo a > minutes/a.txt && " + old + " record minutes --receipt nights/000001-2026-01-01.jsonl")

	p.output("seq 4 5 >> app.log && echo b > minutes/b.txt")
	p.says("lp2pnode verify app.jsonl --file app.log", 2, "^NOT PROVED YET")
	p.output("lp2pnode record app.log --lines --subject app --receipt app.jsonl")
	p.says("lp2pnode record minutes --receipts nights", 0, `2 \(1 added, 0 changed, 0 deleted\)`)
	p.says("lp2pnode verify app.jsonl --file app.log --subject app --current", 0, `(?s)^VALID.*\b5 lines`)
	p.says("lp2pnode verify nights --file minutes", 0, "^VALID")
}
