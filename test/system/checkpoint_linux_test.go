package system_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const logOrigin = "north.example.org/union"

// publishedLog is a directory that lp2pnode checkpoint publish writes, and the files of its user.
type publishedLog struct {
	t              testing.TB
	api, home, www string
	key            string // of the log
}

// newPublishedLog publishes a first checkpoint, without witnesses.
func newPublishedLog(t testing.TB, api, www string) *publishedLog {
	l := &publishedLog{t: t, api: api, home: t.TempDir(), www: www}
	l.key = regexp.MustCompile(`(?m)^ +log (\S+)$`).FindStringSubmatch(l.expect(l.publish("--once"), 0, "A witness needs"))[1]
	return l
}

func (l *publishedLog) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.t.Context(), "lp2pnode", args...)
	cmd.Dir, cmd.Env = l.home, append(os.Environ(), "LP2P_API=off", "LP2P_DATA_DIR="+l.home)
	return cmd
}

func (l *publishedLog) publish(args ...string) *exec.Cmd {
	return l.command(append([]string{"checkpoint", "publish", l.www, "--origin", logOrigin, "--api", l.api}, args...)...)
}

// expect runs a command, and checks its exit status and parts of its output.
func (l *publishedLog) expect(cmd *exec.Cmd, status int, parts ...string) string {
	l.t.Helper()
	out, err := cmd.CombinedOutput()
	for _, part := range parts {
		if exitCode(err) != status || !strings.Contains(string(out), part) {
			l.t.Fatalf("%s: want status %d and %q, got %v\n%s", cmd, status, part, err, out)
		}
	}
	return string(out)
}

func (l *publishedLog) write(name, text string) string {
	path := filepath.Join(l.home, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		l.t.Fatal(err)
	}
	return path
}

// setPolicy writes union.policy, whose quorum is the witness "auditor".
func (l *publishedLog) setPolicy(witnessLines string) *checkpoint.Policy {
	text := "log " + l.key + "\n" + witnessLines + "quorum auditor\n"
	l.write("union.policy", text)
	policy, err := checkpoint.ParseTrust([]byte(text))
	if err != nil {
		l.t.Fatal(err)
	}
	return policy
}

// current returns the checkpoint of the directory, which must be whole at any time.
func (l *publishedLog) current(policy *checkpoint.Policy) *checkpoint.Checkpoint {
	l.t.Helper()
	source, err := tiles.NewSource(l.www)
	if err != nil {
		l.t.Fatal(err)
	}
	c, err := source.Checkpoint(l.t.Context(), policy)
	if err != nil {
		l.t.Fatal(err)
	}
	return c
}

// inBackground starts a command, and kills it when the test ends.
func inBackground(t testing.TB, cmd *exec.Cmd) *lockedBuffer {
	out := &lockedBuffer{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, tail(out.String(), 15))
		}
	})
	return out
}

// awaitMatch waits until an output has a pattern, and returns its first group.
func awaitMatch(t testing.TB, out *lockedBuffer, pattern string) string {
	t.Helper()
	find := regexp.MustCompile(pattern).FindStringSubmatch
	nodetest.Await(t, pattern, func() bool { return find(out.String()) != nil })
	return find(out.String())[1]
}

// recordAs records something with a receipt in the user's directory, and waits until a checkpoint could have it.
func (l *publishedLog) recordAs(n *archiveNetwork, receipt, stdin string, args ...string) {
	l.t.Helper()
	cmd := n.command(append([]string{"record", "--receipt", receipt}, args...)...)
	cmd.Dir, cmd.Stdin = l.home, strings.NewReader(stdin)
	n.expect(cmd, 0)
}

// growBeyondReceipts makes a later block final, also on a chain that rests.
func (n *archiveNetwork) growBeyondReceipts() {
	n.t.Helper()
	before := n.nodes[0].Status().Final.Height
	n.expect(n.command("record", "--text", fmt.Sprint("after block ", before)), 0)
	awaitFinal(n.t, before, n.nodes[0])
}

