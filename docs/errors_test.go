package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/docs"
)

var verb = regexp.MustCompile(`%[-+# 0]*(\[\d+\])?[\d.]*[a-zA-Z]`)

// TestMessagesExist fails if docs/errors.md explains a message that the program no
// longer has, or does not explain a rule or a reason.
func TestMessagesExist(t *testing.T) {
	texts, names := source(t)
	if len(names) < 30 {
		t.Fatalf("found only %d rules and reasons in the source: %v", len(names), names)
	}
	explained := map[string]bool{}
	for _, e := range docs.Entries() {
		explained[e.Message] = true
		exists := func(text string) bool { return strings.Contains(text, e.Message) }
		if !slices.ContainsFunc(texts, exists) {
			t.Errorf("docs/errors.md explains %q, which is not in the source", e.Message)
		}
		if found, ok := docs.Find("lp2pnode: " + strings.ReplaceAll(e.Message, "…", "7") + " 8"); strings.Contains(e.Message, " ") && !names[e.Message] && (!ok || found != e) {
			t.Errorf("a message with %q is explained by %q", e.Message, found.Message)
		}
	}
	for name := range names {
		if found, ok := docs.Find(name); !ok || found.Message != name {
			t.Errorf("docs/errors.md does not explain %q", name)
		}
	}
	if e, ok := docs.Find("rule nonce: want 3, got 5"); !ok || e.Message != "nonce" {
		t.Errorf("a broken rule is explained by %q", e.Message)
	}
	if e, ok := docs.Find("nothing that is known"); ok {
		t.Errorf("an unknown text is explained by %q", e.Message)
	}
}

// source returns all string literals of the program with … for each verb, and the
// names of all rules and reasons.
func source(t *testing.T) (texts []string, names map[string]bool) {
	t.Helper()
	names = map[string]bool{}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BasicLit:
				if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
					texts = append(texts, verb.ReplaceAllString(text, "…"))
				}
			case *ast.ValueSpec:
				kind, _ := n.Type.(*ast.Ident)
				if kind == nil || kind.Name != "Rule" && kind.Name != "Reason" || len(n.Values) != 1 {
					break
				}
				if value, ok := n.Values[0].(*ast.BasicLit); ok {
					name, _ := strconv.Unquote(value.Value)
					names[name] = true
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts, names
}
