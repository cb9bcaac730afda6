package deploy_test

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// findAll returns the first group of each match in a file.
func findAll(t *testing.T, path, pattern string) (found []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		found = append(found, string(match[1]))
	}
	return found
}

func TestOneServiceBuildsTheImage(t *testing.T) {
	const file = "../docker-compose.yml"
	services := findAll(t, file, `(?m)^  (\w+):\n(?:    .*\n)*    build:`) // without an anchor, which others could inherit
	if all := findAll(t, file, `(?m)^ *(build):`); len(all) != 1 || !slices.Equal(services, []string{"setup"}) {
		t.Errorf("want one build, in setup; got %d, in %v", len(all), services)
	}
}

func TestMinersLeaveTheDefaultPortsToTheUsersNode(t *testing.T) {
	ports := findAll(t, "../docker-compose.yml", `\$\{LP2P_MINER_\w+_PORT:-(\d*)\}`)
	if want := []string{"9480", "9480", "9481"}; !slices.Equal(ports, want) {
		t.Errorf("want the ports %v, got %v", want, ports)
	}
}

func TestStoppedValidatorsStayTargetsOfPrometheus(t *testing.T) {
	validators := findAll(t, "../docker-compose.yml", `--validator=/data/(\w+)`)
	if static := findAll(t, "monitoring/prometheus.yml", `"(\w+):9471"`); len(static) == 0 || !slices.Equal(static, validators) {
		t.Errorf("want the static targets %v, got %v", validators, static)
	}
}

func TestValidatorsAllowTheNamesThatPrometheusCalls(t *testing.T) {
	allowed := findAll(t, "../docker-compose.yml", `LP2P_HOSTS: (\w+)`)
	if called := findAll(t, "monitoring/prometheus.yml", `"(\w+):9471"`); len(called) == 0 || !slices.Equal(allowed, called) {
		t.Errorf("want LP2P_HOSTS for each of %v, got %v", called, allowed)
	}
}

// The packages depend on no other package.
func TestUnitRunsOnlyProgramsThatEverySystemHas(t *testing.T) {
	if programs := findAll(t, "lp2pnode.service", `(?m)^Exec\w+=(\S+)`); !slices.Equal(programs, []string{"lp2pnode", "/bin/sh"}) {
		t.Errorf("want only lp2pnode and the shell, got %v", programs)
	}
}

// A job that names a patch of Go, or takes it from go.mod, misses the later fixes.
func TestWorkflowBuildsWithTheNewestPatchOfGo(t *testing.T) {
	const workflow = "../.github/workflows/ci.yml"
	want := findAll(t, "../go.mod", `(?m)^go (\d+\.\d+)`)
	versions := findAll(t, workflow, `go-version: "([\d.]+)", check-latest: true`)
	if all := findAll(t, workflow, `uses: (actions/setup-go)`); len(all) != len(versions) {
		t.Errorf("want go-version and check-latest in all %d jobs, got them in %d", len(all), len(versions))
	}
	versions = append(versions, findAll(t, "../Dockerfile", `(?m)^FROM golang:(\d+\.\d+)`)...)
	if !slices.Equal(slices.Compact(versions), want) {
		t.Errorf("want Go %v in the jobs and the Dockerfile, got %v", want, versions)
	}
}

// systemd reads variables only when it starts a service.
func TestManualPutsSettingsWhereReloadReadsThem(t *testing.T) {
	if variables := findAll(t, "../docs/install.md", `(?m)^(LP2P_\w+)=`); !slices.Equal(variables, []string{"LP2P_CONFIG"}) {
		t.Errorf("want only the variable that names the TOML file, got %v", variables)
	}
}

func TestComposePassesAnOptionalVersionToTheImage(t *testing.T) {
	passed := findAll(t, "../docker-compose.yml", `(?m)^      args: \{(\w+): "\$\{VERSION:-\}"\}`)
	if known := findAll(t, "../Dockerfile", `main\.release=\$(\w+)`); len(passed) == 0 || !slices.Equal(passed, known) {
		t.Errorf("want the build argument %v, got %v", known, passed)
	}
}

// An installation from a Git URL has the version that this file states.
func TestJavaScriptPackageHasTheVersionOfTheProgram(t *testing.T) {
	newest := findAll(t, "../CHANGELOG.md", `(?m)^## \[([\d.]+)\]`)[:1]
	if stated := findAll(t, "../package.json", `"version": "(.*)"`); !slices.Equal(stated, newest) {
		t.Errorf("want the version %v in package.json, got %v", newest, stated)
	}
}
