package system_test

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// manual types the documented commands on several machines, with real values for their placeholders.
type manual struct {
	t      *testing.T
	dir    string // in which everybody types; operators send each other the files there
	values map[string]string
	typed  map[string]bool

	machines int
	woken    time.Time // by the last record of wakeChain
}

// organisation is a machine with its own home directory and ports.
type organisation struct {
	*reader
	manual          *manual
	address, listen string
}

// commands returns the commands of a page, indented or fenced.
func (m *manual) commands(page string) (lines []string) {
	for _, c := range documentedCommands(m.t, "docs/"+page+".md") {
		lines = append(lines, c.line)
	}
	return lines
}

// line returns the first command of a page that matches a pattern.
func (m *manual) line(page, pattern string) string {
	m.t.Helper()
	lines := m.commands(page)
	i := slices.IndexFunc(lines, regexp.MustCompile(pattern).MatchString)
	if i < 0 {
		m.t.Fatalf("docs/%s.md has no command like %q", page, pattern)
	}
	m.typed[lines[i]] = true
	var pairs []string
	for placeholder, value := range m.values {
		pairs = append(pairs, placeholder, value)
	}
	return strings.NewReplacer(pairs...).Replace(lines[i])
}

func (m *manual) organisation(name string) *organisation {
	o := &organisation{reader: &reader{t: m.t, dir: m.dir, log: &lockedBuffer{}}, manual: m, listen: freeAddr(m.t)}
	api := strings.Split(freeAddr(m.t), "/")
	o.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + m.t.TempDir(), "LP2P_MDNS=false", "LP2P_LISTEN=" + o.listen, "LP2P_API=" + api[2] + ":" + api[4],
	}
	m.t.Cleanup(o.kill)
	o.address = strings.TrimSpace(o.types("by-hand", "validator address"))
	m.machines++
	m.values[fmt.Sprint("ADMIN", m.machines)] = o.newKey("by-hand", "admin")
	m.values[strings.ToUpper(name)], m.values[name+".example.org"] = o.address, o.listen
	return o
}

func (o *organisation) types(page, pattern string) string {
	o.t.Helper()
	return o.output(o.manual.line(page, pattern))
}

// newKey makes a key as a page does, but without the slow passphrase. It returns the address.
func (o *organisation) newKey(page, name string) string {
	o.t.Helper()
	return regexp.MustCompile(`12D3KooW\w+`).FindString(o.output(o.manual.line(page, "key new "+name+"$") + " --no-passphrase"))
}

func (o *organisation) starts(page, pattern string, flags ...string) {
	o.t.Helper()
	o.node = o.launch(o.manual.line(page, pattern) + " " + strings.Join(flags, " "))
	o.awaits("its API", func(*client.Validators) bool { return true })
}

func (o *organisation) api() *client.Client {
	return client.New("http://" + strings.TrimPrefix(o.env[len(o.env)-1], "LP2P_API=")).UseLocalToken("")
}

// awaits waits for a state of the validators, and returns it. Nobody may lie meanwhile.
func (o *organisation) awaits(what string, ok func(*client.Validators) bool) (v *client.Validators) {
	o.t.Helper()
	defer func() {
		if o.t.Failed() {
			o.t.Logf("%+v\n%s", v, tail(o.log.String(), 25))
		}
	}()
	api := o.api()
	nodetest.Await(o.t, what, func() bool {
		var err error
		if v, err = api.Validators(o.t.Context()); err != nil {
			return false
		}
		if v.Conflict != "" || slices.ContainsFunc(v.Validators, func(one client.Validator) bool { return one.Contradict }) {
			o.t.Fatal("a validator is said to lie")
		}
		return ok(v)
	})
	return v
}

// allVote waits until there are so many validators, each of these has voted, and a new block is final.
func allVote(count int, voters ...*organisation) (v *client.Validators) {
	voters[0].t.Helper()
	since, decision := time.Now(), voters[0].awaits("its API", func(*client.Validators) bool { return true }).Decision
	for _, o := range voters {
		v = o.awaits("a vote and a new final block", func(v *client.Validators) bool {
			voted := slices.ContainsFunc(v.Validators, func(one client.Validator) bool { return one.Own && one.LastVote.After(since) })
			// A restored validator may see one of its earlier votes while it is still silent.
			done := voted && v.Silent == "" && len(v.Validators) == count && v.Decision > decision
			if !done {
				voters[0].wakeChain()
			}
			return done
		})
	}
	return v
}

// namesRecovery exports the hash of the node's recovery to the organisation's later commands, as recovery.md says.
func (o *organisation) namesRecovery() {
	o.t.Helper()
	s, err := o.api().Status(o.t.Context())
	if err != nil || len(s.Recoveries) != 1 {
		o.t.Fatalf("want one recovery, got %+v, %v", s, err)
	}
	o.manual.values["HASH"] = s.Recoveries[0].String()
	variable := strings.TrimPrefix(o.manual.line("recovery", "^export LP2P_RECOVERY="), "export ")
	o.env = slices.Insert(o.env, 0, variable) // The method api reads the last one.
}

