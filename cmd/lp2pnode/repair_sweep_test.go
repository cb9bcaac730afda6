package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// routesWithoutChain are the routes whose answers do not depend on the chain, or that report the repair.
// The sweep holds every other route of the OpenAPI document to the answer of a whole node, or to status 503.
var routesWithoutChain = regexp.MustCompile(`^\w+ (/v1/(status|peers|discovery|genesis|predecessors|sign-in|admin/(bans|members|miner/\w+|peers|tokens))|/livez|/readyz|/openapi.json)$|^(GET|DELETE) /v1/admin/invitations$`)

// queries has the parameters that a route requires.
var queries = map[string]string{
	"GET /v1/admin/adoption": "?version=2", "DELETE /v1/admin/adoption": "?version=2", "DELETE /v1/admin/removals": "?id={address}",
	"GET /v1/lookup": "?q={id}", "GET /v1/template": "?miner={address}",
}

// readingCommands read the chain of a running node. The first five also read a data directory. watch is
// not among them, because it waits before a damaged block until the repair has ended.
var readingCommands = []string{
	"backup {new}", "backup {new} --quick", "chain verify", "chain export {new}", "chain explain {id}",
	"checkpoint publish {new} --origin example.org/log --once",
	"find {file}", "history contract", "records", "records --from north", "receipt {id}", "tx {id}",
	"block latest", "block 2", "blocks", "forks", "miner", "pool", "account {address}", "account {address} --history",
	"writer list", "writer list north", "organisation list", "validator list",
	"verify {receipt} --file {file}", "records --from {address} --gapless --receipts {new}", "records --follow",
}

// repairSweep is the stopped sole validator of a chain with an organisation and some final records.
type repairSweep struct {
	t       *testing.T
	cfg     node.Config
	home    string
	values  map[string]string // of the placeholders in paths and commands
	bodies  map[string]string // of the requests that have one, by route
	whole   string            // a copy of the undamaged store
	answers map[string]string // of the undamaged node, by route or command
}