// startSecondHistory lets the keys of all validators make the chain again from its genesis file.
func (n *archiveNetwork) startSecondHistory() *archiveNetwork {
	second := &archiveNetwork{t: n.t, genesis: n.genesis, home: homeWith(n.t, n.key), key: n.key}
	for i, old := range n.nodes {
		old.Stop()
		p := newProcess(n.t, fmt.Sprint("forger ", i), n.t.TempDir(), "--genesis", n.genesis)
		key, err := os.ReadFile(filepath.Join(old.Dir, "node.key"))
		if err := errors.Join(err, os.WriteFile(filepath.Join(p.Dir, "node.key"), key, 0o600)); err != nil {
			n.t.Fatal(err)
		}
		for _, earlier := range second.nodes {
			p.Args = append(p.Args, "--bootstrap", earlier.Addr())
		}
		p.run()
		second.nodes = append(second.nodes, p)
	}
	return second
}

// requireRefusedSecondHistory publishes a second history with the key of the log. report.json must be witnessed.
func (l *publishedLog) requireRefusedSecondHistory(n *archiveNetwork) {
	forgers := n.startSecondHistory()
	l.recordAs(forgers, "forged.json", "", "--text", "never agreed")
	forgers.growBeyondReceipts()
	forged := *l
	forged.api, forged.www = forgers.nodes[0].host(), l.t.TempDir()
	l.expect(forged.publish("--once", "--policy", "union.policy"), 1, "ALARM: witness auditor: it has cosigned another history")
	metrics := awaitMatch(l.t, inBackground(l.t, forged.publish("--policy", "union.policy", "--metrics", "127.0.0.1:0")), `(?s)metrics at (\S+).*ALARM`)
	resp, err := http.Get(metrics)
	if err != nil {
		l.t.Fatal(err)
	}
	defer resp.Body.Close()
	if page, _ := io.ReadAll(resp.Body); !strings.Contains(string(page), `lp2pnode_checkpoint_witness_conflict{witness="auditor"} 1`) {
		l.t.Errorf("the metrics have no alarm:\n%s", page)
	}

	verify := func(receipt, www string) *exec.Cmd {
		return l.command("verify", receipt, "--genesis", n.genesis, "--policy", "union.policy", "--checkpoints", www)
	}
	l.expect(l.command("verify", "forged.json", "--genesis", n.genesis), 0, "VALID") // without witnesses, nobody can tell
	l.expect(verify("forged.json", forged.www), 2, "NOT PROVED YET: too few witnesses")
	l.expect(verify("forged.json", l.www), 1, "NOT VALID: the witnessed history of "+logOrigin)
	l.expect(l.command("checkpoint", "proof", "forged.json", "--policy", "union.policy", "--checkpoints", l.www), 1, "NOT VALID")
	l.expect(verify("report.json", l.www), 0, "VALID", "witnessed by auditor")
	forged.www = l.www
	l.expect(forged.publish("--once"), 2, "a new origin is needed")
}

