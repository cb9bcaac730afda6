package system_test

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
)

// prepareVerifying is prepare for docs/verifying.md.
func (r *reader) prepareVerifying(line string) {
	r.t.Helper()
	switch has := func(part string) bool { return strings.Contains(line, part) }; {
	case r.node == nil:
		r.recordAsNorth()
	case has("receipt ID --at HASH --out"):
		r.set("ID", r.field("lp2pnode verify report.json --genesis union.json", "transaction"))
		r.set("HASH", r.status("").Tip)
	case has("receipt ID --at HASH >>"):
		r.set("ID", r.field("lp2pnode verify published.jsonl --genesis union.json", "transaction"))
	case has("--trust HASH"):
		r.set("HASH", r.field("lp2pnode verify "+strings.Fields(line)[2], "tip", "hash"))
	case has("verify") && has("--checkpoints"):
		const publish = "lp2pnode checkpoint publish www/union --origin north.example.org/union --once"
		r.output(publish)
		r.output(fmt.Sprintf("echo \"log $(cat www/union/log.vkey)\n%squorum auditor\" > union.policy", witnesstest.StartWitness(r.t, "auditor").Line()))
		r.output(publish + " --policy union.policy")
	}
}

// recordAsNorth starts a chain on which north has recorded a file, an archive with versions, and a log.
func (r *reader) recordAsNorth() {
	r.t.Helper()
	r.output("lp2pnode genesis new union.json --chain-id union --consensus authority --interval 200ms --validator " + defaultData +
		" --public --organisation north=" + r.field("lp2pnode key new --no-passphrase", "address"))
	r.start("lp2pnode --genesis union.json")
	r.output(`mkdir -p minutes/2024 && echo agreed | tee minutes/2024/{march,may}.txt march.txt && seq 3 > app.log &&
		lp2pnode record report.pdf --receipt report.json &&
		lp2pnode record minutes --receipt minutes.jsonl &&
		lp2pnode record minutes --receipts receipts --subject minutes &&
		lp2pnode record app.log --lines --receipt app.jsonl`)
}
