package system_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// homeWith returns a new data directory that has only a key.
func homeWith(t testing.TB, key keys.Key) string {
	dir := t.TempDir()
	if _, err := keys.Open(filepath.Join(dir, "keys")).Add("default", key, keys.Passphrase{}); err != nil {
		t.Fatal(err)
	}
	return dir
}

// authorityFor returns the flags of a chain by turns on which a key has units.
func authorityFor(key keys.Key, interval string) []string {
	return []string{"--consensus", "authority", "--interval", interval, "--allocate", string(key.Address()) + "=10000000"}
}

// listedFile is an element of the output of record DIR --json.
type listedFile struct {
	File  string
	ID    chain.Hash
	State client.SendState
}

// runRecord runs record --wait --json through a node, and kills it when ctx ends.
func runRecord(ctx context.Context, p *process, args ...string) (listed []listedFile, stderr string) {
	holder, err := store.ReadHolder(vfs.Default, p.Dir)
	if err != nil || holder.API == "" {
		return nil, "the node is starting"
	}
	var errs bytes.Buffer
	if !slices.Contains(args, "--api") { // A second flag would be refused.
		args = append([]string{"--api", holder.API}, args...)
	}
	cmd := exec.CommandContext(ctx, "lp2pnode", append([]string{"record", "--wait", "--json"}, args...)...)
	cmd.Stderr = &errs
	if out, _ := cmd.Output(); json.Unmarshal(out, &listed) != nil {
		listed = nil
	}
	return listed, errs.String()
}

// dataOnChain returns the data of all transactions of a node's chain.
func dataOnChain(t *testing.T, p *process) map[chain.Hash]string {
	data := map[chain.Hash]string{}
	for next, tip := uint64(1), p.Status().Height; next <= tip; {
		blocks, err := p.API.Blocks(t.Context(), next, 100)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range blocks {
			for _, tx := range b.Transactions {
				data[tx.ID()] = tx.Data
			}
			next++
		}
	}
	return data
}

// recordingJob records a directory, and repeats the command until each file is reported.
type recordingJob struct {
	args     []string
	files    int
	kill     atomic.Pointer[context.CancelFunc] // ends the running command
	reported map[chain.Hash]string              // names of the files that any run called recorded
	kills    int
}

// newRecordingJob makes a directory with so many files, and among them one that is too large.
func newRecordingJob(t *testing.T, number, files int, home string) *recordingJob {
	dir := t.TempDir()
	for i := range files + 1 {
		name, content := fmt.Sprintf("%d-%d", number, i), "x"
		if i == files/2 {
			name, content = name+"-large", strings.Repeat("x", 40_000)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &recordingJob{args: []string{dir, "--embed", "--data-dir", home, "--fee", fmt.Sprint(number % 3)}, files: files, reported: map[chain.Hash]string{}}
}

func (j *recordingJob) run(t *testing.T, nodes []*process) {
	for len(j.reported) < j.files && t.Context().Err() == nil && !t.Failed() {
		ctx, kill := context.WithCancel(t.Context())
		j.kill.Store(&kill)
		listed, stderr := runRecord(ctx, nodes[rand.IntN(len(nodes))], j.args...)
		if ctx.Err() != nil && listed == nil {
			j.kills++
		}
		kill()
		for _, f := range listed {
			if f.State == client.SendRecorded {
				j.reported[f.ID] = filepath.Base(f.File)
			}
		}
		if refused := strings.Count(stderr, `left out "`); refused != strings.Count(stderr, `-large": `) || listed != nil && refused != 1 {
			t.Errorf("want only the large file refused, got %s", tail(stderr, 10))
		}
	}
}

// TestJobsThatShareAKeyRecordExactlyOnce runs jobs with three fees through four validators. Their
// two data directories stand for two machines. Jobs and nodes are killed while records are pending.
func TestJobsThatShareAKeyRecordExactlyOnce(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	count, files, crashes, interval := 6, 30, 1, "500ms"
	if tier.Asked(tier.Release) {
		count, files, crashes, interval = 20, 500, 8, "2s"
	}
	key := keys.Generate()
	n := startValidators(t, 4, 0, authorityFor(key, interval), func(int) []string { return nil })
	awaitFinal(t, 0, n.nodes...)
	homes, jobs := []string{homeWith(t, key), homeWith(t, key)}, make([]*recordingJob, count)
	for i := range jobs {
		jobs[i] = newRecordingJob(t, i, files, homes[i%2])
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, j := range jobs {
		running.Go(func() { j.run(t, n.nodes) })
	}
	for crash := range crashes {
		p := n.nodes[crash%4]
		p.await("more records", func() bool {
			a, err := p.API.Account(t.Context(), key.Address())
			return t.Failed() || err == nil && a.NextNonce > uint64(crash*count*files/crashes)
		})
		for _, i := range rand.Perm(count)[:count/2] {
			if kill := jobs[i].kill.Load(); kill != nil {
				(*kill)()
			}
		}
		p.Kill()
		p.Args = append(p.Args, "--api", strings.TrimPrefix(p.API.URL(), "http://")) // where jobs wait for it
		p.run()
	}
	running.Wait()
	for _, p := range n.nodes { // these would release a record that waits behind a gap
		command(t, "record", "--text", "last", "--wait", "--api", p.API.URL(), "--data-dir", homes[0])
	}
	onChain, kills := dataOnChain(t, n.nodes[3]), 0
	for _, j := range jobs {
		kills += j.kills
		names := map[string]bool{}
		for id, name := range j.reported {
			if f, err := record.ParseFile(onChain[id]); err != nil || f.Name != name || names[name] {
				t.Errorf("%s is missing or doubled: transaction %s has %q", name, id, onChain[id])
			}
			names[name] = true
		}
	}
	a, err := n.nodes[3].API.Account(t.Context(), key.Address())
	if want := count*files + len(n.nodes); err != nil || len(onChain) != want || a.Pending != 0 || kills == 0 {
		t.Errorf("want %d transactions after killed jobs, and none pending, got %d after %d, %+v, %v", want, len(onChain), kills, a, err)
	}
	t.Logf("%d transactions after %d killed jobs and %d killed nodes", len(onChain), kills, crashes)
}

func TestSystemDocumentationIsRecordedOrNamed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	const dir = "/usr/share/doc"
	var entries []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if d != nil && (err != nil || !d.IsDir()) {
			entries = append(entries, path)
		}
		return nil
	})
	if err != nil || len(entries) == 0 {
		t.Skipf("this system has nothing in %s", dir)
	}
	key := keys.Generate()
	p := startValidators(t, 1, 0, authorityFor(key, "500ms"), func(int) []string { return nil }).nodes[0]
	listed, stderr := runRecord(t.Context(), p, dir, "--data-dir", homeWith(t, key), "--fee", "1")
	onChain, data := dataOnChain(t, p), map[string]string{}
	for _, f := range listed {
		data[f.File] = onChain[f.ID]
	}
	for _, path := range entries {
		if named := strings.Contains(stderr, fmt.Sprintf("left out %q: ", path)); named == (data[path] != "") {
			t.Fatalf("%s: left out %t, on the chain %q\n%s", path, named, data[path], tail(stderr, 5))
		} else if named {
			continue
		}
		content, err := os.ReadFile(path)
		want, _ := record.HashFile(filepath.Base(path), bytes.NewReader(content))
		if got, _ := record.ParseFile(data[path]); err != nil || got != want {
			t.Errorf("%s: want %+v, got %+v, %v", path, want, got, err)
		}
	}
	t.Logf("%d entries, %d transactions: %s", len(entries), len(onChain), tail(stderr, 2))
}

