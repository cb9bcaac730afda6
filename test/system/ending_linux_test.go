package system_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	endedOnScreen   = `(?s)The ledger union has ended.*?([0-9a-f]{64})`
	gatewayOnScreen = `(http://\S+)/v1/records`
)

// traffic is a program that writes each of its events to a log, and sends it to a gateway until it has a receipt.
type traffic struct {
	t    *testing.T
	log  string
	stop func() // returns once the last event has its receipt

	mu     sync.Mutex
	events int // guarded by mu; all of them are in the log, and all but the last have a receipt
}

// startTraffic sends two events a second. Any answer but a receipt or a request to retry fails the test.
func startTraffic(t *testing.T, log, gateway, token string) *traffic {
	f := &traffic{t: t, log: log}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(500 * time.Millisecond); ctx.Err() == nil; <-tick {
			text := f.logEvent()
			for ; t.Context().Err() == nil; <-tick {
				status, body, err := postRecord(t.Context(), http.DefaultClient, gateway, token, text, text)
				if err != nil || status == http.StatusServiceUnavailable {
					continue
				}
				if status != http.StatusOK {
					t.Errorf("%s: the gateway answers %d: %s", text, status, body)
				}
				break
			}
		}
	})
	f.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(f.stop)
	return f
}

func (f *traffic) logEvent() (text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events++
	text = fmt.Sprint("event ", f.events)
	file, err := os.OpenFile(f.log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = fmt.Fprintln(file, text)
		_ = file.Close()
	}
	if err != nil {
		f.t.Error(err)
	}
	return text
}

func (f *traffic) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.events
}

// goesOn waits until two more events have receipts.
func (f *traffic) goesOn() {
	f.t.Helper()
	goal := f.count() + 3
	nodetest.Await(f.t, "further events", func() bool { return f.count() >= goal })
}

// rotate renames the log as logrotate does with dateext, and returns the number of events so far.
func (f *traffic) rotate(date string) int {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := os.Rename(f.log, f.log+"-"+date); err != nil {
		f.t.Fatal(err)
	}
	return f.events
}

// interrupt stops the running command as Ctrl-C does.
func (p *party) interrupt() {
	p.t.Helper()
	if err := p.running.Process.Signal(os.Interrupt); err != nil {
		p.t.Fatalf("%s: %v", p.name, err)
	}
	p.exits(0)
}

// exits waits until the running command ends with a status.
func (p *party) exits(status int) {
	p.t.Helper()
	nodetest.Await(p.t, p.name+": the end of the command", p.hasEnded)
	if got := p.running.ProcessState.ExitCode(); got != status {
		p.t.Fatalf("%s: want status %d, got %d:\n%s", p.name, status, got, tail(p.screen.String(), 15))
	}
}

// otherTerminal returns the party's machine again, so that it can run a second long command.
func (p *party) otherTerminal() *party {
	other := newParty(p.t, p.name, p.dir)
	other.home = p.home
	other.env = append([]string{}, p.env...)
	return other
}

// admitWriter gives a machine without a node a key that writes for north, and a token for north's node.
func admitWriter(north, writer *party, api string) {
	north.t.Helper()
	writer.set("LP2P_TOKEN", north.field("lp2pnode token add "+writer.name, "token"))
	writer.output("lp2pnode key new --no-passphrase")
	request := writer.field("lp2pnode writer request north --api "+api, "line")
	north.output("lp2pnode writer add " + request + " --key admin --wait")
}

// succession is the four organisations of docs/ending.md, and the two programs that write for north.
type succession struct {
	*manual
	old, next        []*party // each organisation's terminals for its two nodes
	oldAPI, nextAPI  string   // of north
	gateway          *party
	follower, second *party // of the same log, for the old ledger and the next one
	gatewayAddress   string
	traffic          *traffic
}

// command returns the first command of the page that matches a pattern.
func (s *succession) command(pattern string) string { return s.line("ending", pattern) }

