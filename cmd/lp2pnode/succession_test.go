package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	history "github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// clerkDesk is a desk whose key writes for north in each ledger that it starts.
type clerkDesk struct {
	*desk
	key     keys.Key
	dataDir string
}

func newClerkDesk(t *testing.T) *clerkDesk {
	d := &clerkDesk{desk: &desk{t: t, dir: t.TempDir()}, key: keys.Generate(), dataDir: t.TempDir()}
	d.env = []string{"LP2P_DATA_DIR=" + d.dataDir}
	write(t, d.path("seed"), fmt.Sprintf("%x\n", d.key.Private().Seed()))
	d.want("key import default @seed --no-passphrase", exitSuccess, string(d.key.Address()))
	return d
}

func (d *clerkDesk) path(name string) string { return filepath.Join(d.dir, name) }

// startLedger runs the only validator of a new ledger, whose genesis file is NAME.json, and lets the commands use it.
func (d *clerkDesk) startLedger(name string, predecessors ...string) *httptest.Server {
	d.t.Helper()
	d.want(fmt.Sprintf("genesis new @%s.json --chain-id %[1]s --consensus authority --interval 200ms --validator @%[1]s --public --organisation north=%s",
		name, d.key.Address()), exitSuccess, "")
	var paths []string
	for _, ledger := range append(predecessors, name) { // The API leaves out the node's own.
		paths = append(paths, d.path(ledger+".json"))
	}
	all, err := readPredecessors(paths)
	if err != nil {
		d.t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.Params = all[len(all)-1]
	cfg.DataDir = d.path(name)
	cfg.FS = vfs.Default
	cfg.Mine = true
	cfg.MineAlone = true
	server := httptest.NewServer(api.New(nodetest.Start(d.t, cfg).Node, api.Config{Predecessors: all}))
	d.t.Cleanup(server.Close)
	d.env = append(d.env, "LP2P_API="+server.URL)
	return server
}

func (d *clerkDesk) appendTo(name, lines string) {
	before, _ := os.ReadFile(d.path(name)) // It need not exist.
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.WriteAt([]byte(lines), int64(len(before)))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// inBackground runs a command. The result waits for its end, after it has interrupted the command if that is asked for.
func (d *clerkDesk) inBackground(args ...string) (finish func(interrupt bool) (status int, output string)) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var out strings.Builder
	var status int
	var running sync.WaitGroup
	env := append([]string{}, d.env...)
	running.Go(func() { status = run(ctx, args, env, nil, &out, &out) })
	d.t.Cleanup(running.Wait)
	return func(interrupt bool) (int, string) {
		defer cancel()
		if interrupt {
			cancel()
		}
		running.Wait()
		return status, out.String()
	}
}

func (d *clerkDesk) awaitValid(receipt, document, genesis string) {
	d.t.Helper()
	args := []string{"verify", d.path(receipt), "--file", d.path(document), "--genesis", d.path(genesis), "--api", "off"}
	nodetest.Await(d.t, "the proof of "+document, func() bool {
		return run(d.t.Context(), args, d.env, nil, io.Discard, io.Discard) == exitSuccess
	})
}

// recordEachForm writes a receipt, a proof, an archive, an item and a log of two batches, and returns their arguments
// for verify.
func (d *clerkDesk) recordEachForm() []string {
	if err := os.Mkdir(d.path("folder"), 0o700); err != nil {
		d.t.Fatal(err)
	}
	write(d.t, d.path("minutes.txt"), "Minutes of March\n")
	write(d.t, d.path("folder/a.json"), `{"header":{"title":"invoice"},"receipt":7}`)
	d.want("record @minutes.txt --receipt @minutes.json --proof @minutes.html", exitSuccess, "")
	d.want("record @folder --receipt @folder.jsonl", exitSuccess, "")
	d.want("receipt extract @folder.jsonl a.json --out @item.json", exitSuccess, "")
	for _, line := range []string{`{"check":"ok"}` + "\n", "two\n"} {
		d.appendTo("app.log", line)
		d.want("record @app.log --lines --receipt @app.jsonl", exitSuccess, "")
	}
	return []string{
		"@minutes.json --file @minutes.txt", "@minutes.html --file @minutes.txt", "@folder.jsonl --file @folder",
		"@item.json --file @folder/a.json", "@app.jsonl --file @app.log",
	}
}

func TestVerifyAcceptsAPredecessorOnlyFromItsOwnFlag(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	old := d.startLedger("union")
	forms := d.recordEachForm()
	d.startLedger("union-2027", "union")
	d.env = append(d.env, "LP2P_PREDECESSOR="+d.path("union.json"))
	for _, form := range forms {
		verify, own := "verify "+form, " --predecessor @union.json"
		d.want(verify, exitUsage, "^NOT PROVED YET: the receipt seems to be of the earlier ledger union,.*pass it with --predecessor")
		d.want(verify+" --genesis @union-2027.json", exitFailure, "^NOT VALID")
		d.want(verify+own, exitSuccess, "^VALID: [^\n]* on record in the earlier ledger union by ")
		d.want(verify+own+" --genesis @union-2027.json --api off --json", exitSuccess,
			`"code": "predecessor".*"predecessor": \{\s*"chain_id": "union".*"status": "unknown"`)
		d.want(verify+own+" --current", exitUsage, "^NOT PROVED YET: [^\n]*earlier ledger union.*Only a node of the earlier ledger union")
		d.want(verify+own+" --current --api "+old.URL, exitSuccess, "^VALID: [^\n]*earlier ledger union")
	}
	d.want("record --text new --receipt @new.json", exitSuccess, "")
	d.want("verify @new.json --predecessor @union.json --json", exitSuccess, `"code": "valid"`)
	d.want("verify --html --predecessor @union.json", exitSuccess, `"predecessors":\[\{[^\]]*"chain_id":"union"`)
	d.want("verify @app.jsonl --series --predecessor @union.json", exitUsage, "about one ledger")
	d.want("verify @new.json --predecessor @new.json", exitUsage, "--predecessor: .* is not a valid genesis file")
}

func TestASlipInTheOrderOfArgumentsIsNoVerdict(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	d.startLedger("union")
	forms := d.recordEachForm()
	d.want("record @minutes.json --receipt @outer.json", exitSuccess, "")
	for _, form := range forms {
		receipt, document, _ := strings.Cut(form, " --file ")
		advice := fmt.Sprintf("^lp2pnode: [^\n]*%s is the receipt, so it comes first[^\n]*\n$", receipt[1:])
		d.want("verify "+document+" "+receipt, exitUsage, advice)
		d.want("verify "+document+" --file "+receipt, exitUsage, advice)
		d.want("verify "+document, exitUsage, "^lp2pnode: [^\n]*\n$")
		d.want("verify "+receipt+" "+document, exitUsage, "did you mean --file")
	}
	d.want("verify @minutes.json --file @outer.json", exitUsage, "outer.json is the receipt")
	for _, lookalike := range []string{"", "{}\n", `{"leaf":{"colour":"green"}}`} {
		write(t, d.path("odd.txt"), lookalike)
		receipt := fmt.Sprintf("odd-%d.json", len(lookalike))
		d.want("record @odd.txt --receipt @"+receipt, exitSuccess, "")
		d.want("verify @odd.txt --api off --file @"+receipt, exitUsage, receipt+" is the receipt")
	}
	d.want("verify @app.log --series --file @app.jsonl", exitUsage, "app.jsonl is the receipt")
	d.want("verify - --file @minutes.json", exitUsage, "minutes.json is the receipt")
	d.want("verify @union.json --file @minutes.txt", exitUsage, "union.json: it is not a receipt")

	d.want("verify @minutes.json --file @item.json", exitFailure, "^NOT VALID")
	whole, _ := os.ReadFile(d.path("minutes.json")) // The commands above have read it.
	for _, remains := range [][]byte{nil, whole[:5], whole[:40], whole[:len(whole)/2], whole[len(whole)/2:]} {
		write(t, d.path("cut.json"), string(remains))
		d.want("verify @cut.json --file @minutes.txt", exitFailure, "^NOT VALID")
	}
}

func TestAnEndedLedgerRefusesRecordsAndAnswersWithCertainty(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	server := d.startLedger("union")
	forms := d.recordEachForm()
	d.want("record @minutes.txt --subject minutes --wait", exitSuccess, "")
	recorded := d.last
	stream := d.inBackground("records", "--follow")
	unsent := d.sendThroughFailingProxy(server, "never taken")
	d.want("chain end union", exitSuccess, "")

	if sent := <-unsent; sent.State != client.SendRefused || client.CodeOf(sent.Err) != client.CodeLedgerEnded || errors.Is(sent.Err, client.ErrRevoked) {
		t.Errorf("the record in flight: got %+v", sent)
	}
	if status, out := stream(false); status != exitSuccess || !strings.Contains(out, recorded) || !strings.Contains(out, "The ledger has ended") {
		t.Errorf("the stream: status %d, %s", status, out)
	}
	const ended = "the ledger union ended with block \\d+ on [^\n]*takes no more records"
	d.appendTo("app.log", "three\n")
	write(t, d.path("folder/b.txt"), "new")
	for _, refused := range []string{
		"record --text late", "record @folder/b.txt --subject minutes", "record @folder", "record @folder --receipt @late.jsonl", "withdraw minutes",
		"record @app.log --lines --receipt @late.jsonl", "tx " + chain.Hash{1}.String() + " --wait final",
	} {
		d.want(refused, exitFailure, ended)
	}
	d.want("record --resume all", exitFailure, `with the data "never taken" is not recorded, because `+ended)
	d.want("record @minutes.txt --receipt @again.json", exitSuccess, "The ledger has ended, so it takes no other record")
	d.want("record @minutes.txt --subject minutes", exitSuccess, recorded)
	for _, form := range forms {
		receipt, _, _ := strings.Cut(form, " ")
		d.want("verify "+receipt+" --current", exitSuccess, "^VALID: [^\n]*its status is as of [^\n]*when the ledger ended.*That is the status as of")
	}

	period := fmt.Sprintf(" --gapless --from %s --until 2100", d.key.Address())
	d.want("records --receipts @export"+period, exitSuccess, "The ledger has ended.* --api URL")
	d.want("verify @export --genesis @union.json --api off"+period, exitUsage, "period is not closed")
	d.want("verify @export --json"+period, exitSuccess, `"code": "ledger_ended",\s*"summary": "[^"]*, but the ledger ended on [^"(]*"`)
	if err := os.Remove(d.path("export/" + recorded + ".json")); err != nil {
		t.Fatal(err)
	}
	d.want("verify @export"+period, exitFailure, "nonce_missing")
}

// sendThroughFailingProxy returns when a record is signed and in the outbox, but kept from the node.
func (d *clerkDesk) sendThroughFailingProxy(node *httptest.Server, text string) <-chan client.Sent {
	signed := make(chan struct{})
	noteSigned := sync.OnceFunc(func() { close(signed) })
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			node.Config.Handler.ServeHTTP(w, r)
			return
		}
		noteSigned()
		w.WriteHeader(http.StatusBadGateway)
	}))
	d.t.Cleanup(proxy.Close)
	outbox, err := job.OutboxDir(d.dataDir)
	if err != nil {
		d.t.Fatal(err)
	}
	sender := client.NewSender(client.New(proxy.URL), d.key.Private(), client.SenderConfig{Dir: outbox, RetryFor: time.Hour})
	result := make(chan client.Sent, 1)
	go func() {
		sent, _ := sender.Send(d.t.Context(), client.SendOptions{}, chain.Transaction{Data: text}) // The result has the error.
		result <- sent[0]
	}()
	<-signed
	return result
}