// TestSuggestedCommandGetsAStuckRecordIn records through a follower whose minimum fee is below
// that of the validator.
func TestSuggestedCommandGetsAStuckRecordIn(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	key := keys.Generate()
	n := startValidators(t, 1, 1, authorityFor(key, "500ms"), func(i int) []string { return []string{"--min-fee", fmt.Sprint(1 - i)} })
	awaitFinal(t, 0, n.nodes...)
	var out lockedBuffer
	p, suggested := n.nodes[1], regexp.MustCompile(`(?s)fee of 0 is probably too low.*lp2pnode (record --replace [^\n]+)\n`)
	waiting := exec.CommandContext(t.Context(), "lp2pnode", "record", "--text", "x", "--wait", "--api", p.API.URL(), "--data-dir", homeWith(t, key))
	waiting.Stdout, waiting.Stderr = &out, &out
	if err := waiting.Start(); err != nil {
		t.Fatal(err)
	}
	p.await("the advice", func() bool { return suggested.MatchString(out.String()) })
	command(t, strings.Fields(strings.NewReplacer("'", "", `"`, "").Replace(suggested.FindStringSubmatch(out.String())[1]))...)
	if err := waiting.Wait(); err != nil || !regexp.MustCompile(`(?s)fee +1\n.*state +recorded`).MatchString(out.String()) || len(dataOnChain(t, p)) != 1 {
		t.Errorf("want one record with fee 1, got %v\n%s", err, &out)
	}
}

// beforeSubmission returns the URL of a proxy for a node. It drops the first submission unless pass
// returns true.
func beforeSubmission(t *testing.T, p *process, pass func() bool) string {
	var seen atomic.Bool
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(p.API.URL(), "://")
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || seen.Swap(true) || pass() {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestRefusalInABatchAndKilledTextDoubleNothing(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	key := keys.Generate()
	p, home := startValidators(t, 1, 0, authorityFor(key, "500ms"), func(int) []string { return nil }).nodes[0], homeWith(t, key)
	rival := chain.Transaction{From: key.Address(), Nonce: 1, Fee: 9, Data: "rival"} // the node refuses the second file for it
	rival.Signature = chain.Signature(ed25519.Sign(key.Private(), rival.SignedBytes(p.Status().Genesis)))
	listed, stderr := runRecord(t.Context(), p, append(newRecordingJob(t, 1, 3, home).args, "--api", beforeSubmission(t, p, func() bool {
		if _, err := p.API.Submit(t.Context(), chain.NewTransaction(rival)); err != nil {
			t.Error(err)
		}
		return true
	}))...)
	if len(listed) != 3 {
		t.Fatalf("want 3 files, got %v, %s", listed, stderr)
	}

	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	dead := make(chan struct{})
	_, stderr = runRecord(ctx, p, "--text", "killed", "--data-dir", home, "--api", beforeSubmission(t, p, func() bool { kill(); <-dead; return false }))
	if close(dead); ctx.Err() == nil || len(dataOnChain(t, p)) != 4 {
		t.Fatalf("the job was not killed at its submission: %s", stderr)
	}
	for range 2 {
		command(t, "record", "--resume", "all", "--wait", "--api", p.API.URL(), "--data-dir", home)
	}
	if data := slices.Sorted(maps.Values(dataOnChain(t, p))); len(data) != 5 || data[0] != "killed" || data[1] != "rival" || len(slices.Compact(data)) != 5 {
		t.Errorf("want two texts and three files, got %q", data)
	}
}