func TestWitnessedReceiptsOfAllKindsOutliveASecondHistory(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	n := startArchiveNetwork(t, "lp2pnode", 1, 100*time.Millisecond)
	l, auditor := newPublishedLog(t, n.nodes[0].host(), t.TempDir()), witnesstest.StartWitness(t, "auditor")
	l.setPolicy(auditor.Line())
	server := httptest.NewServer(http.FileServer(http.Dir(l.www)))
	defer server.Close()
	l.write("minutes/march.txt", "agreed")
	l.write("app.log", "one\ntwo\n")
	l.recordAs(n, "report.json", "", "minutes/march.txt")
	l.recordAs(n, "archive.jsonl", "", "minutes")
	l.recordAs(n, "log.jsonl", "one\ntwo\n", "--lines")
	l.expect(l.command("receipt", "extract", "archive.jsonl", "march.txt", "--out", "item.json"), 0, "wrote")
	verify := func(receipt string, args ...string) *exec.Cmd {
		return l.command(append([]string{"verify", receipt, "--genesis", n.genesis, "--policy", "union.policy"}, args...)...)
	}
	l.expect(verify("report.json", "--checkpoints", l.www), 2, "NOT PROVED YET: no checkpoint", "heartbeat")
	n.growBeyondReceipts()
	l.expect(l.publish("--once"), 0, "published")
	l.expect(verify("report.json", "--checkpoints", l.www), 2, "NOT PROVED YET: too few witnesses")
	l.expect(l.command("checkpoint", "proof", "report.json", "--policy", "union.policy", "--checkpoints", l.www), 2, "too few witnesses")
	l.expect(l.publish("--once", "--policy", "union.policy"), 0, "cosigned by auditor")
	n.growBeyondReceipts()
	l.expect(l.publish("--once", "--policy", "union.policy", "--json"), 0, `"quorum": true`)

	first := ", witnessed by auditor by " + witnesstest.Began.Add(time.Second).Format("2 Jan 2006 15:04:05 UTC")
	for receipt, file := range map[string]string{"report.json": "minutes/march.txt", "item.json": "minutes/march.txt", "archive.jsonl": "minutes", "log.jsonl": "app.log"} {
		dated, _, _ := strings.Cut(l.expect(l.command("verify", receipt, "--file", file, "--genesis", n.genesis), 0, "UTC"), "\n")
		l.expect(verify(receipt, "--file", file, "--checkpoints", server.URL), 0, dated+first)
		l.expect(l.command("checkpoint", "proof", receipt, "--policy", "union.policy", "--checkpoints", server.URL, "--out", receipt+".tlog-proof"), 0, "wrote")
		l.expect(verify(receipt, "--file", file, "--tlog-proof", receipt+".tlog-proof"), 0, dated+first)
	}
	unwitnessed := *l
	unwitnessed.www = t.TempDir()
	l.expect(unwitnessed.publish("--once"), 0, "published")
	for _, receipt := range []string{"report.json", "item.json"} {
		l.expect(l.command("receipt", "pack", receipt, "--genesis", n.genesis, "--tlog-proof", receipt+".tlog-proof", "--proof", receipt+".html"), 0, "wrote")
		l.expect(verify(receipt+".html", "--file", "minutes/march.txt"), 0, first)
		l.expect(verify(receipt+".html", "--file", "minutes/march.txt", "--checkpoints", unwitnessed.www), 0, first)
	}
	var answer struct{ Witnessed record.Witnessed }
	out := l.expect(l.command("verify", "report.json", "--policy", "union.policy", "--checkpoints", l.www, "--json"), 0, "on record by block")
	if err := json.Unmarshal([]byte(out), &answer); err != nil || answer.Witnessed.Origin != logOrigin || fmt.Sprint(answer.Witnessed.Witnesses) != "[auditor]" {
		t.Errorf("got %v\n%s", err, out)
	}
	l.expect(verify("report.json", "--checkpoints", server.URL+"/missing"), 2, "NOT PROVED YET", "404")
	l.expect(l.command("verify", "report.json", "--checkpoints", l.www), 2, "--policy is missing")
	l.expect(l.command("verify", "report.json", "--policy", ""), 2, "--policy is empty")
	l.expect(l.command("verify", "report.json", "--policy", "report.json"), 2, "report.json: line 1: want")
	l.requireRefusedSecondHistory(n)
}

func TestPublisherRefusesAChainWithoutValidators(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := start(t, "miner", "--genesis", fastGenesis(t, nil), "--mine=false")
	l := &publishedLog{t: t, api: p.host(), home: t.TempDir()}
	l.www = filepath.Join(l.home, "www")
	l.expect(l.publish(), 2, "has no validators")
	if left, _ := os.ReadDir(l.home); len(left) > 0 {
		t.Errorf("want no key and no directory, got %v", left)
	}
}

