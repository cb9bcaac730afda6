package system_test

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// until repeats a short command until it prints something.
func (p *party) until(line, pattern string) {
	p.t.Helper()
	nodetest.Await(p.t, p.name+": "+pattern, func() bool {
		out, _ := p.shell(p.t.Context(), line).CombinedOutput()
		return regexp.MustCompile(pattern).Match(out)
	})
}

// apply lets a further organisation join as the manual says, and returns its line.
func apply(m *manual, owner, p *party) string {
	invitation := owner.output(m.line("validators", "lp2pnode invite"))
	if !strings.Contains(invitation, "--organisation NAME") {
		m.t.Errorf("the invitation does not say how an organisation joins:\n%s", invitation)
	}
	m.values["INVITATION"] = regexp.MustCompile(`lp2p1\S+`).FindString(invitation)
	p.begin(strings.Replace(m.line("validators", "lp2pnode join"), "fifth", p.name, 1)+" --no-passphrase", false)
	return p.sees(`lp2pnode approve (\S+) --validator`)
}

// recordLog keeps a party recording a growing log. The function that it returns ends the log, and
// returns the number of its lines.
func recordLog(p *party) (end func() int) {
	t := p.t
	cmd := p.shell(t.Context(), "tee app.log | lp2pnode record --lines --receipt app.jsonl")
	in, err := cmd.StdinPipe()
	if cmd.Stderr = p.log; err != nil || cmd.Start() != nil {
		t.Fatal("cannot start record", err)
	}
	stop, written := make(chan struct{}), make(chan int, 1)
	go func() {
		defer in.Close()
		for n, tick := 0, time.Tick(5*time.Millisecond); ; n++ {
			select {
			case <-stop:
				written <- n
				return
			case <-t.Context().Done():
				return
			case <-tick:
				fmt.Fprintln(in, "event", n)
			}
		}
	}()
	return func() int {
		close(stop)
		if err := cmd.Wait(); err != nil {
			t.Fatal("record:", err)
		}
		return <-written
	}
}

func TestFifthMemberJoinsWhileALogIsRecorded(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	m := &manual{t: t, values: map[string]string{}, typed: map[string]bool{}}
	all := foundLedger(t, "north", "east", "south", "west")
	north, east, south, west := all[0], all[1], all[2], all[3]
	north.killCommand() // an invitation needs an address for other machines, and a name counts as one
	port := path.Base(north.listen)
	north.begin(fmt.Sprintf("lp2pnode --listen %s,/ip4/127.0.0.1/tcp/%s --announce /dns4/localhost/tcp/%[2]s", north.listen, port), false)
	north.sees("genesis")
	endLog := recordLog(east)

	fifth := loopbackParty(t, "fifth", north.dir)
	line := apply(m, north, fifth)
	m.values["LINE"] = line
	approve, request := m.line("validators", "lp2pnode approve"), line[:strings.LastIndex(line, ":")]
	north.says("lp2pnode approve --validator "+request, 2, "the line names no node")
	fifth.says(approve, 1, "only validators vote")
	fifth.says("lp2pnode join "+m.values["INVITATION"]+" --organisation east", 2, "^lp2pnode: east is a founder[^\n]*\n$")
	for _, p := range all {
		p.until("lp2pnode peers --wide", line[len(request)+1:]+` .*connected`)
	}
	north.says(approve, 0, `admit fifth .* 1 of 3 needed votes, from north; 2 missing\.\n.* a validator: 1 of 3 needed`)
	north.says(approve, 0, "voted already")
	if status := north.output("lp2pnode status"); strings.Contains(status, "waits for this node's operator") || regexp.MustCompile(`\bmin(e|ing)`).MatchString(status) {
		t.Errorf("north has voted, and its status is\n%s", status)
	}
	south.until("lp2pnode status", `(?s)waits for this node's operator, to admit fifth .*run lp2pnode approve LINE.*waits for this node's operator, to add \w+ as a validator`)
	south.until("lp2pnode doctor", `votes +ok +a vote waits for this node's operator, to admit fifth`)
	other := west.field("lp2pnode key new sixth --no-passphrase >&2 && lp2pnode writer request sixth --key sixth", "line")
	south.says("lp2pnode approve "+other, 0, "admit sixth .* 1 of 3 needed") // north's vote is no obstacle

	var votes sync.WaitGroup // one of them comes too late
	for _, p := range all[1:] {
		votes.Go(func() {
			if out, err := p.shell(t.Context(), approve).CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", p.name, err, out)
			}
		})
	}
	votes.Wait()
	north.until(approve, `decided already.*\nThe node of fifth is a validator\.`)
	if err := os.WriteFile(filepath.Join(north.dir, "report.pdf"), []byte("a report"), 0o600); err != nil {
		t.Fatal(err)
	}
	west.killCommand() // so the quorum needs the new validator
	fifth.output("lp2pnode record report.pdf --receipt report.json")

	lines := endLog()
	south.killCommand() // so it forgets its peers
	south.begin("lp2pnode --listen "+south.listen, false)
	south.until("lp2pnode validator list", `west +1 of 5 +no`)
	fifth.killCommand()
	fifth.begin("lp2pnode", false)
	fifth.until("lp2pnode status --json", `"agent": ?"[^"]*fifth`)
	for _, name := range []string{"north", "east", "fifth"} {
		south.until("lp2pnode validator list", name+` +1 of 5 +yes`)
	}
	south.says("lp2pnode expel fifth", 0, `remove the validator \w+ \(fifth\)`)
	outsider := newParty(t, "outsider", north.dir, "LP2P_API=off")
	verify := "lp2pnode verify --genesis " + south.home + "/.local/share/lp2pnode/genesis.json "
	outsider.says(verify+"report.json --file report.pdf", 0, "^VALID: report.pdf .*, from fifth\n")
	outsider.says(verify+"app.jsonl --file app.log", 0, fmt.Sprintf(`(?s)^VALID: .*\b%d lines\b`, lines))
}

func TestApproveWaitsForTheNodeOfTheApplicant(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	all := foundLedger(t, "north", "east")
	north, absent := all[0], newParty(t, "absent", all[0].dir)
	line := north.field("lp2pnode key new third --no-passphrase >&2 && lp2pnode writer request third --key third", "line")
	line += ":" + strings.TrimSpace(absent.output("lp2pnode validator address"))
	north.says("lp2pnode approve --validator "+line, 1, "the node of third, .* is not connected")
	if list := north.output("lp2pnode organisation list"); strings.Contains(list, "third") {
		t.Errorf("the command has voted all the same:\n%s", list)
	}
	north.says("lp2pnode approve "+line, 0, "1 of 2 needed votes")
}
