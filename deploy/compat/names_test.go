package compat_test

import (
	"flag"
	"go/types"
	"os"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

var updateNames = flag.Bool("update", false, "write testdata/api.txt")

// Each exported name is promised for ever, so a new one has to be a decision.
func TestExportedNamesAreListed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	const path = "testdata/api.txt"
	now := exportedNames(loadModule(t, "../.."))
	if *updateNames {
		check(t, os.WriteFile(path, []byte(strings.Join(now.sorted(), "\n")+"\n"), 0o644))
	}
	text, err := os.ReadFile(path)
	check(t, err)
	listed := facts{}
	for name := range strings.FieldsSeq(string(text)) {
		listed[name] = true
	}
	if added, gone := now.without(listed), listed.without(now); len(added)+len(gone) > 0 {
		t.Errorf("%s lacks %v, and the code lacks %v.\nMove what users need not call below internal/. To promise the rest, run this test with -update.", path, added, gone)
	}
}

// exportedNames returns the names of a module, with fields and methods.
func exportedNames(m *apidiff.Module) facts {
	f := facts{}
	for _, p := range m.Packages {
		for _, name := range p.Scope().Names() {
			object := p.Scope().Lookup(name)
			if !object.Exported() {
				continue
			}
			full := strings.TrimPrefix(p.Path(), module+"/") + "." + name
			f.add("%s", full)
			for _, member := range membersOf(object) {
				if member.Exported() {
					f.add("%s.%s", full, member.Name())
				}
			}
		}
	}
	return f
}

func membersOf(object types.Object) (members []types.Object) {
	named, ok := object.Type().(*types.Named)
	if _, isType := object.(*types.TypeName); !ok || !isType {
		return nil
	}
	for method := range named.Methods() {
		members = append(members, method)
	}
	switch kind := named.Underlying().(type) {
	case *types.Struct:
		for field := range kind.Fields() {
			members = append(members, field)
		}
	case *types.Interface:
		for method := range kind.ExplicitMethods() {
			members = append(members, method)
		}
	}
	return members
}
