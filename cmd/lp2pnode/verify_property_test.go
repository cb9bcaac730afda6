package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recordedThing is a receipt, and what a user compares with it.
type recordedThing struct {
	kind    string
	receipt string
	files   map[string]string // by their paths
	path    string            // of the file or directory to compare
	text    string            // instead of path
}

// verifyCase is a line of the input of api/web/tests/judge.js.
type verifyCase struct {
	Genesis string            `json:"genesis"`
	Receipt string            `json:"receipt"`
	Path    string            `json:"path"`
	Options map[string]string `json:"options"`

	name string
	got  shortVerdict // of the library
}

type shortVerdict struct {
	Result record.Result
	Code   record.Code
}

// verifyTrial has a validator that writes for an organisation.
type verifyTrial struct {
	editor
	t       *testing.T
	env     []string
	genesis string
	rules   *chain.Rules
	node    *nodetest.Node
	cases   []verifyCase
}

func newVerifyTrial(t *testing.T) *verifyTrial {
	v := &verifyTrial{t: t, env: []string{"LP2P_DATA_DIR=" + t.TempDir()}, genesis: filepath.Join(t.TempDir(), "genesis.json")}
	var key struct{ Address string }
	if err := json.Unmarshal(v.run("", "key", "new", "--no-passphrase", "--json"), &key); err != nil {
		t.Fatal(err)
	}
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS, cfg.Mine, cfg.MineAlone = t.TempDir(), nil, true, true
	v.run("", "genesis", "new", v.genesis, "--consensus", "authority", "--interval", "100ms", "--validator", cfg.DataDir, "--public", "--organisation", "north="+key.Address)
	var err error
	if cfg.Params, err = readGenesis(v.genesis, nil); err != nil {
		t.Fatal(err)
	}
	n := nodetest.Start(t, cfg)
	v.node, v.rules = n, n.Rules()
	server := httptest.NewServer(api.New(n.Node, api.Config{}))
	t.Cleanup(server.Close)
	v.env = append(v.env, "LP2P_API="+server.URL)
	return v
}

func (v *verifyTrial) run(stdin string, args ...string) []byte {
	v.t.Helper()
	var out, stderr bytes.Buffer
	if run(v.t.Context(), args, v.env, strings.NewReader(stdin), &out, &stderr) != exitSuccess {
		v.t.Fatalf("%q: %s%s", args, &out, &stderr)
	}
	return out.Bytes()
}

// save writes a thing into a new directory, and returns the paths of its receipt and its content.
func (v *verifyTrial) save(thing recordedThing) (receipt, path string) {
	dir := v.t.TempDir()
	for name, content := range thing.files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			v.t.Fatal(err)
		}
		write(v.t, filepath.Join(dir, name), content)
	}
	if receipt = filepath.Join(dir, "receipt"); thing.receipt != "" {
		write(v.t, receipt, thing.receipt)
	}
	if thing.path != "" {
		path = filepath.Join(dir, thing.path)
	}
	return receipt, path
}

func (v *verifyTrial) read(path string) string {
	raw, err := os.ReadFile(path)
	if err != nil {
		v.t.Fatal(err)
	}
	return string(raw)
}

// record runs the command, in whose arguments @ stands for the thing's path.
func (v *verifyTrial) record(thing recordedThing, args ...string) recordedThing {
	receipt, path := v.save(thing)
	if at := slices.Index(args, "@"); at >= 0 {
		args[at] = path
	}
	v.run(thing.files[thing.path], append([]string{"record", "--receipt", receipt}, args...)...)
	thing.receipt = v.read(receipt)
	return thing
}

// recordEachKind records something in each way that the command has.
func (v *verifyTrial) recordEachKind() []recordedThing {
	one := func(kind, name, content string) recordedThing {
		return recordedThing{kind: kind, files: map[string]string{name: content}, path: name}
	}
	tree := recordedThing{kind: "archive", files: map[string]string{}, path: "top"}
	for path, content := range v.tree() {
		tree.files["top/"+path] = content
	}
	text := strings.ToValidUTF8(v.content(), "")
	tree, log := v.record(tree, "@"), v.record(one("log", "app.log", v.log()), "@", "--lines")
	member := tree
	member.kind, member.path = "file of an archive", pick(v.editor, slices.Sorted(maps.Keys(tree.files))...)
	extract := func(kind string, from recordedThing, item string) recordedThing {
		receipt, _ := v.save(from)
		from.kind, from.receipt = kind, string(v.run("", "receipt", "extract", receipt, item))
		return from
	}
	return []recordedThing{
		v.record(one("file", v.name(), v.content()), "@"),
		v.record(one("file", v.name(), v.content()), "@", "--embed", "--subject", v.name()),
		v.record(one("file", "stdin", v.content()), "-"),
		v.record(recordedThing{kind: "text", text: text}, "--text", text),
		v.record(recordedThing{kind: "text", text: text}, "--text", text, "--subject", v.name()),
		v.record(one("log", "app.log", strings.TrimRight(v.log(), "\r\n")), "--lines"),
		tree, log, member,
		extract("proof of a file", member, strings.TrimPrefix(member.path, "top/")),
		extract("proof of a line", log, "1"),
	}
}

