package system_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	developPage = "docs/develop.md"
	httpAPIPage = "docs/http-api.md" // Its examples go on with the node and the key of developPage.
)

// TestExamplesWorkOnALedgerWithAToken runs the commands and programs of both pages on the default
// ports: on a mined chain like the README's, on the page's test ledger, and on one from the command found.
func TestExamplesWorkOnALedgerWithAToken(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	if _, err := exec.LookPath(python()); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	if !ownNetwork(t) {
		return
	}
	programs := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", programs,
		"../../examples", "../../examples/client", "../../examples/embedded", "../../examples/guest", "../../examples/subscribe")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("trial chain", func(t *testing.T) {
		p := &programmer{reader: newReader(t), programs: programs, isMined: true}
		p.startTrialChain()
		p.followPage()
		p.recordThroughGateway()
		p.stop()
	})
	t.Run("development chain", func(t *testing.T) {
		p := &programmer{reader: newReader(t), programs: programs, isMined: true}
		p.startDev(documentedCommands(t, developPage+"#Record through the HTTP gateway")[0].line)
		p.output("touch receipt.json")
		p.recordThroughGateway("--key", "alice")
		p.stop()
	})
	t.Run("test ledger", func(t *testing.T) {
		p := &programmer{reader: newReader(t), programs: programs}
		p.startTestLedger()
		if tier.Asked(tier.Long) { // it repeats what runs on the founded ledger
			p.followPage()
		}
		p.stop()
	})
	t.Run("founded ledger", func(t *testing.T) {
		p := &programmer{reader: foundOnDefaultPorts(t), programs: programs}
		p.followPage()
		p.recordThroughGateway()
		p.expect("curl -si -H 'Origin: http://localhost:3000' http://127.0.0.1:9471/v1/records", `(?s)^HTTP/1.1 401.*Allow-Origin: http://localhost:3000`)
	})
}

func TestReorgIsProvokedAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	commands := documentedCommands(t, "docs/mining.md#Mine blocks on demand")
	p := &programmer{reader: newReader(t)}
	p.startDev(commands[0].line)
	url := regexp.MustCompile(`http://127\.0\.0\.1:\d+`).FindString(p.log.String())
	stream, stop := p.background("curl -sN '" + url + "/v1/events?kinds=block'")
	defer stop()
	awaitEvents := func(what, pattern string) {
		t.Helper()
		nodetest.Await(t, what, func() bool { return regexp.MustCompile("(?s)" + pattern).MatchString(stream.String()) })
	}
	awaitEvents("the start of the stream", "event: start")
	for _, c := range commands[1:] {
		p.output(c.line)
		awaitEvents("the block with the payment", `event: block.*"tx_count":1\b`)
	}
	awaitEvents("the payment in a block of the new branch", `event: revert.*event: block.*"tx_count":1\b`)
	p.stop()
}

// foundOnDefaultPorts founds a ledger of two organisations, and returns the reader on the founder's machine.
func foundOnDefaultPorts(t *testing.T) *reader {
	dir := newReader(t).dir
	north := newParty(t, "north", dir, "LP2P_REACH=false", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/9470", "LP2P_CORS_ORIGINS=http://localhost:3000")
	all := []*party{north, loopbackParty(t, "east", dir)}
	north.begin(foundingCommand(north, all), false)
	north.sees(invitationOnScreen)
	all[1].begin(foundingCommand(all[1], all), false)
	confirmAll(all)
	north.output("cp " + defaultData + "/genesis.json .")
	return north.reader
}

// The page says that these commands are for only one kind of chain.
var (
	onlyOnLedger     = regexp.MustCompile(`token add|export LP2P_TOKEN|writer add|member add|final=true|--api off`)
	onlyOnMinedChain = regexp.MustCompile(`/v1/genesis|/ID/receipt$|verify receipt.json$|examples/guest`)
)

// programmer follows docs/develop.md and docs/http-api.md.
type programmer struct {
	*reader
	programs string // the directory of the compiled examples
	token    string
	isMined  bool // the chain is open, and has no validators
}

// expect runs a command whose output must match a pattern, and returns the last group of the match.
func (p *programmer) expect(line, pattern string) string {
	p.t.Helper()
	out := p.output(line)
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		p.t.Fatalf("%s: want output like %q, got %q", line, pattern, out)
	}
	return found[len(found)-1]
}

// background starts a command that does not end by itself, and returns its output and a function that ends it.
func (p *programmer) background(line string) (out *lockedBuffer, stop func()) {
	p.t.Helper()
	out = &lockedBuffer{}
	cmd := p.shell(p.t.Context(), "exec "+line)
	cmd.Stdout = out
	cmd.Stderr = p.log
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	return out, func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
}