// wakeChain gives a resting chain a record, at most one a second. Otherwise the next vote would
// come with the heartbeat.
func (o *organisation) wakeChain() {
	if m := o.manual; time.Since(m.woken) > time.Second {
		m.woken = time.Now()
		o.output(fmt.Sprintf("lp2pnode record --text %d --key admin", m.woken.UnixNano()))
	}
}

func eachTypes(page, pattern string, all ...*organisation) {
	for _, o := range all {
		o.types(page, pattern)
	}
}

// TestValidatorProceduresAsWritten follows the manual through the life of a closed group.
func TestValidatorProceduresAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	m := &manual{t: t, dir: t.TempDir(), values: map[string]string{"our-lab": "union"}, typed: map[string]bool{}}
	north, east, south, west := m.organisation("north"), m.organisation("east"), m.organisation("south"), m.organisation("west")
	north.types("by-hand", "genesis new union")
	west.starts("networks", "--members-only") // the owner
	for _, o := range []*organisation{north, east, south} {
		o.starts("networks", "--members-only", "--bootstrap", west.listen)
	}
	allVote(4, north, east, south, west)
	north.types("validators", "validator list")

	t.Log("south loses its disk")
	south.types("backups", "^cp -p ~")
	south.types("backups", "backup ~")
	allVote(4, south)
	south.kill()
	south.output("rm -r ~/union")
	south.types("validators", "restore")
	south.types("validators", "^cp -p node")
	south.starts("validators", "^lp2pnode --data-dir")
	m.values["HASH"] = allVote(4, north, south).Final.Hash.String()

	t.Log("the owner is lost, and a fifth organisation replaces it")
	west.kill()
	fifth := m.organisation("fifth")
	m.values["12D3KooW…"], m.values["ADDRESS"] = north.address, fifth.address
	eachTypes("networks", "validator nominate", north, east, south)
	nodetest.Await(t, "the new owner", func() bool { return north.shell(t.Context(), "lp2pnode member add "+fifth.address).Run() == nil })
	fifth.starts("validators", "--trust HASH", "--members-only")
	fifth.awaits("the chain", func(v *client.Validators) bool { return v.Final.Height > 0 })
	for _, o := range []*organisation{north, east, south} { // Without a terminal, a proposal must not lose the quorum.
		o.awaits("a quorum with the new node", func(v *client.Validators) bool {
			peers, _ := o.api().Peers(t.Context())
			online, needed := v.QuorumAfter(chain.Ballot{Validator: chain.Address(fifth.address), Power: 1}, peers)
			return online >= needed
		})
	}
	eachTypes("validators", "propose ADDRESS$", north, east, south)
	allVote(5, north, east, south, fifth)
	m.values["ADDRESS"] = west.address
	eachTypes("validators", "ban add", north, east, south, fifth)
	eachTypes("validators", "--power 0", north, east, south, fifth)
	allVote(4, north, east, south, fifth)

	t.Log("two are gone for good")
	south.kill()
	fifth.kill()
	if s, err := north.api().Status(t.Context()); err == nil && s.Height == s.Final.Height { // the chain rests
		out, _ := north.shell(t.Context(), m.line("recovery", "--out recovery.json")+" --out early.json").CombinedOutput()
		if !strings.Contains(string(out), "record any text") && !strings.Contains(string(out), "wrote early.json") {
			t.Errorf("want the way to get a block that waits, got %s", out)
		}
	}
	height := north.status("").Height
	north.output("lp2pnode record --text 'two are gone' --key admin")
	nodetest.Await(t, "blocks that wait", func() bool { return north.status("").Height > height+1 })
	north.types("recovery", "--out recovery.json")
	for _, o := range []*organisation{north, east} {
		m.values["BLOCK"] = regexp.MustCompile(`after block.*, (\w+)`).FindStringSubmatch(o.types("recovery", "--check"))[1]
		o.stop()
		o.types("recovery", "recovery.json --data-dir")
		o.starts("validators", "^lp2pnode --data-dir")
		o.namesRecovery()
	}
	allVote(2, north, east)

	t.Log("east abandons its chain")
	east.stop()
	for _, step := range []string{"chain export", "^mv", "recovery.json --data-dir"} {
		east.types("recovery", step)
	}
	east.starts("recovery", "--trust BLOCK")
	allVote(2, north, east)

	t.Log("an invitation names the recovery")
	north.stop()
	north.starts("validators", "^lp2pnode --data-dir", "--announce /dns4/localhost/tcp/"+path.Base(north.listen))
	if invitation := north.output("lp2pnode invite"); !strings.Contains(invitation, "lp2pnode validator recover FILE") {
		t.Errorf("the invitation does not mention the recovery:\n%s", invitation)
	}

	// TestStake, TestAdviceAfterAFinalBlockFromTheFutureWorks, TestMemberLeavesWithOneCommandForEachVoter and
	// TestFifthMemberJoinsWhileALogIsRecorded have these.
	elsewhere := regexp.MustCompile(`bond 400|recovery\.jsonl|lp2pnode (invite|join|approve|expel|doctor|validator withdraw)`)
	for _, line := range slices.Concat(m.commands("validators"), m.commands("recovery")) {
		if !m.typed[line] && !elsewhere.MatchString(line) {
			t.Errorf("this test does not run %q", line)
		}
	}
}
