package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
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
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/test/tier"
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
	{name: "content and growth", families: "log", codes: codes(record.CodeDiffers, record.CodeLogGrown), apply: func(_ *sweepCase, q *sweepQuestion) {
		q.content = firstLines + "pay 900\nmore\n"
	}},
	{name: "longer line", families: "line", codes: codes(record.CodeDiffers), apply: func(_ *sweepCase, q *sweepQuestion) {
		q.content = firstLines + lastLine + "000\n"
	}},
	{name: "no certificate", families: "file text archive item log line", apply: func(c *sweepCase, q *sweepQuestion) {
		bare := c.lastReceipt()
		bare.Finality, q.uncertified = nil, true
		q.receipt = strings.Replace(q.receipt, string(c.lastReceipt().Canonical()), string(bare.Canonical()), 1)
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
	uncertified      bool   // the receipt does not show that its last block is final
	node             string // a key of verdictSweep.nodes
	demand           string // "", "current", "complete", "accept", "from" or "subject"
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
	lags, forked := q.node == "behind" || q.node == "not final", c.state.code == record.CodeLogForked
	hasRecord := q.node == "up" || q.node == "not final" || q.node == "behind" && !forked // a branch comes with the state
	var state record.Code                                                                 // as far as the node knows it
	if hasRecord && q.node != "behind" && (c.state.name != "second name withdrawn" || q.demand != "subject") {
		state = c.state.code
	}
	lacksBlock, noTrust := lags && !hasRecord || q.node == "not final" && q.uncertified, !lags && !hasRecord && q.uncertified
	proved, stolen, obsolete := !lacksBlock && !noTrust, state == record.CodeStolen, state != "" && !forked
	goesOn := hasRecord && e.cut && !stolen // a thief's batches continue nothing
	add(state != "", state)
	add(lacksBlock, record.CodeNodeLacksBlock)
	add(noTrust, record.CodeNoTrust)
	add(goesOn, record.CodeLogGoesOn)
	add(hasRecord && c.form.name == longerLine && !forked, record.CodeLineExtended)
	add(isBatch && q.demand == "subject" && stolen && !lags, record.CodeWrongSubject) // a thief names nothing
	add(isBatch && q.demand == "subject" && proved && (!hasRecord || stolen && lags), record.CodeSubjectUnproved)
	add(isBatch && q.demand == "subject" && proved && stolen && lags, record.CodeStatusUnknown) // the status of that name
	add(q.node != "up" && q.demand == "current" && proved && !obsolete, record.CodeStatusUnknown)
	add(lags && c.form.family == "log" && !goesOn, record.CodeStatusUnknown)                                                    // it may lack a later batch
	add(lags && c.form.family == "line" && (stolen || obsolete && c.state.name == "withdrawn by id"), record.CodeStatusUnknown) // or a longer line
	add(q.node == "down", record.CodeNodeSilent)
	add(q.demand == "from", record.CodeWrongSender)
	has := func(some ...record.Code) bool {
		return slices.ContainsFunc(some, func(code record.Code) bool { return slices.Contains(want, code) })
	}
	switch result = record.Valid; {
	case has(record.CodeDiffers, record.CodeWrongSender, record.CodeWrongSubject, record.CodeDatedBack),
		q.demand != "accept" && has(record.Acceptable()...),
		q.demand == "current" && has(record.CodeWithdrawn, record.CodeReplaced, record.CodeLogGoesOn):
		result = record.NotValid
	case has(record.CodeLogGrown, record.CodeNoReceiptYet, record.CodeSubjectUnproved, record.CodeNodeSilent), !proved, q.demand == "current" && has(record.CodeStatusUnknown):
		result = record.NotProved
	}
	slices.Sort(want)
	return slices.Compact(want), result
}

// verdictSweep has what all cases share.
type verdictSweep struct {
	// nodes has the values of --api. "up" is the validator, "down" does not answer, and "off" is no node.
	// "behind" has the records, but not their states. "not final" has both, in blocks that are not final.
	nodes map[string]string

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
func (c *sweepCase) ask(s *verdictSweep, q sweepQuestion) answer {
	receipt, path := c.save(q)
	o := job.VerifyOptions{Genesis: c.rules, Path: path}
	api := s.nodes[q.node]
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
	case "accept":
		o.Accept, args = record.Acceptable(), append(args, "--accept", "stolen,erased", "--accept", "log_restarted", "--accept", "log_forked")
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
	if q.uncertified && (found.Final || !found.Date.IsZero()) {
		c.t.Errorf("%q: a block without a certificate proves a date: %s", args, found)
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
	if !slices.Equal(got.codes(), want) || len(got.Findings) != len(want) || got.Result != result || len(want) == 0 && got.Code != record.CodeValid {
		c.t.Errorf("%s: want %s with %v, got %v", what, result, want, got)
	}
	status := record.Status("")
	for _, code := range codes(record.CodeReplaced, record.CodeWithdrawn, record.CodeStolen) {
		if slices.Contains(want, code) {
			status = record.Status(code)
		}
	}
	holds := q.node == "up" && status == "" && c.state.code != record.CodeLogForked && !e.cut
	if status != "" && got.Status != status || got.Status == record.Current && !holds || holds && result == record.Valid && got.Status != record.Current {
		c.t.Errorf("%s: got the status %q", what, got.Status)
	}
	monitorsAccept := slices.Contains(codes(record.CodeValid, record.CodeLogGrown, record.CodeNoReceiptYet), got.Code)
	if forged := e.name == "tab" || slices.Contains(want, record.CodeDiffers) || slices.Contains(want, record.CodeLogGoesOn); forged && monitorsAccept {
		c.t.Errorf("%s: monitors accept %v", what, got)
	}
}

// post sends the receipt that decides to a node.
func (c *sweepCase) post(api, query string) (got answer) {
	response, err := http.Post(api+"/v1/receipts/verify"+query, "application/json", bytes.NewReader(c.lastReceipt().Canonical()))
	c.check(err)
	c.check(json.NewDecoder(response.Body).Decode(&got))
	c.check(response.Body.Close())
	return got
}

// askRoute asks the validator about the receipt that decides, and it has to know its status too.
func (c *sweepCase) askRoute() {
	for _, query := range []string{"", "?current=true&accept=stolen,log_forked", "?accept=stolen,log_forked"} {
		got := c.post(c.api(), query)
		want := cmp.Or(record.Status(c.state.code), record.Current)
		if c.state.code == record.CodeLogForked {
			want = record.Unknown
		}
		fails := strings.Contains(query, "current") && c.state.code != "" || query == "" && slices.Contains(record.Acceptable(), c.state.code)
		if got.Status != want || (got.Result == record.NotValid) != fails || c.state.code != "" && got.Code != c.state.code {
			c.t.Errorf("the route%s: want the status %s, got %v", query, want, got)
		}
	}
}

func (c *sweepCase) sweep(s *verdictSweep) {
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
	if c.state.name == "followed after an edit" {
		c.followAfterAnEdit(s)
		return
	}
	for _, e := range sweepEdits {
		if !strings.Contains(e.families, c.form.family) || e.cut && (c.state.name == "withdrawn by id" || c.state.name == "forked") {
			continue // those states are of the last batch
		}
		demands := []string{"", "current", "complete", "accept", "from", "subject"}
		if !tier.Asked(tier.Release) {
			demands = []string{demands[rng.IntN(2)], demands[2+rng.IntN(4)]}
			if !tier.Asked(tier.Long) {
				demands = []string{demands[rng.IntN(2)]}
			}
		}
		for _, demand := range demands {
			nodes := []string{"up", []string{"down", "off"}[rng.IntN(2)], []string{"behind", "not final"}[rng.IntN(2)]}
			if !tier.Asked(tier.Release) {
				nodes = []string{"up", nodes[1+rng.IntN(2)]}
			}
			for _, node := range nodes {
				q := original
				q.node, q.demand, q.wrapper = node, demand, []string{"", "", "piped", "packed"}[rng.IntN(4)]
				if e.apply(c, &q); q.wrapper == "packed" && (c.form.family == "stamp" || q.uncertified) {
					q.wrapper = ""
				}
				c.judge(e, q, c.ask(s, q))
			}
		}
	}
	c.askRoute()
	for _, node := range []string{"behind", "not final"} {
		if got := c.post(s.nodes[node], "?current=true"); got.Result == "" || got.Result == record.Valid || got.Status == record.Current {
			c.t.Errorf("the route of the node %s: got %v", node, got)
		}
	}
}

// refuseOldCopyInTheLibrary makes sure that the documented sender has the command's guard against a fork.
func (c *sweepCase) refuseOldCopyInTheLibrary(restored sweepQuestion) {
	key, err := keys.Open(filepath.Join(strings.TrimPrefix(c.env[0], "LP2P_DATA_DIR="), "keys")).Unlock(c.key, keys.Passphrase{})
	c.check(err)
	receipt, path := c.save(restored)
	sender := client.NewSender(client.New(c.api()), key.Private(), client.SenderConfig{})
	if _, err := archive.RecordLog(c.t.Context(), sender, path, receipt, archive.Options{}); !errors.Is(err, archive.ErrExists) || c.read(receipt) != restored.receipt {
		c.t.Errorf("RecordLog has continued an old copy: %v", err)
	}
}

// recordAfterEdits lets the recorder meet a log that somebody has changed. That must not launder it.
func (c *sweepCase) recordAfterEdits(s *verdictSweep, original sweepQuestion) {
	changed, longer, restored := original, original, original
	changed.content, restored.receipt, restored.content = firstLines+"pay 900\n", c.earlier, firstLines+"pay 900\n"
	lengthen(c, &longer)
	c.refuseOldCopyInTheLibrary(restored)
	for _, row := range []struct {
		q    sweepQuestion
		code record.Code
	}{{changed, record.CodeDiffers}, {restored, record.CodeLogGoesOn}, {longer, record.CodeLineExtended}} {
		write(c.t, c.receipt, row.q.receipt)
		write(c.t, c.path, row.q.content)
		status := run(c.t.Context(), []string{"record", c.path, "--lines", "--receipt", c.receipt, "--key", c.key}, c.env, nil, io.Discard, io.Discard)
		row.q.receipt, row.q.node, row.q.demand = c.read(c.receipt), "up", "current"
		got := c.ask(s, row.q)
		honest := row.code == record.CodeLineExtended && c.form.name == "torn log"
		if !slices.Contains(got.codes(), row.code) || (got.Result == record.Valid) != honest || (status == exitSuccess) != honest {
			c.t.Errorf("record exits with %d, and the verdict is then %v; want %s", status, got, row.code)
		}
	}
}

// newSweepCases returns each form in each of its states, or a slice of them unless the tier long is asked for.
func newSweepCases(shared *verifyTrial) (cases []*sweepCase) {
	for i, form := range sweepForms {
		for j, state := range sweepStates {
			inSlice := j == 0 || form.name == "log" || form.name == "archive" || (i+j)%4 == 0
			if strings.Contains(state.families, form.family) && (inSlice || tier.Asked(tier.Long)) {
				cases = append(cases, &sweepCase{verifyTrial: new(*shared), form: form, state: state, name: fmt.Sprint("case-", i, "-", j), dir: shared.t.TempDir()})
			}
		}
	}
	return cases
}

// record admits a new key, and records the form with it.
func (c *sweepCase) record() {
	var key struct{ Address string }
	c.check(json.Unmarshal(c.run("", "key", "new", c.name, "--no-passphrase", "--json"), &key))
	c.key, c.receipt = key.Address, c.at("receipt.jsonl")
	c.administer("writer", "add", c.name)
	c.form.record(c)
}

// TestVerdictsAgreeWithAModelOfTheTruth crosses forms, states, edits, demands and entry points on a real node.
func TestVerdictsAgreeWithAModelOfTheTruth(t *testing.T) {
	tier.Need(t, tier.Processes)
	shared, s := newVerifyTrial(t), &verdictSweep{seen: map[record.Code]bool{}}
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(down.Close)
	s.nodes = map[string]string{"down": down.URL, "off": "off"}
	cases := newSweepCases(shared)
	each := func(step string, do func(*sweepCase)) (ok bool) {
		return t.Run(step, func(t *testing.T) {
			for _, c := range cases {
				t.Run(c.form.name+", "+c.state.name, func(t *testing.T) {
					t.Parallel()
					c.t = t
					do(c)
				})
			}
		})
	}
	if !each("record", (*sweepCase).record) {
		return
	}
	s.nodes["behind"] = shared.serveCopy(t, true)
	if !each("state", func(c *sweepCase) { c.state.reach(c) }) {
		return
	}
	s.nodes["up"], s.nodes["not final"] = cases[0].api(), shared.serveCopy(t, false)
	each("verify", func(c *sweepCase) { c.sweep(s) })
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
		block := regexp.MustCompile(`(?s)const \(\n(\t\w+ +Kind = .*?)\n\)`).FindStringSubmatch(read("../../internal/records/" + source))[1]
		for line := range strings.Lines(block) {
			if kind := strings.Fields(line)[0]; !strings.Contains(covered, " "+kind+" ") {
				t.Errorf("the kind %s of %s has no row in sweepForms", kind, source)
			}
		}
	}
	var vectors string
	for _, name := range []string{"verdicts", "batches", "names", "witnesses", "predecessors"} {
		vectors += read("../../chain/record/testdata/" + name + ".json")
	}
	for _, other := range [][3]string{ // these need an authority, or a file that cannot be read
		{"time_unconfirmed", "CodeTimeUnconfirmed", "cmd/internal/serve/timestamps_test.go"},
		{"timestamp_unrecorded", "CodeTimeStampUnrecorded", "cmd/internal/serve/timestamps_test.go"},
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