// startTrialChain starts a node and makes a key as the README does. The chain is the built-in one with quicker blocks.
func (p *programmer) startTrialChain() {
	p.output("lp2pnode genesis new quick.json --chain-id lan --interval 200ms --difficulty 2000")
	p.start("lp2pnode --genesis quick.json")
	p.output("lp2pnode key new --no-passphrase")
}

func (p *programmer) startTestLedger() {
	admin := ""
	for _, c := range documentedCommands(p.t, developPage) {
		switch {
		case strings.HasPrefix(c.line, "lp2pnode key new admin"):
			admin = p.expect(c.line, `12D3KooW\w+`)
		case strings.HasPrefix(c.line, "lp2pnode genesis new genesis.json"):
			p.output(strings.NewReplacer("ADMIN", admin, "--interval 1s", "--interval 100ms").Replace(c.line))
		case strings.Contains(c.line, "~/test"):
			p.node = p.launch(c.line)
			nodetest.Await(p.t, c.line, func() bool { return p.status("").PeerID != "" })
		}
	}
}

// commands returns the page's commands for the running node's chain: those that prepare the key, and those
// of the examples after them.
func (p *programmer) commands() (preparation, examples []string) {
	forOtherChain := onlyOnMinedChain
	if p.isMined {
		forOtherChain = onlyOnLedger
	}
	next := &preparation
	for _, c := range slices.Concat(documentedCommands(p.t, developPage), documentedCommands(p.t, httpAPIPage)) {
		switch has := func(part string) bool { return strings.Contains(c.line, part) }; {
		case has("go mod "):
			next = &examples
		case listensForPages.MatchString(c.line): // TestGuestsReadOverWebSocketAndTCPWithTheFlagsOfTheManual
		case has("~/test"), has("--dev"), has(":9474/"), has("npm install"), forOtherChain.MatchString(c.line):
		default:
			*next = append(*next, c.line)
		}
	}
	return preparation, examples
}

// prepareKey leaves a key that may write in record.key.
func (p *programmer) prepareKey() {
	preparation, _ := p.commands()
	for _, line := range preparation {
		switch {
		case strings.Contains(line, "token add"):
			p.token = p.expect(line, `LP2P_TOKEN=(\S+)`)
		case line == "export LP2P_TOKEN=TOKEN":
			p.set("LP2P_TOKEN", p.token)
		default:
			p.output(line)
		}
	}
}

// followPage runs everything that needs a node, except for the gateway.
func (p *programmer) followPage() {
	p.prepareKey()
	goRun := regexp.MustCompile(`^go run \./(examples/)?`)
	var id string
	_, commands := p.commands()
	for _, command := range commands {
		has := func(part string) bool { return strings.Contains(command, part) }
		line := goRun.ReplaceAllLiteralString(command, p.programs+"/")
		line = strings.NewReplacer("python3 ", python()+" ", "/ID/", "/"+id+"/").Replace(line)
		switch {
		case has("./client "):
			p.expect(line, `^VALID: report.pdf was on record by .* UTC.*\n$`)
		case has("./embedded "):
			p.expect(line, `^block \d+ has the record\n$`)
		case has("examples/record."), has("./examples "):
			id = p.expect(line, `(?s)^sent as (\w{64})\n.*has the record\n$`)
		case has("/receipt?final=true"):
			p.output(line + " --retry 20 --retry-all-errors --retry-delay 1") // as the page says for status 409
		case has("/ID/receipt"):
			confirmed := p.status("").Height + 6
			nodetest.Await(p.t, "six confirmations", func() bool { return p.status("").Height >= confirmed })
			p.output(line)
		case has("/v1/events"):
			p.requireBlockEvent(line, "event: start", "event: block")
		case has("lp2pnode verify"):
			p.expect(line, `^VALID`)
		case has("/v1/receipts/verify"):
			p.expect(line, `"result":"VALID"`)
		case has("examples/read."):
			p.requireReadsBack(strings.Join(strings.Fields(line)[:3], " "))
		case has("subscribe "), has("guest "):
			p.requireGossip(strings.Replace(line, "12D3KooW…", p.status("").PeerID, 1))
		default:
			p.output(line)
		}
	}
	for _, example := range []string{"./client", "./embedded", "record.py", "record.mjs", "./examples ", "read.py", "read.mjs", "/v1/events", "subscribe"} {
		if !strings.Contains(strings.Join(commands, "\n"), example) {
			p.t.Errorf("the page does not run %s", example)
		}
	}
	p.requireEventsOverWebSocket()
}

