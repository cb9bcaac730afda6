package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// sweepEdit is a change that somebody without the key makes to a copy of the files.
type sweepEdit struct {
	name     string
	families string
	apply    func(c *sweepCase, q *sweepQuestion)
	codes    []record.Code // that the change itself has to cause
	cut      bool          // the receipt file ends before the log's last batch
}

func codes(all ...record.Code) []record.Code { return all }

// lengthen makes the last line of a log longer, and marks its item as unended.
func lengthen(c *sweepCase, q *sweepQuestion) {
	q.content = firstLines + lastLine + "000\n"
	q.receipt = regexp.MustCompile(`(?m)^\t?(\{"check":"\w+","line":"`+lastLine+`")`).ReplaceAllString(q.receipt, "\t$1")
}

var sweepEdits = []sweepEdit{
	{name: "none", families: allFamilies, apply: func(*sweepCase, *sweepQuestion) {}},
	{name: "content", families: allFamilies, codes: codes(record.CodeDiffers), apply: func(_ *sweepCase, q *sweepQuestion) {
		q.content = strings.Replace(q.content, "pay 100", "pay 900", 1) + map[bool]string{false: "!"}[strings.Contains(q.content, "pay")]
	}},
	{name: "growth", families: "log", codes: codes(record.CodeLogGrown), apply: func(_ *sweepCase, q *sweepQuestion) {
		q.content = firstLines + lastLine + "\nmore\n"
	}},
	{name: "waiting item", families: "log", codes: codes(record.CodeNoReceiptYet), apply: func(c *sweepCase, q *sweepQuestion) {
		q.content, q.receipt = firstLines+lastLine+"\nstart\n", q.receipt+strings.SplitAfter(c.earlier, "\n")[1]
	}},
	{name: "tab", families: "log", codes: codes(record.CodeLineExtended, record.CodeLogGrown), apply: lengthen},
	{name: "cut", families: "log", cut: true, apply: func(c *sweepCase, q *sweepQuestion) {
		q.content, q.receipt = firstLines, c.earlier
	}},
	{name: "cut, with a waiting item", families: "log", cut: true, codes: codes(record.CodeNoReceiptYet), apply: func(c *sweepCase, q *sweepQuestion) {
		q.content, q.receipt = firstLines+"start\n", c.earlier+strings.SplitAfter(c.earlier, "\n")[1]
	}},
	{name: "link", families: "archive", codes: codes(record.CodeLinksSkipped), apply: func(_ *sweepCase, q *sweepQuestion) { q.link = true }},
	{name: "link and content", families: "archive", codes: codes(record.CodeLinksSkipped, record.CodeDiffers), apply: func(_ *sweepCase, q *sweepQuestion) {
		q.link, q.content = true, "forged"
	}},
}

// sweepQuestion is one call of verify.
type sweepQuestion struct {
	receipt, content string // the texts of the files; for a directory, content is its a.txt
	link             bool   // the directory has one
	node             string // "up", "down" or "off"
	demand           string // "", "current", "complete", "from" or "subject"
	wrapper          string // "", "piped" or "packed"
}

// answer is what each entry point has to agree on.
type answer struct {
	Result   record.Result
	Code     record.Code
	Status   record.Status
	Findings []record.Finding
}

func (a answer) codes() []record.Code {
	all := map[record.Code]bool{}
	for _, f := range a.Findings {
		all[f.Code] = true
	}
	return slices.Sorted(maps.Keys(all))
}

// truth is the model. It returns the findings that a question must get, and the worst result of them.
func (c *sweepCase) truth(e sweepEdit, q sweepQuestion) (want []record.Code, result record.Result) {
	isBatch := strings.Contains("archive item log line", c.form.family)
	want = slices.Concat(c.form.always, e.codes)
	add := func(applies bool, code record.Code) {
		if applies {
			want = append(want, code)
		}
	}
	asked, stolen := q.node == "up", c.state.code == record.CodeStolen
	add(asked && c.state.code != "" && (c.state.name != "second name withdrawn" || q.demand != "subject"), c.state.code)
	add(asked && e.cut && !stolen, record.CodeLogGoesOn) // a thief's batches continue nothing
	add(asked && stolen && isBatch && q.demand == "subject", record.CodeWrongSubject)
	add(!asked && q.demand == "current", record.CodeStatusUnknown)
	add(!asked && isBatch && q.demand == "subject", record.CodeSubjectUnproved)
	add(q.node == "down", record.CodeNodeSilent)
	add(q.demand == "from", record.CodeWrongSender)
	has := func(some ...record.Code) bool {
		return slices.ContainsFunc(some, func(code record.Code) bool { return slices.Contains(want, code) })
	}
	switch result = record.Valid; {
	case has(record.CodeDiffers, record.CodeWrongSender, record.CodeWrongSubject, record.CodeDatedBack),
		q.demand == "current" && has(record.CodeWithdrawn, record.CodeReplaced, record.CodeStolen, record.CodeLogForked, record.CodeLogGoesOn):
		result = record.NotValid
	case has(record.CodeLogGrown, record.CodeNoReceiptYet, record.CodeStatusUnknown, record.CodeSubjectUnproved):
		result = record.NotProved
	}
	slices.Sort(want)
	return want, result
}