// misreportEnd returns the address of a proxy whose status has the last block that claim returns.
func (d *clerkDesk) misreportEnd(honest *httptest.Server, claim func(*client.Status) *client.LastBlock) string {
	mistaken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/status" {
			honest.Config.Handler.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		honest.Config.Handler.ServeHTTP(answer, r)
		var status client.Status
		if json.NewDecoder(bytes.NewReader(answer.Body.Bytes())).Decode(&status) == nil && status.Final != nil {
			status.Ended = claim(&status)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(status) // It fails only if the client has left.
	}))
	d.t.Cleanup(mistaken.Close)
	return mistaken.URL
}

func TestNoCommandTakesANodesWordThatTheLedgerHasEnded(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	honest := d.startLedger("union")
	d.appendTo("app.log", "one\n")
	stop := d.inBackground("record", d.path("app.log"), "--lines", "--follow", "--receipt", d.path("app.jsonl"))
	d.awaitValid("app.jsonl", "app.log", "union.json")
	stop(true)
	mistaken := d.misreportEnd(honest, func(s *client.Status) *client.LastBlock {
		return &client.LastBlock{Height: s.Final.Height, Hash: s.Final.Hash, Timestamp: s.TipTimestamp}
	})
	const unproved = "the end of the ledger from the node at .* is not valid"
	export := fmt.Sprintf(" --gapless --from %s", d.key.Address())
	d.want("records --receipts @export"+export, exitSuccess, "")
	audits := []string{"verify @export --until 2100" + export, "verify @app.jsonl --series --until 2100"}
	for _, audit := range audits {
		d.want(audit+" --genesis @union.json --json --api "+mistaken, exitUsage, unproved)
	}
	d.want("chain end union --api "+mistaken, exitFailure, unproved)
	d.want("record --text second --wait --api "+mistaken, exitFailure, unproved)
	d.want("record --text second --wait --api "+mistaken+","+honest.URL, exitSuccess, "state +recorded")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var warning string
	stream := history.Stream{Node: client.New(mistaken), Waiting: func(why string) {
		if regexp.MustCompile(unproved).MatchString(why) {
			warning = why
			cancel()
		}
	}}
	if err := stream.Run(ctx, func(history.Record) error { return nil }); !errors.Is(err, context.Canceled) || warning == "" {
		t.Errorf("want a stream that warns and goes on, got %v", err)
	}

	d.want("chain end union", exitSuccess, "")
	postdated := d.misreportEnd(honest, func(s *client.Status) *client.LastBlock {
		s.Ended.Timestamp *= 10 // An audit of a period before that would have no warning.
		return s.Ended
	})
	d.want("chain end union --api "+postdated, exitFailure, unproved)
}