// requireReadsBack lists the records with a program, follows them from the last position, and compares
// both with what the command records prints.
func (p *programmer) requireReadsBack(program string) {
	p.t.Helper()
	got := parseRecords(p.t, p.output(program))
	if len(got) == 0 {
		p.t.Fatalf("%s lists no record", program)
	}
	out, stop := p.background(program + " --follow --after " + got[len(got)-1].Position)
	defer stop()
	long := fmt.Sprint(len(got), strings.Repeat("€", 2000))
	p.output("lp2pnode record --key app --subject long --text " + long)
	nodetest.Await(p.t, program, func() bool { return strings.HasSuffix(out.String(), "\n") })
	got = append(got, parseRecords(p.t, out.String())...)
	want := parseRecords(p.t, p.output(fmt.Sprint("lp2pnode records --follow --json --limit ", len(got))))
	if !slices.Equal(got, want) || got[len(got)-1].Text != long {
		p.t.Errorf("%s: want %.80q, got %.80q", program, want, got)
	}
}

// requireGossip records until a subscriber has printed a block with a record, which it misses while it connects.
func (p *programmer) requireGossip(line string) {
	p.t.Helper()
	out, stop := p.background(line)
	defer stop()
	for try := 0; !strings.Contains(out.String(), `"data":"for gossip"`); try++ {
		if try == 100 {
			p.t.Fatalf("%s has printed no record: %q", line, out)
		}
		p.output("lp2pnode record --key app --again --text 'for gossip'")
	}
}

// requireBlockEvent runs a program that follows the chain, and awaits the start of its stream and then a block.
func (p *programmer) requireBlockEvent(program, start, block string) {
	p.t.Helper()
	out, stop := p.background(program)
	defer stop()
	nodetest.Await(p.t, start, func() bool { return strings.Contains(out.String(), start) })
	p.recordForStream()
	nodetest.Await(p.t, block, func() bool { return strings.Contains(out.String(), block) })
}

// recordForStream causes a block, which an idle ledger would not produce.
func (p *programmer) recordForStream() {
	p.output("lp2pnode record --key app --again --wait=false --text 'for the stream'")
}

// requireEventsOverWebSocket opens the page's WebSocket from Go, because Node.js 18 has no client for it. If this
// machine's Node.js has one, it also runs the page's program.
func (p *programmer) requireEventsOverWebSocket() {
	p.t.Helper()
	example := regexp.MustCompile("```js\n([^`]*" + `"(ws://[^"]+)", token \? \["(\w+)", "([\w.]+)" \+ token\]` + "[^`]*)```").
		FindStringSubmatch(readPage(p.t, "http-api.md"))
	if example == nil {
		p.t.Fatal("the page opens no WebSocket with an optional token")
	}
	code, url := example[1], example[2]
	var options websocket.DialOptions
	if p.token != "" {
		options.Subprotocols = []string{example[3], example[4] + p.token}
	}
	conn, _, err := websocket.Dial(p.t.Context(), url, &options)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.CloseNow() }()
	nextEvent := func() string {
		_, raw, err := conn.Read(p.t.Context())
		if err != nil {
			p.t.Fatal(err)
		}
		var message struct{ Event string }
		if err := json.Unmarshal(raw, &message); err != nil {
			p.t.Fatalf("%s: %v", raw, err)
		}
		return message.Event
	}
	if got := nextEvent(); got != "start" {
		p.t.Fatalf("want the event start, got %s", got)
	}
	p.recordForStream()
	for got := nextEvent(); got != "block"; got = nextEvent() {
		if got != "names" && got != "revert" {
			p.t.Fatalf("want only the events of blocks, got %s", got)
		}
	}
	const evaluate = "node --experimental-websocket -e "
	if p.shell(p.t.Context(), evaluate+"WebSocket").Run() == nil {
		p.set("CODE", code)
		p.requireBlockEvent(evaluate+`"$CODE"`, `"event":"start"`, `"event":"block"`)
	}
}

// recordThroughGateway runs the page's three examples for the gateway, which gets these further flags.
func (p *programmer) recordThroughGateway(flags ...string) {
	page := gatewayTutorial(p.t)
	_, stop := p.background(regexp.MustCompile("lp2pnode serve [^`]+").FindString(page) + " " + strings.Join(flags, " "))
	defer stop()
	nodetest.Await(p.t, "the gateway", func() bool {
		response, err := http.Get("http://127.0.0.1:9474/readyz")
		return err == nil && response.Body.Close() == nil
	})
	verify := "lp2pnode verify receipt.json --api off --genesis genesis.json"
	if p.isMined {
		verify = "lp2pnode verify receipt.json"
	}
	for language, interpreter := range map[string]string{"sh": "bash -c", "python": python() + " -c", "js": "node --input-type=module -e"} {
		_, rest, _ := strings.Cut(page, "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		p.set("CODE", code)
		p.output("rm receipt.json && " + interpreter + ` "$CODE"`)
		p.expect(verify, `(?s)^VALID.*is paid`)
	}
}