// verdictSweep has what all cases share.
type verdictSweep struct {
	mu   sync.Mutex // guards the rest
	seen map[record.Code]bool
	page []pageQuestion
	n    int
}

var sweepAdministration sync.Mutex

func (c *sweepCase) administer(args ...string) {
	sweepAdministration.Lock()
	defer sweepAdministration.Unlock()
	c.run("", append(args, "--key", "default", "--wait")...)
}

func (c *sweepCase) api() string { return strings.TrimPrefix(c.env[len(c.env)-1], "LP2P_API=") }

// save writes the files of a question, and returns the paths of the receipt and the content.
func (c *sweepCase) save(q sweepQuestion) (receipt, path string) {
	dir, err := os.MkdirTemp(c.dir, "")
	c.check(err)
	receipt, path = filepath.Join(dir, "receipt"), filepath.Join(dir, filepath.Base(c.path))
	if write(c.t, receipt, q.receipt); q.wrapper == "packed" {
		c.run("", "receipt", "pack", receipt, "--proof", receipt+".html", "--genesis", c.genesis)
		receipt += ".html"
	}
	switch {
	case c.form.family == "text":
		path = ""
	case c.form.family == "archive":
		c.check(os.CopyFS(path, os.DirFS(c.path)))
		if write(c.t, filepath.Join(path, "a.txt"), q.content); q.link {
			c.check(os.Symlink(receipt, filepath.Join(path, "link")))
		}
	case c.form.name == "compressed log":
		write(c.t, path, gzipped(c.t, q.content))
	default:
		write(c.t, path, q.content)
	}
	return receipt, path
}

var sweepStranger = chain.AddressOf(bytes.Repeat([]byte{9}, 32))

