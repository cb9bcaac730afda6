package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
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
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// archiveDesk runs commands in a directory, beside a node that mines quickly.
type archiveDesk struct {
	*testing.T
	dir, url string
	env      []string
	requests atomic.Int64
	away     atomic.Bool // the node answers no request
}

func newArchiveDesk(t *testing.T) *archiveDesk {
	tier.Need(t, tier.Processes) // it waits for blocks
	cfg := nodetest.Config()
	cfg.Mine, cfg.Params.BlockIntervalMS, cfg.Params.InitialDifficulty, cfg.MaxHashrate = true, 100, 5, 1000
	d, handler := &archiveDesk{T: t, dir: t.TempDir()}, api.New(nodetest.Start(t, cfg).Node, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if d.requests.Add(1); d.away.Load() {
			panic(http.ErrAbortHandler)
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	d.url, d.env = server.URL, []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}
	d.want("key new --no-passphrase", exitSuccess, "address")
	return d
}

// at returns a path in the directory. A pattern stands for its only match.
func (d *archiveDesk) at(name string) string {
	path := filepath.Join(d.dir, name)
	if found, _ := filepath.Glob(path); len(found) == 1 {
		return found[0]
	}
	return path
}

// put writes files, given as pairs of name and content.
func (d *archiveDesk) put(files ...string) {
	for file := range slices.Chunk(files, 2) {
		if err := os.MkdirAll(filepath.Dir(d.at(file[0])), 0o700); err != nil {
			d.Fatal(err)
		}
		write(d.T, d.at(file[0]), file[1])
	}
}

func (d *archiveDesk) read(name string) string {
	raw, err := os.ReadFile(d.at(name))
	if err != nil {
		d.Fatal(err)
	}
	return string(raw)
}

// want runs a command, in which @ begins the name of a file.
func (d *archiveDesk) want(line string, status int, pattern string) string {
	d.Helper()
	args := strings.Fields(line)
	for i, arg := range args {
		if name, ok := strings.CutPrefix(arg, "@"); ok {
			args[i] = d.at(name)
		}
	}
	var out strings.Builder
	got := run(d.Context(), args, d.env, strings.NewReader(""), &out, &out)
	if got != status || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) || strings.Contains(line, "--json") && !json.Valid([]byte(out.String())) {
		d.Errorf("%s: want status %d and %s, got %d, %s", line, status, pattern, got, &out)
	}
	return out.String()
}

// wantOfPage compares the verdicts of the node's page, for triples of receipt file, subject and code.
func (d *archiveDesk) wantOfPage(rows ...string) {
	d.Helper()
	if _, err := exec.LookPath("node"); err != nil {
		d.Logf("NOT TESTED in the page: %v", err)
		return
	}
	var questions bytes.Buffer
	var want []string
	for row := range slices.Chunk(rows, 3) {
		fmt.Fprintf(&questions, `{"api":%q,"receipt":%q,"options":{"subject":%q}}`+"\n", d.url, d.at(row[0]), row[1])
		want = append(want, fmt.Sprintf(`"code":%q`, row[2]))
	}
	cmd := exec.CommandContext(d.Context(), "node", "../../api/web/tests/judge.js")
	cmd.Stdin = &questions
	out, err := cmd.CombinedOutput()
	var got []string
	for line := range strings.Lines(string(out)) {
		got = append(got, regexp.MustCompile(`"code":"\w*"`).FindString(line)) // those of the findings follow
	}
	if err != nil || !slices.Equal(got, want) {
		d.Errorf("the page: want %s, got %s, %v", want, out, err)
	}
}

