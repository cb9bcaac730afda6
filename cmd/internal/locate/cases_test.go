package locate

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

//go:generate go test -update .

var update = flag.Bool("update", false, "write the results into the files in testdata, and the table into the manual")

// A testCase is a paragraph of a file in testdata, whose README.md explains its lines.
type testCase struct {
	input  string
	manual string
	facts  Facts
}

func newChain(dir, id string, words []string) Chain {
	c := Chain{
		Dir: dir, HasEnded: slices.Contains(words, "ended"), HasKeys: slices.Contains(words, "keys"),
		IsBeside: slices.Contains(words, "beside"), IsTarget: slices.Contains(words, "target"), IsInUse: slices.Contains(words, "in-use"),
	}
	if id != "-" {
		c.Exists = true
		c.ID = id
		c.Genesis = sha256.Sum256([]byte(id))
		c.IsTrial = id == "lan"
		c.IsOpen = c.IsTrial || slices.Contains(words, "open")
	}
	return c
}

// find returns the directory with a name, which has no chain if the facts lack it.
func (c *testCase) find(dir string) Chain {
	known := filter(c.facts.Chains(), func(one Chain) bool { return one.Dir == dir })
	return append(known, Chain{Dir: dir})[0]
}

func (c *testCase) apply(line string) error {
	f := &c.facts
	words := strings.Fields(line)
	isOwn := !slices.Contains(words, "foreign")
	switch words[0] {
	case "#":
	case "manual":
		c.manual = strings.TrimPrefix(line, "manual ")
	case "dir":
		if one := newChain(words[1], words[2], words[3:]); one.Dir == f.Default.Dir {
			f.Default = one
		} else {
			f.Others = append(f.Others, one)
		}
	case "place":
		f.Places = append(f.Places, newChain(words[1], words[2], words[3:]))
	case "chosen":
		f.Chosen = new(c.find(words[1]))
		f.ChoseEnded = slices.Contains(words, "after-end")
		f.IsImplied = slices.Contains(words, "implied")
	case "node":
		n := Node{Chain: c.find(words[1]), IsOwn: isOwn, API: "api", IsAtAddress: !slices.Contains(words, "elsewhere")}
		f.Running = append(f.Running, n)
		if n.IsAtAddress {
			f.Answer = Somebody
			f.AtAddress = &Node{Chain: n.Chain, IsOwn: isOwn}
		}
	case "unlisted":
		f.Answer = Somebody
		f.AtAddress = &Node{Chain: newChain(words[1], words[2], words[3:]), IsOwn: isOwn}
	case "somebody":
		f.Answer = Somebody
	case "silence":
		f.Answer = Silence
	case "ephemeral":
		f.Ephemeral = true
	case "names":
		f.NamesDir = f.NamesDir || words[1] == "dir"
		f.NamesAPI = f.NamesAPI || words[1] == "api"
		if words[1] == "genesis" {
			f.Genesis = newChain("", words[2], nil).Genesis
		}
	default:
		return fmt.Errorf("unknown line %q", line)
	}
	return nil
}

func readCases(t *testing.T, path string) (cases []testCase, text string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(raw)), "\n\n") {
		input, _, _ := strings.Cut(paragraph, "\n----")
		c := testCase{input: input, facts: Facts{Default: Chain{Dir: "default"}}}
		for line := range strings.SplitSeq(input, "\n") {
			if err := c.apply(line); err != nil {
				t.Fatalf("%s: %v", path, err)
			}
		}
		cases = append(cases, c)
	}
	return cases, string(raw)
}

func dirsOf(chains []Chain) string {
	var dirs []string
	for _, one := range chains {
		dirs = append(dirs, one.Dir)
	}
	return strings.Join(dirs, " ")
}