// ask returns the answer of the command, and compares that of the library.
func (c *sweepCase) ask(s *verdictSweep, q sweepQuestion, down string) answer {
	receipt, path := c.save(q)
	o := job.VerifyOptions{Options: record.Options{Genesis: c.rules}, Path: path}
	api := map[string]string{"up": c.api(), "down": down, "off": "off"}[q.node]
	if q.node != "off" {
		o.Client = client.New(api)
	}
	args := []string{"verify", receipt, "--genesis", c.genesis, "--api", api, "--json", "--file=" + path}
	if path == "" {
		o.Text, args[len(args)-1] = q.content, "--text="+q.content
	}
	var stdin io.Reader
	if q.wrapper == "piped" {
		args[1], stdin, o.Receipt = "-", strings.NewReader(q.receipt), strings.NewReader(q.receipt)
	}
	switch o.Current, o.Complete = q.demand == "current", q.demand == "complete"; q.demand {
	case "current", "complete":
		args = append(args, "--"+q.demand)
	case "from":
		o.From, args = sweepStranger, append(args, "--from", string(sweepStranger))
	case "subject":
		o.Subject, args = c.name, append(args, "--subject", c.name, "--subject", c.name)
	}
	var got answer
	var out, stderr bytes.Buffer
	status := run(c.t.Context(), args, c.env[:1], stdin, &out, &stderr)
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || status != map[record.Result]int{record.NotValid: 1, record.NotProved: 2}[got.Result] {
		c.t.Fatalf("%q exits with %d: %s%s", args, status, &out, &stderr)
	}
	found, err := job.Verify(c.t.Context(), receipt, o)
	c.check(err)
	if library := (answer{found.Result, found.Code, found.Status, found.Findings()}); fmt.Sprint(library) != fmt.Sprint(got) {
		c.t.Errorf("%q: the command says %v, and the library %v", args, got, library)
	}
	if obsolete := got.Status != "" && got.Status != record.Current && got.Status != record.Unknown; obsolete && !strings.HasPrefix(found.Summary, string(got.Status)+": ") {
		c.t.Errorf("%q: the status is not directly after the result: %s", args, found)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.n++
	for _, code := range got.codes() {
		s.seen[code] = true
	}
	s.addForPage(c, q, receipt, o, got)
	return got
}

// judge compares the answer to a question with the model.
func (c *sweepCase) judge(e sweepEdit, q sweepQuestion, got answer) {
	what := fmt.Sprintf("edit %q, node %s, demand %q, %s", e.name, q.node, q.demand, q.wrapper)
	want, result := c.truth(e, q)
	if !slices.Equal(got.codes(), want) || got.Result != result || len(want) == 0 && got.Code != record.CodeValid {
		c.t.Errorf("%s: want %s with %v, got %v", what, result, want, got)
	}
	status := record.Status("")
	for _, code := range codes(record.CodeReplaced, record.CodeWithdrawn, record.CodeStolen) {
		if slices.Contains(want, code) {
			status = record.Status(code)
		}
	}
	holds := q.node == "up" && status == "" && c.state.code != record.CodeLogForked
	if status != "" && got.Status != status || got.Status == record.Current && !holds || holds && result == record.Valid && got.Status != record.Current {
		c.t.Errorf("%s: got the status %q", what, got.Status)
	}
	monitorsAccept := slices.Contains(codes(record.CodeValid, record.CodeLogGrown, record.CodeNoReceiptYet), got.Code)
	if forged := e.name == "tab" || slices.Contains(want, record.CodeDiffers) || slices.Contains(want, record.CodeLogGoesOn); forged && monitorsAccept {
		c.t.Errorf("%s: monitors accept %v", what, got)
	}
}

// askRoute sends the receipt that decides to the node, which has to know its status too.
func (c *sweepCase) askRoute() {
	for _, query := range []string{"", "?current=true"} {
		response, err := http.Post(c.api()+"/v1/receipts/verify"+query, "application/json", bytes.NewReader(c.lastReceipt().Canonical()))
		c.check(err)
		var got answer
		c.check(json.NewDecoder(response.Body).Decode(&got))
		c.check(response.Body.Close())
		want := cmp.Or(record.Status(c.state.code), record.Current)
		if c.state.code == record.CodeLogForked {
			want = record.Unknown
		}
		if fails := query != "" && c.state.code != ""; got.Status != want || (got.Result == record.NotValid) != fails || c.state.code != "" && got.Code != c.state.code {
			c.t.Errorf("the route%s: want the status %s, got %v", query, want, got)
		}
	}
}

func (c *sweepCase) sweep(s *verdictSweep, down string) {
	seed := fnv.New64()
	_, _ = io.WriteString(seed, c.name)
	rng := rand.New(rand.NewPCG(seed.Sum64(), 0))
	original := sweepQuestion{receipt: c.read(c.receipt), content: c.text}
	if c.form.family == "archive" {
		original.content = "a"
	} else if c.path != "" {
		original.content = c.read(c.path)
	}
	if c.state.name == "recorded after edits" { // this continues the log, so it needs a case of its own
		c.recordAfterEdits(s, original)
		return
	}
	for _, e := range sweepEdits {
		if !strings.Contains(e.families, c.form.family) || e.cut && (c.state.name == "withdrawn by id" || c.state.name == "forked") {
			continue // those states are of the last batch
		}
		demands := []string{"", "current", "complete", "from", "subject"}
		if !tier.Asked(tier.Long) {
			demands = []string{demands[rng.IntN(2)], demands[2+rng.IntN(3)]}
		}
		for _, demand := range demands {
			for _, node := range []string{"up", []string{"down", "off"}[rng.IntN(2)]} {
				q := original
				q.node, q.demand, q.wrapper = node, demand, []string{"", "", "piped", "packed"}[rng.IntN(4)]
				if e.apply(c, &q); q.wrapper == "packed" && c.form.family == "stamp" {
					q.wrapper = ""
				}
				c.judge(e, q, c.ask(s, q, down))
			}
		}
	}
	c.askRoute()
}

// recordAfterEdits lets the recorder meet a log that somebody has changed. That must not launder it.
func (c *sweepCase) recordAfterEdits(s *verdictSweep, original sweepQuestion) {
	changed, longer, restored := original, original, original
	changed.content, restored.receipt, restored.content = firstLines+"pay 900\n", c.earlier, firstLines+"pay 900\n"
	lengthen(c, &longer)
	for _, row := range []struct {
		q    sweepQuestion
		code record.Code
	}{{changed, record.CodeDiffers}, {restored, record.CodeLogGoesOn}, {longer, record.CodeLineExtended}} {
		write(c.t, c.receipt, row.q.receipt)
		write(c.t, c.path, row.q.content)
		status := run(c.t.Context(), []string{"record", c.path, "--lines", "--receipt", c.receipt, "--key", c.key}, c.env, nil, io.Discard, io.Discard)
		row.q.receipt, row.q.node, row.q.demand = c.read(c.receipt), "up", "current"
		got := c.ask(s, row.q, "")
		if honest := row.code == record.CodeLineExtended; !slices.Contains(got.codes(), row.code) || (got.Result == record.Valid) != honest || (status == exitSuccess) != honest {
			c.t.Errorf("record exits with %d, and the verdict is then %v; want %s", status, got, row.code)
		}
	}
}

// TestVerdictsAgreeWithAModelOfTheTruth crosses forms, states, edits, demands and entry points on a real node.
func TestVerdictsAgreeWithAModelOfTheTruth(t *testing.T) {
	tier.Need(t, tier.Processes)
	shared, s := newVerifyTrial(t), &verdictSweep{seen: map[record.Code]bool{}}
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(down.Close)
	files := t.TempDir() // the page reads them after the cases have ended
	t.Run("cases", func(t *testing.T) {
		for i, form := range sweepForms {
			for j, state := range sweepStates {
				inSlice := j == 0 || form.name == "log" || form.name == "archive" || (i+j)%4 == 0
				if !strings.Contains(state.families, form.family) || !inSlice && !tier.Asked(tier.Long) {
					continue
				}
				t.Run(form.name+", "+state.name, func(t *testing.T) {
					t.Parallel()
					trial := *shared
					trial.t = t
					c := &sweepCase{verifyTrial: &trial, form: form, state: state, name: fmt.Sprint("case-", i, "-", j)}
					c.dir = filepath.Join(files, c.name)
					c.check(os.Mkdir(c.dir, 0o700))
					var key struct{ Address string }
					c.check(json.Unmarshal(c.run("", "key", "new", c.name, "--no-passphrase", "--json"), &key))
					c.key, c.receipt = key.Address, c.at("receipt.jsonl")
					c.administer("writer", "add", c.name)
					form.record(c)
					state.reach(c)
					c.sweep(s, down.URL)
				})
			}
		}
	})
	t.Logf("%d questions, %d of them also for the page", s.n, len(s.page))
	t.Run("page", s.compareWithThePage)
	t.Run("coverage", s.checkCoverage)
}

// checkCoverage fails for a kind of record without a form, and for a code that neither this sweep nor a
// shared vector has produced.
func (s *verdictSweep) checkCoverage(t *testing.T) {
	read := (&verifyTrial{t: t}).read
	covered := " Files " // several records of the kind File
	for _, form := range sweepForms {
		covered += form.kinds + " "
	}
	for _, source := range []string{"recordkind/recordkind.go", "receiptfile/receiptfile.go"} {
		block := regexp.MustCompile(`(?s)const \(\n(\t\w+ +Kind = .*?)\n\)`).FindStringSubmatch(read("../../internal/" + source))[1]
		for line := range strings.Lines(block) {
			if kind := strings.Fields(line)[0]; !strings.Contains(covered, " "+kind+" ") {
				t.Errorf("the kind %s of %s has no row in sweepForms", kind, source)
			}
		}
	}
	var vectors string
	for _, name := range []string{"verdicts", "batches", "names", "witnesses"} {
		vectors += read("../../chain/record/testdata/" + name + ".json")
	}
	for _, other := range [][3]string{ // these need an authority, or a file that cannot be read
		{"time_unconfirmed", "CodeTimeUnconfirmed", "internal/service/tsa/authority_test.go"},
		{"timestamp_unrecorded", "CodeTimeStampUnrecorded", "internal/service/tsa/authority_test.go"},
		{"unreadable", "CodeUnreadable", "chain/record/batch_verdict_test.go"},
	} {
		s.seen[record.Code(other[0])] = strings.Contains(read("../../"+other[2]), other[1])
	}
	var table struct{ Precedence []record.Finding }
	if err := json.Unmarshal([]byte(read("../../chain/record/testdata/findings.json")), &table); err != nil || len(table.Precedence) == 0 {
		t.Fatalf("no table of precedence: %v", err)
	}
	for _, row := range table.Precedence {
		if !s.seen[row.Code] && !strings.Contains(vectors, `"`+string(row.Code)+`"`) {
			t.Errorf("the code %s has no row in the sweep or in the vectors", row.Code)
		}
	}
}
