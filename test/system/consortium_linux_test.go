package system_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// says runs a command line, and compares its exit status and all that it prints.
func (o *organisation) says(line string, status int, pattern string) {
	o.t.Helper()
	cmd := o.shell(o.t.Context(), line)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
		o.t.Fatalf("%s: want status %d and %q, got %v:\n%s", line, status, pattern, cmd.ProcessState, out)
	}
}

// follows is says for a command of docs/organisations.md that succeeds.
func (o *organisation) follows(command, pattern string) {
	o.t.Helper()
	o.says(o.manual.line("organisations", command), 0, pattern)
}

// catchesUp waits until the node has the last final block of another.
func (o *organisation) catchesUp(with *organisation) {
	o.t.Helper()
	ahead, err := with.api().Status(o.t.Context())
	if err != nil {
		o.t.Fatal(err)
	}
	nodetest.Await(o.t, "the final block", func() bool {
		s, err := o.api().Status(o.t.Context())
		return err == nil && s.Final.Height >= ahead.Final.Height
	})
}

// allCast lets four validators vote in turn. The third decides.
func allCast(command string, voters []*organisation) {
	voters[0].t.Helper()
	for i, want := range []string{"1 of 3 needed votes.* 2 missing", "2 of 3 needed votes.* 1 missing", "has taken effect", "decided already"} {
		voters[i].catchesUp(voters[max(0, i-1)])
		voters[i].follows(command, want)
		if i == 0 {
			voters[i].follows(command, "voted already.* 2 missing")
			voters[i].follows("organisation list", "Open vote to .* 2 missing")
		}
	}
	voters[0].catchesUp(voters[3])
}

// castAtOnce lets validators vote at the same time. The command of a vote that comes too late ends well too.
func castAtOnce(command string, voters []*organisation) {
	t, line := voters[0].t, voters[0].manual.line("organisations", command)+" --wait"
	var votes sync.WaitGroup
	for _, o := range voters {
		votes.Go(func() {
			if out, err := o.shell(t.Context(), line).CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", line, err, out)
			}
		})
	}
	votes.Wait()
}

// startConsortium follows docs/by-hand.md up to its first receipt, with faster blocks.
func startConsortium(t *testing.T) (*manual, []*organisation) {
	m := &manual{t: t, dir: t.TempDir(), values: map[string]string{}, typed: map[string]bool{}}
	all := []*organisation{m.organisation("north"), m.organisation("east"), m.organisation("south"), m.organisation("west")}
	north := all[0]
	north.says(m.line("by-hand", "genesis new union")+" --interval 100ms", 0, "organisations write: east, north, south, west")
	north.starts("by-hand", "--name north")
	for i, name := range []string{"east", "south", "west"} {
		all[i+1].starts("by-hand", "--name south", "--name", name)
	}
	allVote(4, all...)
	if err := os.WriteFile(filepath.Join(m.dir, "report.pdf"), []byte("a report"), 0o600); err != nil {
		t.Fatal(err)
	}
	north.newKey("by-hand", "archive")
	north.says(m.line("by-hand", "record report.pdf"), 1, "belongs to no organisation.*writer request")
	north.types("by-hand", "writer add")
	north.types("by-hand", "record report.pdf")
	north.says(m.line("by-hand", "--from north"), 0, "^VALID: .*, from north\n")
	return m, all
}

// admitFifth admits an organisation without a node, which writes through that of the first validator.
func admitFifth(m *manual, all []*organisation) *organisation {
	m.t.Helper()
	fifth := m.organisation("fifth")
	fifth.env[len(fifth.env)-1] = all[0].env[len(all[0].env)-1]
	m.values["LINE"] = strings.TrimSpace(fifth.types("organisations", "writer request fifth"))
	allCast("organisation admit", all)
	fifth.output("lp2pnode record --text hello --receipt fifth.json")
	return fifth
}