func TestNightlyArchiveHasANameAndVersions(t *testing.T) {
	d := newArchiveDesk(t)
	const nightly = "record @d --receipts @r --subject minutes"
	d.put("d/a", "1", "d/sub/b", "2", "d/.lp2pignore", ".DS_Store\n", "d/sub/.DS_Store", "")
	d.want("record @d --subject minutes", exitUsage, "pass --receipts FOLDER")
	d.want("record @d/a --receipts @r", exitUsage, "versions of a directory")
	d.want("record @d --receipts @d/r", exitUsage, "add the line /r/ to")
	d.want(nightly, exitSuccess, `^[^\n]*transaction.*3 \(3 added, 0 changed, 0 deleted\).*000001-`)
	d.want(nightly, exitSuccess, "^nothing has changed since .*000001-")
	d.put("d/new\nline", "3")
	d.want(nightly, exitSuccess, `^added    "new\\nline"\n\n.*000002-`)
	d.want("verify @r/000001* --subject minutes", exitSuccess, `^VALID[^\n]*as version 1 of 2 of "minutes", named on [^\n]*the archive has a later version`)
	d.want("verify @r/000001* --current --json", exitFailure, `"code": "replaced".*"number": 1,\s+"of": 2`)
	d.want("verify @r --file @d --subject minutes --current", exitSuccess, `^VALID[^\n]*version 2 of 2[^\n]*its .lp2pignore leaves out \(".DS_Store"\)`)
	d.want("verify @r --subject other --json", exitFailure, `"code": "wrong_subject"`)
	d.wantOfPage("r/000001*", "", "replaced", "r/000002*", "minutes", "not_compared", "r/000002*", "other", "wrong_subject")

	if err := os.Remove(d.at("d/new\nline")); err != nil { // so the root is that of version 1
		t.Fatal(err)
	}
	d.want(nightly+" --json", exitSuccess, `"recorded": true.*"deleted": 1,\s+"changes": \[\s+\{"change":"deleted","path":"new\\nline"\}`)
	d.want("verify @r --file @d --current", exitSuccess, "^VALID[^\n]*version 3 of 3")
	d.want("verify @r/000002* --current", exitFailure, "the archive has a later version")
	d.want("receipt extract @r sub/b --out @b.json", exitSuccess, "came into the archive with .*000001-")
	d.want("verify @b.json --file @d/sub/b --subject minutes", exitSuccess, "^VALID")

	d.put("d/a", "changed", "d/Thumbs.db", "")
	d.want("verify @r --file @d --exclude Thumbs.db", exitFailure, "1 changed\n")
	d.want("verify @r --file @d --exclude Thumbs.db --exclude /a --json", exitSuccess, `"code": "excluded".*you have left out.*"excluded": \[`)
	d.want("verify @r --exclude a", exitUsage, "none is compared")
	d.want("verify @r --file @d --exclude a?", exitUsage, "--exclude: the pattern")
	d.want("withdraw minutes --wait", exitSuccess, "")
	d.want("verify @r --current", exitFailure, "has withdrawn it")
	if out := d.want("history minutes", exitSuccess, "withdrawal.*archive of 3 files.*archive of 4 files"); strings.Count(out, "archive of") != 3 {
		t.Errorf("want 3 versions, got %s", out)
	}
	d.want("receipt erase @r a", exitSuccess, "erased 1 item")
	d.want("receipt extract @r a", exitUsage, "has no item")
	d.want("verify @d", exitUsage, "has no receipt file")
}

func TestSeveralFilesGetARecordEach(t *testing.T) {
	d := newArchiveDesk(t)
	d.put("dist/a", "1", "dist/.b", "2", "dist/sub/c", "3", "dist/sub/.lp2pignore", "*.tmp", "dist/sub/d.tmp", "4")
	const all = "record @dist/a @dist/.b @dist/sub"
	d.want(all+" @dist/none", exitUsage, "none")
	d.want(all+" --receipt @r", exitUsage, "pass their directory")
	d.want("record --text two words here", exitUsage, "in quotes")
	d.want("record @dist/a --wait false", exitUsage, "write --wait=false")
	d.want("find @dist/a", exitFailure, "no record")
	d.want(all+" --wait", exitSuccess, "4 recorded, 0 pending, 0 left out")
	d.want(all, exitSuccess, "has sent 4 files before")
	d.want("record @dist/.b", exitSuccess, "has sent this file before")
}

