package compat_test

import (
	"flag"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

var updateNames = flag.Bool("update", false, "write testdata/api.txt")

// forUsers are the public packages that can get new names, because users' programs call them. The others connect
// the node's parts or are tools. They keep the names that were released, and get no more.
var forUsers = []string{
	"api", "api/client", "api/client/archive", "api/client/job", "api/lab", "api/web",
	"chain", "chain/canonical", "internal/input", "chain/merkle", "chain/record",
	"node", "node/app", "node/keys", "node/nodetest", javaScript,
}

// javaScript stands for the JavaScript package in the list.
const javaScript = "javascript"

func isForUsers(name string) bool {
	pkg, _, _ := strings.Cut(name, ".")
	return slices.Contains(forUsers, pkg)
}

func TestWiringPackagesGetNoNewNames(t *testing.T) {
	for name, want := range map[string]bool{
		"api/client.Client.New": true, "node.Config.New": true, "chain.New": true,
		"p2p.Config.OnNew": false, "chain/ledger.New": false, "node/doctor.Config.New": false, "newpackage.New": false,
	} {
		if got := isForUsers(name); got != want {
			t.Errorf("%s: want %t, got %t", name, want, got)
		}
	}
}

// Each exported name is promised for ever, so a new one has to be a decision.
func TestExportedNamesAreListed(t *testing.T) {
	tier.Need(t, tier.Processes)
	needFrozenData(t)
	t.Parallel()
	const path = "testdata/api.txt"
	now := exportedNames(loadModule(t, "../.."))
	addJavaScriptNames(t, now)
	text, err := os.ReadFile(path)
	check(t, err)
	listed := facts{}
	for name := range strings.FieldsSeq(string(text)) {
		listed[name] = true
	}
	if wires := slices.DeleteFunc(now.without(listed), isForUsers); len(wires) > 0 {
		t.Fatalf("%v would be promised for ever, in packages that only connect the node's parts.\n"+
			"Pass a new wire through internal/wiring, or through another internal package.", wires)
	}
	for _, name := range listed.without(now) { // Another test compares the Go names with those of the releases.
		if strings.HasPrefix(name, javaScript+".") {
			t.Fatalf("%s is promised, but api/web/lp2pnode.d.ts no longer declares it", name)
		}
	}
	if *updateNames {
		check(t, os.WriteFile(path, []byte(strings.Join(now.sorted(), "\n")+"\n"), 0o644))
		return
	}
	if added, gone := now.without(listed), listed.without(now); len(added)+len(gone) > 0 {
		t.Errorf("%s lacks %v, and the code lacks %v.\nMove what users need not call below internal/. To promise the rest, run this test with -update.", path, added, gone)
	}
}

// addJavaScriptNames adds what the JavaScript package declares, with the fields of its interfaces.
func addJavaScriptNames(t *testing.T, to facts) {
	text, err := os.ReadFile("../../api/web/lp2pnode.d.ts")
	check(t, err)
	var parent string
	for _, found := range regexp.MustCompile(`(?m)^export \w+ (\w+)|^  (\w+)\??:`).FindAllStringSubmatch(string(text), -1) {
		if exported, field := found[1], found[2]; field == "" {
			parent = javaScript + "." + exported
			to.add("%s", parent)
		} else {
			to.add("%s.%s", parent, field)
		}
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