func TestAFollowerMovesToTheSuccessorWithoutLosingALine(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	old := d.startLedger("union")
	for _, dir := range []string{"logs", "old", "new"} {
		if err := os.Mkdir(d.path(dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	follow := func(log, receipts string) func(bool) (int, string) {
		return d.inBackground("record", d.path(log), "--lines", "--follow", "--subject", "app", "--receipt", d.path(receipts+"/app.jsonl"))
	}
	d.appendTo("logs/app.log", "one\n")
	first := follow("logs/app.log", "old")
	d.awaitValid("old/app.jsonl", "logs/app.log", "union.json")
	d.want("chain end union", exitSuccess, "")
	d.want("verify @old/app.jsonl --series --file @logs --current --until 2100 --json", exitSuccess, `"code": "ledger_ended"`)
	d.appendTo("logs/app.log", "two\n")
	status, out := first(false)
	if status != exitFailure || !strings.Contains(out, "without a receipt are in "+d.path("logs/app.log")) || strings.Contains(out, "new key") {
		t.Errorf("the old follower: status %d, %s", status, out)
	}
	d.want("receipt trim @old/app.jsonl --out @proved.jsonl --file @logs/app.log --file-out @proved.log", exitSuccess, "")
	d.want("verify @proved.jsonl --series --until 2100 --api "+old.URL, exitSuccess, "ledger_ended")

	for _, rotation := range [][2]string{{"logs/app.log.2", "three\n"}, {"logs/app.log.1", "four\n"}} {
		if err := os.Rename(d.path("logs/app.log"), d.path(rotation[0])); err != nil {
			t.Fatal(err)
		}
		d.appendTo("logs/app.log", rotation[1])
	}
	d.startLedger("union-2027", "union")
	for _, log := range []string{"logs/app.log.2", "logs/app.log"} {
		next := follow(log, "new")
		d.awaitValid("new/app.jsonl", log, "union-2027.json")
		if status, out := next(true); status != exitSuccess {
			t.Errorf("the new follower of %s: status %d, %s", log, status, out)
		}
	}
	d.want("verify @new/app.jsonl --series --file @logs", exitSuccess, "^VALID: .* with 4 lines in logs 1 to 3")
	dated, _ := filepath.Glob(d.path("new/app-*.jsonl")) // The pattern is well-formed.
	if len(dated) != 2 {
		t.Fatalf("want the receipt files of two rotated logs, got %q", dated)
	}
	d.want("verify "+dated[0]+" --file @logs/app.log.2", exitSuccess, "^VALID")
	d.want("verify "+dated[1]+" --file @logs/app.log.1", exitSuccess, "^VALID")
}

func TestAGatewayMovesToTheSuccessorWithoutLosingAnEvent(t *testing.T) {
	tier.Need(t, tier.Slow)
	d := newClerkDesk(t)
	d.startLedger("union")
	post, stop := d.startGateway()
	status, receipt := post("first")
	if status != http.StatusOK {
		t.Fatalf("before the end: %d, %s", status, receipt)
	}
	d.want("chain end union", exitSuccess, "")
	for range 2 { // The gateway has outlived the ledger, and is then started again.
		if status, body := post("second"); status != http.StatusForbidden || !strings.Contains(body, "the ledger union ended") {
			t.Errorf("a new request: %d, %s", status, body)
		}
		_, receipt = post("first")
		write(t, d.path("first.json"), receipt)
		d.want("verify @first.json --text first --genesis @union.json --api off", exitSuccess, "^VALID")
		stop()
		post, stop = d.startGateway()
	}
	stop()
	d.startLedger("union-2027", "union")
	post, stop = d.startGateway()
	defer stop()
	_, receipt = post("second")
	write(t, d.path("second.json"), receipt)
	d.want("verify @second.json --text second --genesis @union-2027.json --api off", exitSuccess, "^VALID")
}

// startGateway runs serve. post sends a text, which is also its idempotency key.
func (d *clerkDesk) startGateway() (post func(text string) (status int, body string), stop func()) {
	const token = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	write(d.t, d.path("serve.token"), token)
	ctx, cancel := context.WithCancel(d.t.Context())
	banner, out := io.Pipe()
	env := append([]string{}, d.env...)
	var running sync.WaitGroup
	running.Go(func() {
		defer out.Close()
		run(ctx, []string{"serve", "--address", "127.0.0.1:0", "--token-file", d.path("serve.token")}, env, nil, out, d.t.Output())
	})
	d.t.Cleanup(running.Wait)
	line, _ := bufio.NewReader(banner).ReadString('\n') // Without a line, the requests fail.
	running.Go(func() { _, _ = io.Copy(io.Discard, banner) })
	url := regexp.MustCompile(`http://\S+`).FindString(line)
	post = func(text string) (int, string) {
		for {
			request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(fmt.Sprintf(`{"text":%q}`, text)))
			if err != nil {
				d.t.Fatal(err)
			}
			request.Header.Set("Authorization", "Bearer "+token)
			request.Header.Set("Idempotency-Key", text)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				d.t.Fatal(err)
			}
			body, err := io.ReadAll(response.Body)
			if err := errors.Join(err, response.Body.Close()); err != nil {
				d.t.Fatal(err)
			}
			if response.StatusCode != http.StatusServiceUnavailable { // That asks for a retry.
				return response.StatusCode, string(body)
			}
		}
	}
	return post, func() {
		cancel()
		running.Wait()
	}
}

func TestPredecessorsAreASettingWithAnyPaths(t *testing.T) {
	d := newClerkDesk(t)
	for _, name := range []string{"a", "b"} {
		d.want("genesis new @"+name+".json --chain-id "+name, exitSuccess, "")
	}
	if err := os.Rename(d.path("b.json"), d.path("last year.json")); err != nil {
		t.Fatal(err)
	}
	write(t, d.path("node.toml"), `predecessor = ["a.json", "last year.json"]`)
	d.want("config --config @node.toml", exitSuccess, `predecessor +\["[^"]*a\.json","[^"]*last year\.json"\]`)
	d.want("config --predecessor @a.json --predecessor @missing.json", exitUsage, "--predecessor: .*missing.json")
	d.want("config --predecessor @node.toml --predecessor @a.json", exitUsage, "node.toml is not a valid genesis file")
}

func TestThePathOfAPredecessorMayHaveAComma(t *testing.T) {
	d := newClerkDesk(t)
	for _, name := range []string{"a", "b", "c,2026"} {
		d.want("genesis new @"+name+".json --chain-id union", exitSuccess, "")
	}
	const both = `predecessor +\["[^",]*a\.json","[^",]*c,2026\.json"\]`
	write(t, d.path("node.toml"), `predecessor = ["a.json", "c,2026.json"]`)
	d.want("config --config @node.toml", exitSuccess, both)
	d.want("config --predecessor @a.json --predecessor @c,2026.json", exitSuccess, both)
	d.want("config --predecessor @c,2027.json", exitUsage, `c,2027\.json`)

	if err := os.Mkdir(d.path("x,y"), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, d.path("x,y/node.toml"), `predecessor = ["../a.json"]`)
	d.want("config --config @x,y/node.toml", exitSuccess, `predecessor +\["[^"]*a\.json"\]`)

	if got := (setting{name: "predecessor"}).asFlag("a" + fileSeparator + "b"); got != " --predecessor a --predecessor b" {
		t.Errorf("a suggested command has %q", got)
	}

	d.env = append(d.env, "LP2P_PREDECESSOR="+d.path("a.json")+", "+d.path("b.json"))
	d.want("config", exitSuccess, `predecessor +\["[^",]*a\.json","[^",]*b\.json"\]`)
}
