package compat_test

import (
	"encoding/json"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/lp2pnode/lp2pnode/deploy/internal/releases"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

const module = "github.com/lp2pnode/lp2pnode"

// forUsers are the packages that users' programs call. The others connect the node's parts, and change freely.
var forUsers = []string{
	"api", "api/client", "api/client/archive", "api/client/job", "api/lab", "api/web",
	"chain", "chain/canonical", "chain/input", "chain/merkle", "chain/record",
	"node", "node/app", "node/keys", "node/nodetest",
}

func TestGoAPIOfReleasesIsKept(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	eachReleaseSince(t, releases.Newest(), func(t *testing.T, r release) {
		if exec.Command("git", "cat-file", "-e", string(r)+"^{commit}").Run() != nil {
			t.Skipf("this clone does not have commit %s (run git fetch --unshallow)", r)
		}
		source, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
		output(t, exec.Command("git", "-C", "../..", "archive", "-o", archive, string(r)))
		output(t, exec.Command("tar", "-xf", archive, "-C", source))
		then, now := loadModule(t, source), loadModule(t, "../..")
		breaks := jsonNames(then).without(jsonNames(now))
		for _, change := range apidiff.ModuleChanges(then, now).Changes {
			if !change.Compatible {
				breaks = append(breaks, "go "+change.Message)
			}
		}
		r.report(t, breaks)
	})
}

// loadModule compiles a source tree, and returns the packages that are for users.
func loadModule(t *testing.T, dir string) *apidiff.Module {
	list := output(t, exec.Command("go", "list", "-C", dir, "-buildvcs=false", "-export", "-json=ImportPath,Export", "./..."))
	compiled := map[string]string{}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	m := &apidiff.Module{Path: module}
	for dec := json.NewDecoder(strings.NewReader(list)); dec.More(); {
		var p struct{ ImportPath, Export string }
		check(t, dec.Decode(&p))
		if slices.Contains(forUsers, strings.TrimPrefix(p.ImportPath, module+"/")) {
			compiled[p.ImportPath] = p.Export
			loaded, err := packages.Import(p.ImportPath)
			check(t, err)
			m.Packages = append(m.Packages, loaded)
		}
	}
	if len(m.Packages) == 0 {
		t.Fatalf("%s has no packages", dir)
	}
	return m
}

// jsonNames returns the JSON names of the fields of exported structs, which apidiff ignores.
func jsonNames(m *apidiff.Module) facts {
	f := facts{}
	for _, p := range m.Packages {
		for _, name := range p.Scope().Names() {
			s, ok := p.Scope().Lookup(name).Type().Underlying().(*types.Struct)
			if !ok || !token.IsExported(name) {
				continue
			}
			for i := range s.NumFields() {
				if tag, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("json"), ","); tag != "" && tag != "-" {
					f.add("go .%s.%s.%s: JSON name %s", strings.TrimPrefix(p.Path(), module), name, s.Field(i).Name(), tag)
				}
			}
		}
	}
	return f
}
