package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// ownPrefix matches envPrefix, and the slips in it that still show for which program a variable is meant.
var ownPrefix = regexp.MustCompile(`(?i)^LP2P(NODE)?[_-]*`)

// mustRefuseMisspeltVariables reports whether a command is stopped before it runs. That is so for each one that takes a
// node or a data directory from the settings. The exceptions are config and doctor, which report the variables, and the start
// of a node, which refuses them once it has ruled out --version.
func mustRefuseMisspeltVariables(cmd *cobra.Command) bool {
	readsSettings := cmd.Flags().Lookup("api") != nil || cmd.Flags().Lookup("data-dir") != nil
	return readsSettings && purposeOf(cmd) != toStart && purposeOf(cmd) != toDiagnose
}

// refuseMisspeltVariables returns an error for each variable that is a near miss of one of the program's. A node that
// ignored one could be open although its operator has closed it, and a command could send a private record to another
// ledger. Other unknown variables may belong to other programs, or to a later release.
func (s *settings) refuseMisspeltVariables() error {
	names := slices.Concat(slices.Sorted(maps.Keys(s.flags)), slices.Sorted(maps.Values(settingAliases)), otherVariables)
	unknown := s.unknownVariables()
	var wrong problems
	for _, entry := range s.env {
		given, _, _ := strings.Cut(entry, "=")
		prefix := ownPrefix.FindString(given)
		isKnown := strings.HasPrefix(given, envPrefix) && !slices.Contains(unknown, given)
		if prefix == "" || isKnown || otherPrograms.MatchString(envPrefix+given[len(prefix):]) {
			continue
		}
		switch name := settingNamed(nearestName(given[len(prefix):], names)); {
		case s.flags[name] != nil || name == "config":
			wrong = append(wrong, usagef("the variable %s is not a setting: for --%s, rename it to %s, or else unset it", given, name, variable(name)))
		case name != "":
			wrong = append(wrong, usagef("the variable %s is not a setting: rename it to %s, or else unset it", given, variable(name)))
		}
	}
	if len(wrong) > 0 {
		return usageError{wrong}
	}
	return nil
}

// checkVariables returns what doctor has to say about the variables that would stop a node or a command.
func (s *settings) checkVariables() []doctor.Result {
	err := s.refuseMisspeltVariables()
	if err == nil {
		return nil
	}
	return []doctor.Result{{Check: "settings", Found: "a misspelt variable stops nodes and commands", Fix: oneLine(err)}}
}

// shortName is the length up to which a name may have only one slip. Two would turn it into another word, as HOME into NAME.
const shortName = 6

// nearestName returns the name that a text misses by at most two slips, or "". Case, separators and the order of the
// words do not count.
func nearestName(text string, names []string) (nearest string) {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == '_' || r == '-' })
	fewest := 3
	for _, name := range names {
		nameWords := strings.Split(name, "-")
		letters := strings.Join(nameWords, "")
		slips := editDistance(strings.Join(words, ""), letters)
		if slices.Equal(slices.Sorted(slices.Values(words)), slices.Sorted(slices.Values(nameWords))) {
			slips = 0
		}
		if slips < fewest && (slips < 2 || len(letters) > shortName) {
			nearest = name
			fewest = slips
		}
	}
	return nearest
}

// editDistance counts the insertions, deletions, substitutions and swaps of neighbours that turn a into b.
func editDistance(a, b string) int {
	d := make([][]int, len(a)+1) // d[i][j] is the distance between a[:i] and b[:j]
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
				if i > 1 && j > 1 && a[i-2:i] == string([]byte{b[j-1], b[j-2]}) {
					d[i][j] = min(d[i][j], 1+d[i-2][j-2])
				}
			}
		}
	}
	return d[len(a)][len(b)]
}