func (s *repairSweep) must(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func newRepairSweep(t *testing.T) *repairSweep {
	s := &repairSweep{t: t, cfg: nodetest.Config(), home: t.TempDir(), whole: t.TempDir(), values: map[string]string{}}
	s.cfg.DataDir, s.cfg.Mine, s.cfg.MineAlone, s.cfg.Reach, s.cfg.MinFree = t.TempDir(), true, true, false, 0
	validator, err := node.Address(s.cfg)
	s.must(err)
	var key struct{ Address chain.Address }
	s.must(json.Unmarshal([]byte(s.succeed("key new north --no-passphrase --json")), &key))
	p := &s.cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS, p.Reward = "authority", chain.Validators{validator: 1}, 1, 100, 0
	p.Organisations, p.Timestamp = map[string]chain.Address{"north": key.Address}, p.Timestamp-p.Timestamp%100

	n := nodetest.Start(t, s.cfg)
	url, stop := s.serve(n.Node)
	var writer struct{ Address chain.Address }
	s.must(json.Unmarshal([]byte(s.succeed("key new clerk --no-passphrase --json")), &writer))
	s.succeed("writer add clerk --key north --wait --api " + url) // its receipts need this block too
	noise := rand.NewChaCha8([32]byte{})
	for range 6 { // so that the table has many blocks
		text := make([]byte, 6000)
		_, _ = noise.Read(text) // it never fails
		s.succeed(fmt.Sprintf("record --key clerk --text %x --wait --api %s", text, url))
	}
	file, receipt := filepath.Join(s.home, "contract.txt"), filepath.Join(s.home, "contract.json")
	s.must(os.WriteFile(file, []byte("signed"), 0o600))
	s.succeed(fmt.Sprintf("record %s --subject contract --key clerk --receipt %s --api %s", file, receipt, url))
	stop()
	n.Stop()
	s.describe(file, receipt)
	s.cfg.Mine = false
	s.must(os.CopyFS(s.whole, os.DirFS(s.chainDir())))
	return s
}

// describe makes the parameters and bodies with which the sweep asks about the last record.
func (s *repairSweep) describe(file, receipt string) {
	raw, err := os.ReadFile(receipt)
	var r chain.Receipt
	s.must(err, json.Unmarshal(raw, &r))
	tx := chain.NewTransaction(r.Transaction)
	s.values = map[string]string{
		"{id}": tx.ID().String(), "{address}": string(tx.From), "{sha256}": fmt.Sprintf("%x", sha256.Sum256([]byte("signed"))),
		"{ref}": fmt.Sprint(r.Header.Height), "{name}": "north", "{number}": "0", "{file}": file, "{receipt}": receipt,
	}
	s.bodies = map[string]string{
		"POST /v1/admin/blocks": `{"parent":"{id}","count":1}`,
		"POST /v1/transactions": string(tx.Raw()), "POST /v1/transactions/batch": string(tx.Raw()), "POST /v1/explain": string(tx.Raw()),
		"POST /v1/blocks":          string(chain.NewBlock(r.Tip, nil).Raw()),
		"POST /v1/receipts/verify": string(raw), "POST /v1/admin/backup": `{"dir":"{new}"}`,
		"POST /v1/admin/invitations": `{"seconds":60,"uses":1}`, "POST /v1/admin/nominations": `{"id":"{address}"}`,
		"POST /v1/admin/removals": `{"id":"{address}"}`, "POST /v1/admin/adoption": `{"version":2}`,
	}
}

func (s *repairSweep) chainDir() string { return filepath.Join(s.cfg.DataDir, "chain") }

func (s *repairSweep) serve(n *node.Node) (url string, stop func()) {
	server := httptest.NewServer(api.New(n, api.Config{Token: n.APIToken()}))
	s.values["token"] = n.APIToken()
	return server.URL, server.Close
}

// fill replaces the placeholders of a text. {new} is a path that does not exist.
func (s *repairSweep) fill(text string) string {
	return regexp.MustCompile(`\{\w+\}`).ReplaceAllStringFunc(text, func(name string) string {
		if name == "{new}" {
			return filepath.ToSlash(filepath.Join(s.t.TempDir(), "new"))
		}
		if s.values[name] == "" {
			s.t.Fatalf("%s: give the sweep a value for %s", text, name)
		}
		return s.values[name]
	})
}

// interrupter is a standard error that ends a command which says that it waits for the repair.
type interrupter struct {
	text   strings.Builder
	cancel func()
}

func (w *interrupter) Write(b []byte) (int, error) {
	waits := bytes.Contains(b, []byte("waiting")) || bytes.Contains(b, []byte("goes on by itself"))
	if waits && bytes.Contains(b, []byte("damage")) {
		w.cancel()
	}
	return w.text.Write(b)
}

// streamEnd is a standard output that ends a command once it has printed the last record.
type streamEnd struct {
	text   strings.Builder
	cancel func() // nil for a command that ends by itself
	ended  bool
}

func (w *streamEnd) Write(b []byte) (int, error) {
	if w.ended {
		return len(b), nil
	}
	if w.cancel != nil && bytes.Contains(b, []byte("contract.txt")) {
		w.ended = true
		w.cancel()
	}
	return w.text.Write(b)
}

func (s *repairSweep) run(command string) (status int, stdout, stderr string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	var out streamEnd
	if strings.Contains(command, "--follow") {
		out.cancel = cancel
	}
	errs := interrupter{cancel: cancel}
	env := []string{"HOME=" + s.home, "XDG_DATA_HOME=" + s.home, "LOCALAPPDATA=" + s.home, "LP2P_TOKEN=" + s.values["token"]}
	status = run(ctx, strings.Fields(s.fill(command)), env, strings.NewReader(""), &out, &errs)
	if out.ended {
		status = exitSuccess
	}
	return status, out.text.String(), errs.text.String()
}

func (s *repairSweep) succeed(command string) string {
	s.t.Helper()
	status, stdout, stderr := s.run(command)
	if status != exitSuccess {
		s.t.Fatalf("%.100s: status %d: %s", command, status, stderr)
	}
	return stdout
}

// request returns the status and the body of a route. Of a stream of events, it reads only the header.
func (s *repairSweep) request(url, route string) (int, string) {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	method, path, _ := strings.Cut(route, " ")
	path += queries[route]
	r, err := http.NewRequestWithContext(ctx, method, url+s.fill(path), strings.NewReader(s.fill(s.bodies[route])))
	s.must(err)
	r.Header.Set("Authorization", "Bearer "+s.values["token"])
	if r.Header.Set("Content-Type", "application/json"); strings.HasSuffix(path, "/batch") {
		r.Header.Set("Content-Type", "application/x-ndjson")
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	s.must(err)
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") == "text/event-stream" {
		return resp.StatusCode, ""
	}
	body, err := io.ReadAll(resp.Body)
	s.must(err)
	return resp.StatusCode, string(body)
}

// routes returns all routes of the OpenAPI document.
func (s *repairSweep) routes(url string) (routes []string) {
	var document struct{ Paths map[string]map[string]any }
	_, body := s.request(url, "GET /openapi.json")
	s.must(json.Unmarshal([]byte(body), &document))
	for path, methods := range document.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	return slices.Sorted(slices.Values(routes))
}

// ask opens the node without running it, so that no repair ends, and asks every route and command. It
// returns the answers, without those that refuse because of the store.
func (s *repairSweep) ask() (answers map[string]string, refused int) {
	n, err := node.Open(s.cfg)
	s.must(err)
	defer func() { s.must(n.Close()) }()
	url, stop := s.serve(n)
	defer stop()
	answers = map[string]string{}
	for _, route := range s.routes(url) {
		status, body := s.request(url, route)
		var p client.Problem
		_ = json.Unmarshal([]byte(body), &p) // most answers are no problem
		switch task := strings.Contains(body, `"finished":true`); {
		case routesWithoutChain.MatchString(route):
			if status >= http.StatusInternalServerError && route != "GET /readyz" {
				s.t.Errorf("%s: status %d: %s", route, status, body)
			}
		case status == http.StatusServiceUnavailable && strings.HasPrefix(p.Code, "store_"), task && strings.Contains(body, `"error":`):
			refused++
		case strings.Contains(route, "/batch") && strings.Contains(body, `"store_damaged"`): // each line has a status of its own
			refused++
		case task:
			answers[route] = regexp.MustCompile(`"height":\d+`).FindString(body)
		default:
			answers[route] = fmt.Sprint(status, " ", body)
		}
	}
	for _, command := range readingCommands {
		switch status, stdout, stderr := s.run(command + " --api " + url); {
		case strings.HasPrefix(command, "verify") && strings.Contains(stdout, "damage") && status != exitFailure: // the verdict says what it could not ask
			refused++
		case status == exitSuccess:
			answers[command] = withoutVariableParts(stdout)
		case strings.Contains(stderr, "damage"):
			refused++
		default:
			answers[command] = fmt.Sprint("status ", status, ": ", stderr)
		}
	}
	return answers, refused
}

// withoutVariableParts removes paths, ages and the keys of logs from the output of a command.
func withoutVariableParts(text string) string {
	text = regexp.MustCompile(`\S*[/\\]\S*|\b(\d+(\.\d+)? ?(ms|s|m|min|h))+\b`).ReplaceAllString(text, "")
	return strings.Join(strings.Fields(text), " ")
}

// restore gives the node its undamaged store back.
func (s *repairSweep) restore() {
	s.must(os.RemoveAll(s.chainDir()), os.RemoveAll(s.chainDir()+".before-repair"), os.CopyFS(s.chainDir(), os.DirFS(s.whole)))
}

// wantRightOrRefused asks a damaged node, and returns how often it has refused.
func (s *repairSweep) wantRightOrRefused(damage string) int {
	answers, refused := s.ask()
	for _, question := range slices.Sorted(maps.Keys(answers)) {
		if got, want := answers[question], s.answers[question]; got != want {
			s.t.Errorf("%s: %s: want a refusal or %.300s, got %.300s", damage, question, want, got)
		}
	}
	return refused
}

// TestNodeUnderRepairNeverPassesForWhole asks every route of the OpenAPI document and every reading command,
// first while the node fetches its chain again, and then with damage at many places of its table.
func TestNodeUnderRepairNeverPassesForWhole(t *testing.T) {
	tier.Need(t, tier.Processes)
	s := newRepairSweep(t)
	peer, err := net.Listen("tcp", "127.0.0.1:0") // it never answers
	s.must(err)
	defer peer.Close()
	s.cfg.Bootstrap = []string{fmt.Sprint("/ip4/127.0.0.1/tcp/", peer.Addr().(*net.TCPAddr).Port)}
	started := time.Now()
	s.cfg.Now = func() time.Time { return started } // the budget grows with the time
	var refused int
	if s.answers, refused = s.ask(); refused > 0 {
		t.Fatalf("the undamaged node refuses %d questions", refused)
	}
	for _, command := range readingCommands {
		if strings.HasPrefix(s.answers[command], "status ") {
			t.Fatalf("%s fails on the undamaged node: %s", command, s.answers[command])
		}
	}

	markers, _ := filepath.Glob(filepath.Join(s.chainDir(), "marker.manifest.*")) // the pattern is valid
	s.must(os.Remove(markers[0]))
	if refused := s.wantRightOrRefused("store set aside"); refused != len(s.answers) {
		t.Errorf("a node without its chain refuses only %d of %d questions", refused, len(s.answers))
	}
	for _, command := range append(readingCommands[:5:5], "chain rollback 0", "validator resume", "validator recover --clock --out {new}", "restore "+s.cfg.DataDir) {
		dir := s.cfg.DataDir
		if strings.HasPrefix(command, "restore") {
			dir = "{new}"
		}
		if status, _, stderr := s.run(command + " --data-dir " + dir); status != exitFailure || !strings.Contains(stderr, "only a part of the chain") {
			t.Errorf("%s on the stopped node: status %d: %s", command, status, stderr)
		}
	}

	tables, _ := filepath.Glob(filepath.Join(s.whole, "*.sst"))
	content, err := os.ReadFile(slices.Max(tables))
	s.must(err)
	places, refused := tier.Size(12, 48, 48), 0
	for i := range places {
		s.restore()
		at, damaged := len(content)*i/places+7, bytes.Clone(content)
		damaged[at] ^= 0xa5
		s.must(os.WriteFile(filepath.Join(s.chainDir(), filepath.Base(slices.Max(tables))), damaged, 0o600))
		refused += s.wantRightOrRefused(fmt.Sprint("byte ", at))
	}
	if refused == 0 {
		t.Error("no question has met the damage")
	}
}

// TestQuickCopyWithAKnownFaultGivesNoWrongAnswer removes the indexes of transactions, accounts and hashes
// from a quick copy, and asks every route and reading command after the verification has noticed that.
func TestQuickCopyWithAKnownFaultGivesNoWrongAnswer(t *testing.T) {
	tier.Need(t, tier.Processes)
	s, backup := newRepairSweep(t), filepath.Join(t.TempDir(), "backup")
	s.answers, _ = s.ask()
	s.succeed("backup --quick " + backup + " --data-dir " + s.cfg.DataDir)
	s.must(os.RemoveAll(s.chainDir()))
	s.succeed("restore --quick " + backup + " --data-dir " + s.cfg.DataDir)
	db, err := pebbledb.Open(vfs.Default, s.chainDir(), pebbledb.Options{})
	s.must(err)
	s.must(db.DeleteRange([]byte("c"), []byte("e"), nil), db.DeleteRange([]byte("t"), []byte("u"), nil), db.Flush(), db.Close())
	d, err := node.OpenDirectory(s.cfg, node.ReadWrite)
	s.must(err)
	if err := d.Store().FinishVerification(t.Context(), nil); !errors.Is(err, store.ErrWrongRow) {
		t.Errorf("the verification returns %v", err)
	}
	s.must(d.Close())
	s.wantRightOrRefused("forged indexes")

	export := filepath.Join(t.TempDir(), "blocks.jsonl") // the way out if there is no other copy
	s.succeed("chain export " + export + " --data-dir " + s.cfg.DataDir)
	s.succeed("chain import " + export + " --data-dir {new} --genesis " + filepath.Join(backup, node.GenesisFile))
}