// TestSuccessionAsWritten follows docs/ending.md while a gateway and a log follower record. No variable tells the
// commands of an organisation where its nodes are.
func TestSuccessionAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	s := &succession{manual: &manual{t: t, dir: t.TempDir(), values: map[string]string{"OLD": defaultData}, typed: map[string]bool{}}}
	s.foundFirstLedger()
	north := s.old[0]
	north.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt report.json --proof report.html")
	north.output("echo 100 > prices.pdf && lp2pnode record prices.pdf --subject prices --receipt prices.json")
	s.startWriters()
	onlyInOld := s.traffic.rotate("20261230")
	nodetest.Await(t, "the receipts of the rotated log", func() bool {
		ended, _ := filepath.Glob(filepath.Join(s.dir, "2026", "app-*.jsonl"))
		return len(ended) == 1
	})

	s.foundSuccessor()
	s.moveWriters()
	north.says(s.command("record prices.pdf"), 0, "")
	north.says(s.command("withdraw prices"), 0, "")
	north.says(s.command("^lp2pnode records"), 0, "prices")
	s.follower.until("cat 2026/app.jsonl", `(?s)"line".*"transaction"`)
	s.vote()
	s.follower.exits(1)
	s.follower.sees("the first lines without a receipt are in logs/app.log: .* ended ")
	north.says("lp2pnode record --text late --data-dir "+defaultData, 1, " ended ")
	north.says(s.command("union has ended with block"), 0, "")
	s.traffic.goesOn()
	s.traffic.rotate("20261231")
	s.traffic.goesOn()
	s.traffic.stop()
	s.gateway.interrupt()
	events := s.traffic.count()

	s.keepArchive()
	north.says(s.command("^lp2pnode verify .*--predecessor"), 0, "^VALID: report.pdf was on record in the earlier ledger union ")
	s.values["receipt ID"] = "receipt " + north.field("lp2pnode verify report.json --genesis union.json --api off", "transaction")
	north.output(s.command("^lp2pnode receipt"))
	north.says(s.command("--trust"), 0, "^VALID: report.pdf ")
	s.checkGateway(events)
	s.auditLog(onlyInOld, events)
	const archive = " --genesis union.json --data-dir ~/union-archive --current"
	north.says(s.command("^lp2pnode verify .*--current"), 0, "(?s)^VALID: .*when the ledger ended")
	north.says("lp2pnode verify prices.json --file prices.pdf"+archive, 1, "^NOT VALID: withdrawn: ")
	for _, line := range s.commands("ending") {
		if !s.typed[line] && !strings.HasPrefix(line, "sudo systemctl") {
			t.Errorf("this test does not run %q", line)
		}
	}
	t.Run("web UI", func(t *testing.T) {
		link := north.field("lp2pnode token add anna --url http://"+s.nextAPI, "link")
		verdict := verdictInBrowser(t, link, filepath.Join(s.dir, "report.html"), filepath.Join(s.dir, "report.pdf"))
		if !regexp.MustCompile(`^VALID: report.pdf was on record in the earlier ledger union .*from north`).MatchString(verdict) {
			t.Errorf("the successor's web UI says %q", verdict)
		}
	})
}

// ceremony runs the command of each party, the founder's first, and repeats it with the hash.
func ceremony(all []*party, command func(p *party, invitation string) string) {
	all[0].t.Helper()
	lines := []string{command(all[0], "")}
	all[0].begin(lines[0], false)
	invitation := strings.TrimSpace(all[0].sees(invitationOnScreen))
	for i, p := range all[1:] {
		lines = append(lines, command(p, invitation))
		p.begin(lines[i+1], false)
	}
	hash := all[0].sees(hashOnScreen)
	for _, p := range all {
		p.sees("--confirm " + hash)
		p.exits(0)
	}
	for i, p := range all {
		p.begin(lines[i]+" --confirm "+hash, false)
	}
	for _, p := range all {
		p.sees(writerOnScreen)
	}
}

func (s *succession) foundFirstLedger() {
	for _, name := range []string{"north", "east", "south", "west"} {
		p := newParty(s.t, name, s.dir)
		s.old = append(s.old, p)
		s.next = append(s.next, p.otherTerminal())
	}
	s.oldAPI = freeHostPort(s.t)
	ceremony(s.old, func(p *party, invitation string) string {
		api := s.oldAPI
		if invitation != "" {
			api = freeHostPort(s.t)
		}
		return foundingCommand(p, s.old) + " --listen " + freeAddr(s.t) + " --api " + api
	})
}