func TestRewrittenLogFailsCurrentAndANewStartShows(t *testing.T) {
	d := newArchiveDesk(t)
	const args = " --lines --subject app --receipt "
	d.put("log", "one\ntwo\n", "longer", "one\ntwo\nthree\n", "rewritten", "1\ntwo\nthree\n")
	d.want("record @log --lines --receipt @l", exitSuccess, "2 new")
	d.want("verify @l --subject app", exitFailure, `not about "app"`)
	d.want("record @log"+args+"@l", exitSuccess, "0 new") // an old log gets its name
	d.want("verify @l --subject app --current", exitSuccess, `^VALID[^\n]*as log 1 of 1 of "app", named on`)
	d.put("old", d.read("l"))
	d.want("record @longer"+args+"@l", exitSuccess, "1 new")
	old := d.read("old")
	if d.want("record @longer"+args+"@old", exitUsage, "is an old copy: its log goes on after line 2"); d.read("old") != old {
		t.Error("the old copy was changed")
	}
	d.want("record @rewritten"+args+"@again", exitSuccess, "3 new")
	d.want("record @longer"+args+"@l", exitSuccess, "0 new")
	d.want("verify @again --file @rewritten --subject app --current", exitSuccess, "^VALID[^\n]*log 2 of 2")
	d.want("receipt extract @l 3 --out @line", exitSuccess, "wrote")
	d.want("verify @line --text three --subject app --current", exitSuccess, "^VALID[^\n]*log 1 of 2")
	d.want("history app", exitSuccess, "3 lines at the start of a log.*2 lines at the start of a log")
	d.wantOfPage("line", "app", "not_compared", "again", "app", "not_compared", "l", "other", "wrong_subject")
}

// follow starts record --follow for the file log, and returns a function that awaits its end.
func (d *archiveDesk) follow(ctx context.Context, receiptFile string) (end func() (int, string)) {
	var out strings.Builder
	status := make(chan int, 1)
	args := []string{"record", d.at("log"), "--lines", "--follow", "--subject", "app", "--receipt", d.at(receiptFile)}
	go func() { status <- run(ctx, args, d.env, strings.NewReader(""), io.Discard, &out) }()
	return func() (int, string) { got := <-status; return got, out.String() }
}

