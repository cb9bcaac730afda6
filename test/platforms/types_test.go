package platforms_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestAllPackagesAndTestsTypeCheck finds what keeps `go test ./...` from compiling on another
// system or processor of the release, such as a constant that overflows a 32-bit int. It takes
// seconds where a cross-compilation takes minutes, because it skips the dependencies' function bodies.
func TestAllPackagesAndTestsTypeCheck(t *testing.T) {
	tier.Need(t, tier.Processes)
	source := sourceFiles{token.NewFileSet(), map[string]*ast.File{}}
	for _, platform := range [][2]string{{"linux", "arm"}, {"windows", "amd64"}, {"darwin", "arm64"}} {
		goos, arch := platform[0], platform[1]
		t.Run(goos+"-"+arch, func(t *testing.T) {
			checked := map[string]*types.Package{"unsafe": types.Unsafe}
			for _, p := range listPackages(t, goos, arch) {
				config := types.Config{
					Sizes:            types.SizesFor("gc", arch),
					Importer:         importer{checked, p.ImportMap},
					IgnoreFuncBodies: p.DepOnly,
					Error:            func(err error) { t.Error(err) },
				}
				path, _, _ := strings.Cut(p.ImportPath, " ") // A variant for a test has a suffix.
				checked[p.ImportPath], _ = config.Check(path, source.positions, source.parse(t, p), nil)
			}
		})
	}
}

// listedPackage is a package as `go list` describes it.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool
}

// listPackages returns the module's packages and tests, each after its dependencies.
func listPackages(t *testing.T, goos, arch string) []listedPackage {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-C", "../..", "-buildvcs=false", "-deps", "-test",
		"-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+arch)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if p.ImportPath != "unsafe" && !strings.HasSuffix(p.ImportPath, ".test") {
			packages = append(packages, p)
		}
	}
	return packages
}

// sourceFiles parses each file once for all platforms.
type sourceFiles struct {
	positions *token.FileSet
	byPath    map[string]*ast.File
}

func (s sourceFiles) parse(t *testing.T, p listedPackage) []*ast.File {
	var files []*ast.File
	for _, name := range p.GoFiles {
		path := filepath.Join(p.Dir, name)
		if s.byPath[path] == nil {
			file, err := parser.ParseFile(s.positions, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			s.byPath[path] = file
		}
		files = append(files, s.byPath[path])
	}
	return files
}

// importer resolves the imports of one package to packages that are already checked.
type importer struct {
	checked  map[string]*types.Package
	variants map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if variant, ok := i.variants[path]; ok {
		path = variant
	}
	if i.checked[path] == nil {
		return nil, fmt.Errorf("go list did not name %s before its importer", path)
	}
	return i.checked[path], nil
}