func (s *succession) startWriters() {
	s.gateway = newParty(s.t, "gateway", s.dir)
	s.follower = newParty(s.t, "follower", s.dir)
	admitWriter(s.old[0], s.gateway, s.oldAPI)
	admitWriter(s.old[0], s.follower, s.oldAPI)
	s.gatewayAddress = " --address " + freeHostPort(s.t)
	s.gateway.begin("lp2pnode serve --token-file serve.token --api "+s.oldAPI+s.gatewayAddress, false)
	url := s.gateway.sees(gatewayOnScreen)
	token := strings.TrimSpace(s.gateway.output("mkdir logs 2026 && cat serve.token"))
	s.traffic = startTraffic(s.t, filepath.Join(s.dir, "logs", "app.log"), url, token)
	s.traffic.goesOn()
	s.follower.begin("lp2pnode record logs/app.log --lines --follow --subject app-log --receipt 2026/app.jsonl --api "+s.oldAPI, false)
	s.follower.until("cat 2026/app.jsonl", `"transaction"`)
}

func (s *succession) foundSuccessor() {
	s.old[0].output(s.command("^cp OLD"))
	s.nextAPI = freeHostPort(s.t)
	ceremony(s.next, func(p *party, invitation string) string {
		s.values["/ip4/0.0.0.0/tcp/9570"] = freeAddr(s.t)
		if invitation == "" {
			s.values["127.0.0.1:9571"] = s.nextAPI
			return s.command("^lp2pnode found") + " --no-passphrase"
		}
		s.values["127.0.0.1:9571"] = freeHostPort(s.t)
		s.values["lp2pf1… --organisation east"] = invitation + " --organisation " + p.name
		return s.command("^lp2pnode join") + " --no-passphrase"
	})
	s.values["127.0.0.1:9571"] = s.nextAPI
	for _, p := range s.next {
		p.output(s.command("chain use"))
		p.says("lp2pnode status", 0, `(?m)^chain +union-2027$`)
	}
	for _, p := range s.next[:2] { // One has run found, and the other join.
		p.until("lp2pnode find report.pdf; echo status $?", "status 1") // A node denies nothing before it has heard from a quorum.
		p.says("lp2pnode find report.pdf", 1, "if you mean the earlier ledger union, pass --data-dir ")
	}
	s.next[0].output("cp " + defaultData + "-union-2027/genesis.json union-2027.json")
}

func (s *succession) moveWriters() {
	north := s.next[0]
	address := north.field("lp2pnode key new clerk --no-passphrase --data-dir "+defaultData, "address")
	s.values["KEY"] = "clerk"
	s.values["NAME.json"] = "clerk.json"
	north.output(s.command("key import") + " --no-passphrase")
	north.says("lp2pnode key show clerk --data-dir "+defaultData+"-union-2027", 0, address)
	s.values["KEY"] = "default"
	s.second = s.follower.otherTerminal()
	for _, writer := range []*party{s.gateway, s.second} {
		s.values["LINE"] = writer.field(s.command("writer request"), "line")
		s.values["add gateway"] = "add " + writer.name
		north.output(s.command("writer add"))
		writer.set("LP2P_TOKEN", north.field(s.command("token add"), "token"))
	}
	s.gateway.interrupt()
	s.gateway.begin(s.command("^lp2pnode serve")+s.gatewayAddress, false)
	s.second.output(s.command("^mkdir"))
	s.second.begin(s.command("--follow"), false)
	s.second.until("cat 2027/app.jsonl", `"transaction"`)
	s.traffic.goesOn()
}

// vote ends the old ledger while its follower still records. The fourth operator comes too late, and learns the result.
func (s *succession) vote() {
	end := s.command("chain end")
	s.old[0].says(end, 0, "validator withdraw --data-dir ")
	s.old[0].says("lp2pnode doctor --data-dir "+defaultData, 1, "take your vote back with lp2pnode validator withdraw --data-dir /")
	s.old[0].says("lp2pnode validator withdraw", 0, "no open vote on the ledger union-2027.*pass --data-dir .* for chain union")
	s.old[0].says(s.command("validator withdraw"), 0, "You have withdrawn your vote to end the ledger")
	for _, p := range s.old[:2] {
		p.says(end, 0, "(?s)Nobody can withdraw.*works as before")
	}
	s.old[0].output("lp2pnode record --text 'two votes are open' --wait --data-dir " + defaultData)
	var last string
	for _, p := range []*party{s.old[2], s.old[3], s.old[0], s.old[1]} {
		if last != "" {
			p.until("lp2pnode status --json --data-dir "+defaultData, `"ended"`)
		}
		printed := p.output(end)
		found := regexp.MustCompile(endedOnScreen).FindStringSubmatch(printed)
		if found == nil || last != "" && found[1] != last {
			s.t.Fatalf("%s does not name the last block %s:\n%s", p.name, last, printed)
		}
		last = found[1]
	}
	s.values["HASH"] = last
}

