package compat_test

import (
	"encoding/json"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/lp2pnode/lp2pnode"

// goAPI has the compiled packages of a source tree, by their paths below the module.
type goAPI map[string]*types.Package

// loadGoAPI compiles some packages of a source tree.
func loadGoAPI(t *testing.T, dir string, paths []string) goAPI {
	args := []string{"list", "-C", dir, "-buildvcs=false", "-e", "-export", "-json=ImportPath,Export"}
	for _, path := range paths {
		args = append(args, module+"/"+path)
	}
	compiled := map[string]string{}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	api := goAPI{}
	for dec := json.NewDecoder(strings.NewReader(output(t, exec.Command("go", args...)))); dec.More(); {
		var p struct{ ImportPath, Export string }
		check(t, dec.Decode(&p))
		if p.Export == "" {
			t.Fatalf("the package %s is missing, or does not compile", p.ImportPath)
		}
		compiled[p.ImportPath] = p.Export
		loaded, err := packages.Import(p.ImportPath)
		check(t, err)
		api[strings.TrimPrefix(p.ImportPath, module+"/")] = loaded
	}
	return api
}

// names returns the exported names of a package, with their fields and methods, as in api/client.Client.Status.
func (api goAPI) names(path string) (names []string) {
	scope := api[path].Scope()
	for _, name := range slices.DeleteFunc(scope.Names(), isUnexported) {
		names = append(names, path+"."+name)
		if object, isType := scope.Lookup(name).(*types.TypeName); isType {
			for _, member := range slices.DeleteFunc(membersOf(object.Type()), isUnexported) {
				names = append(names, path+"."+name+"."+member)
			}
		}
	}
	return names
}

func isUnexported(name string) bool { return !token.IsExported(name) }

func membersOf(t types.Type) (members []string) {
	if !types.IsInterface(t) {
		for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
			members = append(members, method.Obj().Name())
		}
	}
	switch kind := t.Underlying().(type) {
	case *types.Struct:
		for field := range kind.Fields() {
			members = append(members, field.Name())
		}
	case *types.Interface:
		for method := range kind.Methods() {
			members = append(members, method.Name())
		}
	}
	return members
}

// describe returns what a program depends on if it uses a name. Each fact begins with the name, and there is none if
// the name does not exist.
func (api goAPI) describe(name string) (list []string) {
	parts := strings.Split(name, ".")
	object := api[parts[0]].Scope().Lookup(parts[1])
	var described []string
	switch {
	case object == nil:
	case len(parts) == 2:
		described = describeObject(object)
	default:
		described = describeMember(object, parts[2])
	}
	for _, fact := range described {
		list = append(list, name+" "+fact)
	}
	return list
}

func describeObject(object types.Object) []string {
	switch object := object.(type) {
	case *types.Const:
		return []string{fmt.Sprintf("%s = %s", typeText(object.Type()), object.Val().ExactString())}
	case *types.TypeName:
		return describeType(object.Type())
	}
	return []string{typeText(object.Type())}
}

func describeType(t types.Type) []string {
	switch kind := t.Underlying().(type) {
	case *types.Struct:
		if types.Comparable(t) {
			return []string{"struct", "is comparable"}
		}
		return []string{"struct"}
	case *types.Interface: // A further method would break the types of users that implement it.
		return []string{"interface{" + strings.Join(membersOf(t), ", ") + "}"}
	default:
		return []string{"type " + typeText(kind)}
	}
}

func describeMember(owner types.Object, name string) []string {
	member, index, _ := types.LookupFieldOrMethod(owner.Type(), true, owner.Pkg(), name)
	if member == nil {
		return nil
	}
	list := []string{typeText(member.Type())}
	fields, isStruct := owner.Type().Underlying().(*types.Struct)
	if _, isMethod := member.(*types.Func); isMethod {
		if ofValue := types.NewMethodSet(owner.Type()).Lookup(owner.Pkg(), name); ofValue != nil && !types.IsInterface(owner.Type()) {
			list = append(list, "needs no pointer")
		}
	} else if isStruct && len(index) == 1 {
		if tag, _, _ := strings.Cut(reflect.StructTag(fields.Tag(index[0])).Get("json"), ","); tag != "" && tag != "-" {
			list = append(list, "has the JSON name "+tag)
		}
	}
	return list
}

// typeText leaves out the names of parameters, on which no caller depends.
func typeText(t types.Type) string {
	if signature, ok := t.(*types.Signature); ok {
		t = types.NewSignatureType(nil, nil, nil, withoutNames(signature.Params()), withoutNames(signature.Results()), signature.Variadic())
	}
	return types.TypeString(t, (*types.Package).Name)
}

func withoutNames(tuple *types.Tuple) *types.Tuple {
	var unnamed []*types.Var
	for v := range tuple.Variables() {
		unnamed = append(unnamed, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(unnamed...)
}
