package compat_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	// promisedNames has the Go and JavaScript names that programs may rely on, each with its type in the newest release.
	promisedNames = "testdata/promised-names.txt"
	// javaScript stands for the JavaScript package in that list.
	javaScript = "javascript"
)

// wholePackages are promised with all their exported names. Of other packages, only the names in the manual are.
var wholePackages = []string{"api/client", "api/client/archive", "api/client/job", "node/app"}

// goNamesIn returns the Go names that the list of promised names has facts about, and their packages.
func goNamesIn(promised facts) (names, packages []string) {
	for _, fact := range promised.sorted() {
		name, _, _ := strings.Cut(fact, " ")
		if path, _, _ := strings.Cut(name, "."); path != javaScript {
			names = append(names, name)
			packages = append(packages, path)
		}
	}
	slices.Sort(packages)
	return slices.Compact(names), slices.Compact(packages)
}

// describeNames returns what a source tree offers of some promised names, of wholePackages, and in JavaScript.
func describeNames(t *testing.T, dir string, promised facts) facts {
	names, packages := goNamesIn(promised)
	api := loadGoAPI(t, dir, packages)
	for _, path := range wholePackages {
		names = append(names, api.names(path)...)
	}
	offered := javaScriptNames(readFile(t, dir, "api/web/lp2pnode.d.ts"))
	for _, name := range names {
		for _, fact := range api.describe(name) {
			offered[fact] = true
		}
	}
	return offered
}

// javaScriptNames returns what the JavaScript package declares, with the fields of its interfaces.
func javaScriptNames(declarations string) facts {
	names := facts{}
	var parent string
	for _, found := range regexp.MustCompile(`(?m)^export \w+ (\w+)|^  (\w+)\??:`).FindAllStringSubmatch(declarations, -1) {
		if exported, field := found[1], found[2]; field == "" {
			parent = javaScript + "." + exported
			names.add("%s", parent)
		} else {
			names.add("%s.%s", parent, field)
		}
	}
	return names
}

func TestPromisedNamesKeepTheirTypes(t *testing.T) {
	tier.Need(t, tier.Processes)
	needFrozenData(t)
	t.Parallel()
	promised := readFacts(t, promisedNames)
	release(releases.Newest()).report(t, promised.without(describeNames(t, "../..", promised)))
}

func TestPackagesWithoutAPromisedNameSayThatTheyMayChange(t *testing.T) {
	tier.Need(t, tier.Processes)
	needFrozenData(t)
	t.Parallel()
	_, promised := goNamesIn(readFacts(t, promisedNames))
	importable := `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`
	for path := range strings.FieldsSeq(output(t, exec.Command("go", "list", "-f", importable, module+"/..."))) {
		path, isBelowRoot := strings.CutPrefix(path, module+"/")
		if !isBelowRoot || slices.Contains(strings.Split(path, "/"), "internal") || slices.Contains(promised, path) {
			continue
		}
		const sentence = "The API of this package may change in any release."
		if !strings.HasSuffix(packageComment(t, filepath.Join("../..", path)), sentence+"\n") {
			t.Errorf("%s has no promised name, so end its package comment with: %s", path, sentence)
		}
	}
}

func packageComment(t *testing.T, dir string) (comment string) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	check(t, err)
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
		check(t, err)
		comment += file.Doc.Text()
	}
	return comment
}

func TestChangesThatBreakAProgramChangeTheFactsOfAName(t *testing.T) {
	describe := func(source string) facts {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "p.go", "package p\n"+source, 0)
		check(t, err)
		checked, err := new(types.Config).Check("p", files, []*ast.File{file}, nil)
		check(t, err)
		api, found := goAPI{"p": checked}, facts{}
		for _, name := range api.names("p") {
			for _, fact := range api.describe(name) {
				found[fact] = true
			}
		}
		return found
	}
	for _, row := range []struct {
		before, after string
		breaks        bool
	}{
		{"func F(a int) {}", "func F(b int) {}", false},
		{"func F(a int) {}", "func F(a int64) {}", true},
		{"func F(a ...int) {}", "func F(a []int) {}", true},
		{"func F() {}", "", true},
		{"const C = 1", "const C = 2", true},
		{"type T string", "type T int", true},
		{"type T struct{ A int }", "type T struct{ A, B int }", false},
		{"type T struct{ A int }", "type T struct{ A int; b []int }", true},
		{"type T struct{ A int `json:\"a\"` }", "type T struct{ A int `json:\"b\"` }", true},
		{"type T int; func (T) M() {}", "type T int; func (*T) M() {}", true},
		{"type T int; func (*T) M() {}", "type T int; func (T) M() {}", false},
		{"type T interface{ M() }", "type T interface{ M(); N() }", true},
	} {
		if lost := describe(row.before).without(describe(row.after)); (len(lost) > 0) != row.breaks {
			t.Errorf("from %q to %q: want a break: %t, got %q", row.before, row.after, row.breaks, lost)
		}
	}
}

// freezeNames replaces the list of promised names by what a release offers of them, and adds its new names in
// wholePackages and in JavaScript.
func freezeNames(t *testing.T, r release) {
	source, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	output(t, exec.Command("git", "-C", "../..", "archive", "-o", archive, string(r)))
	output(t, exec.Command("tar", "-xf", archive, "-C", source))
	writeFacts(t, promisedNames, describeNames(t, source, readFacts(t, promisedNames)))
}