// describe returns the parts of a decision that a command with this purpose looks at.
func describe(f Facts, p Purpose) string {
	d := Decide(f, p)
	var parts []string
	add := func(label, value string) {
		if value != "" {
			parts = append(parts, strings.TrimSpace(label+" "+value))
		}
	}
	if p != Ask && p != Verify {
		switch {
		case d.Refusal != "":
			add("refuses the directory:", string(d.Refusal))
		case f.NamesDir:
			add("directory", "as named")
		default:
			add("directory", cmp.Or(d.Dir, f.Default.Dir))
			add("", string(d.Notice))
		}
	}
	if p != Start && p != Join && p != Change {
		switch {
		case d.NoNode != "":
			add("refuses to ask:", strings.TrimSpace(string(d.NoNode)+" "+dirsOf(d.Nodes)))
		case d.Node == nil:
			add("tries", "the address")
		case d.NamesNode:
			add("asks and names", d.Node.Dir)
		default:
			add("asks", d.Node.Dir)
		}
	}
	if (p == Sign || p == Read) && d.Refusal == "" {
		add("keys", strings.TrimSpace(d.Keys+" "+d.NodeKeys))
		add("spare keys", d.SpareKeys)
		add("skips the keys of", dirsOf(d.Skipped))
	}
	if p == Start || p == Join {
		add("from the", string(d.Origin))
		add("offers", dirsOf(d.Others))
	}
	isNewDirectory := f.NamesDir || !f.knows(Chain{Dir: cmp.Or(d.Dir, f.Default.Dir)})
	if p == Join && isNewDirectory {
		var successors []string
		for _, kind := range []string{"lan", "open", "permissioned"} {
			if f.HandsOverTo(newChain(d.Dir, kind, []string{kind})) {
				successors = append(successors, kind)
			}
		}
		add("becomes the default if", strings.Join(successors, " or "))
	}
	return strings.Join(parts, "; ")
}

func (c testCase) String() string {
	purposes := []Purpose{Start, Ask, Verify, Sign, Read, Diagnose, Change}
	if len(c.facts.Places) > 0 {
		purposes = []Purpose{Join}
	}
	text := c.input + "\n----\n"
	for _, p := range purposes {
		text += fmt.Sprintf("%-9s %s\n", cmp.Or(p, "change"), describe(c.facts, p))
	}
	return text
}

// compare reports the first line of a file that is not as wanted, or writes the file.
func compare(t *testing.T, path, got, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	has := append(strings.Split(got, "\n"), "the end of the file")
	for i, line := range append(strings.Split(want, "\n"), "the end of the file") {
		if has[i] != line {
			t.Errorf("%s:%d has\n%s\nbut Decide gives\n%s\nIf that is right, run go generate ./cmd/internal/locate", path, i+1, has[i], line)
			return
		}
	}
}

func TestDecisionsAreThoseOfTheCases(t *testing.T) {
	paths, _ := filepath.Glob("testdata/*.txt") // the pattern is valid
	if len(paths) == 0 {
		t.Fatal("there are no cases")
	}
	for _, path := range paths {
		cases, text := readCases(t, path)
		var results []string
		for _, c := range cases {
			results = append(results, c.String())
		}
		compare(t, path, text, strings.Join(results, "\n"))
	}
}

// manualCell says in the manual's words what a command gets.
func manualCell(f Facts, p Purpose) string {
	d := Decide(f, p)
	refusal := d.Refusal
	if p == Ask {
		refusal = d.NoNode
	}
	switch {
	case f.NamesDir && p == Ask:
		return "its node"
	case f.NamesDir:
		return "that directory"
	case refusal == Vanished, refusal == ChosenStopped:
		return "error"
	case refusal != "":
		return "you choose"
	case p == Ask && d.Node == nil:
		return "error"
	case p == Ask && d.Node.Dir == f.Default.Dir:
		return "default directory's node"
	case p == Ask:
		return "that node"
	case d.Origin == FromChoice:
		return "chosen directory"
	case d.Origin == FromNode && d.Dir != f.Default.Dir:
		return "that node's directory"
	}
	return "default directory"
}

func TestManualHasTheTable(t *testing.T) {
	const path, begin, end = "../../../docs/configuration.md", "<!-- rule: go generate ./cmd/internal/locate -->\n", "<!-- end -->"
	table := "| Situation | Start a node | Ask a node | Read a directory | Change a directory |\n|---|---|---|---|---|\n"
	cases, _ := readCases(t, "testdata/manual.txt")
	for _, c := range cases {
		table += "| " + c.manual
		for _, p := range []Purpose{Start, Ask, Read, Change} {
			table += " | " + manualCell(c.facts, p)
		}
		table += " |\n"
	}
	page, err := os.ReadFile(path)
	part := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(begin) + `.*?` + end)
	if err != nil || !part.Match(page) {
		t.Fatalf("want %s in %s, got %v", begin, path, err)
	}
	compare(t, path, string(page), part.ReplaceAllLiteralString(string(page), begin+table+end))
}