func (d *archiveDesk) await(ctx context.Context, what string, done func() bool) {
	for !done() {
		select {
		case <-ctx.Done():
			d.Fatalf("want %s", what)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func TestIdleLogGetsItsNameAndAnOldCopyIsRefusedWhenTheNodeIsBack(t *testing.T) {
	d := newArchiveDesk(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	d.put("log", "one\n")
	d.want("record @log --lines --receipt @l", exitSuccess, "1 new")
	idle, stop := context.WithCancel(ctx)
	defer stop()
	end := d.follow(idle, "l")
	d.await(ctx, "the name", func() bool {
		return run(ctx, []string{"verify", d.at("l"), "--subject", "app"}, d.env, strings.NewReader(""), io.Discard, io.Discard) == exitSuccess
	})
	stop()
	end()

	d.put("old", d.read("l"), "log", "one\ntwo\n")
	d.want("record @log --lines --receipt @l", exitSuccess, "1 new")
	d.away.Store(true)
	end = d.follow(ctx, "old")
	d.await(ctx, "line 2 in the old copy", func() bool { return strings.Contains(d.read("old"), `"two"`) })
	d.away.Store(false)
	if status, out := end(); status != exitUsage || !strings.Contains(out, "is an old copy") || strings.Count(d.read("old"), `{"after":`) > 0 {
		t.Errorf("want a refusal and no batch, got %d, %s", status, out)
	}
	d.want("verify @l --file @log --subject app --current", exitSuccess, "^VALID[^\n]*log 1 of 1")
}

// logBranch is a log with one line in each batch.
type logBranch struct {
	lines   []string
	batches []string
}

// write writes the receipt file. Equal lines have equal salts, so two branches share their start.
func (b *logBranch) write(t *testing.T, from chain.Address, receipts map[string]*chain.Receipt) string {
	var file strings.Builder
	w := record.NewBatchWriter(&file, record.Log, from)
	b.batches = nil
	for _, line := range b.lines {
		salt := sha256.Sum256([]byte(line))
		err := w.Add(&record.Leaf{Line: []byte(line), Salt: [16]byte(salt[:])})
		batch, sealErr := w.Seal()
		if b.batches = append(b.batches, batch.String()); receipts != nil {
			err = errors.Join(err, w.AddReceipt(receipts[batch.String()]))
		}
		if err = errors.Join(err, sealErr, w.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	return file.String()
}

// The key's holder signs what it likes, in any order. Of two branches, never both are current.
func TestOfTwoBranchesOnlyTheEarlierIsCurrent(t *testing.T) {
	tier.Need(t, tier.Long)
	d := newArchiveDesk(t)
	node := client.New(d.url)
	send := func(key byte, receipts map[string]*chain.Receipt, data ...string) {
		txs := make([]chain.Transaction, len(data))
		for i := range data {
			txs[i].Data = data[i]
		}
		s := client.NewSender(node, ed25519.NewKeyFromSeed(bytes.Repeat([]byte{key}, 32)), client.SenderConfig{})
		all, err := s.Send(t.Context(), client.SendOptions{Receipt: receipts != nil}, txs...)
		if err != nil {
			t.Fatal(err)
		}
		for i := range all {
			if receipts != nil {
				receipts[data[i]] = all[i].Receipt
			}
		}
	}
	noise := func(n int, text string) []string { return slices.Repeat([]string{"noise " + text}, n) }
	const fine, forked, unknown = "not_compared", "log_forked", "status_unknown"
	for key, row := range []struct {
		name         string
		size, shared int // lines of each branch, and of both
		order        func(a, b []string) []string
		a, b         string
	}{
		{"later, far back in a long log", 130, 3, func(a, b []string) []string { return slices.Concat(a, b[3:]) }, fine, forked},
		{"among other records", 3, 2, func(a, b []string) []string { return slices.Concat(a[:2], noise(110, ""), a[2:], b[2:]) }, fine, forked},
		{"overtaken batches", 4, 3, func(a, b []string) []string { return []string{a[2], a[1], a[0], a[3], b[3]} }, fine, forked},
		{"the start is recorded again", 3, 2, func(a, b []string) []string { return slices.Concat(a, noise(110, ""), b) }, fine, forked},
		{"the earlier overtook its start", 2, 1, func(a, b []string) []string { return []string{a[1], a[0], b[1]} }, fine, forked},
		{"the earlier is far ahead", 2, 1, func(a, b []string) []string { return slices.Concat(a[1:], noise(tier.Size(110, 110, 999), ""), b) }, fine, forked},
		{"one is too far ahead ever to be current", 2, 1, func(a, b []string) []string { return slices.Concat(a[1:], noise(1000, ""), a[:1]) }, unknown, ""},
	} {
		if row.b == "" && !tier.Asked(tier.Release) { // it takes 1,000 transactions
			continue
		}
		a, b, receipts := &logBranch{}, &logBranch{}, map[string]*chain.Receipt{}
		for i := range row.size {
			a.lines, b.lines = append(a.lines, fmt.Sprint(key, " ", i)), append(b.lines, fmt.Sprint(key, " ", i, strings.Repeat("!", max(0, i+1-row.shared))))
		}
		from := chain.AddressOf(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(key)}, 32))[32:])
		a.write(t, from, nil)
		b.write(t, from, nil)
		if key == 1 { // a stranger continues the log first, and mentions its hash often
			send(99, nil, append(noise(110, fmt.Sprintf("%x", sha256.Sum256([]byte(a.batches[1])))), b.batches[2])...)
		}
		send(byte(key), receipts, row.order(a.batches, b.batches)...)
		if row.b == "" {
			b, row.b = a, row.a
		}
		d.put("a", a.write(t, from, receipts), "b", b.write(t, from, receipts))
		for name, code := range map[string]string{"a": row.a, "b": row.b} {
			before := d.requests.Load()
			d.want("verify @"+name+" --current --json", map[string]int{fine: exitSuccess, forked: exitFailure, unknown: exitUsage}[code], `"code": "`+code)
			if n := d.requests.Load() - before; n > 25 {
				t.Errorf("%s: %d requests for %d batches", row.name, n, row.size)
			}
		}
		d.wantOfPage("a", "", row.a, "b", "", row.b)
		if row.b == forked {
			d.want("receipt extract @b "+fmt.Sprint(row.size)+" --out @line"+fmt.Sprint(key), exitSuccess, "")
			d.want("verify @line"+fmt.Sprint(key)+" --current", exitFailure, fmt.Sprintf("^NOT VALID[^\n]*other lines from line %d on", row.shared+1))
		}
	}
}