// change returns a thing whose content is not the recorded one. Items may be erased to hide that.
func (v *verifyTrial) change(thing recordedThing) recordedThing {
	files, content, erase := maps.Clone(thing.files), thing.files[thing.path], ""
	switch kind, hide := thing.kind, v.IntN(3) == 0; {
	case kind == "text":
		thing.text += pick(v.editor, " ", "\n", "z")
	case kind == "archive" && hide:
		erase = pick(v.editor, slices.Sorted(maps.Keys(files))...)
		delete(files, erase)
	case kind == "archive":
		files = v.changeTree(files)
	case kind == "proof of a line" || kind == "log" && hide:
		if files[thing.path] = "z" + content; kind == "log" {
			erase = "1"
		}
	case kind == "log":
		files[thing.path] = v.changeLines(strings.TrimRight(content, "\r\n") + "\n")
	case kind == "file of an archive" && hide:
		paths := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(path string) bool { return path == thing.path })
		files[thing.path] = files[pick(v.editor, paths...)]
	case hide: // an old file under a new name
		thing.path += ".2"
		files[thing.path] = content
	default:
		files[thing.path] = v.changeBytes(content)
	}
	if erase != "" {
		receipt, _ := v.save(thing)
		if err := archive.Erase(v.t.Context(), receipt, strings.TrimPrefix(erase, "top/")); err != nil {
			v.t.Fatal(err)
		}
		thing.receipt = v.read(receipt)
	}
	thing.files = files
	return thing
}

// damage returns a thing whose receipt is changed at random. That may be harmless.
func (v *verifyTrial) damage(thing recordedThing) recordedThing {
	thing.receipt = "\n" + pick(v.editor, v.changeBytes, v.changeBytes, v.changeLines)(thing.receipt)
	return thing
}

// verify returns the verdict of the library, compares that of the command, and keeps the case for the page.
func (v *verifyTrial) verify(name string, thing recordedThing) *record.BatchVerdict {
	c := verifyCase{name: name + " " + thing.kind, Genesis: v.genesis, Options: map[string]string{}}
	c.Receipt, c.Path = v.save(thing)
	args := []string{"verify", c.Receipt, "--genesis", v.genesis, "--api", "off", "--json", "--file=" + c.Path}
	if thing.text != "" {
		c.Options["text"], args[len(args)-1] = thing.text, "--text="+thing.text
	}
	found, err := job.Verify(v.t.Context(), c.Receipt, job.VerifyOptions{Genesis: v.rules, Text: thing.text, Path: c.Path})
	if err != nil {
		v.t.Fatalf("%s: %v", c.name, err)
	}
	var out bytes.Buffer
	var command shortVerdict
	c.got = shortVerdict{found.Result, found.Code}
	status := run(v.t.Context(), args, nil, nil, &out, &out)
	if err := json.Unmarshal(out.Bytes(), &command); err != nil || command != c.got || (status == exitSuccess) != (found.Result == record.Valid) {
		v.t.Errorf("%s: the library says %v, and the command exits with %d: %s", c.name, c.got, status, &out)
	}
	v.cases = append(v.cases, c)
	return found
}

func (v *verifyTrial) compareWithThePage(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	var in, stderr bytes.Buffer
	for _, c := range v.cases {
		if err := json.NewEncoder(&in).Encode(c); err != nil {
			t.Fatal(err)
		}
	}
	page := exec.CommandContext(t.Context(), "node", "../../api/web/tests/judge.js")
	page.Stdin, page.Stderr = &in, &stderr
	out, err := page.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	verdicts := json.NewDecoder(bytes.NewReader(out))
	for _, c := range v.cases {
		var got shortVerdict
		if err := verdicts.Decode(&got); err != nil {
			t.Fatal(err)
		}
		// A page sees one file without its neighbours, so it may be less certain of its item.
		if got != c.got && (got.Code != record.CodeAmbiguousPath || !strings.HasSuffix(c.name, "file of an archive")) {
			t.Errorf("%s: the library says %v, and the page %v", c.name, c.got, got)
		}
	}
}

func TestEditsNeverGetAWrongVerdict(t *testing.T) {
	tier.Need(t, tier.Processes)
	v, seeds := newVerifyTrial(t), uint64(1)
	if tier.Asked(tier.Long) {
		seeds = 8
	}
	for seed := range seeds {
		v.editor = editor{rand.New(rand.NewPCG(seed, 0))}
		for i, thing := range v.recordEachKind() {
			original := v.verify(fmt.Sprintf("seed %d, thing %d: the", seed, i), thing)
			for edit := range 8 {
				name, saved := fmt.Sprintf("seed %d, thing %d, edit %d:", seed, i, edit), thing
				saved.receipt = v.layout(thing.receipt)
				if got := v.verify(name+" an untouched", saved); got.Code != record.CodeValid || got.Organisation != "north" {
					t.Errorf("%s an untouched %s: %s", name, thing.kind, got)
				}
				if got := v.verify(name+" a changed", v.change(thing)); got.Code == record.CodeValid || got.Result == record.Valid && got.Erased > 0 {
					t.Errorf("%s a changed %s: %s", name, thing.kind, got)
				}
				if got := v.verify(name+" a changed receipt with a changed", v.damage(v.change(thing))); got.Code == record.CodeValid {
					t.Errorf("%s a changed %s with a changed receipt: %s", name, thing.kind, got)
				}
				got := v.verify(name+" a changed receipt of the", v.damage(thing))
				if got.Result == record.Valid && (!got.Date.Equal(original.Date) || got.Organisation != original.Organisation) {
					t.Errorf("%s a changed receipt of a %s proves something else: %s", name, thing.kind, got)
				}
			}
		}
	}
	t.Logf("%d cases", len(v.cases))
	t.Run("page", v.compareWithThePage)
}
