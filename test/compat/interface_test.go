package compat_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestProgramServesUsersOfReleases uses today's program as the newest release was used, and gives it the files of each release.
func TestProgramServesUsersOfReleases(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	today := newProgram(t, todaysProgram(t), t.TempDir())
	today.useEverything(parts{})
	if unused := today.unusedOutputs(); len(unused) > 0 {
		t.Errorf("a release would not freeze the JSON of these commands (use them in scenario_test.go): %s", strings.Join(unused, ", "))
	}
	needFrozenData(t)
	release(releases.Newest()).report(t, today.breaks(readFacts(t, frozenInterface)))
	eachRelease(t, func(t *testing.T, r release) { readFiles(t, r, today.path) })
}

func TestReleaseFreezesTheFlagsThatAShortHelpLeavesOut(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	today := newProgram(t, todaysProgram(t), t.TempDir())
	today.listCommands("", "run")
	// Only a node takes --dev, which is no setting.
	ofNode := slices.DeleteFunc(today.facts.sorted(), func(fact string) bool { return fact == "flag run --dev" })
	for _, command := range []string{"found", "join", "doctor", "config"} {
		today.listCommands("", command)
		for _, fact := range ofNode {
			if want := strings.Replace(fact, "flag run ", "flag "+command+" ", 1); !today.facts[want] {
				t.Errorf("a release would not freeze %s", want)
			}
		}
	}
}

// breaks returns what the program no longer offers, and what an old route now requires.
func (p *program) breaks(frozen facts) (list []string) {
	for _, fact := range frozen.without(p.facts) {
		if !strings.Contains(fact, " requires ") && !p.hasHidden(fact) {
			list = append(list, fact)
		}
	}
	for _, fact := range p.facts.without(frozen) {
		if route, what, found := strings.Cut(fact, " requires "); found && frozen[route] {
			list = append(list, route+" now requires "+what)
		}
	}
	return list
}

// unusedOutputs returns the commands that have --json, and whose fields are not noted.
func (p *program) unusedOutputs() (commands []string) {
	for _, fact := range p.facts.sorted() {
		command, hasJSON := strings.CutSuffix(strings.TrimPrefix(fact, "flag "), " --json")
		if hasJSON && !p.facts["output "+command+" $ object"] && !p.facts["output "+command+" $ array"] {
			commands = append(commands, command)
		}
	}
	return commands
}