func TestPublisherReadsAFoundedLedgerWithAToken(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	node, operator := startClosedLedger(t)
	operator.run(0, "", "record --text agreed --receipt r.json")
	operator.run(0, "", "record --text later")
	operator.run(0, `published \d+ blocks`, "checkpoint publish own --origin north.example.org/own --once")

	publish := "checkpoint publish www --origin " + logOrigin + " --once"
	service := newAPIUser(t, operator.env...)
	service.env = append(service.env, "LP2P_TOKEN="+operator.run(0, `LP2P_TOKEN=(\w+)`, "token add checkpoints"))
	key := service.run(0, `(?m)^ +(log \S+)$`, publish)
	service.write("union.policy", key+"\n"+witnesstest.StartWitness(t, "auditor").Line()+"quorum auditor\n")
	service.run(0, "cosigned by auditor", publish+" --policy union.policy")
	operator.run(0, "is revoked", "token revoke checkpoints")
	service.run(1, "wrong or revoked", publish)

	// An outsider has neither a token nor a node.
	service.env = []string{"LP2P_API=off"}
	service.run(0, "^VALID.*from north, witnessed by auditor", "verify "+filepath.Join(operator.home, "r.json")+
		" --text agreed --policy union.policy --checkpoints www --genesis "+filepath.Join(node.Dir, "genesis.json"))
}

// The process dies when it has begun to write a file: a tile, a checkpoint, or the index.
func TestPublisherSurvivesKills(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	node, auditor := witnesstest.StartNode(t, 1), witnesstest.StartWitness(t, "auditor")
	l := newPublishedLog(t, node.Client.URL(), t.TempDir())
	policy := l.setPolicy(auditor.Line())
	source, _ := tiles.NewSource(l.www)
	var size uint64
	for i := range uint64(tier.Size(4, 20, 100)) {
		size += 2000
		node.Grow(size)
		moment := []string{fmt.Sprintf("tile/0/%03d*", size/256-3), "checkpoint.*", fmt.Sprint("checkpoints/", size, "*"), fmt.Sprint("checkpoints/index/", size/1000-1, "*")}[i%4]
		cmd := l.publish("--policy", "union.policy")
		out := inBackground(t, cmd)
		for !strings.Contains(out.String(), "published") {
			l.current(policy)
			if found, _ := filepath.Glob(filepath.Join(l.www, moment)); found != nil {
				break
			}
			time.Sleep(100 * time.Microsecond) // nodetest.Await polls too seldom
		}
		_, _ = cmd.Process.Kill(), cmd.Wait()
		if proof, err := source.Prove(t.Context(), policy, node.Receipt(0, l.current(policy).Size-1)); proof == nil {
			t.Fatalf("killed at %s: %v", moment, err)
		}
	}
	l.expect(l.publish("--once", "--policy", "union.policy"), 0, fmt.Sprintf("published %d blocks, cosigned by auditor", size))
}

func TestPublisherWaitsOutAFullDisk(t *testing.T) {
	disk, node := newSmallDisk(t, 1), witnesstest.StartNode(t, 300)
	t.Parallel()
	l := newPublishedLog(t, node.Client.URL(), disk.dir)
	policy := l.setPolicy(witnesstest.StartWitness(t, "auditor").Line())
	node.Grow(3000)
	disk.fill(30 << 10)
	l.expect(l.publish("--once"), 1, "no space left")
	out := inBackground(t, l.publish("--policy", "union.policy", "--interval", "1s"))
	awaitMatch(t, out, `(no space left).*trying again`)
	if got := l.current(policy).Size; got != 300 {
		t.Errorf("want the checkpoint from before, got size %d", got)
	}
	disk.empty()
	awaitMatch(t, out, `(published 3000 blocks, cosigned by auditor)`)
}
