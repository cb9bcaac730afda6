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

func TestStoppedValidatorsStayTargetsOfPrometheus(t *testing.T) {
	validators := findAll(t, "../docker-compose.yml", `--validator=/data/(\w+)`)
	if static := findAll(t, "monitoring/prometheus.yml", `"(\w+):9471"`); len(static) == 0 || !slices.Equal(static, validators) {
		t.Errorf("want the static targets %v, got %v", validators, static)
	}
}

// systemd reads variables only when it starts a service.
func TestManualPutsSettingsWhereReloadReadsThem(t *testing.T) {
	if variables := findAll(t, "../docs/install.md", `(?m)^(LP2P_\w+)=`); !slices.Equal(variables, []string{"LP2P_CONFIG"}) {
		t.Errorf("want only the variable that names the TOML file, got %v", variables)
	}
}