func TestTutorialAdmitsAFifthOrganisation(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	admitFifth(startConsortium(t)).says("lp2pnode verify fifth.json", 0, "^VALID: .*, from fifth\n")
}

// TestLifeOfOrganisationsAsWritten follows docs/by-hand.md and docs/organisations.md with four validators.
func TestLifeOfOrganisationsAsWritten(t *testing.T) {
	tier.Need(t, tier.Long)
	m, all := startConsortium(t)
	north, fifth := all[0], admitFifth(m, all)

	t.Log("north changes a key")
	north.output("lp2pnode record --text v1 --subject plan --key archive")
	north.output("echo one | tee app.log | lp2pnode record --lines --receipt app.jsonl --key archive")
	north.newKey("organisations", "archive-2")
	north.follows("writer add archive-2", "is now a writer of north")
	north.follows("writer revoke archive", "is now retired")
	north.says("lp2pnode record --text late --key archive", 1, "is a key of north that is retired")
	north.output("lp2pnode record --text v2 --subject plan --key archive-2")

	t.Log("its log keeps the proved part")
	north.says("echo two | tee -a app.log | lp2pnode record --lines --receipt app.jsonl --key archive", 1, "no further one")
	north.follows("receipt trim", "up to line 1\\b")
	north.follows("verify proved.jsonl", "^VALID: proved.log with 1 line .*from north")

	t.Log("a key is stolen")
	m.values["ADDRESS"] = north.newKey("organisations", "sensor")
	m.values["LINE"] = strings.TrimSpace(north.types("organisations", "writer request north --key sensor"))
	north.follows("writer add LINE", "is now a writer of north")
	m.values["BLOCK"] = fmt.Sprint(north.status("").Height + 1)
	north.output("lp2pnode record --text forged --subject plan --key sensor --receipt forged.json")
	north.follows("--stolen-since", "is now stolen since block "+m.values["BLOCK"])
	north.says("lp2pnode writer revoke sensor --key admin", 0, "stays stolen since block "+m.values["BLOCK"])
	north.says("lp2pnode history plan --from north", 0, `(?s)STOLEN KEY +text "forged".*current +text "v2".*replaced +text "v1"`)
	north.says("lp2pnode verify forged.json", 1, "^NOT VALID: .*from north, but its key was reported stolen")

	t.Log("north loses its administration key")
	north.newKey("organisations", "admin-2")
	m.values["LINE"] = strings.TrimSpace(north.types("organisations", "writer request north --key admin-2"))
	north.follows("organisation replace-key", "1 of 3 needed votes")
	north.says("lp2pnode writer add admin-2 --key admin", 1, "the validators are voting on")
	allCast("organisation replace-key", all)
	north.says("lp2pnode writer revoke archive-2 --key admin", 1, "is not the administration key of north")
	north.follows("writer list north", `(?s) admin .* retired\n.* archive .* retired\n.* archive-2 .* writer\n.* stolen since block \d+ +Sensor in hall 2\n.* admin-2 .* administrator\n$`)

	t.Log("the fifth organisation is removed")
	castAtOnce("organisation remove", all)
	north.awaits("the removal", func(*client.Validators) bool {
		return strings.Contains(north.output("lp2pnode organisation list"), "removed")
	})
	fifth.says("lp2pnode record --text again", 1, "which the validators have removed")
	north.follows("writer list$", "fifth .*organisation removed")

	t.Log("old receipts keep their name")
	north.says(m.line("verifying", "--from north --current"), 0, "^VALID: .*, from north\n")
	for _, o := range all {
		o.stop()
	}
	north.set("LP2P_API", "off") // a named node that does not answer would leave the receipt unproved
	north.says(m.line("verifying", "--genesis union.json --from north"), 0, "^VALID: .*, from north\n")
	north.says("lp2pnode verify fifth.json --genesis union.json --from fifth", 0, "^VALID: .*, from fifth\n")
	for _, line := range m.commands("organisations") {
		if !m.typed[line] {
			t.Errorf("this test does not run %q", line)
		}
	}
}
