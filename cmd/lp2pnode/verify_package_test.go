package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sharedVectors is a chain in one of the files of vectors, with what a verifier without a node needs of each.
type sharedVectors struct {
	Genesis      json.RawMessage
	Predecessors []json.RawMessage
	Vectors      []struct {
		Name, Receipt string
		File          string
		Options       map[string]string
		Content       *struct {
			Path   string
			Base64 []byte
		}
	}
}

// packageQuestion is a line of the input of api/web/tests/package.js.
type packageQuestion struct {
	Receipt string         `json:"receipt"`
	Options map[string]any `json:"options"`

	name  string
	flags []string // the same for the command
}

// with returns a question that has one more option. A list takes one value at a time.
func (q packageQuestion) with(flag, value string) packageQuestion {
	q.Options = maps.Clone(q.Options)
	q.flags = append(slices.Clip(q.flags), "--"+flag+"="+value)
	switch flag {
	case "complete":
		q.Options[flag] = true
	case "accept":
		q.Options[flag] = strings.Split(value, ",")
	case "recovery":
		q.Options["recoveries"] = []string{value}
	case "predecessor":
		earlier, _ := q.Options["predecessors"].([]string) // nil at first
		q.Options["predecessors"] = append(slices.Clip(earlier), value)
	default:
		q.Options[flag] = value
	}
	return q
}

// promisedVerdict has the fields in which the package and the command agree.
type promisedVerdict struct {
	Result                  record.Result
	Code                    record.Code
	Findings                []record.Finding
	Date, Organisation      string
	Transaction, From, Data string
	Error                   string
}

// questions saves the vectors as files. It leaves out what the package cannot check, which is a directory, its
// patterns, a policy and the status, but still asks about the rest of such a vector.
func (c sharedVectors) questions(t *testing.T) (all []packageQuestion) {
	dir := t.TempDir()
	save := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, path, content)
		return path
	}
	genesis := save("genesis.json", string(c.Genesis))
	base := packageQuestion{Options: map[string]any{}}
	for i, earlier := range c.Predecessors {
		base = base.with("predecessor", save(fmt.Sprint("earlier-", i), string(earlier)))
	}
	for i, v := range c.Vectors {
		q := base
		q.name = v.Name
		q.Receipt = save(fmt.Sprint(i, ".receipt"), v.Receipt)
		for flag, value := range v.Options {
			if flag != "file" && flag != "exclude" && flag != "current" {
				q = q.with(flag, value)
			}
		}
		if text := cmp.Or(v.Options["file"], v.File); text != "" {
			q = q.with("file", save(fmt.Sprint(i, "/report.txt"), text))
		} else if v.Content != nil {
			q = q.with("file", save(fmt.Sprint(i, "/", v.Content.Path), string(v.Content.Base64)))
		}
		all = append(all, q.with("genesis", genesis))
		if v.Options["trust"] != "" || len(c.Predecessors) > 0 {
			all = append(all, q)
		}
	}
	return all
}

func readSharedVectors(t *testing.T, name string) (chains []sharedVectors) {
	text, err := os.ReadFile("../../chain/record/testdata/" + name + ".json")
	if err != nil {
		t.Fatal(err)
	}
	if text[0] != '[' {
		text = []byte("[" + string(text) + "]")
	}
	if err := json.Unmarshal(text, &chains); err != nil || len(chains[0].Vectors) == 0 {
		t.Fatalf("%s has no vectors: %v", name, err)
	}
	return chains
}

func needNodeJS(t *testing.T) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	t.Parallel()
}

func sharedQuestions(t *testing.T, files ...string) (questions []packageQuestion) {
	for _, name := range files {
		for _, c := range readSharedVectors(t, name) {
			questions = append(questions, c.questions(t)...)
		}
	}
	return questions
}

func askPackage(t *testing.T, questions []packageQuestion) []promisedVerdict {
	var in, stderr bytes.Buffer
	for _, q := range questions {
		if err := json.NewEncoder(&in).Encode(q); err != nil {
			t.Fatal(err)
		}
	}
	script := exec.CommandContext(t.Context(), "node", "../../api/web/tests/package.js")
	script.Stdin = &in
	script.Stderr = &stderr
	out, err := script.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	answers := json.NewDecoder(bytes.NewReader(out))
	verdicts := make([]promisedVerdict, len(questions))
	for i := range verdicts {
		if err := answers.Decode(&verdicts[i]); err != nil {
			t.Fatal(err)
		}
	}
	return verdicts
}

func (q packageQuestion) askCommand(t *testing.T, env []string) (verdict promisedVerdict) {
	var printed, failure strings.Builder
	run(t.Context(), append([]string{"verify", q.Receipt, "--json"}, q.flags...), env, nil, &printed, &failure)
	if err := json.Unmarshal([]byte(printed.String()), &verdict); err != nil {
		verdict.Error = "the command has no verdict: " + failure.String()
	}
	return verdict
}

func TestTheJavaScriptPackageAgreesWithTheCommand(t *testing.T) {
	needNodeJS(t)
	questions := sharedQuestions(t, "verdicts", "batches", "names", "witnesses", "predecessors")
	env := []string{"HOME=" + t.TempDir(), "LP2P_API=off"}
	results := map[record.Result]int{}
	for i, got := range askPackage(t, questions) {
		q := questions[i]
		want := q.askCommand(t, env)
		if want.Result != record.Valid { // The package withholds what is not proved.
			want.Transaction, want.From, want.Data = "", "", ""
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s, with %v:\nthe command says %+v\nthe package says %+v", q.name, q.flags, want, got)
		}
		results[got.Result]++
	}
	t.Logf("%d questions: %v", len(questions), results)
	if len(results) != 3 {
		t.Error("want each of the three results")
	}
}