// keepArchive leaves one node of the old ledger, which north has restored under a new key.
func (s *succession) keepArchive() {
	north := s.old[0]
	for _, p := range s.old {
		p.says(s.command("^lp2pnode status"), 0, "(?m)^ended ")
	}
	north.output(s.command("^lp2pnode backup"))
	for _, p := range s.old {
		p.interrupt()
		p.output(s.command("^rm OLD"))
	}
	north.output(s.command("^lp2pnode restore"))
	north.begin(s.command("^lp2pnode --data-dir")+" --api "+s.oldAPI+" --listen "+freeAddr(s.t), false)
	north.sees("To see the chain")
	north.until("curl -s http://"+s.oldAPI+"/readyz", `^\{"ok":true`)
	status, err := client.New(s.oldAPI).UseLocalToken(filepath.Join(north.home, "union-archive")).Status(s.t.Context())
	if err != nil || status.Peers != 0 || status.Ended == nil || status.Ended.Hash.String() != s.values["HASH"] {
		s.t.Fatalf("want an archive without peers, got %+v, %v", status, err)
	}
}

// checkGateway requires each event in one of the ledgers. Only the one whose answer the restart has cut off may be in both.
func (s *succession) checkGateway(events int) {
	north := s.old[0]
	key := s.gateway.field("lp2pnode key show default", "address")
	listed := func(flags string) []int {
		var numbers []int
		for _, m := range regexp.MustCompile(`event (\d+)`).FindAllStringSubmatch(north.output("lp2pnode records --csv - --from "+key+flags), -1) {
			n, _ := strconv.Atoi(m[1])
			numbers = append(numbers, n)
		}
		return numbers
	}
	inOld, inNext := listed(" --data-dir ~/union-archive"), listed("")
	found := map[int]bool{}
	for _, n := range append(inOld, inNext...) {
		found[n] = true
	}
	if len(inOld) == 0 || len(inNext) == 0 || len(found) != events || len(inOld)+len(inNext) > events+1 {
		s.t.Errorf("want %d events, got %v in the old ledger and %v in the next", events, inOld, inNext)
	}
	audit := " --gapless --from " + key + " --data-dir ~/union-archive"
	north.output("lp2pnode records --receipts export" + audit)
	north.says("lp2pnode verify export --genesis union.json --api "+s.oldAPI+audit, 0, fmt.Sprintf(`(?s)^VALID: .* nonces 0 to %d,.*ledger ended`, len(inOld)-1))
}

// auditLog requires the first log in the old ledger's series, and all later lines in that of the next ledger.
func (s *succession) auditLog(onlyInOld, events int) {
	north := s.old[0]
	audit := "lp2pnode verify %[1]s/app.jsonl --series --file %[1]s/logs --subject app-log --from north --complete --current --genesis "
	north.output(`mkdir -p audit/logs 2027/logs && cp logs/app.log-20261230 audit/logs &&
		lp2pnode receipt trim 2026/app.jsonl --out audit/app.jsonl --file logs/app.log-20261231 --file-out audit/logs/app.log &&
		cp 2026/app-*.jsonl 2026/app.jsonl.links audit &&
		cp logs/app.log logs/app.log-20261231 2027/logs`)
	recorded, err := strconv.Atoi(strings.TrimSpace(north.output("cat audit/logs/* | wc -l")))
	if err != nil || recorded <= onlyInOld {
		s.t.Fatalf("the old ledger has %d lines, and the first log %d: %v", recorded, onlyInOld, err)
	}
	north.says(fmt.Sprintf(audit, "audit")+"union.json --data-dir ~/union-archive", 0, fmt.Sprintf(`(?s)^VALID: .* %d lines.*ledger ended`, recorded))
	north.until(fmt.Sprintf(audit, "2027")+"union-2027.json", fmt.Sprintf(`(?m)^VALID: .* %d lines`, events-onlyInOld))
	s.second.interrupt()
}
